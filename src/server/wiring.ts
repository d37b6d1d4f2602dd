// Connects the server's state, the features and the web UI to the callbacks that the protocols need. It starts nothing.

import type { Ipv4 } from '../base/addresses.ts';
import { ChunkCache } from '../boot/http/chunk-cache.ts';
import { SendScheduler } from '../boot/http/send-scheduler.ts';
import { isLoaderFile } from '../boot/loader-choice.ts';
import type { BootAction } from '../boot/plan.ts';
import { isInsider } from '../config/addresses/insiders.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import { reuseObstacle } from '../config/edit/history/reuses.ts';
import type { Node } from '../config/farm.ts';
import { nodesWith } from '../conflicts/findings.ts';
import { ConflictWatch } from '../conflicts/watch.ts';
import { runInWorker } from '../host/workers/run-in-worker.ts';
import { hasLentNode } from '../image-store/lent-node.ts';
import { outdatedImageProblem } from '../image-store/outdated-images.ts';
import { withNextBoots } from '../nodes/images/with-next-boots.ts';
import { FirmwareBoots } from '../nodes/machines/firmware-boots.ts';
import { outdatedAgentProblems } from '../nodes/machines/outdated-agents.ts';
import type { FarmStatus } from '../nodes/machines/status.ts';
import { withProgress } from '../nodes/machines/status-progress.ts';
import { createDhcpCallbacks } from '../nodes/planning.ts';
import { unstreamedProblems } from '../nodes/stream-obstacles.ts';
import type { DhcpExchange } from '../protocols/dhcp/exchange.ts';
import { pacer } from '../protocols/tftp/pacer.ts';
import { BootEventRecorder } from '../report/boot-events.ts';
import type { Page, PageParts } from '../web/page-parts.ts';
import { createBootDelivery, type DeliverBootFile, trackDhcpReplies } from './boot-delivery.ts';
import { bootFiles, isLoaderPath, isMenuOrLoader } from './boot-files.ts';
import type { FeatureServer, FeatureService, Guard, ServerContext } from './feature-server.ts';
import { HomeWatch } from './home-watch.ts';
import { ImageWatch } from './image-watch.ts';
import { type NodeGate, openGate } from './node-gate.ts';
import { NodeServices } from './node-services.ts';
import { type Reader, ServerObstacles } from './obstacles/server-obstacles.ts';
import { NodePasswords } from './passwords/node-passwords.ts';
import { storeInFarm } from './passwords/password-writer.ts';
import { RamRoots } from './ram-roots.ts';
import { farmRoutes } from './routes.ts';
import { ServerState, type StateOptions } from './server-state.ts';
import { type ServiceContext, startTunnelHttp } from './services.ts';
import { rejectionProblem, unbuiltImageProblems } from './setup-problems.ts';

export interface WiringOptions extends StateOptions, Pick<ServerContext, 'options'> {
  /** The version of farm, which the status tells. */
  readonly version?: string;
  readonly features: readonly FeatureServer[];
  readonly guards: readonly Guard[];
  readonly scriptTemplate: { readonly text: string; readonly origin: string };
  readonly openPage: (parts: PageParts) => Page;
}

export class Wiring {
  readonly state: ServerState;
  readonly nodeServices: NodeServices;
  readonly features: readonly FeatureService[];
  readonly gate: NodeGate;
  readonly imageWatch: ImageWatch;
  readonly conflictWatch: ConflictWatch;
  readonly homeWatch: HomeWatch;
  readonly page: Page;
  readonly context: ServiceContext;
  private readonly obstacles: ServerObstacles;
  private readonly ramRoots: RamRoots;
  private readonly lendsNode: boolean;
  private readonly options: WiringOptions;
  private readonly bootEvents: BootEventRecorder;
  private readonly firmwareBoots: FirmwareBoots;
  private readonly trackDhcpReply: ReturnType<typeof trackDhcpReplies>;

