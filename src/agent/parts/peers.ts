// The part that works with other nodes: the link, swap, /mfs and jobs, in that order. Each works without the later ones.
import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { parseIpv4 } from '../../base/addresses.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { noFlags } from '../../cluster/entry.ts';
import type { Link } from '../../cluster/link/link.ts';
import { startLink } from '../../cluster/link/tls-link.ts';
import type { PreparedKind } from '../jobs/job-kind.ts';
import { optionalKinds } from '../jobs/kinds.ts';
import { notReadyError, writeNoJobsReason } from '../jobs/mosrun/no-jobs.ts';
import { isGivenUp } from '../jobs/node/this-node.ts';
import { serveClosedRoom, servePowerRequests } from '../jobs/server-requests.ts';
import { startMigration } from '../jobs/start.ts';
import { raiseAgentPriority } from '../machine/cpu-priority.ts';
import { goDown, logOutForgotten } from '../machine/power.ts';
import { isStopping } from '../machine/system.ts';
import { type AlwaysOnWatcher, type MapWatcher, watchAlwaysOnFile } from '../membership/file-watchers.ts';
import { mfsMountPoint, startMfs } from '../mfs/server.ts';
import { startNetworkSwap } from '../swap/network-swap.ts';
import { now, type Part, type Wiring } from '../wiring.ts';
import type { Member } from './cluster.ts';

/** Beside the agent's own file. */
const filesThreadScript = 'farm-mfs.cjs';

/** The services that have started, in that order. They are closed in the opposite one. */
type Running = { close(): unknown }[];

/** Starts in the background. If that fails, the node remains a cluster member that runs no jobs. */
export function connectPeers(wiring: Wiring, member: Member, map: MapWatcher): Part {
  const { shared, log } = wiring;
  writeNoJobsReason(notReadyError);
  try {
    raiseAgentPriority();
  } catch (error) {
    log('warn', 'agent.equal', { reason: errorMessage(error) });
  }
  const running: Running = [];
  let alwaysOn: AlwaysOnWatcher | undefined;
  const started = watchAlwaysOnFile(log)
    .then((watcher) => {
      alwaysOn = watcher;
      return startPeers(wiring, member, { map, alwaysOn }, running);
    })
    .then(wiring.report, (error: unknown) => {
      writeNoJobsReason(error);
      log('warn', 'link.absent', { reason: errorMessage(error), hint: hintOf(error) });
    });
  return {
    poll: () => alwaysOn?.poll(),
    prepareShutdown: () => Promise.all([evacuateGuests(wiring), bringHome(wiring), recallLentMemory(wiring)]),
    async handOver() {
      await started;
      shared.swap?.borrower.close();
      for (const each of running.reverse()) await each.close();
    },
  };
}

/** Throws `FarmError` `link.port`. A missing NFS client is logged, and disables only what depends on it. */
async function startPeers(
  wiring: Wiring,
  member: Member,
  watchers: { readonly map: MapWatcher; readonly alwaysOn: AlwaysOnWatcher },
  running: Running,
): Promise<void> {
  const { settings, config, state, shared, trust, keys, refuse, log } = wiring;
  const { table } = member;
  const self = { id: member.self.id, address: member.self.address };
  const map = () => watchers.map.file.map;
  const { incarnation } = state.get();
  const server = await lookup(settings.server, 4).then(
    ({ address }) => parseIpv4(address),
    () => undefined, // the server's requests are then refused
  );
  const link = await startLink({ self, map, keys, refuse, log, server: () => server, seal: trust.link });
  running.push(link);
  running.push(servePowerRequests(link, goDown, () => shared.uses('power'), log));
  serveClosedRoom(link, logOutForgotten, log);
  const swap = startNetworkSwap({ server, link, table, map, log });
  const kinds = await shareFiles(wiring, member, watchers.map, link, running);
  try {
    shared.migration =
      kinds &&
      (await startMigration(
        {
          ...wiring,
          self,
          incarnation,
          map,
          table,
          link,
          server: settings.server,
          homeLost: config.homeLost,
          adopt: config.adopt,
          commonFeatures: () => (shared.commonFeatures === 'all' ? undefined : shared.commonFeatures),
          names: () => watchers.map.file.names,
          alwaysOn: () => watchers.alwaysOn.addresses,
          measures: wiring.metrics.measures,
          image: bootedImage(await readFile('/proc/self/mountinfo', 'utf8')),
        },
        kinds,
      ));
  } catch (error) {
    log('warn', 'migration.absent', { reason: errorMessage(error), hint: hintOf(error) });
  }
  if (shared.migration !== undefined) running.push(shared.migration);
  shared.swap = swap;
  shared.hasStartedJobs = true;
}

