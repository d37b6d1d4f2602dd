// Moves a job of this home for the server: the server's way to migrate(1).

import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { Following } from './home/following.ts';
import type { HomeTable } from './home/home-table.ts';

/** Pause between two looks at a requested move, in milliseconds. */
const look = 200;

/** Returns the node on which the job runs after the move. Throws `FarmError` `migrate.refused`, at the latest when the request has timed out. */
export async function moveJob(table: HomeTable, following: Following, id: JobId, to: number): Promise<number> {
  following.request(id, to);
  for (;;) {
    const job = table.get(id);
    const [asked, node] = [following.asked(job), job.node];
    if (asked.startsWith('done')) return node;
    if (asked.startsWith('failed')) throw new FarmError('migrate.refused', `job ${id} stays on node ${node}${asked.slice('failed'.length)}`);
    await delay(look, undefined, { ref: false });
  }
}
