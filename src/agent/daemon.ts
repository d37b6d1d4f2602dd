// Starts and stops all parts of a node's agent: membership, load, jobs, /hpc, /mfs and the reports to the server.

import { rmSync } from 'node:fs';
import manifest from '../../package.json' with { type: 'json' };
import type { Ipv4 } from '../base/addresses.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { Service } from '../base/service.ts';
import { expandMap } from '../cluster/map/nodes.ts';
import type { AgentReport, Stage } from '../cluster/messages/server/report.ts';
import { startHpc } from './hpc/server.ts';
import { hpcSource } from './hpc-source.ts';
import { startGuestEviction } from './jobs/guest-eviction.ts';
import { notReadyError, writeNoJobsReason } from './jobs/mosrun/no-jobs.ts';
import { raiseAgentPriority } from './machine/cpu-priority.ts';
import { linkSpeed } from './machine/link-speed.ts';
import { loggedInUids } from './machine/logged-in-users.ts';
import { hardware, openSampler } from './machine/sample.ts';
import { followSpeed } from './machine/speed.ts';
import { isStopping, isUp, type SystemState, watchSystem } from './machine/system.ts';
import type { MapFile } from './membership/cluster-files.ts';
import { type RunningDiscovery, startDiscovery } from './membership/discovery.ts';
import {
  type AlwaysOnWatcher,
  type MapWatcher,
  watchAlwaysOnFile,
  watchKeyFile,
  watchMapFile,
} from './membership/file-watchers.ts';
import { chooseMap, tablePath } from './membership/map-source.ts';
import { type Membership, startMembership } from './membership/member.ts';
import { identifySelf, type Self } from './membership/own-node.ts';
import { type MountWatcher, watchMounts } from './missing-mounts.ts';
import { ownFacts } from './own-facts.ts';
import { type Peers, startPeers } from './peers.ts';
import { reportComposer } from './reports/own-report.ts';
import { Reporter } from './reports/report.ts';
import { createCommandRunner } from './reports/run-commands.ts';
import { TakeOverWatch } from './reports/take-over-watch.ts';
import { type NodeSeal, openNodeSeal } from './sealed/node-seal.ts';
import { readNodeConfig } from './settings/openmosix-config.ts';
import { openState } from './settings/persistent-state.ts';
import { sessionInstructions } from './settings/session-instructions.ts';
import type { Settings } from './settings/settings.ts';
import { type Status, serveStatus, statusMembers } from './status.ts';
import { hpcMountPoint } from './tools/hpc.ts';
import { startToolServer } from './tools/tool-server.ts';

/** For display only. Compatibility depends on protocol and format numbers. */
export const agentVersion = manifest.version;

/** The leave announcements must fit into one second. */
const shutdownStepTimeoutMs = 700;

/** Files that the agent reads before it starts any service. */
interface AgentFiles {
  readonly key: Awaited<ReturnType<typeof watchKeyFile>>;
  readonly config: ReturnType<typeof readNodeConfig>;
  readonly state: Awaited<ReturnType<typeof openState>>;
}

const now = (): number => performance.now();

export class Agent {
  private fail: (error: FarmError) => void = () => {};
  /** Resolves with the reason why the agent must stop. `agent.restart` means that the node's ID or map has changed. */
  readonly failed = new Promise<FarmError>((resolve) => {
    this.fail = resolve;
  });

  private readonly settings: Settings;
  private readonly log: Log;
  private readonly key: AgentFiles['key'];
  private readonly config: AgentFiles['config'];
  private readonly state: AgentFiles['state'];
  private readonly seal: NodeSeal | undefined;
  private readonly sampler = openSampler(now());
  private readonly userPriority: ReturnType<typeof startGuestEviction>;
  private readonly metrics: ReturnType<typeof ownFacts>;
  private readonly composeReport = reportComposer(now);

  private stage: Stage = 'agent';
  private system: SystemState = { word: 'unknown', failedUnits: [] };
  private readonly refusedDatagrams: Record<string, number> = {};
  private readonly stopping = new AbortController();

  // Services, in the order in which they start. A node outside any cluster has no membership, reporter or peers.
  private mounts: MountWatcher | undefined;
  private discovery: RunningDiscovery | undefined;
  private map: MapWatcher | undefined;
  private membership: Membership | undefined;
  private statusServer: Awaited<ReturnType<typeof serveStatus>> | undefined;
  private reporter: Reporter | undefined;
  private takeOverWatch: TakeOverWatch | undefined;
  private stopMeasuringSpeed: (() => void) | undefined;
  private peersStarted: Promise<void> | undefined;
  private alwaysOn: AlwaysOnWatcher | undefined;
  private peers: Peers | undefined;
  private hpc: Service | undefined;
  private reloadTimer: NodeJS.Timeout | undefined;