  /** Throws as `ServerState`. */
  constructor(given: WiringOptions, stateObstacles: () => readonly Obstacle[] = () => []) {
    this.bootEvents = new BootEventRecorder(given.directory, given.log, given.clock);
    const options = { ...given, log: this.bootEvents.tee };
    const { only, log, clock } = options;
    this.options = options;
    this.state = new ServerState(options, {
      hasLiveTunnel: (node) => this.gate.hasLiveTunnel(node),
      versionPolicies: () => this.features.flatMap(({ versions }) => versions ?? []),
    });
    const { live, images, bootTracker, actions, follower } = this.state;
    this.bootEvents.follow(live);
    this.imageWatch = new ImageWatch(live, images, log);
    this.conflictWatch = new ConflictWatch(
      live,
      options,
      (request, signal) => runInWorker('scanForConflicts', request, signal),
      log,
    );
    this.firmwareBoots = new FirmwareBoots(actions, clock);
    this.trackDhcpReply = trackDhcpReplies({ actions, bootTracker, live, clock }, this.firmwareBoots);
    const nodeServices = new NodeServices({
      live,
      servesNfs: only.includes('nfs'),
      logins: () => this.gate.logins(),
      onRootEvent: (event, begins) => bootTracker.mounted(event, begins),
      hasRoot: (client) => bootTracker.hasRoot(client),
      onRevert(name) {
        const node = live.published.byName.get(name);
        if (node !== undefined) bootTracker.announceStep(node, { kind: 'revert' });
      },
      admits: async (client) => isInsider(live.published.farm, client) && follower.admits(client),
      others: () => this.features.flatMap((feature) => feature.startForNodes?.bind(feature) ?? []),
      log,
      clock,
    });
    this.nodeServices = nodeServices;
    const obstacles = (): readonly Obstacle[] => [
      ...stateObstacles(),
      ...live.reuses.map(reuseObstacle),
      ...nodeServices.obstacles,
      ...this.features.flatMap((feature) => feature.obstacles?.() ?? []),
    ];
    this.obstacles = new ServerObstacles(live, obstacles, log);
    const passwords = new NodePasswords({ live, store: storeInFarm(live), clock, log });
    const server: ServerContext = {
      options: options.options,
      live,
      only,
      images,
      bootVersions: this.state.bootVersions,
      bootAction: (node) => this.bootAction(node),
      checkPower: (nodes) => void this.state.bmcs.check(nodes),
      status: () => this.describedStatus('anonymous'),
      bootTracker,
      follower,
      waitingClients: () => this.waitingClients(),
      passwords,
      nodeServices,
      startTunnelHttp: (address) => startTunnelHttp(address, this.context),
      makeHome: (home) => this.homeWatch.makeHome(home),
      log,
      clock,
    };
    this.ramRoots = new RamRoots(server);
    this.lendsNode = hasLentNode(live.directory);
    this.features = options.features.flatMap((feature) => feature.open?.(server) ?? []);
    this.gate = this.features.find(({ gate }) => gate !== undefined)?.gate ?? openGate(nodeServices);
    const isReplaced = () => obstacles().some(({ replaced }) => replaced !== undefined);
    this.homeWatch = new HomeWatch(live, images, this.features, log, isReplaced);
    this.page = options.openPage({
      live,
      status: (reader) => this.status(reader ?? 'anonymous'),
      activities: (status) => this.features.flatMap((feature) => feature.activities?.(status) ?? []),
      requestedActions: (node) => actions.requested(node),
      diskActivity: () => nodeServices.diskActivity(),
      reportOf: (node) => bootTracker.reportOf(node),
      ask: this.state.jobs().ask,
    });
    this.context = this.serviceContext(passwords);
  }

  private serviceContext(passwords: NodePasswords): ServiceContext {
    const { state, page, gate, features, nodeServices } = this;
    const { live, images, bootTracker, actions, follower } = state;
    const { scriptTemplate, guards, log, clock } = this.options;
    const files = bootFiles(live, (node, action) => state.plan(node, action), scriptTemplate, images);
    const deliverByAddress = createBootDelivery({ files, actions, bootTracker, live, clock });
    const deliver: DeliverBootFile = async (path, client) => {
      // A loader moves no node, since ISC's DHCP server gives a boot ROM another address than the iPXE that it loads.
      if (!isLoaderPath(path)) await follower.admits(client);
      const address = follower.bootAddress(client);
      if (address !== undefined) return deliverByAddress(path, address);
      // The client is a stranger at a node's address, so what it fetches is no part of that node's boot.
      const found = isLoaderPath(path) ? files.find(path, client) : undefined;
      const loader = found !== undefined && isLoaderFile(found.detail) ? found.detail : undefined;
      if (isMenuOrLoader(path)) bootTracker.evidence.strayRequest(client, { isServed: false, loader });
      return found?.body;
    };
    const { routes, isRoutine } = farmRoutes({
      live,
      images,
      status: (reader) => this.status(reader),
      statusCaughtUp: () => Promise.all([this.conflictWatch.caughtUp(), this.obstacles.readNotices()]),
      page,
      actions,
      bootTracker,
      deliver,
      clock,
      passwords,
      ramRoots: this.ramRoots,
      nodeServices,
      gate,
      features,
      admits: (client) => follower.admits(client),
      jobs: state.jobs(),
    });
    const tftpPacer = pacer();
    const turns = new SendScheduler();
    return {
      live,
      callbacks: createDhcpCallbacks(
        live,
        (node, client, mac) => state.plan(node, this.firmwareBoots.actionFor(node, client, mac)),
        state.registrar.seen,
        (node) => bootTracker.nicInUse(node),
      ),
      leases: state.leases,
      observe: (exchange, sourcePort, request) => {
        this.bootEvents.noteRequest(exchange, request);
        this.observe(exchange, sourcePort);
      },
      routes,
      isRoutine,
      deliver,
      bootTracker,
      yieldToDhcp: () => {
        tftpPacer.yieldToRequests();
        turns.yieldToDhcp();
      },
      tftpPacer,
      http: { chunks: new ChunkCache(clock), turns },
      downloadQueues: [],
      isMuted: (nic) => guards.some((guard) => guard.isMuted(nic)),
      log,
      clock,
    };
  }

