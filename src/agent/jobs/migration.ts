// Starts migration on this node: joins the engine, the deputies, the moves and the checkpoints, and serves /hpc.

import { readFileSync } from 'node:fs';
import { freemem, hostname, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../../base/addresses.ts';
import { FarmError, sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { run } from '../../base/processes.ts';
import { viewsOf } from '../../cluster/balancing/node-view.ts';
import type { Measures } from '../../cluster/entry.ts';
import type { Link } from '../../cluster/link/link.ts';
import type { ClusterMap } from '../../cluster/map/nodes.ts';
import type { MemberTable } from '../../cluster/members.ts';
import type { JobSpec } from '../../cluster/messages/job-spec.ts';
import { passCall, withDigits } from '../../cluster/messages/locks.ts';
import type { JobReported } from '../../cluster/messages/server/jobs.ts';
import { reportedJobsMax } from '../../cluster/messages/server/report.ts';
import type { MigrationSource } from '../hpc-source.ts';
import type { Sampler } from '../machine/sample.ts';
import { mfsPlace } from '../mfs/server.ts';
import { parseMounts, whyRootIsHidden } from '../mfs/shown-mounts.ts';
import type { AgentState } from '../settings/kept-state.ts';
import type { Adopting } from '../settings/openmosix-config.ts';
import { explained } from '../tools/why.ts';
import { settleAdoptions } from './adoption/adopt.ts';
import { startAdoptions } from './adoption/adoptions.ts';
import { startBalancer } from './balancing/balancing.ts';
import { parseCallTimes } from './balancing/nfs-waits.ts';
import type { MachineNow } from './balancing/own.ts';
import { startCheckpoints } from './checkpoints/service.ts';
import { holders } from './criu/body.ts';
import { startJobEngine } from './criu/engine.ts';
import type { PassLocks } from './criu/passing-locks.ts';
import { isForegroundStopped, treeStats } from './criu/processes.ts';
import { rootsDirectory } from './criu/root.ts';
import type { GivingWay } from './giving-way.ts';
import { jobMounts } from './home/caller.ts';
import { adoptedDirectory, Deputies, deputiesDirectory } from './home/deputies.ts';
import { followJobs } from './home/following.ts';
import { takeFound } from './home/found-jobs.ts';
import { openHome } from './home/home.ts';
import { isGone, lostFinder } from './home/lost.ts';
import { tellNoJobs } from './home/no-jobs.ts';
import type { HomeFacts } from './home/specification.ts';
import type { Hosted } from './job/hosted.ts';
import { Hosting } from './job/hosting.ts';
import type { ThisNode } from './job/this-node.ts';
import { rounds } from './job/this-node.ts';
import type { RootOf } from './job/types.ts';
import { ownVersions } from './job/versions.ts';
import { hpcJob, listed, reported } from './job-listing.ts';
import { sourceOf } from './jobs-source.ts';
import { KeptLocks, type KeptLocksOptions } from './locks/kept-locks.ts';
import { bootId, locksDirectory, serveLocks } from './locks/service.ts';
import { moveJob } from './server-jobs.ts';
import { answerServer } from './server-questions.ts';
import { attacher } from './streams/streams.ts';

/** Time limit for a run of criu, in milliseconds: on a busy old machine, which reads the program over the network. */
const criuPatience = 300_000;

/** Directory of programs and libraries. It is the same on all nodes of one image, so a job reads it from the node where it runs, not over the network from its home. */
const programs = '/usr';

/** Time that an ending agent waits for adoptions and moves, and for a checkpoint, in milliseconds. The next agent settles slower ones. */
const [movesPatience, checkpointPatience] = [2000, 8000];
/** Time that an agent waits at a shutdown for jobs to free their locks, in milliseconds. Its unit gives it 110 s for everything. */
const lockersPatience = 5000;
/** Paths that are a node's own business, and no job's. */
const notForJobs = ['/hpc', '/run/farm-agent', '/run/credentials'];

export interface MigrationOptions {
  readonly self: { readonly id: number; readonly address: Ipv4 };
  readonly incarnation: number;
  readonly map: () => ClusterMap;
  /** Returns the host names of nodes by their addresses. */
  readonly names: () => ReadonlyMap<Ipv4, string>;
  readonly keys: () => readonly [Buffer, ...Buffer[]];
  readonly table: MemberTable;
  readonly state: AgentState;
  readonly sampler: Sampler;
  readonly measures: () => Measures | undefined;
  readonly link: Link;
  readonly rootOf: RootOf;
  readonly locate: KeptLocksOptions['locate'];
  /** The farm's image that this node has booted; empty if it has none. */
  readonly image: string;
  /** The farm's server, which has the place for checkpoints. */
  readonly server: string;
  readonly homeLost: 'kill' | 'restart';
  readonly adopt: Adopting;
  readonly way: Pick<GivingWay, 'flags' | 'isSeated'>;
  /** Tells the cluster that flags or guests have changed. */
  readonly tell: () => void;
  /** Sends the server a report soon. */
  readonly report: () => void;
  readonly refuse: (reason: string, from: string, detail: string) => void;
  readonly log: Log;
}

export interface Migration {
  readonly source: MigrationSource;
  guests(): number;
  /** Counts the guests that can leave and whose home still waits for them, with the jobs that are on their way here. */
  movableGuests(): number;
  /** Forgets what has kept guests here so far, because this is their last chance. */
  reconsiderGuests(): void;
  /** Kills the jobs whose locks only an agent can free, and tells nobody. At a shutdown they could never end, and the machine would wait for minutes. */
  endLockers(): Promise<void>;
  hasJobs(): boolean;
  reportedJobs(): readonly JobReported[];
  /** Returns the homes of the jobs that run here. */
  homes(): ReadonlySet<number>;
  close(): Promise<void>;
}

/** Throws `FarmError` `migration.absent` if there is no criu, and what the engine and the link throw. mosrun shows the error, too. */
export async function startMigration(options: MigrationOptions): Promise<Migration> {
  try {
    return await start(options);
  } catch (error) {
    tellNoJobs(error);
    throw error;
  }
}

async function start(options: MigrationOptions): Promise<Migration> {
  const { log, table, state, link, image, way } = options;
  const self = options.self.id;
  const ending = new AbortController();
  const node = await thisNode(options, ending.signal);
  const nodes = () => [...options.map().addresses].map(([id, address]) => ({ id, address, name: options.names().get(address) ?? address }));
  const facts = (): HomeFacts => ({ home: self, hostname: hostname(), mounts: mountsOf(image), image });
  const machine = () => machineOf(options);
  const isOwn = (spec: JobSpec, mount: string): boolean => mount === mfsPlace || (mount === programs && image !== '' && spec.image === image);

  const passLocks: PassLocks = async (to, passing) => void (await link.call(to, passCall.name, withDigits(passing)));
  const engine = await startJobEngine({ log, self, rootOf: options.rootOf, passLocks, isOwn });
  const locks = new KeptLocks({ directory: locksDirectory, cgroup: join(engine.places.cgroups, holders), locate: options.locate, log });
  serveLocks(node, { locks, boot: bootId(), isGone: (id, heardAt) => id !== self && isGone(node, id, heardAt) });
  ending.signal.addEventListener('abort', () => locks.close());
  const adopting = { engine, deputies: adoptedDirectory(), log };
  await settleAdoptions(adopting);
  const found = await engine.takeOver();
  const home = openHome(node, join(dirname(deputiesDirectory), 'homes'));
  const following = followJobs(node, home.table);
  const attach = attacher({ link, log, isStopped: async (job) => isForegroundStopped(treeStats(job.pid)) });
  const hosting = new Hosting(node, engine, attach, () => way.flags().block || way.flags().expel);
  takeFound(node, hosting, home.table, found);
  const guests = (): number => hosting.guests().length;

  const plain =
    options.adopt === 'off'
      ? undefined
      : startAdoptions(node, { ...adopting, which: options.adopt, hosting, table: home.table, facts, free: () => machine().memory.free });
  const balancer = startBalancer(node, hosting, {
    incarnation: options.incarnation,
    machine,
    plain,
    isSeated: way.isSeated,
    views: () => viewsOf(table, node.now()),
    callTimes: () => parseCallTimes(readFileSync('/proc/self/mountstats', 'latin1'), rootsDirectory),
  });
  const { place } = balancer;
  const checkpoints = startCheckpoints(node, hosting, home, { server: options.server, homeLost: options.homeLost, place });
  let deputies: Deputies;
  try {
    deputies = new Deputies(node, home, {
      ...checkpoints,
      directory: deputiesDirectory,
      facts,
      nodes,
      place,
      startHere: (spec, jobOptions) => hosting.start(spec, jobOptions),
    });
  } catch (error) {
    ending.abort();
    await Promise.all([balancer.close(), hosting.leave()]);
    throw error;
  }
  const findLost = lostFinder(node, { home, hosting, members: table, returns: checkpoints.returns, nodeLost: checkpoints.restoreOrphans });
  const round = async (): Promise<void> => {
    findLost();
    following.recall();
  };
  rounds(node, 1000, round, (reason) => log('error', 'move.round', { reason }));

  let guestsBefore: number | undefined;
  /** Tells the cluster when guests have come or gone, and ends their expelling when the last one has gone, which may have been while the node was off. */
  function countGuests(): void {
    if (guests() === guestsBefore) return;
    guestsBefore = guests();
    const { flags } = state.get();
    if (flags.expel && guestsBefore === 0) state.set({ flags: { ...flags, expel: false } });
    options.tell();
  }
  hosting.onChange(countGuests);
  countGuests();

  const homeJobs = () => [...home.table.jobs.values()];
  answerServer({
    link,
    log,
    checkpoint: checkpoints.make,
    back: checkpoints.back,
    adopt: checkpoints.adopt,
    signal: (id, signal) => home.streamsOf(id).control({ signal }),
    list: () => homeJobs().map(listed),
    move: (id, to) => moveJob(home.table, following, id, to).finally(options.report),
    why(id) {
      const job = hpcJob(home.table.get(id), self, following);
      const flags = job.atHome ? state.get().flags : table.members.get(job.node)?.facts?.flags;
      return explained(job, flags, (at) => nodes().find((each) => each.id === at)?.name ?? 'unknown');
    },
  });
  const savable = () => hosting.guests().filter(({ job }) => ['alive', 'suspect'].includes(table.members.get(job.spec.home)?.state ?? ''));
  const within = (patience: number, work: Promise<unknown>) => Promise.race([work, delay(patience, undefined, { ref: false })]);

  log('info', 'migration.started', { criu: node.versions.criu, kernel: node.versions.kernel });
  void checkCriu(log);
  return {
    source: sourceOf(self, { table: home.table, following, hosting, balancer, adoptions: plain }),
    guests,
    movableGuests: () => balancer.arriving() + savable().filter(({ obstacles }) => obstacles.length === 0).length,
    reconsiderGuests() {
      for (const hosted of savable()) Object.assign(hosted, { obstacles: [], restUntil: 0 }); // a look precedes each offer
    },
    async endLockers() {
      const end = async (hosted: Hosted) => (await hosted.job.hasKeptLocks?.()) && hosting.discard(hosted);
      const failed = (error: unknown) => log('warn', 'job.unended', { reason: sentence(error) });
      await within(lockersPatience, Promise.all(hosting.attached().map((hosted) => end(hosted).catch(failed))));
    },
    hasJobs: () => hosting.attached().length + balancer.arriving() > 0,
    reportedJobs: () => homeJobs().slice(0, reportedJobsMax).map(reported),
    homes: () => new Set(hosting.guests().map(({ job }) => job.spec.home)),
    async close() {
      ending.abort();
      await Promise.all([within(movesPatience, Promise.all([plain?.close(), balancer.close()])), within(checkpointPatience, checkpoints.idle())]);
      deputies.stop();
      await hosting.leave(); // first, so that the jobs of this home that run here say no more
      await deputies.leave();
    },
  };
}

/** The timers that `after` has set stop with `ended`, and so do all rounds. */
async function thisNode({ self: { id: self }, link, log, table, image }: MigrationOptions, ended: AbortSignal): Promise<ThisNode> {
  return {
    self,
    link,
    log,
    now: () => performance.now(),
    member: (id) => table.members.get(id),
    versions: await ownVersions(await criuVersion(), image),
    whyJobsStay: whyRootIsHidden(parseMounts(readFileSync('/proc/self/mountinfo', 'latin1'))),
    others: () => [...table.members.values()].filter(({ id, state }) => id !== self && state === 'alive').map(({ id }) => id),
    after: (milliseconds, act) => void setTimeout(() => ended.aborted || act(), milliseconds).unref(),
  };
}

function machineOf({ measures, state, sampler, way }: MigrationOptions): MachineNow {
  const { memory = { total: totalmem(), free: freemem() }, pressure } = measures() ?? {};
  return { flags: way.flags(), cpus: sampler.cpus(), speed: state.get().speed?.value ?? 1, ...sampler.work(), memory, memoryPressure: pressure?.memory ?? 0 };
}

/** Returns the mounts of this node that a job sees. */
function mountsOf(image: string): readonly string[] {
  const mounts = jobMounts(readFileSync('/proc/self/mountinfo', 'utf8'), notForJobs);
  return image === '' || mounts.includes(programs) ? mounts : [programs, ...mounts];
}

async function criuVersion(): Promise<string> {
  try {
    const said = await run('criu', ['--version'], { signal: AbortSignal.timeout(criuPatience) });
    return /^Version: (\S+)/m.exec(said.toString())?.[1] ?? 'unknown';
  } catch (error) {
    throw new FarmError('migration.absent', `criu does not run on this node: ${sentence(error)}`, 'build the image with criu: packages: [criu]', error);
  }
}

/**
 * Runs criu once, so that no job has to wait for the first run after a boot. That run tries what the kernel can, for which modules are loaded, and keeps what
 * it found in /run/criu.kdat; and criu is read over the network. On a node full of jobs this takes a quarter of a minute, for which the first job that moves
 * would stand still.
 */
async function checkCriu(log: Log): Promise<void> {
  try {
    await run('criu', ['check'], { signal: AbortSignal.timeout(criuPatience) });
  } catch (error) {
    log('warn', 'migration.check', { reason: sentence(error) });
  }
}
