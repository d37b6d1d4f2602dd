// Opens what the server knows and remembers: the live farm, its images, and the boots, actions and leases of machines.

import { join } from 'node:path';
import { type Clock, steadyOf } from '../base/clock.ts';
import { neighbourMac } from '../base/network/neighbours.ts';
import type { BootPlan } from '../boot/plan.ts';
import { stateDirectory } from '../config/directory.ts';
import type { Node } from '../config/farm.ts';
import { trustOf } from '../config/trust.ts';
import { FarmReader } from '../host/workers/farm-reader.ts';
import { ImageParts } from '../image-store/image-parts.ts';
import { Images } from '../image-store/images.ts';
import { ModuleOptions } from '../image-store/module-options.ts';
import { BootVersions, type VersionPolicy } from '../nodes/images/boot-versions.ts';
import { callAgent } from '../nodes/jobs/agent-call.ts';
import type { JobsOptions } from '../nodes/jobs/jobs.ts';
import { observeNode } from '../nodes/jobs/observed-node.ts';
import { BootActions } from '../nodes/machines/action-store.ts';
import { AddressFollower } from '../nodes/machines/address-follower.ts';
import { BmcWatch } from '../nodes/machines/bmc-watch.ts';
import { BootTracker } from '../nodes/machines/boot-tracker.ts';
import { DisruptedNodes } from '../nodes/machines/disrupted-nodes.ts';
import { isSilent } from '../nodes/machines/observed.ts';
import { Registrar } from '../nodes/machines/register.ts';
import { isReporting } from '../nodes/machines/status.ts';
import { bootPlan } from '../nodes/planning.ts';
import { LiveFarm, type LiveFarmOptions } from '../overlays/live.ts';
import { runPowerCommand } from '../power/power.ts';
import { type LeaseStore, leasesFile, openLeases } from '../protocols/dhcp/leases/lease-store.ts';
import { openProber } from '../protocols/dhcp/leases/prober.ts';
import type { ServiceName } from './feature-server.ts';

export interface StateOptions extends LiveFarmOptions {
  readonly only: readonly ServiceName[];
  /** Arguments that are added to the kernel command line of all nodes. */
  readonly kernelArgs: readonly string[];
  readonly clock: Clock;
}

/** Callbacks into the features, which open after the state. */
interface StateCallbacks {
  readonly hasLiveTunnel: (node: string) => boolean;
  readonly versionPolicies: () => readonly VersionPolicy[];
}

export class ServerState {
  readonly reader = new FarmReader();
  readonly live: LiveFarm;
  readonly images: Images;
  readonly bootVersions: BootVersions;
  readonly bootTracker: BootTracker;
  readonly bmcs: BmcWatch;
  readonly disrupted: DisruptedNodes;
  readonly actions: BootActions;
  readonly registrar: Registrar;
  readonly follower: AddressFollower;
  readonly leases: LeaseStore;
  private readonly options: StateOptions;
  private readonly imageParts: ImageParts;
  private readonly moduleOptions: ModuleOptions;

