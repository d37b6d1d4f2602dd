// Turns the seal on and off as farm.yaml says. A running node would lose its root, so a change waits until none runs.
// A server starts with the setting that was in force, and so goes on waiting.

import { networkInterfaces } from 'node:os';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import { foldNames } from '../../config/host-range.ts';
import type { Logins } from '../../config/node-trust.ts';
import { openTrust } from '../../config/trust.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { DhcpExchange } from '../../protocols/dhcp/exchange.ts';
import { isInitramfs } from '../../protocols/dhcp/pxe.ts';
import type { NodeGate } from '../../server/node-gate.ts';
import type { NodeServices } from '../../server/node-services.ts';
import type { Refusal } from './seal-status.ts';
import { isSealed, sealedTrust } from './trust.ts';
import { TunnelService, type TunnelServiceOptions } from './tunnel-service.ts';
import { WireGuardInterface } from './wireguard.ts';

const checkIntervalMs = 1000;

/** The time to wait after a failure, such as a missing package. */
const retryDelayMs = 15_000;

const outsideRefusal: HttpResponse = {
  kind: 'error',
  status: 403,
  message: 'this farm is sealed, and accepts requests from nodes only through their tunnels',
};

export interface SealingOptions extends TunnelServiceOptions {
  /** Returns the names of the nodes that may have a root. */
  readonly runningNodes: () => readonly string[];
  /** The services whose address depends on the seal. */
  readonly services: Pick<NodeServices, 'start' | 'stop'>;
}

export class Sealing implements NodeGate {
  /** Undefined while the farm is not sealed. */
  tunnels: TunnelService | undefined;
  private readonly options: SealingOptions;
  private isServing = false;
  private pending: Refusal | undefined;
  private timer: NodeJS.Timeout | undefined;
  private checking: Promise<void> = Promise.resolve();
  private isClosed = false;

  constructor(options: SealingOptions) {
    this.options = options;
  }

  async prepare(): Promise<void> {
    const { live, runningNodes } = this.options;
    if (this.isWanted() !== isSealed(live.published.farm) && runningNodes().length === 0)
      await this.publish(this.isWanted());
    if (isSealed(live.published.farm)) await this.resumeTunnels();
    if (this.tunnels === undefined) await this.removeLeftovers();
  }

  /** No node has a root without the tunnels, so `sealed: false` waits for none if they cannot be made. */
  private async resumeTunnels(): Promise<void> {
    const { log } = this.options;
    try {
      this.tunnels = await TunnelService.start(this.options);
    } catch (error) {
      if (this.isWanted()) throw error;
      const hint = '`sealed: false` takes effect now; restart the nodes that have booted sealed';
      log('error', 'sealed.failed', { error: errorMessage(error), hint });
      await this.publish(false);
      log('info', 'sealed.changed', { sealed: false });
    }
  }

  /** Removes the tunnel of a server that was killed while the farm was sealed. */
  private async removeLeftovers(): Promise<void> {
    const { live, log } = this.options;
    const left = new WireGuardInterface(live.published.farm.directory, live.key, () => []);
    if (!Object.hasOwn(networkInterfaces(), left.name)) return;
    await left.close().catch((error: unknown) => {
      log('error', 'sealed.failed', { error: errorMessage(error), hint: `as root, run: ip link delete ${left.name}` });
    });
  }

  async start(): Promise<void> {
    const { live, services } = this.options;
    await services.start();
    this.isServing = true;
    live.onPublish(() => {
      this.tunnels?.followFarm();
      // After a failure, this would repeat the attempt at once, since each attempt publishes the farm.
      if (this.isServing || this.isWanted() !== isSealed(live.published.farm)) this.checkIn(0);
    });
    this.checking = this.check();
    await this.checking;
  }

  refusal({ isTunneled }: HttpRequest): HttpResponse | undefined {
    const isClosedToOutside = this.tunnels !== undefined || isSealed(this.options.live.published.farm);
    return isClosedToOutside && isTunneled !== true ? outsideRefusal : undefined;
  }

