// The interface of both kinds of job, adopted and self-contained, and how /hpc and the server reach a job through it.
import { FarmError } from '../../base/errors.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { CheckpointSummary, JobListed } from '../../cluster/messages/server/jobs.ts';
import type { HpcJob } from '../hpc/info.ts';
import type { HpcGuest } from '../hpc/job-files.ts';
import type { MigrationSource } from '../hpc-source.ts';
import { unknownJobError } from './self-contained/home/home-table.ts';
import { parseMigrationTarget } from './self-contained/home/requests.ts';
import type { ServerRequestsOptions } from './server-requests.ts';

/** A node, or the balancer's choice. */
type Target = number | 'balance';

/** A job whose home is this node, as the server sees it. All methods throw `FarmError`. */
interface ListedJob {
  describe(): HpcJob;
  signal(signal: NodeJS.Signals): void;
  /** These two resolve with the node where it runs afterwards. */
  move(to: number): Promise<number>;
  restart(node: number | undefined): Promise<number>;
  checkpoint(): Promise<CheckpointSummary>;
}

/** The process that stands for a job at its home. `send` returns at once, and /hpc shows the outcome. */
interface HomeProcess {
  send(to: Target): void;
  lock(isLocked: boolean): void;
}

interface Guest {
  readonly home: number;
  send(to: Target): void;
}

/** Each lookup returns undefined unless the job is of this kind. */
export interface JobKind {
  withId(id: JobId): ListedJob | undefined;
  withPid(pid: number): HomeProcess | undefined;
  guestWithPid(pid: number): Guest | undefined;
  /** The jobs whose home is this node, for the server and for /hpc. */
  listed(): readonly JobListed[];
  jobs(): readonly HpcJob[];
  /** Describes a process that is no job yet, but could become one. */
  unlisted?(pid: number): HpcJob | undefined;
  /** Counts the jobs that are away. `bring` calls them home. */
  abroad(): number;
  bring(): void;
  guests(): readonly HpcGuest[];
  /** Counts guests: all, including those that /hpc does not list yet, and those that a shutdown should wait for. */
  guestCount(): number;
  movableGuests(): number;
}

/** Returns the first answer of any kind. */
function firstOf<Found>(kinds: readonly JobKind[], lookUp: (kind: JobKind) => Found | undefined): Found | undefined {
  for (const kind of kinds) {
    const found = lookUp(kind);
    if (found !== undefined) return found;
  }
  return undefined;
}

export function sumOf(kinds: readonly JobKind[], count: (kind: JobKind) => number): number {
  return kinds.reduce((sum, kind) => sum + count(kind), 0);
}

export function sourceForHpc(self: number, kinds: readonly JobKind[]): MigrationSource {
  function processWith(pid: number): HomeProcess {
    const process = firstOf(kinds, (kind) => kind.withPid(pid));
    if (process === undefined) throw new FarmError('job.unknown', `job ${pid} has ended`);
    return process;
  }
  return {
    bring() {
      for (const kind of kinds) kind.bring();
    },
    abroad: () => sumOf(kinds, (kind) => kind.abroad()),
    jobs: () => kinds.flatMap((kind) => kind.jobs()),
    guests: () => kinds.flatMap((kind) => kind.guests()),
    unlisted: (pid) => firstOf(kinds, (kind) => kind.unlisted?.(pid)),
    send(pid, place) {
      const to = parseMigrationTarget(place, self);
      processWith(pid).send(to);
    },
    lock: (pid, isLocked) => processWith(pid).lock(isLocked),
    sendGuest(pid, place) {
      const guest = firstOf(kinds, (kind) => kind.guestWithPid(pid));
      if (guest === undefined) throw new FarmError('job.unknown', `guest ${pid} has gone`);
      guest.send(parseMigrationTarget(place, guest.home));
    },
  };
}

export function jobsForServer(
  kinds: readonly JobKind[],
  explain: (job: HpcJob) => readonly string[],
): Omit<ServerRequestsOptions, 'link' | 'log' | 'adopt'> {
  function jobWith(id: JobId): ListedJob {
    const job = firstOf(kinds, (kind) => kind.withId(id));
    if (job === undefined) throw unknownJobError(id);
    return job;
  }
  return {
    list: () => kinds.flatMap((kind) => kind.listed()),
    checkpoint: (id) => jobWith(id).checkpoint(),
    back: (id, node) => jobWith(id).restart(node),
    move: (id, to) => jobWith(id).move(to),
    signal: (id, signal) => jobWith(id).signal(signal),
    why: (id) => explain(jobWith(id).describe()),
  };
}
