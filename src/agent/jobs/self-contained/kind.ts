// Starts self-contained jobs in the three steps of job-kind.ts, and presents them as a kind of job. The rest of the
// agent knows this directory only through this file.
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { bootId } from '../../../base/process-start.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { lockHandoverCall, stringifyBigInts } from '../../messages/locks.ts';
import { mfsMountPoint } from '../../mfs/server.ts';
import { type JobContext, runDirectory } from '../context.ts';
import type { JobKind, KindServices, KindSetup, OpenedKind, PreparedKind } from '../job-kind.ts';
import { mosrunDirectory } from '../mosrun/request-directory.ts';
import { warmUpCriu } from '../node/criu.ts';
import { runPeriodically } from '../node/this-node.ts';
import { isForegroundStopped, treeStats } from '../proc/processes.ts';
import { startCheckpoints } from './checkpoints/service.ts';
import { startJobEngine } from './criu/engine.ts';
import { holdersCgroupName } from './criu/job-resources.ts';
import type { PassLocks } from './criu/lock-handover.ts';
import { kernelMounts, rootsDirectory, startRoots } from './criu/root.ts';
import { jobMounts } from './home/caller.ts';
import { createFilesWaker } from './home/files-waker.ts';
import { openHome } from './home/home.ts';
import { trackJobs } from './home/job-tracker.ts';
import { createLostJobDetector, isGone } from './home/lost-jobs.ts';
import { MosrunProcesses } from './home/mosrun-processes.ts';
import { resumeRecoveredJobs } from './home/recovered-jobs.ts';
import type { HomeFacts } from './home/specification.ts';
import type { HostedJob } from './job/hosted.ts';
import { Hosting } from './job/hosting.ts';
import { parseCallTimes } from './job/nfs-waits.ts';
import type { RootOf } from './job/types.ts';
import { hpcJob, toHpcGuest, toListedJob } from './job-listing.ts';
import { HomeLocks, type HomeLocksOptions } from './locks/home-locks.ts';
import { startRootsServer } from './locks/roots-server.ts';
import { locksDirectory, serveLocks } from './locks/service.ts';
import { joinBalancer } from './migration/balanced-jobs.ts';
import { OrdinaryCheckpoints } from './ordinary-checkpoints/service.ts';
import { createStreamAttacher } from './streams/streams.ts';

const movePollIntervalMs = 200;

/** This directory is identical on all nodes of an image, so jobs read it from their current node, not from their home. */
const programsDirectory = '/usr';
/** These paths are hidden from jobs. */
const nodeLocalPaths = ['/hpc', runDirectory, '/run/credentials'];

/** The ways in which jobs reach the files of their homes. */
export interface JobFiles {
  readonly rootOf: RootOf;
  readonly locate: HomeLocksOptions['locate'];
  /** Starts the thread that serves this node's files, or keeps it from exiting. */
  readonly wakeFiles: () => Promise<unknown>;
}

type TakenOver = Awaited<ReturnType<typeof takeOver>>;

/** Serves the roots of other homes, which the guests of the previous agent may still be using. */
export async function prepareSelfContained({
  self,
  link,
  mfs,
  isLost,
  closeAtStop,
  log,
}: KindSetup): Promise<PreparedKind> {
  const { nfs, wake, locate } = mfs;
  const server = await startRootsServer({ directory: locksDirectory, nfs, wake, link, boot: bootId(), isLost, log });
  closeAtStop(server);
  const roots = await startRoots({ self, mounts: kernelMounts(server), inUse: () => kind.homes(), log });
  closeAtStop(roots);
  const kind = selfContainedKind({ rootOf: roots.rootOf, locate, wakeFiles: () => wake(self) });
  return kind;
}

