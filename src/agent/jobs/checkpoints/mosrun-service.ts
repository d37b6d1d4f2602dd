// Restores a job for which no terminal is open any more: runs `mosrun -R` as the job's user, in the background.
// This mosrun has a service of its own, which outlives the agent (systemd-run(1)).

import { run } from '../../../base/processes.ts';
import { keyOf } from '../../../cluster/formats/checkpoint.ts';
import type { Store } from '../../../cluster/formats/checkpoint-store.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';

/** Time limit for systemd, in milliseconds. It answers when the service has been started; a busy old machine takes seconds. */
const patience = 60_000;
const mosrun = '/usr/bin/mosrun';

/** Starts the service. The job's output is appended to a file beside its checkpoints. Throws `FarmError` `program.failed`. */
export async function adoptByService(store: Store, spec: JobSpec): Promise<void> {
  const key = keyOf(spec);
  const output = await store.outputOf(key);
  const properties = ['StandardInput=null', `StandardOutput=append:${output}`, `StandardError=append:${output}`];
  // The unit's name has the number of the life that begins, because systemd takes each name once.
  const unit = `farm-job-${key}-${(spec.life ?? 0) + 1}`;
  const as = ['--uid', String(spec.uid), '--gid', String(spec.gid)];
  await run('systemd-run', ['--quiet', '--collect', '--unit', unit, ...as, ...properties.flatMap((each) => ['-p', each]), mosrun, '-R', spec.id], {
    signal: AbortSignal.timeout(patience),
  });
}