  private waitingClients(): readonly Ipv4[] {
    return this.context.downloadQueues.flatMap((queue) => queue.waitingClients());
  }

  private bootAction({ name, profile }: Node): BootAction {
    return this.state.actions.current(name, this.options.clock.now()) ?? profile.boot;
  }

  private status(reader: Reader): FarmStatus {
    const { live, images, bootVersions } = this.state;
    const reverting = new Set(nodesWith(this.conflictWatch.summary, ['waiting']));
    const staged = new Map<string, string | undefined>();
    const status = withNextBoots(this.describedStatus(reader), live.published.byName, bootVersions, (node) => ({
      action: this.bootAction(node),
      staged: staged.getOrInsertComputed(node.profile.image, (image) => images.staged(image)),
      hasWaitingRevert: reverting.has(node.name),
    }));
    const profiles = live.published.farm.nodes.map(({ profile }) => profile);
    const ofImages = [
      ...unbuiltImageProblems(live, status.nodes),
      ...unstreamedProblems(live.published, profiles, images),
    ];
    return ofImages.length === 0 ? status : { ...status, problems: [...(status.problems ?? []), ...ofImages] };
  }

  private describedStatus(reader: Reader): FarmStatus {
    const { live, bootTracker, follower } = this.state;
    const { damaged, misplaced, outdated } = this.imageWatch.faults;
    const waiting = new Set(this.waitingClients());
    const tracked = bootTracker.status();
    const nodes = tracked.nodes.map((node) => {
      const problem = follower.problemOf(node.name);
      return problem === undefined ? node : { ...node, problem };
    });
    const seen = { ...tracked, nodes };
    const problems = [
      ...(live.rejection === undefined ? [] : [rejectionProblem(live.rejection, reader)]),
      ...this.obstacles.problems(reader),
      ...this.state.disrupted.problems(),
      ...outdatedAgentProblems(nodes, outdated.length > 0),
      ...this.ramRoots.problems(),
      ...outdated.map((image) => outdatedImageProblem(live.published.farm, image, this.lendsNode)),
      ...(seen.problems ?? []),
    ];
    const status: FarmStatus = {
      ...withProgress(seen, waiting, this.options.clock.now()),
      trust: live.published.farm.trust,
      version: this.options.version,
      faults: [...live.faults, ...misplaced],
      damagedImages: damaged,
      ...(problems.length > 0 && { problems }),
      conflicts: this.conflictWatch.summary,
      ...(live.isRejected && { configRejected: true }),
    };
    return this.features.reduce((described, feature) => feature.describe?.(described) ?? described, status);
  }

  private observe(exchange: DhcpExchange, sourcePort: number): void {
    const { bootTracker } = this.state;
    this.context.yieldToDhcp();
    this.gate.noteDhcp(exchange);
    if (!bootTracker.admitDhcp(exchange, sourcePort)) {
      this.noteUnprovenBoot(exchange);
      return;
    }
    const { boots } = bootTracker.recordDhcp(exchange);
    this.trackDhcpReply(exchange, boots);
    const { name: node, address } = exchange.host ?? {};
    if (boots && node !== undefined && address !== undefined) {
      this.nodeServices.release(address);
      bootTracker.peers.forget(address);
    }
  }

  /**
   * Behind a relay, a quick reboot looks like a user's request. It consumes a one-shot `local` as a menu would, and the
   * next report of a node that has not rebooted restores that.
   */
  private noteUnprovenBoot(exchange: DhcpExchange): void {
    const { live, bootTracker } = this.state;
    const node = live.published.byName.get(exchange.host?.name ?? '');
    if (node === undefined || node.network.link.kind === 'direct' || bootTracker.runsBehindTunnel(node)) return;
    if (exchange.relay !== undefined) this.firmwareBoots.note(node, exchange);
  }

  /** Stops following the disk, and ends the web UI's streams, for which the HTTP servers would wait. */
  stopWatching(): void {
    this.state.live.close();
    this.state.bmcs.close();
    this.state.reader.close();
    this.page.close();
    this.imageWatch.close();
    this.conflictWatch.close();
  }

  /** Call this once no request can arrive. NFS reports to the boot tracker, and so stops before it. */
  async close(): Promise<void> {
    const { registrar, follower, leases, actions, bootTracker } = this.state;
    for (const part of [registrar, follower, leases, this.gate, actions, bootTracker, this.homeWatch, this.bootEvents])
      await part.close();
    for (const feature of this.features) await feature.close?.();
  }
}