/** `homes` returns the homes of the jobs that run here, or are arriving. */
export function selfContainedKind(files: JobFiles): PreparedKind & { homes(): ReadonlySet<number> } {
  let served: TakenOver | undefined;
  return {
    name: 'self-contained',
    homes() {
      if (served === undefined) return new Set();
      return new Set([...served.hosting.guests().map(({ job }) => job.spec.home), ...served.engine.homes()]);
    },
    async open(context, isOrdinary): Promise<OpenedKind> {
      const jobs = await takeOver(context, files, isOrdinary);
      let mosruns: MosrunProcesses | undefined;
      return {
        serve(services) {
          const running = serve(context, files, jobs, services);
          mosruns = running.mosruns;
          served = jobs;
          return running.kind;
        },
        async leave() {
          mosruns?.stop();
          await jobs.hosting.leave(); // first, so that local jobs stop sending to their mosrun processes
          await mosruns?.leave();
        },
      };
    },
  };
}

/** Takes over the jobs of the previous agent. It does so without CRIU too, or they would count as lost. */
async function takeOver(context: JobContext, { rootOf, locate }: JobFiles, isOrdinary: (id: JobId) => boolean) {
  const { node, stopping, link, image, log } = context;
  const { self } = node;
  const isOwn = (spec: JobSpec, mount: string): boolean =>
    mount === mfsMountPoint || (mount === programsDirectory && image !== '' && spec.image === image);
  const passLocks: PassLocks = async (to, handover) =>
    void (await link.call(to, lockHandoverCall.name, stringifyBigInts(handover)));
  const engine = await startJobEngine({ log, self, rootOf, passLocks, isOwn });
  const cgroup = join(engine.places.cgroups, holdersCgroupName);
  const locks = new HomeLocks({ directory: locksDirectory, cgroup, locate, log });
  serveLocks(node, { locks, boot: bootId(), isGone: (id, heardAt) => id !== self && isGone(node, id, heardAt) });
  stopping.addEventListener('abort', () => locks.close());
  const found = await engine.takeOver();
  const home = openHome(node, join(runDirectory, 'homes'), isOrdinary);
  const tracker = trackJobs(node, home.table);
  const attach = createStreamAttacher({ ...node, isStopped: async (job) => isForegroundStopped(treeStats(job.pid)) });
  const hosting = new Hosting(node, engine, attach, context.isBlocked);
  resumeRecoveredJobs(node, hosting, home.table, found);

  /** Migrates a job like migrate(1), and returns its node. Throws `FarmError` `migrate.refused`. */
  async function move(id: JobId, to: number): Promise<number> {
    tracker.request(id, to);
    for (;;) {
      const job = home.table.get(id);
      const status = tracker.asked(job);
      if (status.startsWith('done')) return job.node;
      if (status.startsWith('failed'))
        throw new FarmError('migrate.refused', `job ${id} stays on node ${job.node}${status.slice('failed'.length)}`);
      await delay(movePollIntervalMs, undefined, { ref: false });
    }
  }
  return { engine, home, tracker, hosting, move, isOrdinary };
}

