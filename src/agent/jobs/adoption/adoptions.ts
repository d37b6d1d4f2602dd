// Tracks plain processes: which are CPU-bound, user requests for them, and adoption failures. The balancer and /hpc
// treat them as jobs; a process is adopted only when it has to migrate. See docs/jobs/adoption.md.

import { join } from 'node:path';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import type { Job } from '../../../cluster/balancing/job.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { defaultJobOptions, initialJobMetadata } from '../../../cluster/messages/job-metadata.ts';
import type { MigrationBlocker } from '../../../cluster/messages/jobs.ts';
import { mosrunNames } from '../../../cluster/mosrun-names.ts';
import type { HpcJob } from '../../hpc/job-files.ts';
import type { AdoptMode } from '../../settings/openmosix-config.ts';
import { readTextOrEmpty, statOf } from '../criu/processes.ts';
import { callerOf } from '../home/deputy.ts';
import type { HomeTable } from '../home/home-table.ts';
import type { HomeFacts } from '../home/specification.ts';
import { buildJobSpec, jobIdOf } from '../home/specification.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import { type AdoptOptions, adopt } from './adopt.ts';
import { type Computing, computed, readCounters } from './computing.ts';
import { openLocks } from './locks.ts';
import { agentProcess, type PlainProcess, readTree, uidOf } from './plain-process.ts';
import { isInJob, memoryOf, originOf, refusalsOf } from './refusals.ts';
import { checkTree, checkUntouched } from './survey.ts';

/** Interval between process scans, and minimum CPU-bound time, in milliseconds. */
const [pollIntervalMs, steadyLeast] = [2000, 3000];
/** Cache lifetime of a process snapshot, in milliseconds. One `cat` in /hpc causes a dozen queries. */
const lookAge = { balancer: 30_000, hpc: 2000 };
/** Minimum and maximum backoff after a failed adoption, in milliseconds. It doubles with each failure. */
const [retryFirst, retryMax] = [30_000, 3_600_000];
/** Limit on the arguments in the job description, which are only for display. */
const maxArgs = 100;
/** Free memory required for the copy, CRIU's images and CRIU itself. */
const memoryNeededFor = (bytes: number): number => 1.25 * bytes + 32 * 2 ** 20;

export interface AdoptionsOptions extends AdoptOptions {
  readonly which: Exclude<AdoptMode, 'off'>;
  readonly hosting: Pick<Hosting, 'take'>;
  readonly table: HomeTable;
  readonly facts: () => HomeFacts;
  /** Returns free memory in bytes. */
  readonly free: () => number;
}

export interface Adoptions {
  /** Rescans if due and returns the migratable processes as balancer jobs. `isBusy`: plain processes are using CPU. */
  candidates(isBusy: boolean): readonly Job[];
  /**
   * Adopts a process, and resolves with the job id once the balancer controls it. On failure, records the reason and
   * throws `FarmError`.
   */
  adopt(pid: number): Promise<JobId>;
  /** Describes a plain process in /hpc's job format; undefined for an unknown pid. */
  describe(pid: number): Omit<HpcJob, 'thinks'> | undefined;
  lock(pid: number, locked: boolean): void;
  /** Stops starting adoptions, and waits for those in progress. */
  close(): Promise<void>;
}

/** State tracked per process. */
interface Known {
  readonly start: number;
  adopting: Promise<JobId> | undefined;
  failure: MigrationBlocker | undefined;
  failures: number;
  backoffUntil: number;
  look: Look | undefined;
}

/** A snapshot of a process tree, taken at time `at`. */
interface Look {
  readonly at: number;
  readonly first: PlainProcess;
  readonly memory: number;
  readonly obstacles: readonly MigrationBlocker[];
}

