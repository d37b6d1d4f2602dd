// Implements the /hpc reads and writes for jobs, guests and plain processes.

import { FarmError } from '../../base/errors.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { HpcJob } from '../hpc/info.ts';
import type { HpcGuest } from '../hpc/job-files.ts';
import type { MigrationSource } from '../hpc-source.ts';
import type { Adoptions } from './adoption/adoptions.ts';
import type { Guests } from './adoption/guests.ts';
import type { Balancer } from './balancing/balancing.ts';
import { hpcJob } from './job-listing.ts';
import { commandOf } from './mosrun/job-ids.ts';
import type { HomeTable } from './self-contained/home/home-table.ts';
import type { JobTracker } from './self-contained/home/job-tracker.ts';
import { parseMigrationTarget } from './self-contained/home/requests.ts';
import type { Hosting } from './self-contained/job/hosting.ts';

export interface MigrationParts {
  readonly table: HomeTable;
  readonly following: JobTracker;
  readonly hosting: Hosting;
  readonly balancer: Balancer;
  readonly adoptions: Adoptions;
  readonly plainGuests: Guests;
}

export function createMigrationSource(
  self: number,
  { table, following, hosting, balancer, adoptions, plainGuests }: MigrationParts,
): MigrationSource {
  const idOf = (pid: number): JobId | undefined =>
    [...table.jobs.values()].find(({ spec }) => spec.deputy === pid)?.spec.id;
  const adoptionsFor = (pid: number): Adoptions => {
    if (adoptions.describe(pid) === undefined) throw new FarmError('job.unknown', `job ${pid} has ended`);
    return adoptions;
  };
  // Only the local balancer's decision is known here. It is not about a process that something else keeps at home.
  const isFree = ({ obstacles, holds, protection }: Omit<HpcJob, 'thinks'>): boolean =>
    obstacles.length + holds.length === 0 && protection !== 'needs-consent';
  const withDecision = (job: Omit<HpcJob, 'thinks'>): HpcJob => ({
    ...job,
    thinks: job.atHome && isFree(job) ? balancer.lastDecision() : '',
  });
  return {
    bring() {
      following.bring();
      adoptions.bring();
    },
    abroad: () => following.abroad().length + adoptions.away().length,
    jobs: () => [
      ...[...table.jobs.values()].map((job) => hpcJob(job, self, following)),
      ...adoptions.jobs().map(withDecision),
    ],
    guests: () => [
      ...plainGuests.listed(),
      ...hosting.guests().map(({ job, memory, usedBefore, usedHere, moves: moved }): HpcGuest => {
        const { home, deputy, uid, gid, args } = job.spec;
        return {
          pid: job.pid,
          home,
          deputy,
          uid,
          gid,
          command: commandOf(args),
          memory,
          used: usedBefore + usedHere,
          moves: moved,
        };
      }),
    ],
    plain(pid) {
      const process = adoptions.describe(pid);
      return process && withDecision(process);
    },
    send(pid, place) {
      const [id, to] = [idOf(pid), parseMigrationTarget(place, self)];
      if (id !== undefined) following.request(id, to);
      else adoptionsFor(pid).request(pid, to);
    },
    lock(pid, locked) {
      const id = idOf(pid);
      if (id === undefined) adoptionsFor(pid).lock(pid, locked);
      else following.lock(id, locked);
    },
    sendGuest(pid, place) {
      const home = plainGuests.listed().find((each) => each.pid === pid)?.home;
      if (home !== undefined) {
        // Its home's balancer chooses a node once it is back.
        const to = parseMigrationTarget(place, home);
        plainGuests.send(pid, to === 'balance' ? home : to, 'asked');
        return;
      }
      const guest = [...hosting.jobs.values()].find(({ job }) => job.pid === pid);
      if (guest === undefined) throw new FarmError('job.unknown', `guest ${pid} has gone`);
      balancer.send(guest, parseMigrationTarget(place, guest.job.spec.home));
    },
  };
}