  hasLiveTunnel(node: string): boolean {
    return this.tunnels?.isAlive(node) === true;
  }

  noteDhcp({ host, mac, client }: DhcpExchange): void {
    if (!isInitramfs(client)) return;
    // With `dhcp: proxy`, this request is for the other server, and names no node.
    const node = host?.name ?? (mac && this.options.live.published.byMac.get(mac)?.name);
    if (node !== undefined) this.tunnels?.noteInitramfsDhcp(node);
  }

  logins(): Logins | undefined {
    return this.tunnels?.seal.logins();
  }

  /** Adds the seal to the status of a farm that is sealed, or is about to be. */
  describe(status: FarmStatus): FarmStatus {
    const { tunnels, pending } = this;
    if (tunnels === undefined && pending === undefined) return status;
    const nodes = status.nodes.map((node) => {
      const seal = tunnels?.statusOf(node.name);
      return { ...node, seal, problem: node.problem ?? (seal?.refused && noTunnel(seal.refused)) };
    });
    const described = { ...status, nodes, seal: { isSealed: tunnels !== undefined, pending } };
    if (pending === undefined) return described;
    return { ...described, problems: [...(status.problems ?? []), { check: 'sealed', ...pending, isUrgent: true }] };
  }

  private checkIn(delayMs: number): void {
    clearTimeout(this.timer);
    if (this.isClosed) return;
    this.timer = setTimeout(() => {
      this.checking = this.checking.then(() => this.check());
    }, delayMs);
  }

  private isWanted(): boolean {
    return this.options.live.trustInFile === sealedTrust.name;
  }

  private async check(): Promise<void> {
    const { live, runningNodes, log } = this.options;
    const wanted = this.isWanted();
    if (this.isClosed) return;
    if (wanted === isSealed(live.published.farm) && this.isServing) {
      this.pending = undefined;
      return;
    }
    const running = this.isServing ? runningNodes() : [];
    if (running.length > 0) {
      const pending = {
        reason: `the change to \`sealed: ${wanted}\` takes effect when no node is running`,
        hint: `it waits for ${foldNames(running)}; shut all nodes down, or run: farm power restart all`,
      };
      if (this.pending?.reason !== pending.reason) log('warn', 'sealed.waiting', pending);
      this.pending = pending;
      this.checkIn(checkIntervalMs);
      return;
    }
    try {
      await this.switchTo(wanted);
      this.pending = undefined;
      log('info', 'sealed.changed', { sealed: wanted });
    } catch (error) {
      const pending = { reason: errorMessage(error), hint: error instanceof FarmError ? error.hint : undefined };
      if (this.pending?.reason !== pending.reason)
        log('error', 'sealed.failed', { error: pending.reason, hint: pending.hint });
      this.pending = pending;
      this.checkIn(retryDelayMs);
    }
  }

  /**
   * Files are rendered for the new setting while NFS is down, so that no node gets some of each. If the tunnels cannot be
   * made, NFS stays down.
   */
  private async switchTo(sealed: boolean): Promise<void> {
    const { services } = this.options;
    await services.stop();
    this.isServing = false;
    await this.publish(sealed);
    if (sealed) this.tunnels ??= await TunnelService.start(this.options);
    else {
      // Dropped first, so that a failed close is not repeated.
      const { tunnels } = this;
      this.tunnels = undefined;
      await tunnels?.close();
    }
    await services.start();
    this.isServing = true;
  }

  private async publish(sealed: boolean): Promise<void> {
    const { live } = this.options;
    await live.applyTrust((sealed ? sealedTrust : openTrust).name);
    if (isSealed(live.published.farm) !== sealed)
      throw new FarmError('sealed.tunnel', 'farm.yaml cannot be loaded', 'the log above says why');
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    await this.checking;
    await this.options.services.stop();
    await this.tunnels?.close();
  }
}

function noTunnel({
  reason,
  hint = 'check who is at the PC, and what is plugged into its network cable',
}: Refusal): Refusal {
  return { reason: `the node was refused a tunnel: ${reason}`, hint };
}