export function startAdoptions({ self, now, log }: ThisNode, options: AdoptionsOptions): Adoptions {
  const known = new Map<number, Known>();
  let computing: ReadonlyMap<number, Computing> = new Map();
  let lookedAt = Number.NEGATIVE_INFINITY;
  let isClosed = false;
  const locks = openLocks(join(options.deputies, '..', 'locked'));
  /** The latest adoption. Adoptions are serialized because process trees may overlap. */
  let last: Promise<unknown> = Promise.resolve();

  function knownOf({ pid, start }: Pick<PlainProcess, 'pid' | 'start'>): Known {
    const old = known.get(pid);
    if (old?.start === start) return old;
    for (const [each, one] of known) if (statOf(each)?.start !== one.start) known.delete(each);
    const fresh = { start, adopting: undefined, failure: undefined, failures: 0, backoffUntil: 0, look: undefined };
    known.set(pid, fresh);
    return fresh;
  }

  function findBlockers(tree: readonly PlainProcess[]): readonly MigrationBlocker[] {
    if (process.arch !== 'x64')
      return [
        { code: 'machine', message: `programs are not adopted on ${process.arch}`, remedy: 'start it with mosrun' },
      ];
    const needed = memoryNeededFor(memoryOf(tree));
    const message = `a copy of it needs ${Math.ceil(needed / 2 ** 20)} MiB for a moment, more than this node has free`;
    return [
      ...refusalsOf(tree, agentProcess()),
      ...(needed > options.free() ? [{ code: 'memory', message, remedy: 'start it with mosrun' }] : []),
    ];
  }

  const isMeant = (process: PlainProcess): boolean => options.which === 'all' || originOf(process) === 'session';

  /** Returns a snapshot at most `age` milliseconds old, or undefined if the process has exited. */
  function lookAt(pid: number, one: Known, age: number): Look | undefined {
    if (one.look !== undefined && now() - one.look.at < age) return one.look;
    const tree = readTree(pid);
    const [first] = tree;
    one.look = first && {
      first,
      memory: memoryOf(tree),
      obstacles: one.adopting === undefined ? findBlockers(tree) : [],
      at: now(),
    };
    return one.look;
  }

  const without = (pid: number): ReadonlyMap<number, Computing> =>
    new Map([...computing].filter(([each]) => each !== pid));

  function candidates(isBusy: boolean): readonly Job[] {
    if (!isBusy) computing = new Map();
    else if (now() - lookedAt >= pollIntervalMs) {
      const before = computing;
      computing = new Map(
        [...readCounters(before)].map(([pid, counters]) => [
          pid,
          computed(before.get(pid), counters, now() - lookedAt),
        ]),
      );
      lookedAt = now();
    }
    const busy = [...computing].flatMap(([pid, counters]) =>
      counters.steady < steadyLeast ? [] : [{ pid, ...counters, one: knownOf({ pid, ...counters }) }],
    );
    // A snapshot reads dozens of files, so refresh only the oldest per round and skip known jobs. Adoption rechecks
    // anyway.
    const [due] = busy
      .filter(({ one }) => one.look === undefined || !isInJob(one.look.first))
      .sort((first, second) => (first.one.look?.at ?? -1) - (second.one.look?.at ?? -1));
    if (due !== undefined && lookAt(due.pid, due.one, lookAge.balancer) === undefined) computing = without(due.pid);
    return busy.flatMap(({ pid, start, cpu, used, one }) => {
      const { look } = one;
      if (look === undefined || !isMeant(look.first) || look.obstacles.length > 0) return [];
      const { memory } = look;
      if (one.adopting === undefined && now() < one.backoffUntil) return [];
      // Adoption adds a second freeze to the first migration, so count only half the CPU time as benefit.
      const past = {
        used: used / 2,
        since: Number.NEGATIVE_INFINITY,
        moves: 0,
        left: [],
        dirtyRate: 0,
        traffic: { node: self, ratio: 0 },
      };
      const cantMove = one.adopting === undefined ? [] : ['it is being adopted'];
      return [
        {
          id: jobIdOf(self, { pid, start }),
          home: self,
          cpu,
          memory,
          ...past,
          locked: locks.has(pid),
          cantMove,
          allowed: undefined,
          recalled: false,
        },
      ];
    });
  }

  async function adoptNow(pid: number, one: Known): Promise<JobId> {
    if (isClosed) throw new FarmError('process.immovable', 'the agent is shutting down', 'try again in a few seconds');
    const began = now();
    const [blocker] = findBlockers(readTree(pid));
    if (blocker !== undefined) throw new FarmError('process.immovable', blocker.message, blocker.remedy);
    const tree = checkTree(pid, one.start);
    await checkUntouched(tree);
    const jobOptions = { ...defaultJobOptions, locked: locks.has(pid) };
    const caller = await callerOf(pid, true);
    const described = buildJobSpec(
      { id: jobIdOf(self, caller), caller, streams: 'separate' },
      { args: caller.args.slice(0, maxArgs) },
      options.facts(),
    );
    const spec = { ...described, environment: [], adopted: true };
    // Register the job first, or no agent would accept its deputy.
    const job = await adopt(spec, one.start, () => options.table.enter(spec, jobOptions, self), options).catch(
      (error: unknown) => {
        options.table.remove(spec.id);
        throw error;
      },
    );
    log('info', 'adoption.done', {
      job: spec.id,
      user: spec.uid,
      processes: tree.length,
      ms: Math.round(now() - began),
    });
    options.hosting.take(job, undefined, {
      ...initialJobMetadata(jobOptions),
      used: tree[0].ticks * 10,
      cpu: Math.max(1, computing.get(pid)?.cpu ?? 0),
    });
    computing = without(pid);
    return spec.id;
  }

  function begin(pid: number): Promise<JobId> {
    const stat = statOf(pid);
    if (stat === undefined) return Promise.reject(new FarmError('process.unknown', `there is no process ${pid}`));
    const one = knownOf(stat);
    if (one.adopting !== undefined) return one.adopting;
    one.failure = undefined;
    one.adopting = last
      .then(() => adoptNow(pid, one))
      .catch((error: unknown) => {
        const remedy = (error instanceof FarmError ? error.hint : undefined) ?? 'see journalctl -u farm-agent';
        one.failure = { code: 'adoption', message: errorMessage(error), remedy };
        one.backoffUntil = now() + Math.min(retryMax, retryFirst * 2 ** one.failures++);
        log('info', 'adoption.failed', { pid, reason: one.failure.message });
        throw error;
      })
      .finally(() => {
        one.adopting = undefined;
      });
    last = one.adopting.catch(() => {}); // the caller gets the error
    return one.adopting;
  }

  /** Returns why the balancer skips a process that could migrate. */
  function holdsOf(first: PlainProcess, one: Known): readonly string[] {
    const { steady = 0, isBound = false } = computing.get(first.pid) ?? {};
    const rest = one.backoffUntil - now();
    if (!isMeant(first)) return ['it was started by a service, and this node adopts only user programs (adopt: users)'];
    if (one.adopting !== undefined) return ['it is being adopted'];
    if (rest > 0) return [`its adoption has failed; tried again in ${Math.ceil(rest / 1000)} s`];
    if (isBound) return ['it reads and writes so much that it would be slower elsewhere'];
    return steady < steadyLeast
      ? [`it has not been computing for ${steadyLeast / 1000} s; looked at every ${pollIntervalMs / 1000} s`]
      : [];
  }

  return {
    candidates,
    adopt: begin,
    describe(pid) {
      const stat = statOf(pid);
      // Skip mosrun, which is about to become a job.
      if (stat === undefined || mosrunNames.includes(readTextOrEmpty(`/proc/${pid}/comm`).trim())) return undefined;
      const one = knownOf(stat);
      const look = lookAt(pid, one, lookAge.hpc);
      if (look === undefined) return undefined;
      const { first, memory, obstacles: seen } = look;
      const blockers = seen.length === 0 && one.failure !== undefined ? [one.failure] : seen;
      return {
        pid,
        uid: uidOf(first),
        command: first.name.replace(/[^\x20-\x7e]/g, '?'),
        node: self,
        atHome: true,
        moves: 0,
        goingTo: undefined,
        saved: [],
        locked: locks.has(pid),
        cpu: computing.get(pid)?.cpu ?? 0,
        memory,
        used: stat.ticks * 10,
        obstacles: blockers,
        isPlain: true,
        holds: seen.length > 0 ? [] : holdsOf(first, one),
        asked:
          one.adopting !== undefined ? 'moving' : one.failure === undefined ? '' : `failed: ${one.failure.message}`,
      };
    },
    lock: locks.set,
    async close() {
      isClosed = true;
      await last;
    },
  };
}