  /** Throws `FarmError` if farm.yaml is invalid. */
  constructor(options: StateOptions, { hasLiveTunnel, versionPolicies }: StateCallbacks) {
    const { directory, only, log, clock } = options;
    const live = new LiveFarm({ ...options, keepsHistory: true, readAgain: (request) => this.reader.read(request) });
    const images = new Images(directory, live.published.overlay);
    live.onPublish(({ overlay }) => images.replaceOverlay(overlay));
    this.options = options;
    this.live = live;
    this.images = images;
    this.bootVersions = new BootVersions(images, versionPolicies);
    this.imageParts = new ImageParts(directory);
    this.moduleOptions = new ModuleOptions(directory, this.imageParts);
    this.bootTracker = new BootTracker(live, clock, log, {
      images,
      servesDhcp: only.includes('dhcp'),
      servesBootFiles: only.includes('tftp') && only.includes('http'),
      servesHttp: only.includes('http'),
      hasLiveTunnel,
      nextVersion: (node) => this.bootVersions.next(node),
    });
    this.bmcs = this.watchBmcs();
    this.disrupted = new DisruptedNodes(
      live,
      (node) => this.bootTracker.machineOf(node),
      clock,
      log,
      (node) => this.follower.hasMoved(node),
    );
    this.actions = new BootActions(live, log);
    this.registrar = new Registrar({ live, log, clock });
    this.follower = new AddressFollower({
      live,
      sessions: this.bootTracker.sessions,
      machineOf: (node) => this.bootTracker.machineOf(node),
      neighbourMac,
      log,
      clock,
    });
    live.onRead((farm) => this.follower.keepRunningAddresses(farm));
    this.leases = openLeases({
      path: join(stateDirectory(directory), leasesFile),
      log,
      clock,
      elapsed: () => performance.now(),
      prober: openProber({ interfaceOf: (network) => this.ownInterface(network), log }),
    });
  }

  /** Returns what a node boots: by default, or for this `action`. */
  plan(node: Node, action?: BootPlan['action']): BootPlan | undefined {
    const { live, images, actions, bootTracker, options } = this;
    const { farm, overlay } = live.published;
    return bootPlan(farm, node, {
      images,
      version: (one) => this.bootVersions.next(one),
      versionArgs: (one, version) => this.bootVersions.kernelArgs(one, version),
      kernelArgs: options.kernelArgs,
      ordered: ({ name }) => action ?? actions.current(name, options.clock.now()),
      failedBoots: (one) => bootTracker.failedBoots(one),
      nicInUse: (one) => bootTracker.nicInUse(one),
      imageArgs: ({ name, version }, root) => images.kernelArgs(`${name}/${version}`, root),
      packedRoot: ({ name, version }) => images.packedRoot(`${name}/${version}`),
      overlay,
      parts: this.imageParts,
      moduleArgs: (one, version) => this.moduleOptions.of(farm, overlay, one, version).kernelArgs,
      isFirstBoot: ({ name }) => bootTracker.modules.isFirstBoot(name),
      modules: ({ name }) => {
        const modules = bootTracker.modules.of(name);
        return modules && [...modules, ...trustOf(farm).kernelModules];
      },
    });
  }

  /** Returns the callbacks for `farm job`. */
  jobs(): JobsOptions {
    const { live, bootTracker } = this;
    return {
      farm: () => live.published.farm,
      up: () => new Set(bootTracker.status().nodes.flatMap((node) => (isReporting(node) ? node.name : []))),
      memberState: (id) => bootTracker.status().nodes.find((node) => node.id === id)?.cluster?.state,
      ask: (node, request, timeoutMs) =>
        callAgent(node, { key: live.key, trust: live.published.farm.trust }, request, timeoutMs),
    };
  }

  private watchBmcs(): BmcWatch {
    const { live, bootTracker } = this;
    const { clock } = this.options;
    const observe = (node: Node) =>
      observeNode(node, undefined, () => ({ key: live.key, trust: live.published.farm.trust }));
    return new BmcWatch({
      steady: steadyOf(clock),
      isSilent(node) {
        const machine = bootTracker.machineOf(node);
        return machine !== undefined && isSilent(machine, clock.now());
      },
      async askBmcs(nodes) {
        const results = await runPowerCommand(nodes, 'status', live.directory, observe);
        return new Map(results.map(({ node, outcome }) => [node, outcome]));
      },
      noteOff: (node) => bootTracker.noteOff(node, 'unknown'),
    });
  }

  /** Returns the server's NIC on this network; undefined behind a relay. */
  private ownInterface(name: string): string | undefined {
    const link = this.live.published.farm.networks.find((network) => network.name === name)?.link;
    return link?.kind === 'direct' ? link.interface : undefined;
  }
}