  /** Starts the agent. Throws the `FarmError`s of its files, of `identifySelf` and of its sockets. */
  static async start(settings: Settings, log: Log): Promise<Agent> {
    const key = await watchKeyFile(settings.keyPath, log);
    const config = readNodeConfig(settings.config);
    const mapFile = await chooseMap(settings, log);
    const state = await openState(settings.stateDirectory, config.configured, log);
    const agent = new Agent(settings, log, { key, config, state });
    await agent.startServices(mapFile);
    return agent;
  }

  private constructor(settings: Settings, log: Log, { key, config, state }: AgentFiles) {
    this.settings = settings;
    this.log = log;
    this.key = key;
    this.config = config;
    this.state = state;
    this.seal = settings.isSealed ? openNodeSeal(settings.server, settings.serverPort, log) : undefined;
    const guests = (): number => this.peers?.migration?.guests() ?? 0;
    this.userPriority = startGuestEviction({
      rule: config.peopleFirst,
      flags: () => state.get().flags,
      guests,
      announce: () => this.membership?.announce(),
      now,
      log,
    });
    this.metrics = ownFacts({
      state,
      flags: this.userPriority.flags,
      sampler: this.sampler,
      guests,
      advertise: (memory) => this.peers?.swap?.lender?.advertise(memory),
      version: agentVersion,
      now,
    });
  }

  /** If the machine is shutting down, migrates its guests away and kills the remaining jobs that hold locks. */
  async evacuateGuests(): Promise<void> {
    const migration = this.peers?.migration;
    if (migration?.hasJobs() !== true || !(await isStopping())) return;
    migration.reconsiderGuests();
    if (migration.guests() + migration.movableGuests() > 0) await this.userPriority.evacuate(migration.movableGuests);
    await migration.killLockHolders();
  }

  /** If the machine is shutting down, waits until other nodes have moved their pages away. */
  async recallLentMemory(): Promise<void> {
    const swap = this.peers?.swap;
    if (swap?.lender === undefined || !(await isStopping())) return;
    swap.borrower.stopBorrowing();
    await swap.lender.recall();
  }

  /** Leaves the cluster, saves the state of job streams for the next agent, and stops within a few seconds. */
  async stop(): Promise<void> {
    if (this.stopping.signal.aborted) return;
    this.stopping.abort();
    this.userPriority.close();
    clearInterval(this.reloadTimer);
    this.stopMeasuringSpeed?.();
    this.map?.close();
    this.stage = 'leaving';
    await Promise.all([
      this.membership?.stop(),
      this.discovery?.stop(),
      this.takeOverWatch?.close(),
      this.reporter?.sendFinal(shutdownStepTimeoutMs),
      this.state.settled(shutdownStepTimeoutMs),
    ]);
    await this.peersStarted;
    await this.peers?.close();
    await this.hpc?.close();
    this.statusServer?.close();
    rmSync(this.settings.socketPath, { force: true });
    this.log('info', 'agent.ended');
  }

  private async startServices(mapFile: MapFile | undefined): Promise<void> {
    const { settings, config, state, log } = this;
    void this.seal?.keys.refresh();
    this.mounts = await watchMounts(log, () => this.reporter?.poke());
    if (mapFile === undefined) this.discovery = await this.discoverNodes();
    const file = mapFile ?? discoveredMap(this.discovery);
    const self =
      this.discovery ??
      (file.entries.length === 0 ? undefined : identifySelf(file.map, settings, file.path, config.id));
    const map = this.watchMap(file, self);
    this.map = map;
    try {
      if (self !== undefined) this.membership = await this.joinCluster(self, map);
      this.statusServer = await serveStatus(settings.socketPath, () => this.currentStatus(map));
    } catch (error) {
      await Promise.all([this.membership?.stop(), this.discovery?.stop()]);
      throw error;
    }
    if (self !== undefined) {
      const nodes = map.file.map.addresses.size;
      log('info', 'agent.started', {
        name: settings.name,
        id: self.id,
        address: self.address,
        cluster: settings.cluster,
        nodes,
      });
      this.reporter = this.startReporting(self);
    } else {
      log('info', 'agent.apart', { name: settings.name, file: map.file.path });
      writeNoJobsReason(
        new FarmError('agent.apart', 'this node is in no cluster', 'give it a map: setpe -w -f /etc/openmosix.map'),
      );
    }
    watchSystem((system) => this.handleSystemState(system), this.stopping.signal);
    // The remaining steps take seconds while a slow machine boots, so report to the server first.
    await this.reporter?.firstReport;
    this.stopMeasuringSpeed = followSpeed({ state, log });
    if (self !== undefined && this.membership !== undefined)
      this.peersStarted = this.connectPeers(self, this.membership, map);
    this.hpc = await this.serveHpc(map);
    this.reloadTimer = setInterval(() => this.reloadFiles(), settings.reportInterval);
  }

