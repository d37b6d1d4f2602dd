// Starts migration on this node: joins the engine, the deputies, the moves and the checkpoints, and serves /hpc.
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { freemem, hostname, totalmem } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import { FarmError, sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { run } from '../base/processes.ts';
import { viewsOf } from '../cluster/balancing/node-view.ts';
import type { Measures } from '../cluster/entry.ts';
import type { ClusterMap } from '../cluster/map/nodes.ts';
import type { MemberTable } from '../cluster/members.ts';
import type { JobReported } from '../cluster/server-messages/jobs.ts';
import { reportedJobsMax } from '../cluster/server-messages/report.ts';
import { settleAdoptions } from './adoption/adopt.ts';
import { type Adoptions, startAdoptions } from './adoption/adoptions.ts';
import { type Moves, startMoves } from './balancing/balancing.ts';
import { parseCallTimes } from './balancing/nfs-waits.ts';
import type { MachineNow } from './balancing/own.ts';
import { startCheckpoints } from './checkpoints/service.ts';
import { startJobEngine } from './criu/engine.ts';
import { rootsDirectory } from './criu/root.ts';
import type { GivingWay } from './giving-way.ts';
import { jobMounts } from './home/caller.ts';
import { adoptedDirectory, type Deputies, startDeputies } from './home/deputies.ts';
import { type FoundJobs, takeFound } from './home/found-jobs.ts';
import { watchLost } from './home/lost.ts';
import { tellNoJobs } from './home/no-jobs.ts';
import { idsOfThisBoot, jobIds } from './home/specification.ts';
import type { MigrationSource } from './hpc-source.ts';
import type { JobEngine, RootOf, RunningJob } from './job/types.ts';
import { ownVersions } from './job/versions.ts';
import { hpcJob, listed, reported } from './job-listing.ts';
import { sourceOf } from './jobs-source.ts';
import { answer, type Link } from './link/link.ts';
import type { Sampler } from './machine/sample.ts';
import type { JobSpec } from './messages/job-spec.ts';
import { positionsCall } from './messages/jobs.ts';
import { noWishes } from './messages/luggage.ts';
import { mfsPlace } from './mfs/server.ts';
import { homeJob, moveJob } from './server-jobs.ts';
import { answerServer } from './server-questions.ts';
import type { AgentState } from './settings/kept-state.ts';
import type { Adopting } from './settings/openmosix-config.ts';
import { explained } from './tools/why.ts';

/** Time limit for a run of criu, in milliseconds: on a busy old machine, which reads the program over the network. */
const criuPatience = 300_000;

/** Directory of programs and libraries. It is the same on all nodes of one image, so a job reads it from the node where it runs, not over the network from its home. */
const programs = '/usr';

/** Time that an ending agent waits for work that its moves have started in the background, in milliseconds. */
const movesPatience = 2000;

/** Paths that are a node's own business, and no job's. */
const notForJobs = ['/hpc', '/run/farm-agent', '/run/credentials'];

export interface MigrationOptions {
  readonly self: { readonly id: number; readonly address: Ipv4 };
  readonly agentVersion: string;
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
  guests: Moves['guests'];
  /** Counts the guests that can leave and whose home still waits for them, with the jobs that are on their way here. */
  movableGuests(): number;
  /** Forgets what has kept guests here so far, because this is their last chance. */
  reconsiderGuests(): void;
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
  const { self, log, table, state, sampler, link, image } = options;
  const now = () => performance.now();
  const nodes = () => [...options.map().addresses].map(([id, address]) => ({ id, address, name: options.names().get(address) ?? address }));
  const versions = await ownVersions(options.agentVersion, await criuVersion(), image);
  const isOwn = (spec: JobSpec, mount: string): boolean => mount === mfsPlace || (mount === programs && image !== '' && spec.image === image);
  const engine = await startJobEngine({ log, self: self.id, rootOf: options.rootOf, isOwn });
  const adopting = { engine, deputies: adoptedDirectory(), log };
  await settleAdoptions(adopting);
  const found = await engine.takeOver();
  let moves: Moves | undefined;
  let deputies: Deputies | undefined;
  let before: FoundJobs | undefined;
  const starting = (): FarmError => new FarmError('migration.absent', 'the agent is still starting', 'ask again in a second');
  const current = (): Deputies => {
    if (deputies === undefined) throw starting();
    return deputies;
  };

  const machine = (): MachineNow => {
    const measures = options.measures();
    const memory = measures?.memory ?? { total: totalmem(), free: freemem() };
    const { speed } = state.get();
    return {
      flags: options.way.flags(),
      cpus: sampler.cpus(),
      speed: speed?.value ?? 1,
      ...sampler.work(),
      memory,
      memoryPressure: measures?.pressure.memory ?? 0,
    };
  };
  /** Ends the expelling of guests when the last one has gone. */
  function endExpelling(): void {
    const { flags } = state.get();
    if (flags.expel && moves?.guests() === 0) state.set({ flags: { ...flags, expel: false } });
  }
  const adoptions: Adoptions | undefined =
    options.adopt === 'off'
      ? undefined
      : startAdoptions({
          ...{ ...adopting, self: self.id, which: options.adopt, home: current, idOf: await jobIds(self.id), now },
          take: (job, attached, luggage) => started.takeBack(job, attached, luggage),
          free: () => machine().memory.free,
        });
  const started: Moves = startMoves({
    ...{ plain: adoptions, isSeated: options.way.isSeated },
    ...{ self: self.id, incarnation: options.incarnation, link, engine, versions, machine, now, log },
    callTimes: () => parseCallTimes(readFileSync('/proc/self/mountstats', 'latin1'), rootsDirectory),
    attach: (job, from) => current().attach(job, from),
    views: () => viewsOf(table, now()),
    member: (node) => table.members.get(node),
    before(id) {
      // A node that is told "none" runs its own copy of the job, so that answer has to be true.
      if (before === undefined || deputies === undefined) throw starting();
      return before.holds(id);
    },
    home: current,
    onGuests() {
      endExpelling();
      options.tell();
    },
    timers: {
      after(milliseconds, act) {
        const timer = setTimeout(act, milliseconds);
        return () => clearTimeout(timer);
      },
    },
  });
  moves = started;
  const early: RunningJob[] = [];
  const goOn = (job: RunningJob): void => {
    if (deputies === undefined) {
      early.push(job);
      return;
    }
    const luggage = job.notes.packed();
    const wishes = deputies.jobs.get(job.spec.id)?.options ?? luggage?.wishes ?? noWishes;
    const attached = deputies.attach(job, 'found');
    if (luggage === undefined) started.take(job, attached, wishes);
    else started.takeBack(job, attached, { ...luggage, wishes });
  };
  const kept = await takeFound(found, { self: self.id, link, runs: goOn, after: (ms, act) => void setTimeout(act, ms).unref(), log });
  before = kept;
  const checkpoints = startCheckpoints({
    ...{ self: self.id, server: options.server, homeLost: options.homeLost, link, engine, versions, now, log, jobs: started.jobs, deputies: current },
    admit: (spec) => started.admit(spec),
    take: (job, attached, luggage) => started.takeBack(job, attached, luggage),
    best: ({ spec, options: wishes }) => started.place(spec, wishes),
    others: () => [...table.members.values()].filter(({ id, state: is }) => id !== self.id && is === 'alive').map(({ id }) => id),
    changed: (id) => started.tellAgain(id),
    isOfThisBoot: await idsOfThisBoot(),
  });
  const gated: Pick<JobEngine, 'start'> = {
    async start(spec) {
      started.admit(spec);
      return await engine.start(spec);
    },
  };
  try {
    deputies = await startDeputies({
      ...{ self: self.id, hostname: hostname(), link, engine: gated, log },
      nodes,
      place: (spec, wishes) => Promise.resolve(started.place(spec, wishes)),
      started: (job, attached, wishes) => started.take(job, attached, wishes),
      takeFound: (id) => (['given', 'stands'].includes(kept.holds(id)) ? 'undecided' : kept.take(id)),
      restore: checkpoints.restore,
      lost: checkpoints.lost,
      ended: checkpoints.ended,
      ...{ mounts: () => mountsOf(image), image },
    });
    const { positions } = deputies;
    answer(link, positionsCall, (_from, { job }) => positions(job));
    for (const job of early) goOn(job);
    for (const { spec } of [...kept.running.values()]) {
      if (spec.home === self.id && deputies.jobs.has(spec.id)) continue; // the job's deputy takes it, when it is back
      const job = kept.take(spec.id);
      if (job !== undefined) goOn(job);
    }
    endExpelling(); // the last guests may have gone while the node was off
  } catch (error) {
    await Promise.all([checkpoints.close(), started.close()]);
    throw error;
  }
  answerServer({
    ...{ link, log, checkpoint: checkpoints.make, back: checkpoints.back, adopt: checkpoints.adopt, signal: deputies.signal },
    list: () => started.homeJobs().map(listed),
    move: (id, node) => moveJob(started, id, node).finally(options.report),
    why(id) {
      const job = hpcJob(homeJob(started, id), self.id);
      const flags = job.atHome ? state.get().flags : table.members.get(job.node)?.facts?.flags;
      return explained(job, flags, (node) => nodes().find((each) => each.id === node)?.name ?? 'unknown');
    },
  });
  const homes = () => new Set([...started.jobs.values()].map(({ job }) => job.spec.home));
  const isAliveElsewhere = (node: number): boolean => node !== self.id && ['alive', 'suspect'].includes(table.members.get(node)?.state ?? '');
  const savable = () => [...started.jobs.values()].filter(({ job }) => isAliveElsewhere(job.spec.home));
  const stopWatching = watchLost({ self: self.id, table, deputies, homes, homeLost: checkpoints.homeLost, link, now, log });
  log('info', 'migration.started', { criu: versions.criu, kernel: versions.kernel });
  void checkCriu(log);
  return {
    source: sourceOf(self.id, started, deputies, adoptions),
    guests: started.guests,
    movableGuests: () => started.arriving() + savable().filter(({ obstacles }) => obstacles.length === 0).length,
    reconsiderGuests() {
      for (const hosted of savable()) Object.assign(hosted, { obstacles: [], restUntil: 0 }); // a look precedes each offer
    },
    reportedJobs: () => started.homeJobs().slice(0, reportedJobsMax).map(reported),
    homes,
    async close() {
      stopWatching();
      await Promise.race([adoptions?.close(), delay(movesPatience, undefined, { ref: false })]); // the next agent settles a slower one
      const moved = Promise.race([started.close(), delay(movesPatience, undefined, { ref: false })]); // a move that takes longer is settled by the next agent
      await Promise.all([moved, checkpoints.close()]);
      await deputies?.close();
    },
  };
}

/** Returns the mounts of this node that a job sees. */
async function mountsOf(image: string): Promise<readonly string[]> {
  const mounts = jobMounts(await readFile('/proc/self/mountinfo', 'utf8'), notForJobs);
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
