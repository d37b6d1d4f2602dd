// Moves a job of this home for the server, and says why it stays: the server's way to migrate(1) and why(1).
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../base/errors.ts';
import type { JobId } from '../cluster/job-id.ts';
import type { Moves } from './balancing/balancing.ts';
import type { ShownJob } from './balancing/home-side.ts';

/** Pause between two looks at a requested move, in milliseconds. */
const look = 200;

export function homeJob(moves: Pick<Moves, 'homeJobs'>, id: JobId): ShownJob {
  const job = moves.homeJobs().find(({ spec }) => spec.id === id);
  if (job === undefined) throw new FarmError('job.unknown', `job ${id} has ended`);
  return job;
}

/** Returns the node on which the job runs after the move. Throws `FarmError` `migrate.refused`, at the latest when the request has timed out. */
export async function moveJob(moves: Pick<Moves, 'homeJobs' | 'request'>, id: JobId, to: number): Promise<number> {
  moves.request(id, to);
  for (;;) {
    const { asked, node } = homeJob(moves, id);
    if (asked.startsWith('done')) return node;
    if (asked.startsWith('failed')) throw new FarmError('migrate.refused', `job ${id} stays on node ${node}${asked.slice('failed'.length)}`);
    await delay(look, undefined, { ref: false });
  }
}
