// Writes the reason why this node runs no jobs to a file, from which mosrun tells its user while no agent answers.
// The file lies beside the directory of deputies and counts as long as the agent that wrote it runs.

import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { FarmError, sentence } from '../../../base/errors.ts';
import { statOf } from '../criu/processes.ts';
import { replaceFile } from '../job/kept-file.ts';

const defaultFile = '/run/farm-agent/no-jobs';

/** The reason until deputies are taken, and later if only the log says what is missing. */
export const notReady = new FarmError(
  'migration.absent',
  'the agent of this node is not ready for jobs',
  'say it again in some seconds; journalctl -u farm-agent says what it lacks',
);

/** Writes the file. Its three lines are the agent's pid and start, the reason, and what can be done about it. */
export function tellNoJobs(error: unknown, file = defaultFile): void {
  const hint = error instanceof FarmError ? error.hint : undefined;
  const reason = sentence(error).replaceAll(/\s*\n\s*/g, ' ');
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
    replaceFile(file, `${process.pid} ${statOf('self')?.start}\n${reason}\n${hint ?? 'journalctl -u farm-agent says more'}\n`, 0o644);
  } catch {
    // mosrun then says that there is no agent
  }
}