  private discoverNodes(): Promise<RunningDiscovery> {
    const { settings, config, state, key, log } = this;
    return startDiscovery({
      ...settings.discover,
      booted: settings.booted.address,
      cluster: settings.cluster,
      incarnation: state.get().incarnation,
      id: config.id ?? state.get().discoveredId,
      keys: () => key.keys,
      alive: (id) => this.membership?.table.liveAt.has(id) === true,
      onChange: () => this.map?.setMap(discoveredMap(this.discovery)),
      onRenumber: (id) => {
        state.set({ discoveredId: id });
        this.fail(
          new FarmError('agent.restart', `another machine has our id, and had it first: this one becomes node ${id}`),
        );
      },
      refuse: this.countRefusal,
      log,
    });
  }

  private watchMap(file: MapFile, self: Self | undefined): MapWatcher {
    const { settings, config, fail, log } = this;
    return watchMapFile({
      settings,
      file,
      self,
      configured: config.id,
      isDiscovering: this.discovery !== undefined,
      fail,
      log,
      onMap: () => {
        this.membership?.mapChanged();
        this.reporter?.poke();
      },
    });
  }

  private joinCluster(self: Self, map: MapWatcher): Promise<Membership> {
    const { settings, state, key, log } = this;
    return startMembership({
      cluster: settings.cluster,
      port: settings.clusterPort,
      interval: settings.interval,
      self,
      incarnation: state.get().incarnation,
      map: () => map.file.map,
      keys: () => key.keys,
      pairKeys: this.seal?.keys,
      facts: this.metrics.measure,
      refuse: this.countRefusal,
      onChange: () => this.reporter?.poke(),
      log,
    });
  }

  private startReporting(self: Self): Reporter {
    const { settings, config, key, log } = this;
    const to = { server: settings.server, port: settings.serverPort };
    const incarnation = () => this.membership?.table.incarnation ?? 0;
    const runCommands = createCommandRunner({
      ...to,
      node: self.id,
      incarnation,
      keys: () => key.keys,
      hpc: settings.hpc?.mountPoint ?? '',
      log,
    });
    const applyCpuFeatures = sessionInstructions({ isAdopting: config.adopt !== 'off', log });
    const onReply = (body: string, hasStandby: boolean): void => {
      if (hasStandby) this.takeOverWatch ??= this.watchForTakeOver();
      this.takeOverWatch?.reported(key.keys[0]);
      runCommands(body);
      void applyCpuFeatures(body);
    };
    return new Reporter({
      ...to,
      interval: settings.reportInterval,
      report: () => this.currentReport(self),
      key: () => key.keys[0],
      answered: onReply,
      log,
    });
  }

  /** A machine that farm has not booted does not depend on its state. */
  private watchForTakeOver(): TakeOverWatch | undefined {
    const { booted, serverPort: port, reportInterval: reportIntervalMs, sysrq: trigger } = this.settings;
    const [, program] = process.argv;
    if (booted.server === undefined || program === undefined || this.stopping.signal.aborted) return undefined;
    const settings = { server: booted.server, port, reportIntervalMs, trigger };
    return new TakeOverWatch(program, settings, this.log);
  }

