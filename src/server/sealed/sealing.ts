// Turns the seal on and off as farm.yaml says. A running node would lose its root, so a change waits until none runs.
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Service } from '../../base/service.ts';
import type { Refusal } from '../../farm/machines/seal-status.ts';
import type { FarmStatus } from '../../farm/machines/status.ts';
import { TunnelService, type TunnelServiceOptions } from './tunnel-service.ts';

const checkIntervalMs = 1000;

/** After a failure, such as a missing package. */
const retryDelayMs = 15_000;

export interface SealingOptions extends TunnelServiceOptions {
  /** Returns true if a node has a root. */
  readonly isInUse: () => boolean;
  /** Starts the services whose address depends on the seal. */
  readonly startServices: () => Promise<Service>;
}

export class Sealing implements Service {
  readonly name = 'sealing';
  /** Undefined while the farm is not sealed. */
  tunnels: TunnelService | undefined;
  private readonly options: SealingOptions;
  private services: Service | undefined;
  private pending: Refusal | undefined;
  private timer: NodeJS.Timeout | undefined;
  private checking: Promise<void> = Promise.resolve();
  private isClosed = false;

  constructor(options: SealingOptions) {
    this.options = options;
  }

  get sockets(): readonly string[] {
    return this.services?.sockets ?? [];
  }

  /** Call this before any service starts, so that a sealed farm never answers without its seal. */
  async openTunnels(): Promise<void> {
    if (this.options.live.published.farm.sealed) this.tunnels = await TunnelService.start(this.options);
  }

  async start(): Promise<void> {
    const { live, startServices } = this.options;
    this.services = await startServices();
    live.onPublish(() => {
      this.tunnels?.followFarm();
      this.checkIn(0);
    });
  }

  /** Adds the seal to the status of a farm that is sealed, or is about to be. */
  describe(status: FarmStatus): FarmStatus {
    const { tunnels, pending } = this;
    if (tunnels === undefined && pending === undefined) return status;
    const nodes = status.nodes.map((node) => ({ ...node, seal: tunnels?.statusOf(node.name) }));
    return { ...status, nodes, seal: { isSealed: tunnels !== undefined, pending } };
  }

  private checkIn(delayMs: number): void {
    clearTimeout(this.timer);
    if (this.isClosed) return;
    this.timer = setTimeout(() => {
      this.checking = this.checking.then(() => this.check());
    }, delayMs);
  }

  private async check(): Promise<void> {
    const { live, isInUse, log } = this.options;
    const wanted = live.isSealedInFile;
    if (this.isClosed) return;
    if (wanted === live.published.farm.sealed && this.services !== undefined) {
      this.pending = undefined;
      return;
    }
    if (this.services !== undefined && isInUse()) {
      const pending = {
        reason: `sealed: ${wanted} takes effect when no node is running`,
        hint: 'switch all nodes off, or run: farm power restart all',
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

  /** Files are rendered for the new setting while NFS is down, so that no node gets some of each. */
  private async switchTo(sealed: boolean): Promise<void> {
    const { live, startServices } = this.options;
    if (sealed) this.tunnels ??= await TunnelService.start(this.options);
    await this.services?.close();
    this.services = undefined;
    await live.applySealed(sealed);
    if (!live.published.farm.sealed) {
      // Dropped first, so that a failed close is not repeated.
      const { tunnels } = this;
      this.tunnels = undefined;
      await tunnels?.close();
    }
    this.services = await startServices();
    if (live.published.farm.sealed !== sealed)
      throw new FarmError('sealed.tunnel', 'farm.yaml cannot be loaded', 'the log above says why');
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    await this.checking;
    await this.services?.close();
    await this.tunnels?.close();
  }
}
