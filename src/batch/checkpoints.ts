// Removes the checkpoints of `resumable` whose jobs have left the queue without another run: cancelled, or out of time.
import { existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { checkpointsPath } from '../cluster/messages/server/jobs.ts';
import { sharedDirectory } from '../farm/config/directory.ts';
import { slurm } from './slurm.ts';

/** Returns the names of the removed checkpoints, which begin with the number of their job. Throws if slurmctld does not answer. */
export async function sweepCheckpoints(farm: string): Promise<readonly string[]> {
  const directory = join(sharedDirectory(farm, checkpointsPath), 'slurm');
  // The names are read before the jobs, so that every job that has made one of them is known.
  const names = existsSync(directory) ? readdirSync(directory) : [];
  if (names.length === 0) return [];
  // Without --array the waiting jobs of an array share one line, and one number.
  const jobs = new Set(await slurm(farm, 'squeue', ['--all', '--array', '--noheader', '--states=all', '--format=%A']));
  const left = names.filter((name) => !jobs.has(name.replace(/\..*/, '')));
  for (const name of left) await rm(join(directory, name), { recursive: true, force: true });
  return left;
}
