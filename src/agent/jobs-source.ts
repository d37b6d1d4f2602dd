// Answers what /hpc shows of jobs, guests and plain processes, and passes on what is written there.
import { FarmError } from '../base/errors.ts';
import type { JobId } from '../cluster/job-id.ts';
import type { Adoptions } from './adoption/adoptions.ts';
import type { Moves } from './balancing/balancing.ts';
import { placeOf } from './balancing/requests.ts';
import type { Deputies } from './home/deputies.ts';
import type { HpcGuest } from './hpc/job-files.ts';
import type { MigrationSource } from './hpc-source.ts';
import { commandOf, hpcJob } from './job-listing.ts';

export function sourceOf(self: number, moves: Moves, deputies: Deputies, adoptions: Adoptions | undefined): MigrationSource {
  const idOf = (pid: number): JobId | undefined => [...deputies.jobs.values()].find(({ spec }) => spec.deputy === pid)?.spec.id;
  const plainOnes = (pid: number): Adoptions => {
    if (adoptions?.describe(pid) === undefined) throw new FarmError('job.unknown', `job ${pid} has ended`);
    return adoptions;
  };
  return {
    bring: () => moves.bring(),
    abroad: () => moves.abroad(),
    jobs: () => moves.homeJobs().map((job) => hpcJob(job, self)),
    guests: () =>
      [...moves.jobs.values()]
        .filter(({ job }) => job.spec.home !== self)
        .map(({ job, memory, usedBefore, usedHere, moves: moved }): HpcGuest => {
          const { home, deputy, uid, gid, args } = job.spec;
          return { pid: job.pid, home, deputy, uid, gid, command: commandOf(args), memory, used: usedBefore + usedHere, moves: moved };
        }),
    plain(pid) {
      const process = adoptions?.describe(pid);
      return process && { ...process, thinks: moves.thinks() };
    },
    send(pid, place) {
      const [id, to] = [idOf(pid), placeOf(place, self)];
      if (id !== undefined) moves.request(id, to);
      else if (to !== self)
        plainOnes(pid)
          .adopt(pid)
          .then(
            (made) => deputies.jobs.has(made) && moves.request(made, to),
            () => {}, // the file `goto` of the process has the reason
          );
    },
    lock(pid, locked) {
      const id = idOf(pid);
      if (id === undefined) plainOnes(pid).lock(pid, locked);
      else moves.lock(id, locked);
    },
    sendGuest(pid, place) {
      const guest = [...moves.jobs.values()].find(({ job }) => job.pid === pid);
      if (guest === undefined) throw new FarmError('job.unknown', `guest ${pid} has gone`);
      moves.send(guest.job.spec.id, placeOf(place, guest.job.spec.home));
    },
  };
}
