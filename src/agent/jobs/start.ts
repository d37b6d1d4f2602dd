// Starts this node's jobs: adoption, the other kinds of job (kinds.ts), and the balancer, which serves them all.
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { JobListed, JobReported } from '../../cluster/messages/server/jobs.ts';
import { maxReportedJobs } from '../../cluster/messages/server/report.ts';
import { viewsOf } from '../balancing-rules/node-view.ts';
import type { HpcJob } from '../hpc/info.ts';
import type { MigrationSource } from '../hpc-source.ts';
import { explainJob } from '../tools/why.ts';
import { openAdoption, serveAdopted } from './adopted-jobs.ts';
import { stableProgram, whyDeputyIsUnavailable } from './adoption/deputy-program.ts';
import { MosrunJobs } from './adoption/mosrun-jobs.ts';
import { startBalancer } from './balancing/balancing.ts';
import { type JobContext, type MigrationOptions, openJobContext, runDirectory } from './context.ts';
import { type JobKind, jobsForServer, type OpenedKind, type PreparedKind, sourceForHpc, sumOf } from './job-kind.ts';
import { writeNoJobsReason } from './mosrun/no-jobs.ts';
import { announceAgent, createRequestDirectory, mosrunDirectory } from './mosrun/request-directory.ts';
import { serveJobRequests } from './server-requests.ts';

/** Time that a stopping agent waits for migrations. The next agent resolves slower ones. */
const migrationDrainMs = 2000;
/** Time that a stopping agent waits for checkpoints. */
const checkpointDrainMs = 8000;
/** Time to kill the jobs that hold locks. It is part of the 110 s that the unit allows for a shutdown. */
const lockReleaseTimeoutMs = 5000;

export interface Migration {
  readonly source: MigrationSource;
  /** True if it runs only adopted processes and ordinary jobs. */
  readonly lacksCriu: boolean;
  guests(): number;
  /** Counts migratable guests whose home node is up, plus incoming jobs. */
  movableGuests(): number;
  /** Clears guests' cached blockers and backoff for a last attempt. */
  reconsiderGuests(): void;
  /**
   * Silently kills jobs whose locks only an agent can release. They could not exit later, and would delay shutdown for
   * minutes.
   */
  killLockHolders(): Promise<unknown>;
  hasJobs(): boolean;
  reportedJobs(): readonly JobReported[];
  close(): Promise<void>;
}

/** Throws engine and link errors, or `FarmError` `migration.absent` if no kind can run. mosrun shows the error. */
export async function startMigration(options: MigrationOptions, prepared: readonly PreparedKind[]): Promise<Migration> {
  const shutdown = new AbortController();
  try {
    return await start(await openJobContext(options, shutdown.signal), prepared, shutdown);
  } catch (error) {
    writeNoJobsReason(error);
    throw error;
  }
}