/** Serves /mfs, and prepares the kinds of job on it. Returns those, or undefined without /mfs. */
async function shareFiles(
  wiring: Wiring,
  { self: { id: self }, table }: Member,
  map: MapWatcher,
  link: Link,
  running: Running,
): Promise<readonly PreparedKind[] | undefined> {
  const { config, state, trust, keys, log } = wiring;
  const members = (only?: number) => {
    const { addresses } = map.file.map;
    return (only === undefined ? [...addresses.keys()] : [only].filter((id) => addresses.has(id))).map((id) => {
      const member = table.members.get(id);
      const isUp = id === self || member?.state === 'alive' || member?.state === 'suspect';
      const isLost = member !== undefined && isGivenUp(member, now());
      return { id, isUp, isLost, nomfs: (member?.facts?.flags ?? noFlags).nomfs };
    });
  };
  const [, program] = process.argv;
  const mfs = await startMfs({
    self,
    link,
    members,
    log,
    mountPoint: mfsMountPoint,
    cacheSeconds: config.mfsCache,
    nomfs: () => state.get().flags.nomfs,
    seal: trust.mfs?.(keys()[0]),
    program: program === undefined ? undefined : join(dirname(program), filesThreadScript),
  }).catch((error: unknown) => void log('error', 'mfs.absent', { reason: errorMessage(error) }));
  if (mfs === undefined) return undefined;
  running.push(mfs);
  const isLost = (node: number): boolean => members().find(({ id }) => id === node)?.isLost ?? true;
  const closeAtStop = (service: Running[number]): void => void running.push(service);
  const kinds: PreparedKind[] = [];
  for (const prepare of optionalKinds) kinds.push(await prepare({ self, link, mfs, isLost, closeAtStop, log }));
  return kinds;
}

/** If the machine is shutting down, migrates its guests away and kills the remaining jobs that hold locks. */
async function evacuateGuests({ shared: { migration }, eviction }: Wiring): Promise<void> {
  if (migration?.hasJobs() !== true || !(await isStopping())) return;
  migration.reconsiderGuests();
  if (migration.guests() + migration.movableGuests() > 0) await eviction.evacuate(migration.movableGuests);
  await migration.killLockHolders();
}

/** If an agent with another protocol follows this one, takes every process to its home while the nodes can still talk. */
async function bringHome({ shared: { migration, isOutdated }, eviction }: Wiring): Promise<void> {
  if (migration === undefined || isOutdated !== true || (await isStopping())) return;
  migration.reconsiderGuests();
  migration.source.bring();
  await eviction.evacuate(() => migration.movableGuests() + migration.source.abroad());
}

/** If the machine is shutting down, or changes its protocol, waits until other nodes have moved their pages away. */
async function recallLentMemory({ shared: { swap, isOutdated } }: Wiring): Promise<void> {
  if (swap?.lender === undefined || (isOutdated !== true && !(await isStopping()))) return;
  swap.borrower.stopBorrowing();
  await swap.lender.recall();
}

function hintOf(error: unknown): string | undefined {
  return error instanceof FarmError ? error.hint : undefined;
}

/**
 * Returns the `/NAME/VERSION` of a farm-served NFS root from proc_pid_mountinfo(5), or an empty string for any other
 * root.
 */
function bootedImage(mountinfo: string): string {
  const root = mountinfo.split('\n').find((line) => line.split(' ')[4] === '/' && / - nfs4? /.test(line));
  const [, image = ''] = / - nfs4? [^ :]+:(\/[^ /]+\/[^ /]+) /.exec(root ?? '') ?? [];
  return image;
}
