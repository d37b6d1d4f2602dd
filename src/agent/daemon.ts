// Starts and stops all parts of a node's agent: membership, load, jobs, /hpc, /mfs and the reports to the server.
import { rmSync } from 'node:fs';
import manifest from '../../package.json' with { type: 'json' };
import type { Ipv4 } from '../base/addresses.ts';
import { FarmError, sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { Service } from '../base/service.ts';
import { expandMap } from '../cluster/map/nodes.ts';
import type { AgentReport, Stage } from '../cluster/messages/server/report.ts';
import { startHpc } from './hpc/server.ts';
import { hpcSource } from './hpc-source.ts';
import { giveWay } from './jobs/giving-way.ts';
import { notReady, tellNoJobs } from './jobs/home/no-jobs.ts';
import { linkSpeed } from './machine/link-speed.ts';
import { loggedIn } from './machine/people.ts';
import { takePrecedence } from './machine/precedence.ts';
import { hardware, openSampler } from './machine/sample.ts';
import { followSpeed } from './machine/speed.ts';
import { isStopping, isUp, type SystemState, watchSystem } from './machine/system.ts';
import type { MapFile } from './membership/cluster-files.ts';
import { type RunningDiscovery, startDiscovery } from './membership/discovery.ts';
import { type FollowedMap, followKey, followMap } from './membership/followed.ts';
import { chooseMap, tablePath } from './membership/map-source.ts';
import { type Membership, startMembership } from './membership/member.ts';
import { identify, type Self } from './membership/own-node.ts';
import { ownFacts } from './own-facts.ts';
import { type Peers, startPeers } from './peers.ts';
import { reportComposer } from './reports/own-report.ts';
import { type Reporter, startReporter } from './reports/report.ts';
import { orderTaker } from './reports/run-orders.ts';
import { openState } from './settings/kept-state.ts';
import { readNodeConfig } from './settings/openmosix-config.ts';
import { sessionInstructions } from './settings/session-instructions.ts';
import type { Settings } from './settings/settings.ts';
import { type Status, serveStatus, statusMembers } from './status.ts';
import { openDesk } from './tools/desk.ts';
import { hpcPlace } from './tools/hpc.ts';

/** Version of the agent, for people to read. What works together is decided by protocol and format numbers, never by this. */
export const agentVersion = manifest.version;

/** Time limit for each part of the goodbye, in milliseconds: all of it has to fit into one second. */
const farewellTimeout = 700;

export interface Agent {
  /** Sends the guests away if the machine is shutting down, and settles when they have gone. Jobs that are left with locks are ended. */
  saveGuests(): Promise<void>;
  /** Says goodbye, keeps the streams of jobs for the next agent, and ends; within some seconds. */
  stop(): Promise<void>;
  /** Settles with the reason why the agent has to end. After `agent.restart`, a new start mends it: this node has got another id, or another map. */
  readonly failed: Promise<FarmError>;
}

/** Starts the agent. Throws the `FarmError`s of its files, of `identify` and of its sockets. */
export async function startAgent(settings: Settings, log: Log): Promise<Agent> {
  const key = await followKey(settings.keyPath, log);
  const config = readNodeConfig(settings.config);
  const chosen = await chooseMap(settings, log);
  const state = await openState(settings.stateDirectory, config.configured, log);
  const now = () => performance.now();
  const sampler = openSampler(now());
  let stage: Stage = 'agent';
  let system: SystemState = { word: 'unknown', failedUnits: [] };
  const refused: Record<string, number> = {};
  const ending = new AbortController();
  let fail: (error: FarmError) => void = () => {};
  const failed = new Promise<FarmError>((resolve) => {
    fail = resolve;
  });
  const restart = (why: string) => fail(new FarmError('agent.restart', why));
  const guests = (): number => peers?.migration?.guests() ?? 0;
  const way = giveWay({ rule: config.peopleFirst, flags: () => state.get().flags, guests, tell: () => membership?.tell(), now, log });
  const own = ownFacts({ state, flags: way.flags, sampler, guests, version: agentVersion, now });
  const composeReport = reportComposer(now);

  let membership: Membership | undefined;
  let peers: Peers | undefined;
  let reporter: Reporter | undefined;
  let discovery: RunningDiscovery | undefined;
  let followed: FollowedMap | undefined;
  if (chosen === undefined) {
    discovery = await startDiscovery({
      ...settings.discover,
      booted: settings.booted.address,
      cluster: settings.cluster,
      incarnation: state.get().incarnation,
      id: config.id ?? state.get().discoveredId,
      keys: () => key.keys,
      alive: (id) => membership?.table.liveAt.has(id) === true,
      onChange: () => followed?.take(discovered()),
      onRenumber(id) {
        state.set({ discoveredId: id });
        restart(`another machine has our id, and had it first: this one becomes node ${id}`);
      },
      refuse: count,
      log,
    });
  }
  const file = chosen ?? discovered();
  const self = discovery ?? (file.entries.length === 0 ? undefined : identify(file.map, settings, file.path, config.id));
  const map = followMap({
    ...{ settings, file, self, configured: config.id, isDiscovering: discovery !== undefined, fail, log },
    onMap() {
      membership?.mapChanged();
      reporter?.poke();
    },
  });
  followed = map;

  if (self !== undefined) {
    membership = await startMembership({
      ...{ cluster: settings.cluster, port: settings.clusterPort, interval: settings.interval, self, incarnation: state.get().incarnation },
      ...{ map: () => map.file.map, keys: () => key.keys, facts: own.measure, refuse: count, onChange: () => reporter?.poke(), log },
    }).catch(async (error: unknown) => {
      await discovery?.stop();
      throw error;
    });
  }
  const statusServer = await serveStatus(settings.socketPath, currentStatus).catch(async (error: unknown) => {
    await Promise.all([membership?.stop(), discovery?.stop()]);
    throw error;
  });
  if (self !== undefined) {
    const nodes = map.file.map.addresses.size;
    log('info', 'agent.started', { name: settings.name, id: self.id, address: self.address, cluster: settings.cluster, nodes });
    const to = { server: settings.server, port: settings.serverPort };
    const incarnation = () => membership?.table.incarnation ?? 0;
    const takeOrders = orderTaker({ ...to, node: self.id, incarnation, keys: () => key.keys, hpc: settings.hpc?.mountPoint ?? '', log });
    const takeCommon = sessionInstructions({ isAdopting: config.adopt !== 'off', log });
    const answered = (body: string): void => {
      takeOrders(body);
      void takeCommon(body);
    };
    reporter = startReporter({ ...to, interval: settings.reportInterval, report: () => currentReport(self), answered, log });
  } else {
    log('info', 'agent.apart', { name: settings.name, file: map.file.path });
    tellNoJobs(new FarmError('agent.apart', 'this node is in no cluster', 'give it a map: setpe -w -f /etc/openmosix.map'));
  }
  watchSystem((state) => {
    log('info', 'system.state', { state: state.word, failed: state.failedUnits.length === 0 ? undefined : state.failedUnits.join(' ') });
    system = state;
    if (isUp(state.word) && stage === 'agent') stage = 'up';
    reporter?.poke();
  }, ending.signal);
  // All that follows needs seconds on a slow machine that boots. The server hears of this node first.
  await reporter?.begun;
  const endSpeed = followSpeed({ state, log });
  const joining = self === undefined || membership === undefined ? undefined : beginPeers(self, membership);
  const hpc = await serveHpc();
  const looks = setInterval(look, settings.reportInterval);

  /**
   * Counts refused datagrams. Only the first of each kind is logged, so that a sender of bad datagrams cannot fill the journal; `farm-agent status` has the
   * counts.
   */
  function count(reason: string, from: string, detail: string): void {
    refused[reason] = (refused[reason] ?? 0) + 1;
    if (refused[reason] === 1) log('warn', 'cluster.refused', { reason, from, detail });
  }

  function look(): void {
    void key.look();
    void map.look();
  }

  function discovered(): MapFile {
    return discoveredMap(discovery?.entries() ?? []);
  }

  async function serveHpc(): Promise<Service | undefined> {
    if (settings.hpc === undefined) return undefined;
    const source = hpcSource({
      ...{ name: settings.name, map: () => map.file, table: () => membership?.table, facts: own.facts, state, now, hardware, tablePath: tablePath(settings) },
      ensureIn: (fresh) => void identify(fresh, settings, 'the table', config.id),
      ...{ tell: () => membership?.tell(), look, jobs: () => peers?.migration?.source },
    });
    const { mountPoint, port } = settings.hpc;
    try {
      const service = await startHpc(source, { log, mountPoint, key: key.keys[0], ...(port === undefined ? {} : { port }) });
      if (mountPoint === hpcPlace) ending.signal.addEventListener('abort', openDesk(service.tree, log));
      return service;
    } catch (error) {
      // The node is a member of the cluster without /hpc, too.
      log('error', 'hpc.absent', { reason: sentence(error) });
      return undefined;
    }
  }

  /** Starts the link, /mfs and migration. A node that cannot migrate is a member like all others. */
  async function beginPeers({ id, address }: Self, { table, tell }: Membership): Promise<void> {
    tellNoJobs(notReady);
    try {
      takePrecedence();
    } catch (error) {
      log('warn', 'agent.equal', { reason: sentence(error) });
    }
    try {
      peers = await startPeers({
        ...{
          self: { id, address },
          incarnation: state.get().incarnation,
          map: () => map.file.map,
          names: () => map.file.names,
          keys: () => key.keys,
          table,
          tell,
          state,
          sampler,
        },
        ...{ server: settings.server, homeLost: config.homeLost, mfsCache: config.mfsCache, adopt: config.adopt, way },
        ...{ measures: own.measures, program: process.argv[1], report: () => reporter?.poke(), refuse: count, log },
      });
      reporter?.poke();
    } catch (error) {
      tellNoJobs(error);
      log('warn', 'link.absent', { reason: sentence(error), hint: error instanceof FarmError ? error.hint : undefined });
    }
  }

  function currentReport({ id, address }: Self): AgentReport {
    const table = membership?.table;
    if (table === undefined) throw new FarmError('agent.apart', 'this node is in no cluster');
    const { word, failedUnits } = system;
    const self = {
      name: settings.name,
      id,
      stage,
      system: word,
      failedUnits,
      linkSpeed: linkSpeed(address),
      takesJobs: peers?.migration !== undefined,
      people: loggedIn(),
      jobs: peers?.migration?.reportedJobs() ?? [],
      cpus: sampler.cpus(),
      version: agentVersion,
    };
    return composeReport(self, own.measures(), table);
  }

  function currentStatus(): Status {
    const { name, cluster } = settings;
    const { table } = membership ?? {};
    const members = table === undefined ? [] : statusMembers(table, own.facts(), map.file.map.addresses, now());
    return { name, id: table?.self ?? 0, cluster, map: map.file.path, stage, system: system.word, version: agentVersion, refused, members };
  }

  return {
    failed,
    async saveGuests() {
      const migration = peers?.migration;
      if (migration?.hasJobs() !== true || !(await isStopping())) return;
      migration.reconsiderGuests();
      if (guests() + migration.movableGuests() > 0) await way.clear(migration.movableGuests);
      await migration.endLockers();
    },
    async stop() {
      if (ending.signal.aborted) return;
      ending.abort();
      way.close();
      clearInterval(looks);
      endSpeed();
      map.close();
      stage = 'leaving';
      await Promise.all([membership?.stop(), discovery?.stop(), reporter?.farewell(farewellTimeout), state.settled(farewellTimeout)]);
      await joining;
      await peers?.close();
      await hpc?.close();
      statusServer.close();
      rmSync(settings.socketPath, { force: true });
      log('info', 'agent.ended');
    },
  };
}

function discoveredMap(entries: MapFile['entries']): MapFile {
  return { path: 'discovery', stamp: '', entries, map: expandMap(entries, new Map(), 'discovery'), names: new Map<Ipv4, string>(), warnings: [] };
}
