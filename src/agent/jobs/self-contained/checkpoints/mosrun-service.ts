// Restores a job without a terminal by running `mosrun -R` as its user in a transient unit that outlives the agent
// (systemd-run(1)).

import { run } from '../../../../base/processes.ts';
import { checkpointKeyOf } from '../../../../cluster/formats/checkpoint.ts';
import type { CheckpointStore } from '../../../../cluster/formats/checkpoint-store.ts';
import type { JobSpec } from '../../../../cluster/messages/job-spec.ts';

/** The wait for systemd. Starting a service takes seconds on a busy old machine. */
const systemdTimeoutMs = 60_000;
const mosrun = '/usr/bin/mosrun';

/** Appends the job's output to a file next to its checkpoints. Throws `FarmError` `program.failed`. */
export async function restoreAsService(store: CheckpointStore, spec: JobSpec): Promise<void> {
  const key = checkpointKeyOf(spec);
  const output = await store.outputOf(key);
  const properties = ['StandardInput=null', `StandardOutput=append:${output}`, `StandardError=append:${output}`];
  // Unit names must be unique, so include the new generation.
  const unit = `farm-job-${key}-${(spec.life ?? 0) + 1}`;
  const userArgs = ['--uid', String(spec.uid), '--gid', String(spec.gid)];
  await run(
    'systemd-run',
    [
      '--quiet',
      '--collect',
      '--unit',
      unit,
      ...userArgs,
      ...properties.flatMap((each) => ['-p', each]),
      mosrun,
      '-R',
      spec.id,
    ],
    {
      signal: AbortSignal.timeout(systemdTimeoutMs),
    },
  );
}
