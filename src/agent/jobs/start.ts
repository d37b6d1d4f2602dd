// Wires up this node's job engine, deputies, migrations and checkpoints, and their /hpc view.

import { readFileSync } from 'node:fs';
import { freemem, hostname, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { bootId } from '../../base/process-start.ts';
import { run } from '../../base/processes.ts';
import { viewsOf } from '../../cluster/balancing/node-view.ts';
import type { Measures } from '../../cluster/entry.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { Link } from '../../cluster/link/link.ts';
import type { ClusterMap } from '../../cluster/map/nodes.ts';
import type { MemberTable } from '../../cluster/members.ts';
import type { JobSpec } from '../../cluster/messages/job-spec.ts';
import { lockHandoverCall, stringifyBigInts } from '../../cluster/messages/locks.ts';
import type { JobReported } from '../../cluster/messages/server/jobs.ts';
import { maxReportedJobs } from '../../cluster/messages/server/report.ts';
import type { HpcJob } from '../hpc/info.ts';
import type { MigrationSource } from '../hpc-source.ts';
import type { Sampler } from '../machine/sample.ts';
import { whyAgentIsShutOut, whyMountsAreHidden } from '../mfs/foreign-mounts.ts';
import { mfsMountPoint } from '../mfs/server.ts';
import { parseMounts, whyRootIsHidden } from '../mfs/shown-mounts.ts';
import type { NodeSeal } from '../sealed/node-seal.ts';
import type { AdoptMode } from '../settings/openmosix-config.ts';
import type { AgentState } from '../settings/persistent-state.ts';
import { explainJob } from '../tools/why.ts';
import { withAdoptedProcesses } from './adopted-requests.ts';
import { Adoptions } from './adoption/adoptions.ts';
import { Guests } from './adoption/guests.ts';
import { launch } from './adoption/launch.ts';
import { serveLaunchRequests } from './adoption/launch-requests.ts';
import { MosrunJobs } from './adoption/mosrun-jobs.ts';
import { createStayRevoker } from './adoption/revocation.ts';
import { startBalancer } from './balancing/balancing.ts';
import type { MachineSnapshot } from './balancing/local-node.ts';
import type { GuestEviction } from './guest-eviction.ts';
import { hpcJob, toListedJob, toReportedJob } from './job-listing.ts';
import { createMigrationSource } from './jobs-source.ts';
import { writeNoJobsReason } from './mosrun/no-jobs.ts';
import type { ThisNode } from './node/this-node.ts';
import { runPeriodically } from './node/this-node.ts';
import { ownVersions } from './node/versions.ts';
import { createKillNotifier } from './notices/kill-notices.ts';
import { OrdinaryCheckpoints } from './ordinary-checkpoints/service.ts';
import { isForegroundStopped, treeStats } from './proc/processes.ts';
import { startCheckpoints } from './self-contained/checkpoints/service.ts';
import { startJobEngine } from './self-contained/criu/engine.ts';
import { holdersCgroupName } from './self-contained/criu/job-resources.ts';
import type { PassLocks } from './self-contained/criu/lock-handover.ts';
import { rootsDirectory } from './self-contained/criu/root.ts';
import { jobMounts } from './self-contained/home/caller.ts';
import { Deputies, deputiesDirectory } from './self-contained/home/deputies.ts';
import { createFilesWaker } from './self-contained/home/files-waker.ts';
import { openHome } from './self-contained/home/home.ts';
import { trackJobs } from './self-contained/home/job-tracker.ts';
import { createLostJobDetector, isGone } from './self-contained/home/lost-jobs.ts';
import { resumeRecoveredJobs } from './self-contained/home/recovered-jobs.ts';
import type { HomeFacts } from './self-contained/home/specification.ts';
import type { HostedJob } from './self-contained/job/hosted.ts';
import { Hosting } from './self-contained/job/hosting.ts';
import { parseCallTimes } from './self-contained/job/nfs-waits.ts';
import { sealedBlocker } from './self-contained/job/sealed.ts';
import type { RootOf } from './self-contained/job/types.ts';
import { HomeLocks, type HomeLocksOptions } from './self-contained/locks/home-locks.ts';
import { locksDirectory, serveLocks } from './self-contained/locks/service.ts';
import { createStreamAttacher } from './self-contained/streams/streams.ts';
import { moveJob } from './server-jobs.ts';
import { type ServerRequestsOptions, serveJobRequests } from './server-requests.ts';

/** Allows for a busy old machine loading CRIU over NFS. */
const criuTimeoutMs = 300_000;

/** Identical on all nodes of an image, so jobs read it from their current node rather than their home node. */
const programsDirectory = '/usr';

/** How long a stopping agent waits for migrations and checkpoints. The next agent resolves slower ones. */
const [migrationDrainMs, checkpointDrainMs] = [2000, 8000];
/** Part of the 110 s that the unit allows for shutdown. */
const lockReleaseTimeoutMs = 5000;
/** Hidden from jobs. */
const nodeLocalPaths = ['/hpc', '/run/farm-agent', '/run/credentials'];

export interface MigrationOptions {
  readonly self: { readonly id: number; readonly address: Ipv4 };
  readonly incarnation: number;
  readonly map: () => ClusterMap;
  /** Returns node host names, keyed by address. */
  readonly names: () => ReadonlyMap<Ipv4, string>;
  readonly keys: () => readonly [Buffer, ...Buffer[]];
  readonly seal?: NodeSeal | undefined;
  readonly table: MemberTable;
  readonly state: AgentState;
  readonly sampler: Sampler;
  readonly measures: () => Measures | undefined;
  readonly link: Link;
  readonly rootOf: RootOf;
  readonly locate: HomeLocksOptions['locate'];
  /** Starts the thread that serves this node's files, or keeps it from exiting. */
  readonly wakeFiles: () => Promise<unknown>;
  /** The farm's image that this node has booted; empty if it has none. */
  readonly image: string;
  /** The server that stores checkpoints. */
  readonly server: string;
  readonly homeLost: 'kill' | 'restart';
  readonly adopt: AdoptMode;
  /** Returns the nodes that the administrator has declared always on. */
  readonly alwaysOn: () => readonly Ipv4[];
  readonly eviction: Pick<GuestEviction, 'flags' | 'isSeated'>;
  /** Announces changed flags or guests to the cluster. */
  readonly announce: () => void;
  /** Schedules a report to the server. */
  readonly report: () => void;
  readonly refuse: (reason: string, from: string, detail: string) => void;
  readonly log: Log;
}

export interface Migration {
  readonly source: MigrationSource;
  guests(): number;
  /** Counts migratable guests whose home node is up, plus incoming jobs. */
  movableGuests(): number;
  /** Clears guests' cached blockers and backoff for a last attempt. */
  reconsiderGuests(): void;
  /**
   * Silently kills jobs whose locks only an agent can release. They could not exit later, and would delay shutdown for
   * minutes.
   */
  killLockHolders(): Promise<void>;
  hasJobs(): boolean;
  reportedJobs(): readonly JobReported[];
  /** Returns the homes of the jobs that run here. */
  homes(): ReadonlySet<number>;
  close(): Promise<void>;
}

/** Throws `FarmError` `migration.absent` without CRIU, or engine and link errors. mosrun also shows the error. */
export async function startMigration(options: MigrationOptions): Promise<Migration> {
  try {
    return await start(options);
  } catch (error) {
    writeNoJobsReason(error);
    throw error;
  }
}

async function start(options: MigrationOptions): Promise<Migration> {
  const { log, table, state, link, image, eviction } = options;
  const self = options.self.id;
  const shutdown = new AbortController();
  const node = await thisNode(options, shutdown.signal);
  const nodes = () =>
    [...options.map().addresses].map(([id, address]) => ({
      id,
      address,
      name: options.names().get(address) ?? address,
    }));
  const facts = (): HomeFacts => ({ home: self, hostname: hostname(), mounts: mountsOf(image), image });
  const machine = () => machineOf(options);
  const isOwn = (spec: JobSpec, mount: string): boolean =>
    mount === mfsMountPoint || (mount === programsDirectory && image !== '' && spec.image === image);

  const passLocks: PassLocks = async (to, handover) =>
    void (await link.call(to, lockHandoverCall.name, stringifyBigInts(handover)));
  const engine = await startJobEngine({ log, self, rootOf: options.rootOf, passLocks, isOwn });
  const locks = new HomeLocks({
    directory: locksDirectory,
    cgroup: join(engine.places.cgroups, holdersCgroupName),
    locate: options.locate,
    log,
  });
  serveLocks(node, { locks, boot: bootId(), isGone: (id, heardAt) => id !== self && isGone(node, id, heardAt) });
  shutdown.signal.addEventListener('abort', () => locks.close());
  const found = await engine.takeOver();
  const runDirectory = dirname(deputiesDirectory);
  const jobs = new MosrunJobs(join(runDirectory, 'ordinary'));
  const isOrdinary = (id: JobId): boolean => jobs.withId(self, id) !== undefined;
  const home = openHome(node, join(runDirectory, 'homes'), isOrdinary);
  const tracker = trackJobs(node, home.table);
  const attach = createStreamAttacher({ ...node, isStopped: async (job) => isForegroundStopped(treeStats(job.pid)) });
  const isBlocked = (): boolean => eviction.flags().block || eviction.flags().expel;
  const hosting = new Hosting(node, engine, attach, isBlocked);
  resumeRecoveredJobs(node, hosting, home.table, found);
  const guests = (): number => hosting.guests().length + plainGuests.count();

  let guestsBefore: number | undefined;

  const addressOf = (id: number) => options.map().addresses.get(id);
  const plainGuests = new Guests(node, {
    directory: join(runDirectory, 'copies'),
    addressOf,
    isBlocked,
    onChange: countGuests,
  });
  let noteStays = (): void => {};
  const plain = new Adoptions(node, {
    which: options.adopt,
    alwaysOn: () => new Set(options.alwaysOn().flatMap((address) => options.map().ids.get(address) ?? [])),
    networkRate() {
      const { networkIn = 0, networkOut = 0 } = options.measures()?.rates ?? {};
      return networkIn + networkOut;
    },
    jobs,
    directory: join(runDirectory, 'originals'),
    addressOf,
    onChange() {
      noteStays();
      options.report();
    },
  });
  const balancer = startBalancer(node, hosting, {
    incarnation: options.incarnation,
    machine,
    plain,
    plainGuests,
    isSeated: eviction.isSeated,
    views: () => viewsOf(table, node.now()),
    callTimes: () => parseCallTimes(readFileSync('/proc/self/mountstats', 'latin1'), rootsDirectory),
  });
  plainGuests.accept(balancer.verdict);
  if (balancer.plain !== undefined) plain.start(balancer.plain);
  const { place } = balancer;
  const checkpoints = startCheckpoints(node, hosting, home, {
    server: options.server,
    homeLost: options.homeLost,
    place,
    isOrdinary,
  });
  const ordinary = new OrdinaryCheckpoints(node, {
    ...{ jobs, adoptions: plain, home, hosting, facts, store: checkpoints.store },
    directory: join(runDirectory, 'checkpointed'),
    move: (id, to) => moveJob(home.table, tracker, id, to),
  });
  noteStays = () => ordinary.noteStays();
  let deputies: Deputies;
  try {
    const mustOutliveHome = options.homeLost === 'restart';
    const capacity = () => ({ home: machine(), others: [...table.members.values()] });
    const launching = { jobs, adoptions: plain, mustOutliveHome, nodes, capacity, place, onStart: options.report };
    const stopLaunches = serveLaunchRequests(join(runDirectory, 'launches'), log, (process) =>
      launch(node, launching, process),
    );
    shutdown.signal.addEventListener('abort', stopLaunches);
    deputies = new Deputies(node, home, {
      ...checkpoints,
      restore: (old, deputy, enter) =>
        old === deputy.id ? ordinary.restore(deputy, enter) : checkpoints.restore(old, deputy, enter),
      directory: deputiesDirectory,
      facts,
      nodes,
      place,
      startHere: (spec, jobOptions) => hosting.start(spec, jobOptions),
    });
  } catch (error) {
    shutdown.abort();
    await Promise.all([balancer.close(), hosting.leave()]);
    throw error;
  }
  const findLost = createLostJobDetector(node, {
    home,
    hosting,
    members: table,
    returns: checkpoints.returns,
    nodeLost: checkpoints.restoreOrphans,
  });
  const revokeStays = createStayRevoker((id) => options.seal?.keys.isRevoked(id) === true, node.now);
  const keepFilesReady = createFilesWaker(options.wakeFiles, log);
  const round = async (): Promise<void> => {
    revokeStays([...plain.stays(), ...plainGuests.stays()]);
    findLost();
    tracker.recall();
    plain.refresh();
    if (options.seal === undefined && options.map().addresses.size > 1) keepFilesReady(home.table.jobs.values());
  };
  runPeriodically(node, 1000, round, (reason) => log('error', 'move.round', { reason }));

  /** Announces guest count changes and clears `expel` at zero, including at startup. */
  function countGuests(): void {
    if (guests() === guestsBefore) return;
    guestsBefore = guests();
    const { flags } = state.get();
    if (flags.expel && guestsBefore === 0) state.set({ flags: { ...flags, expel: false } });
    options.announce();
  }
  hosting.onChange(countGuests);
  countGuests();

  const homeJobs = () => [...home.table.jobs.values()];
  const explain = (job: HpcJob) => {
    const flags = job.atHome ? state.get().flags : table.members.get(job.node)?.facts?.flags;
    return explainJob(job, flags, (at) => nodes().find((each) => each.id === at)?.name ?? 'unknown');
  };
  const requests: ServerRequestsOptions = {
    link,
    log,
    checkpoint: checkpoints.make,
    back: checkpoints.back,
    adopt: checkpoints.adopt,
    signal: (id, signal) => home.streamsOf(id).control({ signal }),
    list: () => homeJobs().map(toListedJob),
    move: (id, to) => moveJob(home.table, tracker, id, to).finally(options.report),
    why: (id) => explain(hpcJob(home.table.get(id), self, tracker)),
  };
  serveJobRequests(withAdoptedProcesses(requests, plain, ordinary, explain));
  const savable = () =>
    hosting.guests().filter(({ job }) => ['alive', 'suspect'].includes(table.members.get(job.spec.home)?.state ?? ''));
  const withTimeout = (timeoutMs: number, work: Promise<unknown>) =>
    Promise.race([work, delay(timeoutMs, undefined, { ref: false })]);

  log('info', 'migration.started', { criu: node.versions.criu, kernel: node.versions.kernel });
  void checkCriu(log);
  return {
    source: createMigrationSource(self, {
      table: home.table,
      following: tracker,
      hosting,
      balancer,
      adoptions: plain,
      plainGuests,
    }),
    guests,
    movableGuests: () =>
      balancer.arriving() + plainGuests.count() + savable().filter(({ blockers }) => blockers.length === 0).length,
    reconsiderGuests() {
      // Blockers are rechecked before each offer.
      for (const hosted of savable()) Object.assign(hosted, { blockers: [], backoffUntil: 0 });
    },
    async killLockHolders() {
      const end = async (hosted: HostedJob) => (await hosted.job.hasKeptLocks?.()) && hosting.discard(hosted);
      const failed = (error: unknown) => log('warn', 'job.unended', { reason: errorMessage(error) });
      await withTimeout(
        lockReleaseTimeoutMs,
        Promise.all(hosting.attached().map((hosted) => end(hosted).catch(failed))),
      );
    },
    hasJobs: () => hosting.attached().length + balancer.arriving() + plainGuests.count() > 0,
    reportedJobs: () => [...requests.list(), ...plain.listed()].slice(0, maxReportedJobs).map(toReportedJob),
    homes: () => new Set(hosting.guests().map(({ job }) => job.spec.home)),
    async close() {
      shutdown.abort();
      plain.close();
      await Promise.all([
        withTimeout(migrationDrainMs, balancer.close()),
        withTimeout(checkpointDrainMs, Promise.all([checkpoints.idle(), ordinary.idle()])),
      ]);
      deputies.stop();
      await hosting.leave(); // first, so that local jobs stop sending to their deputies
      await deputies.leave();
    },
  };
}

/** `ended` cancels all `after` timers and thus all periodic tasks. */
async function thisNode(
  { self: { id: self }, link, log, table, image, seal }: MigrationOptions,
  ended: AbortSignal,
): Promise<ThisNode> {
  const shutOut = whyAgentIsShutOut();
  return {
    self,
    link,
    log,
    notifyKilled: createKillNotifier(log),
    now: () => performance.now(),
    member: (id) => table.members.get(id),
    versions: await ownVersions(await criuVersion(), image),
    seal,
    whyJobsStay: seal
      ? sealedBlocker.message
      : (whyRootIsHidden(parseMounts(readFileSync('/proc/self/mountinfo', 'latin1'))) ??
        whyMountsAreHidden() ??
        (shutOut && `${shutOut}; an ordinary job can move`)),
    whyNoCheckpoints: shutOut,
    others: () =>
      [...table.members.values()].filter(({ id, state }) => id !== self && state === 'alive').map(({ id }) => id),
    after: (milliseconds, act) => void setTimeout(() => ended.aborted || act(), milliseconds).unref(),
  };
}

function machineOf({ measures, state, sampler, eviction }: MigrationOptions): MachineSnapshot {
  const { memory = { total: totalmem(), free: freemem() }, pressure } = measures() ?? {};
  return {
    flags: eviction.flags(),
    cpus: sampler.cpus(),
    speed: state.get().speed?.value ?? 1,
    ...sampler.work(),
    memory,
    memoryPressure: pressure?.memory ?? 0,
  };
}

/** Returns the mounts of this node that a job sees. */
function mountsOf(image: string): readonly string[] {
  const all = jobMounts(readFileSync('/proc/self/mountinfo', 'utf8'), nodeLocalPaths);
  // The node's own tree there would be the wrong one after a migration.
  const mounts = all.filter((path) => !path.startsWith(`${mfsMountPoint}/`));
  return image === '' || mounts.includes(programsDirectory) ? mounts : [programsDirectory, ...mounts];
}

async function criuVersion(): Promise<string> {
  try {
    const output = await run('criu', ['--version'], { signal: AbortSignal.timeout(criuTimeoutMs) });
    return /^Version: (\S+)/m.exec(output.toString())?.[1] ?? 'unknown';
  } catch (error) {
    throw new FarmError(
      'migration.absent',
      `criu does not run on this node: ${errorMessage(error)}`,
      'build the image with criu: packages: [criu]',
      error,
    );
  }
}

/**
 * Warms up CRIU. Its first run is loaded over NFS, probes the kernel, loads modules and writes /run/criu.kdat. That
 * takes 15 s on a busy node, and would otherwise prolong the first migration's freeze.
 */
async function checkCriu(log: Log): Promise<void> {
  try {
    await run('criu', ['check'], { signal: AbortSignal.timeout(criuTimeoutMs) });
  } catch (error) {
    log('warn', 'migration.check', { reason: errorMessage(error) });
  }
}
