// The server's real roll-outs, trials and hours on a virtual clock, with their disk and their nodes in memory.

import { type Clock, watchSteps } from '../../../src/base/clock.ts';
import type { AgentReport } from '../../../src/cluster/messages/server/report.ts';
import type { Farm, Node } from '../../../src/config/farm.ts';
import { indexFarm } from '../../../src/config/registry.ts';
import { BootTrials } from '../../../src/features/fallback/boot-trials.ts';
import type { NodeRecord } from '../../../src/features/fallback/records.ts';
import type { Openings } from '../../../src/features/hours/stored-openings.ts';
import { Timekeeper } from '../../../src/features/hours/timekeeper.ts';
import type { Progress } from '../../../src/features/rollout/progress.ts';
import { type Rollout, rolloutSchema } from '../../../src/features/rollout/rollout.ts';
import { RolloutRunner } from '../../../src/features/rollout/runner.ts';
import { withReservations } from '../../../src/features/rollout/views.ts';
import { type DrainedReservations, withQueueState } from '../../../src/features/slurm/reserved-nodes.ts';
import { BootVersions } from '../../../src/nodes/images/boot-versions.ts';
import {
  afterClockStep,
  type BootStage,
  isSilent,
  observe,
  type SeenMachine,
} from '../../../src/nodes/machines/observed.ts';
import { type FarmStatus, farmStatus } from '../../../src/nodes/machines/status.ts';
import type { ServerContext } from '../../../src/server/feature-server.ts';
import { oldVersion } from './simulated-farm.ts';

/** The data that outlast a server. */
export class ModelDisk {
  isFull = false;
  current = oldVersion;
  rollouts: readonly Rollout[] = [];
  openings: Openings = { wasOnIn: {} };
  drained: DrainedReservations = [];
  readonly records = new Map<string, NodeRecord>();
  readonly machines = new Map<string, SeenMachine>();
}

/** The PCs as the server can act on them. Each call to an agent returns the uses that keep its PC running. */
export interface ModelRoom {
  order(node: Node, program: 'reboot' | 'poweroff'): readonly string[];
  wake(node: Node): void;
  bmcSaysOff(node: Node): boolean;
}

const neverAborted = new AbortController().signal;

export class ModelServer {
  readonly runner: RolloutRunner;
  readonly trials: BootTrials;
  readonly versions: BootVersions;
  private readonly timekeeper: Timekeeper;
  private readonly disk: ModelDisk;
  private readonly clock: Clock;
  private readonly clockStep: () => number;
  private readonly reports = new Map<string, AgentReport>();
  private readonly listeners: (() => void)[] = [];
  private readonly live;

  constructor(farm: Farm, disk: ModelDisk, clock: Clock, room: ModelRoom) {
    this.disk = disk;
    this.clock = clock;
    this.clockStep = watchSteps(clock);
    this.live = {
      published: { ...indexFarm(farm), farm },
      onPublish: (listener: () => void) => this.listeners.push(listener),
    };
    const images = {
      current: (name: string) => (name === 'lab' ? disk.current : undefined),
      exists: () => true,
      isOutdated: () => false,
      chosenAt: () => 0,
    };
    this.versions = new BootVersions(images, () => [this.trials, this.runner]);
    const context = {
      live: this.live,
      images,
      clock,
      bootVersions: this.versions,
      bootAction: () => 'default',
      checkPower: (nodes: readonly Node[]) => this.noteOff(nodes.filter((node) => room.bmcSaysOff(node))),
      waitingClients: () => [],
      status: () => this.status(),
      log: () => {},
    } as unknown as ServerContext;
    this.trials = new BootTrials(context, () => ({
      get: (name) => disk.records.get(name),
      values: () => disk.records.values(),
      async set(records) {
        for (const record of records) disk.records.set(record.node, record);
      },
      async close() {},
    }));
    this.runner = new RolloutRunner(context, {
      read: () => disk.rollouts.map((each) => rolloutSchema.parse(JSON.parse(JSON.stringify(each)))),
      async write(rollouts) {
        if (disk.isFull) throw new Error('no space left on device');
        disk.rollouts = rollouts;
      },
      async makeCurrent(version, base) {
        if (disk.isFull) throw new Error('no space left on device');
        if (disk.current === base) disk.current = version;
      },
      restartIfIdle: async (node) => room.order(node, 'reboot'),
    });
    this.timekeeper = new Timekeeper(context, {
      zones: { at: async () => ({ name: 'UTC', timeZone: '+00:00' }) },
      calendars: { at: async () => new Map() },
      read: () => disk.openings,
      async write(openings) {
        disk.openings = openings;
      },
      async wake(nodes) {
        for (const node of nodes.keys()) room.wake(node);
        return [];
      },
      switchOffIfIdle: async (node) => room.order(node, 'poweroff'),
    });
    this.timekeeper.load();
    this.trials.followFarm();
    this.listeners.push(() => this.trials.followFarm());
  }

  publish(farm: Farm): void {
    this.live.published = { ...indexFarm(farm), farm };
    for (const listener of this.listeners) listener();
  }

  hear(node: Node, stage: BootStage, report?: AgentReport): void {
    this.followClock();
    const { mac, address } = node;
    if (mac === undefined) throw new Error(`${node.name} has no MAC address`);
    this.disk.machines.set(mac, observe(this.disk.machines.get(mac), { mac, stage, address, at: this.clock.now() }));
    if (report === undefined) return;
    this.reports.set(node.name, report);
    this.trials.noteStep(node, { kind: 'report', report });
  }

  async round(): Promise<void> {
    await this.runner.round();
    await this.timekeeper.round(neverAborted);
  }

  status(): FarmStatus {
    this.followClock();
    const reports = { reports: this.reports, memberReport: () => undefined };
    const status = farmStatus(
      this.live.published.farm,
      [...this.disk.machines.values()],
      reports,
      true,
      this.clock.now(),
    );
    const { batch } = this.live.published.farm;
    const nodes = withReservations(status.nodes, this.runner.inForce()).map((node) => ({
      ...(batch === undefined ? node : withQueueState(node, this.disk.drained)),
      keptOn: this.timekeeper.keepsOn.get(node.name),
      sleepsByQueue: batch?.sleepSeconds !== undefined,
    }));
    return { ...status, nodes };
  }

  progress(): Progress | undefined {
    const [rollout] = this.runner.all();
    return rollout && this.runner.progress(rollout, this.status().nodes);
  }

  private noteOff(nodes: readonly Node[]): void {
    this.followClock();
    const at = this.clock.now();
    for (const machine of this.disk.machines.values()) {
      const { mac } = machine;
      if (isSilent(machine, at) && nodes.some((node) => node.mac === mac))
        this.disk.machines.set(mac, observe(machine, { mac, stage: 'leaving', at, hasLostPower: true }));
    }
  }

  private followClock(): void {
    const stepMs = this.clockStep();
    if (stepMs === 0) return;
    for (const [mac, machine] of this.disk.machines) this.disk.machines.set(mac, afterClockStep(machine, stepMs));
  }
}