async function start(
  context: JobContext,
  prepared: readonly PreparedKind[],
  shutdown: AbortController,
): Promise<Migration> {
  const { node, link, table, machine, log } = context;
  const { criuError, versions } = node;
  const noDeputy = whyDeputyIsUnavailable(versions.kernel);
  if (criuError !== undefined && noDeputy !== undefined)
    throw new FarmError('migration.absent', `this node ${noDeputy}; ${criuError.message}`, criuError.hint, criuError);
  // The copy is made now, because the server may be upgraded before the first process moves.
  if (noDeputy === undefined) stableProgram();

  const kinds: JobKind[] = [];
  const guests = (): number => sumOf(kinds, (kind) => kind.guestCount());
  const onGuests = createGuestAnnouncer(context, guests);
  const onStays = (): void => {
    checkpointsOf(kinds)?.noteStays();
    context.report();
  };
  const ordinaryJobs = new MosrunJobs(join(runDirectory, 'ordinary'));
  const isOrdinary = (id: JobId): boolean => ordinaryJobs.withId(node.self, id) !== undefined;

  const opened: OpenedKind[] = [];
  for (const kind of prepared) opened.push(await kind.open(context, isOrdinary));
  const leave = () => Promise.all(opened.map((kind) => kind.leave()));
  const adoption = openAdoption(context, ordinaryJobs, { onGuests, onStays });
  const { adoptions } = adoption;
  const balancer = startBalancer(node, {
    machine,
    beforeVerdict: context.eviction.lookForUser,
    processes: adoptions,
    guestProcesses: adoption.guests,
    views: () => viewsOf(table, node.now()),
  });
  let stopAnnouncing: () => void;
  try {
    const others = opened.map((kind) => kind.serve({ balancer, adoptions, ordinaryJobs, onGuests }));
    const adopted = serveAdopted(context, adoption, balancer, {
      names: prepared.map(({ name }) => name),
      checkpoints: checkpointsOf(others),
    });
    // Adoption is asked last, because the mosrun process of another kind's job may look like an ordinary process to it.
    kinds.push(...others, adopted);
    // This comes last: a mosrun that finds the agent here expects an answer among the launches.
    createRequestDirectory(mosrunDirectory);
    stopAnnouncing = announceAgent(mosrunDirectory);
  } catch (error) {
    shutdown.abort();
    await Promise.all([balancer.close(), leave()]);
    throw error;
  }
  onGuests();
  const requests = jobsForServer(kinds, (job) => explain(context, job));
  serveJobRequests({ ...requests, link, log });

  log('info', 'migration.started', { criu: versions.criu || 'none', kernel: versions.kernel });
  if (criuError !== undefined) log('warn', 'migration.check', { reason: criuError.message });
  return {
    source: sourceForHpc(node.self, kinds),
    lacksCriu: criuError !== undefined,
    guests,
    movableGuests: () => sumOf(kinds, (kind) => kind.movableGuests()),
    reconsiderGuests() {
      for (const kind of kinds) kind.reconsiderGuests?.();
    },
    killLockHolders: () =>
      withTimeout(lockReleaseTimeoutMs, Promise.all(kinds.map((kind) => kind.killLockHolders?.()))),
    hasJobs: () => guests() > 0 || kinds.some((kind) => kind.hasJobs?.()),
    reportedJobs: () => requests.list().slice(0, maxReportedJobs).map(toReportedJob),
    async close() {
      shutdown.abort();
      await Promise.all([
        withTimeout(migrationDrainMs, balancer.close()),
        withTimeout(checkpointDrainMs, Promise.all(kinds.map((kind) => kind.idle?.()))),
      ]);
      stopAnnouncing();
      await leave();
    },
  };
}

function checkpointsOf(kinds: readonly JobKind[]): JobKind['ordinaryCheckpoints'] {
  return kinds.find((kind) => kind.ordinaryCheckpoints !== undefined)?.ordinaryCheckpoints;
}

/** Returns the fields included in every periodic report. */
function toReportedJob(job: JobListed): JobReported {
  const { id, node, uid, command, state, cpu, memory, used, moves, goingTo } = job;
  return { id, node, uid, command, state, cpu, memory, used, moves, goingTo };
}

/** Returns a function that announces a changed number of guests, and clears `expel` at zero, including at startup. */
function createGuestAnnouncer({ state, announce }: JobContext, guests: () => number): () => void {
  let before: number | undefined;
  return () => {
    if (guests() === before) return;
    before = guests();
    const { flags } = state.get();
    if (flags.expel && before === 0) state.set({ flags: { ...flags, expel: false } });
    announce();
  };
}

function explain({ state, table, nodes }: JobContext, job: HpcJob): readonly string[] {
  const flags = job.atHome ? state.get().flags : table.members.get(job.node)?.facts?.flags;
  return explainJob(job, flags, (at) => nodes().find((each) => each.id === at)?.name ?? 'unknown');
}

function withTimeout(timeoutMs: number, work: Promise<unknown>): Promise<unknown> {
  return Promise.race([work, delay(timeoutMs, undefined, { ref: false })]);
}