  /** Starts the link, /mfs and migration. If that fails, the node remains a cluster member that runs no jobs. */
  private async connectPeers({ id, address }: Self, { table, announce }: Membership, map: MapWatcher): Promise<void> {
    const { settings, config, state, key, sampler, log } = this;
    writeNoJobsReason(notReadyError);
    try {
      raiseAgentPriority();
    } catch (error) {
      log('warn', 'agent.equal', { reason: errorMessage(error) });
    }
    try {
      const alwaysOn = await watchAlwaysOnFile(log);
      this.alwaysOn = alwaysOn;
      this.peers = await startPeers({
        self: { id, address },
        incarnation: state.get().incarnation,
        map: () => map.file.map,
        names: () => map.file.names,
        keys: () => key.keys,
        seal: this.seal,
        table,
        announce,
        state,
        sampler,
        server: settings.server,
        homeLost: config.homeLost,
        mfsCache: config.mfsCache,
        adopt: config.adopt,
        alwaysOn: () => alwaysOn.addresses,
        eviction: this.userPriority,
        measures: this.metrics.measures,
        program: process.argv[1],
        report: () => this.reporter?.poke(),
        refuse: this.countRefusal,
        log,
      });
      this.reporter?.poke();
    } catch (error) {
      writeNoJobsReason(error);
      log('warn', 'link.absent', {
        reason: errorMessage(error),
        hint: error instanceof FarmError ? error.hint : undefined,
      });
    }
  }

  private async serveHpc(map: MapWatcher): Promise<Service | undefined> {
    const { settings, config, state, key, log } = this;
    if (settings.hpc === undefined) return undefined;
    const source = hpcSource({
      name: settings.name,
      map: () => map.file,
      table: () => this.membership?.table,
      trusted: () => this.seal?.keys.trusted,
      facts: this.metrics.facts,
      state,
      now,
      hardware,
      tablePath: tablePath(settings),
      assertContainsSelf: (fresh) => void identifySelf(fresh, settings, 'the table', config.id),
      announce: () => this.membership?.announce(),
      reloadMap: () => this.reloadFiles(),
      jobs: () => this.peers?.migration?.source,
    });
    const { mountPoint, port } = settings.hpc;
    try {
      const service = await startHpc(source, { log, mountPoint, key: key.keys[0], port });
      if (mountPoint === hpcMountPoint)
        this.stopping.signal.addEventListener('abort', startToolServer(service.tree, log));
      return service;
    } catch (error) {
      // Cluster membership does not depend on /hpc.
      log('error', 'hpc.absent', { reason: errorMessage(error) });
      return undefined;
    }
  }

  private handleSystemState(system: SystemState): void {
    const failed = system.failedUnits.length === 0 ? undefined : system.failedUnits.join(' ');
    this.log('info', 'system.state', { state: system.word, failed });
    this.system = system;
    if (isUp(system.word) && this.stage === 'agent') this.stage = 'up';
    this.reporter?.poke();
  }

  /** Counts a refused datagram. Only the first of each kind is logged, so that a sender cannot flood the journal. */
  private readonly countRefusal = (reason: string, from: string, detail: string): void => {
    this.refusedDatagrams[reason] = (this.refusedDatagrams[reason] ?? 0) + 1;
    if (this.refusedDatagrams[reason] === 1) this.log('warn', 'cluster.refused', { reason, from, detail });
  };

  private reloadFiles(): void {
    void this.key.poll();
    void this.seal?.keys.refresh();
    void this.map?.poll();
    void this.alwaysOn?.poll();
    void this.mounts?.poll();
  }

  private currentReport({ id, address }: Self): AgentReport {
    const table = this.membership?.table;
    if (table === undefined) throw new FarmError('agent.apart', 'this node is in no cluster');
    const migration = this.peers?.migration;
    const self = {
      name: this.settings.name,
      id,
      stage: this.stage,
      system: this.system.word,
      failedUnits: this.system.failedUnits,
      missingMounts: this.mounts?.missing,
      image: this.settings.booted.image,
      linkSpeed: linkSpeed(address),
      takesJobs: migration !== undefined,
      people: loggedInUids(),
      jobs: migration?.reportedJobs() ?? [],
      cpus: this.sampler.cpus(),
      version: agentVersion,
    };
    return this.composeReport(self, this.metrics.measures(), table);
  }

  private currentStatus({ file }: MapWatcher): Status {
    const { name, cluster } = this.settings;
    const table = this.membership?.table;
    const members = table === undefined ? [] : statusMembers(table, this.metrics.facts(), file.map.addresses, now());
    return {
      name,
      id: table?.self ?? 0,
      cluster,
      map: file.path,
      stage: this.stage,
      system: this.system.word,
      version: agentVersion,
      refused: this.refusedDatagrams,
      members,
    };
  }
}

function discoveredMap(discovery: RunningDiscovery | undefined): MapFile {
  const entries = discovery?.entries() ?? [];
  return {
    path: 'discovery',
    stamp: '',
    entries,
    map: expandMap(entries, new Map(), 'discovery'),
    names: new Map<Ipv4, string>(),
    warnings: [],
  };
}
