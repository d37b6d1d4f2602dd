// Makes the server the router and resolver of networks with `internet: true`. A failure here never stops nodes from
// booting: it is logged, and tried again.

import { SharedRun } from '../../base/disk/shared-run.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { Service } from '../../base/service.ts';
import type { FollowedFarm } from '../../overlays/live.ts';
import { Nat } from './nat.ts';
import { Resolver, resolverAddresses } from './resolver.ts';
import { tableName } from './ruleset.ts';

/**
 * The time between two checks. Default routes come and go, and reloading a firewall flushes all tables. Each check runs
 * nft once.
 */
const checkIntervalMs = 5000;

export class Gateway implements Service {
  readonly name = 'internet';
  readonly sockets = [];
  private readonly live: FollowedFarm;
  private readonly log: Log;
  private readonly nat: Nat;
  private readonly resolver = new Resolver();
  private readonly checks = new SharedRun(() => this.check());
  /** The current error of each part, which is logged only once. */
  private readonly errors = new Map<string, string>();
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(live: FollowedFarm, log: Log) {
    this.live = live;
    this.log = log;
    this.nat = new Nat(tableName(live.published.farm));
  }

  async start(): Promise<void> {
    await this.attempt('nat', () => this.nat.removeLeftovers(this.live.published.farm.networks));
    this.live.onPublish(() => this.checks.schedule());
    this.checks.schedule();
    return this.checks.done;
  }

  close(): Promise<void> {
    this.isClosed = true;
    this.checks.schedule();
    return this.checks.done;
  }

  private async check(): Promise<void> {
    clearTimeout(this.timer);
    const networks = this.live.published.farm.networks.filter(
      ({ internet }) => internet !== undefined && !this.isClosed,
    );
    await this.attempt('nat', async () => {
      if (networks.length === 0) return await this.nat.remove();
      const uplinks = await this.nat.ensure(networks);
      if (uplinks !== undefined)
        this.log('info', 'internet.shared', { networks: networks.map(({ name }) => name), uplinks });
    });
    await this.attempt('resolver', () => this.resolver.ensure(resolverAddresses(networks)));
    if (networks.length > 0) this.timer = setTimeout(() => this.checks.schedule(), checkIntervalMs).unref();
  }

  private async attempt(part: 'nat' | 'resolver', work: () => Promise<void>): Promise<void> {
    try {
      await work();
      this.errors.delete(part);
    } catch (cause) {
      const error = errorMessage(cause);
      if (this.errors.get(part) !== error)
        this.log('error', 'internet.failed', {
          part,
          error,
          hint: cause instanceof FarmError ? cause.hint : undefined,
        });
      this.errors.set(part, error);
    }
  }
}