/** Throws a system error if the mosrun processes' directory cannot be created. */
function serve(
  context: JobContext,
  { wakeFiles }: JobFiles,
  { home, tracker, hosting, move, isOrdinary }: TakenOver,
  { balancer, adoptions, ordinaryJobs, onGuests }: KindServices,
) {
  const { node, table: members, incarnation, map, nodes, image, server, homeLost, report, log } = context;
  const { table } = home;
  const { place } = balancer;
  const facts = (): HomeFacts => ({ home: node.self, hostname: hostname(), mounts: mountsOf(image), image });
  const mover = joinBalancer(node, hosting, balancer, {
    incarnation,
    isSeated: context.eviction.isSeated,
    callTimes: () => parseCallTimes(readFileSync('/proc/self/mountstats', 'latin1'), rootsDirectory),
  });
  const checkpoints = startCheckpoints(node, hosting, home, { server, homeLost, place, isOrdinary });
  const ordinary = new OrdinaryCheckpoints(node, {
    jobs: ordinaryJobs,
    adoptions,
    home,
    hosting,
    facts,
    move,
    store: checkpoints.store,
    directory: join(runDirectory, 'checkpointed'),
  });
  const mosruns = new MosrunProcesses(node, home, {
    ...checkpoints,
    directory: mosrunDirectory,
    facts,
    nodes,
    place,
    // A restart makes an ordinary job self-contained under its own id.
    restore: (old, mosrun, enter) =>
      old === mosrun.id ? ordinary.restore(mosrun, enter) : checkpoints.restore(old, mosrun, enter),
    startHere: (spec, options) => hosting.start(spec, options),
  });
  hosting.onChange(onGuests);
  if (node.criuError === undefined) void warmUpCriu(log);

  const { returns, restoreOrphans: nodeLost } = checkpoints;
  const findLost = createLostJobDetector(node, { home, hosting, members, returns, nodeLost });
  const keepFilesReady = createFilesWaker(wakeFiles, log);
  const round = async (): Promise<void> => {
    findLost();
    tracker.recall();
    const mayMigrate = node.trust.selfContainedBlocker === undefined && map().addresses.size > 1;
    if (mayMigrate) keepFilesReady(table.jobs.values());
  };
  runPeriodically(node, 1000, round, (reason) => log('error', 'move.round', { reason }));

  const savable = () =>
    hosting.guests().filter(({ job }) => ['alive', 'suspect'].includes(node.member(job.spec.home)?.state ?? ''));
  const kind: JobKind = {
    withId: (id) =>
      table.jobs.get(id) && {
        describe: () => hpcJob(table.get(id), node.self, tracker),
        signal: (signal) => home.streamsOf(id).control({ signal }),
        move: (to) => move(id, to).finally(report),
        restart: (on) => checkpoints.back(id, on),
        checkpoint: () => checkpoints.make(id),
      },
    withPid(pid) {
      const id = table.jobs.values().find(({ spec }) => spec.deputy === pid)?.spec.id;
      if (id === undefined) return undefined;
      return { send: (to) => tracker.request(id, to), lock: (isLocked) => tracker.lock(id, isLocked) };
    },
    guestWithPid(pid) {
      const hosted = hosting.jobs.values().find(({ job }) => job.pid === pid);
      return hosted && { home: hosted.job.spec.home, send: (to) => mover.send(hosted, to) };
    },
    listed: () => [...table.jobs.values()].map(toListedJob),
    jobs: () => [...table.jobs.values()].map((job) => hpcJob(job, node.self, tracker)),
    abroad: () => tracker.abroad().length,
    bring: () => tracker.bring(),
    guests: () => hosting.guests().map(toHpcGuest),
    guestCount: () => hosting.guests().length,
    movableGuests: () => mover.arriving() + savable().filter(({ blockers }) => blockers.length === 0).length,
    ordinaryCheckpoints: ordinary,
    restoreOrphan: checkpoints.adopt,
    hasJobs: () => hosting.attached().length + mover.arriving() > 0,
    idle: () => Promise.all([checkpoints.idle(), ordinary.idle()]),
    reconsiderGuests(): void {
      // Blockers are rechecked before each offer.
      for (const hosted of savable()) Object.assign(hosted, { blockers: [], backoffUntil: 0 });
    },
    killLockHolders(): Promise<unknown> {
      const end = async (hosted: HostedJob) => (await hosted.job.hasKeptLocks?.()) && hosting.discard(hosted);
      const failed = (error: unknown) => log('warn', 'job.unended', { reason: errorMessage(error) });
      return Promise.all(hosting.attached().map((hosted) => end(hosted).catch(failed)));
    },
  };
  return { kind, mosruns };
}

/** Returns the mounts of this node that a job sees. */
function mountsOf(image: string): readonly string[] {
  const all = jobMounts(readFileSync('/proc/self/mountinfo', 'utf8'), nodeLocalPaths);
  // The node's own tree there would be the wrong one after a migration.
  const mounts = all.filter((path) => !path.startsWith(`${mfsMountPoint}/`));
  return image === '' || mounts.includes(programsDirectory) ? mounts : [programsDirectory, ...mounts];
}
