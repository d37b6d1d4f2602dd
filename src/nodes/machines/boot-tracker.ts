// Tracks each machine's boot progress from DHCP messages, file fetches, mounts and reports.

import type { Ipv4, Mac } from '../../base/addresses.ts';
import { type Clock, steadyOf } from '../../base/clock.ts';
import { errorMessage, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import type { Log } from '../../base/log.ts';
import { neighbourMac } from '../../base/network/neighbours.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { BootAction } from '../../boot/plan.ts';
import { formatCommonFeatures } from '../../cluster/cpu-features.ts';
import { commandKey } from '../../cluster/key.ts';
import { decodeResults } from '../../cluster/messages/server/ctl-commands.ts';
import { type AgentReport, readReport, slowLinkWarning } from '../../cluster/messages/server/report.ts';
import { agentProtocol } from '../../cluster/protocol.ts';
import type { Node } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import { keyOfNode } from '../../overlays/values.ts';
import type { DhcpExchange } from '../../protocols/dhcp/exchange.ts';
import { isInitramfs, startsFromMedium } from '../../protocols/dhcp/pxe.ts';
import type { NfsEvent } from '../../protocols/nfs/exports.ts';
import { lastPrivilegedPort } from '../../protocols/rpc/program.ts';
import { BootModules } from './boot-modules.ts';
import { type BootEnvironment, BootSessions } from './boot-sessions.ts';
import { BootStateStore } from './boot-state-store.ts';
import { ClusterView } from './cluster-view.ts';
import { CommonInstructions } from './common-instructions.ts';
import { CtlQueue } from './ctl-queue.ts';
import { LastNics } from './last-nics.ts';
import { type BootStage, beginsBoot, type SeenMachine } from './observed.ts';
import { OverlayAccess } from './overlay-access.ts';
import { PeerTracker } from './peer-tracker.ts';
import { type FarmStatus, farmStatus } from './status.ts';
import { StreamedRoots } from './streamed-roots.ts';
import { BootEvidence } from './stuck/evidence.ts';
import { StuckBoots } from './stuck/stuck-boots.ts';

/** After this much silence a machine has left its loader, even without fetching a kernel. */
const loaderTimeoutMs = 60_000;

/** PCs that are switched on one by one within this time still boot as a room. */
const roomWindowMs = 300_000;

/** The longest detail, which fits one line of the status table. */
const maxDetailLength = 200;

/** Stages that a node may report itself. Any other word is a step of its initramfs. */
const selfReportedStages: readonly BootStage[] = ['failed', 'root', 'up', 'leaving'];

/** Stages in which a node has left its initramfs. */
const runningStages: readonly BootStage[] = ['root', 'agent', 'up', 'leaving'];

/** The most failed units that are named, so that they fit one line of the status table. */
const maxUnitsShown = 3;
const maxUnitNameLength = 50;

/** DHCP events that leave the NIC without the node's address. */
const withoutAddress: ReadonlySet<DhcpExchange['event']> = new Set([
  'dhcp.ignore',
  'dhcp.nak',
  'dhcp.decline',
  'dhcp.release',
]);

/** The `detail` for a machine that requests an address without network booting. */
export const operatingSystem = 'an operating system';

/**
 * The steps of a boot that features can follow. Whoever has a node's address can cause `menu`, `kernel` and `revert`; the other
 * steps are signed by root of the node.
 */
export type BootStep =
  /** The node is about to get its menu, so a listener can still change the version in it. */
  | { readonly kind: 'menu'; readonly action: BootAction; readonly hasPartialInitramfs: boolean }
  /** The node has requested a kernel, an initramfs or a root. */
  | { readonly kind: 'kernel' }
  /** The mount of its root has carried out a revert of the node's own files. */
  | { readonly kind: 'revert' }
  /** A report of the initramfs, or of a system without an agent. */
  | { readonly kind: 'stage'; readonly stage: string; readonly detail: string }
  | { readonly kind: 'report'; readonly report: AgentReport };

export class BootTracker {
  /** `farm ctl` commands, delivered in replies to agent reports. */
  readonly orders: CtlQueue;
  readonly overlayAccess: OverlayAccess;
  readonly sessions: BootSessions;
  readonly modules: BootModules;
  readonly peers: PeerTracker;
  readonly streamedRoots: StreamedRoots;
  readonly evidence: BootEvidence;
  private readonly live: LiveFarm;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly bootStateStore: BootStateStore;
  private readonly reports = new Map<string, AgentReport>();
  private readonly cluster = new ClusterView();
  private readonly instructions = new CommonInstructions();
  private readonly stepListeners: ((node: Node, step: BootStep) => void)[] = [];
  private readonly stuck: StuckBoots;
  private readonly lastNics: LastNics;
  private readonly hasLiveTunnel: BootEnvironment['hasLiveTunnel'];

  constructor(live: LiveFarm, clock: Clock, log: Log, environment: BootEnvironment) {
    this.live = live;
    this.hasLiveTunnel = environment.hasLiveTunnel;
    this.clock = clock;
    this.log = log;
    this.bootStateStore = new BootStateStore(live.directory, log, clock);
    this.overlayAccess = new OverlayAccess(steadyOf(clock));
    const hasLeft = (node: Node): boolean => this.machineOf(node)?.stage === 'leaving';
    this.sessions = new BootSessions(live, { ...environment, hasLeft }, steadyOf(clock), log);
    this.modules = new BootModules(live.directory, steadyOf(clock), log);
    this.peers = new PeerTracker(steadyOf(clock));
    this.streamedRoots = new StreamedRoots(live.directory, log);
    this.orders = new CtlQueue(clock.now());
    this.lastNics = new LastNics(this.bootStateStore.all());
    const nodes = {
      live,
      machineOf: (node: Node) => this.machineOf(node),
      isRunning: (node: Node) => this.sessions.isRunning(node) || this.runsBehindTunnel(node),
    };
    this.stuck = new StuckBoots({ ...nodes, clock, log });
    this.evidence = new BootEvidence(this.stuck, {
      ...nodes,
      seesDownloads: environment.servesBootFiles ?? true,
      neighbourMac: environment.neighbourMac ?? neighbourMac,
      noteUnknown: (mac, address) => this.note(mac, 'seen', undefined, `boots with ${address}`),
    });
  }

  onStep(listener: (node: Node, step: BootStep) => void): void {
    this.stepListeners.push(listener);
  }

  announceStep(node: Node, step: BootStep): void {
    for (const listener of this.stepListeners) listener(node, step);
  }

  /**
   * Records boot evidence from a DHCP request. Returns false if an unprivileged user could have forged it, in which
   * case it must not change state.
   */
  admitDhcp({ mac, host, client, relay, event }: DhcpExchange, sourcePort: number): boolean {
    const { byName, byMac } = this.live.published;
    const node = host?.name === undefined ? mac && byMac.get(mac) : byName.get(host.name);
    if (node === undefined) return true;
    if (this.runsBehindTunnel(node)) return false;
    // UEFI asks the boot server from port 4011, after a DISCOVER from port 68.
    if (sourcePort > lastPrivilegedPort) return event === 'dhcp.boot-server' && !this.sessions.requiresSignature(node);
    const isExpectedRoute = relay === undefined || node.network.link.kind !== 'direct';
    if (isExpectedRoute && !isInitramfs(client)) this.overlayAccess.noteBootAbandoned(node.name);
    if (relay !== undefined) {
      // Relays send everything from port 67, including unprivileged requests.
      const expectsProof = node.network.link.kind === 'direct' || this.sessions.hasBootKey(node);
      return !(expectsProof && this.sessions.isRunning(node));
    }
    if (isInitramfs(client)) this.overlayAccess.noteBooting(node.name);
    if (isInitramfs(client) || client.loader !== 'none' || client.bootp) this.sessions.begin(node);
    return true;
  }

  /** Returns true if a node is running behind its tunnel. What comes in its name from outside is then an intruder's. */
  runsBehindTunnel(node: Node): boolean {
    if (this.hasLiveTunnel?.(node.name) !== true) return false;
    const stage = this.machineOf(node)?.stage;
    return stage === 'root' || stage === 'agent' || stage === 'up';
  }

  /** Records the confirmed key of a node's initramfs. Returns `boots: true` if this is the first sign of a new boot. */
  registeredKey(node: Node, key: string): { readonly boots: boolean } {
    const boots = runningStages.some((stage) => stage === this.machineOf(node)?.stage);
    if (boots) this.reached(node.address, 'dhcp', 'initramfs');
    this.stuck.end(node.name);
    this.sessions.begin(node, key);
    this.streamedRoots.note(node.address, undefined);
    this.overlayAccess.noteBooting(node.name);
    return { boots };
  }

  /** Records a boot file fetch. Ignored while the node is running, since the fetch then comes from a user. */
  fetched(client: Ipv4, stage: BootStage, detail: string): void {
    const node = this.live.published.byAddress.get(client);
    if (node === undefined || this.runsBehindTunnel(node)) return;
    const isUser = this.sessions.seesDhcpOf(node)
      ? this.sessions.requiresSignature(node)
      : this.sessions.isRunning(node);
    if (isUser) return;
    this.advance(node, stage, detail);
    this.evidence.request(node, stage, detail);
    if (stage === 'kernel') this.announceStep(node, { kind: 'kernel' });
  }

  /** Records a DHCP message. Returns `boots: true` if it starts a new boot. */
  recordDhcp(exchange: DhcpExchange): { readonly boots: boolean } {
    const { mac, host, client, event } = exchange;
    this.evidence.dhcp(exchange);
    if (mac === undefined) return { boots: false };
    const isFromMedium = startsFromMedium(client);
    const system = isFromMedium ? 'boot medium' : operatingSystem;
    // Only boot ROMs and loaders report their firmware.
    const detail = client.loader === 'none' ? (client.bootp ? 'BOOTP' : system) : `${client.firmware} ${client.loader}`;
    if (host?.name === undefined) {
      // A node's OS is requesting an address on a secondary NIC.
      if (this.live.published.byMac.get(mac)?.otherMacs !== undefined) return { boots: false };
      // Phones and printers on somebody else's network would crowd out the machines that try to boot.
      const isBystander = exchange.reason === 'proxy' && client.loader === 'none' && !isInitramfs(client);
      if (isBystander && !isFromMedium && !this.live.published.byMac.has(mac)) return { boots: false };
      if (event === 'dhcp.ignore' || host !== undefined) this.note(mac, 'seen', host?.address, detail);
      return { boots: false };
    }
    const boots = isFromMedium || beginsBoot(client.loader, this.bootStateStore.get(mac), this.clock.now());
    if (!withoutAddress.has(event)) this.lastNics.note(host.address, mac);
    if (boots) this.note(mac, 'dhcp', host.address, detail);
    return { boots };
  }

  /** Records a boot stage for the node with this address. Returns undefined for an unknown address. */
  reached(client: Ipv4 | undefined, stage: BootStage, detail: string): Node | undefined {
    const node = client === undefined ? undefined : this.live.published.byAddress.get(client);
    if (node === undefined) return undefined;
    this.advance(node, stage, detail);
    if (stage !== 'dhcp') this.stuck.end(node.name);
    return node;
  }

  /** Records that a node is off without having said so: by the administrator's order, or for an unknown reason. */
  noteOff(node: Node, cause: 'ordered' | 'unknown'): void {
    const mac = this.lastNics.of(node);
    if (mac === undefined) return;
    const hasLostPower = cause === 'unknown';
    const detail = hasLostPower ? 'its BMC says that it is off' : 'switched off by its BMC';
    this.bootStateStore.note({
      mac,
      stage: 'leaving',
      at: this.clock.now(),
      address: node.address,
      detail,
      hasLostPower,
    });
    this.stuck.end(node.name);
  }

  private advance(node: Node, stage: BootStage, detail: string): void {
    const mac = this.lastNics.of(node);
    if (mac !== undefined) this.note(mac, stage, node.address, detail);
    if (runningStages.includes(stage)) this.overlayAccess.noteRunning(node.name);
  }

  /** Returns true if the node with this address runs, so that a mount is no step of a boot. */
  hasRoot(client: Ipv4): boolean {
    const node = this.live.published.byAddress.get(client);
    return node !== undefined && this.sessions.hasRoot(node);
  }

  /** `isImage` says that the path names an image version. */
  mounted(event: NfsEvent, isImage = false): void {
    if (event.kind !== 'mounted') return;
    const node = this.reached(event.client, 'root', `mounted ${event.path}`);
    if (node !== undefined && isImage) this.sessions.noteRoot(node);
  }

  /** Returns true if a machine is between the first DHCP message of its boot and its kernel. */
  isLoading(mac: Mac): boolean {
    const machine = this.bootStateStore.get(mac);
    if (machine === undefined || (machine.stage !== 'dhcp' && machine.stage !== 'loader' && machine.stage !== 'menu'))
      return false;
    return this.clock.now() - machine.lastSeen < loaderTimeoutMs;
  }

  /** Returns true if no other node has begun a boot lately. */
  bootsAlone(node: Node): boolean {
    const since = this.clock.now() - roomWindowMs;
    for (const { address, reached } of this.bootStateStore.all()) {
      const { dhcp = 0, menu = 0, kernel = 0 } = reached;
      if (address !== node.address && Math.max(dhcp, menu, kernel) > since) return false;
    }
    return true;
  }

  /** Handles an initramfs progress or failure report. */
  takeStage({ query }: HttpRequest, node: Node): HttpResponse {
    const stage = query.get('stage') ?? '';
    const detail = (query.get('detail') ?? '').replace(/[^\x20-\x7e]/g, '?').slice(0, maxDetailLength);
    const before = this.machineOf(node)?.stage;
    this.reached(
      node.address,
      selfReportedStages.find((each) => each === stage) ?? 'kernel',
      detail === '' ? stage : detail,
    );
    // A node without an agent reports every few seconds that it is up.
    if (stage !== 'up' || before !== 'up')
      this.log(stage === 'failed' ? 'warn' : 'info', 'node.stage', { node: node.name, stage, detail });
    return { kind: 'text', text: 'noted\n' };
  }

  /** Handles an agent report. */
  takeReport({ body }: HttpRequest, node: Node): HttpResponse {
    let report: AgentReport;
    try {
      report = readJson((body ?? Buffer.alloc(0)).toString(), readReport);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      return { kind: 'error', status: 400, message: `no agent report: ${errorMessage(error)}` };
    }
    const { address } = node;
    if (report.id !== node.id || report.name !== node.name) {
      this.log('warn', 'node.identity', {
        node: node.name,
        id: node.id,
        address,
        says: `${report.name}, id ${report.id}`,
      });
      return {
        kind: 'error',
        status: 409,
        message: `${address} is ${node.name}, id ${node.id}, in this farm`,
        hint: 'either two machines have the same identity, or the node has not read the new map yet',
      };
    }
    const before = this.machineOf(node)?.stage;
    const tookJobs = this.reports.get(node.name)?.takesJobs === true;
    this.reports.set(node.name, report);
    const trust = trustOf(this.live.published.farm);
    // An agent with another protocol takes the nodes that have been restarted for down.
    const isOutdated = report.protocol !== agentProtocol;
    const seen = report.seen.filter(({ id }) => (isOutdated ? id === node.id : trust.believes(node.id, id)));
    this.cluster.take(seen, this.clock.now());
    // A slow machine's first report may already say `up`.
    if (before === 'root') this.reached(address, 'agent', systemText(report));
    this.reached(address, report.stage, systemText(report));
    if (before !== report.stage)
      this.log('info', 'node.stage', { node: node.name, stage: report.stage, detail: report.system });
    if (report.takesJobs && !tookJobs) this.log('info', 'node.takes-jobs', { node: node.name });
    const commands = this.orders.body(node.id, report.incarnation, this.commandKeyOf(node));
    return { kind: 'text', text: commands ?? `noted\n${this.commonFor(report)}` };
  }

  private commandKeyOf(node: Node): Buffer {
    return commandKey(keyOfNode(this.live.key, this.live.published.farm, node));
  }

  /** Returns the reply line with the CPU features common to all job nodes; empty if the agent reported none. */
  private commonFor({ name, instructions, takesJobs }: AgentReport): string {
    if (instructions === undefined) return '';
    if (takesJobs) this.instructions.take(name, instructions);
    return formatCommonFeatures(this.instructions.common((node) => this.live.published.byName.has(node)));
  }

  /** Handles an agent's command results. */
  takeResults({ body }: HttpRequest, node: Node): HttpResponse {
    const incarnation = this.reports.get(node.name)?.incarnation ?? 0;
    const text = (body ?? Buffer.alloc(0)).toString();
    try {
      this.orders.take(node.id, decodeResults(text, node.id, incarnation, [this.commandKeyOf(node)]));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.log('warn', 'order.bad-result', { node: node.name, code: error.code, reason: error.message });
      return { kind: 'error', status: 400, message: `no results: ${error.message}` };
    }
    return { kind: 'text', text: 'noted\n' };
  }

  /** Returns the number of consecutive boots that fetched a loader but no menu. */
  failedBoots(node: Node): number {
    return this.machineOf(node)?.failedBoots ?? 0;
  }

  status(): FarmStatus {
    const agentReports = { reports: this.reports, memberReport: (id: number) => this.cluster.of(id) };
    const { farm, byName } = this.live.published;
    const status = this.stuck.describe(
      farmStatus(farm, this.bootStateStore.all(), agentReports, true, this.clock.now()),
    );
    const cpuKinds = this.instructions.kinds((node) => byName.has(node));
    return cpuKinds.length === 0 ? status : { ...status, cpuKinds };
  }

  reportOf(node: string): AgentReport | undefined {
    return this.reports.get(node);
  }

  async close(): Promise<void> {
    this.stuck.close();
    await this.bootStateStore.close();
    await this.sessions.close();
    await this.modules.close();
    await this.streamedRoots.close();
  }

  /** Returns the active NIC of a multi-NIC node, if known. */
  nicInUse(node: Node): Mac | undefined {
    return this.lastNics.inUse(node);
  }

  machineOf(node: Node): SeenMachine | undefined {
    const mac = this.lastNics.of(node);
    return mac === undefined ? undefined : this.bootStateStore.get(mac);
  }

  private note(mac: Mac, stage: BootStage, address: Ipv4 | undefined, detail: string | undefined): void {
    this.bootStateStore.note({ mac, stage, at: this.clock.now(), address, detail });
  }
}

/** Formats an agent's system state: `degraded, agent VERSION, failed: home.mount`. */
function systemText(report: AgentReport): string {
  const { system, version, failedUnits } = report;
  const slow = slowLinkWarning(report);
  const names = failedUnits
    .slice(0, maxUnitsShown)
    .map((name) => (name.length > maxUnitNameLength ? `${name.slice(0, maxUnitNameLength)}...` : name));
  const failed =
    names.length === 0 ? '' : `, failed: ${names.join(', ')}${failedUnits.length > maxUnitsShown ? ' and more' : ''}`;
  return `${system}, agent ${version}${slow === undefined ? '' : `, ${slow}`}${failed}`;
}
