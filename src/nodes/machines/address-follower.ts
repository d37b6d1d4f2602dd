// farm knows its nodes by their IP addresses. With `dhcp: proxy` or `off`, another server assigns those, and may give a
// node a new address, or a node's address to a stranger. On such a network, this file compares a client's MAC address
// with farm.yaml before the client is served:
//
// - A node that boots with another address has its `ip` corrected in farm.yaml.
// - A stranger that has a node's address is not served as that node.
// - An edit that would take its address from a running node, such as an editor's older copy, is corrected.
//
// Anybody can send with a node's MAC address. A trust policy that does not trust addresses therefore lets a MAC address
// choose only public boot files, and calls `move` itself once it has admitted the machine.

import { type Ipv4, inNetwork, type Mac } from '../../base/addresses.ts';
import { type Clock, steadyOf } from '../../base/clock.ts';
import { SharedRun } from '../../base/disk/shared-run.ts';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { printable } from '../../base/printable.ts';
import { moveAddresses } from '../../config/edit/move-addresses.ts';
import { type Farm, hasWrittenAddress, macsOf, type Node } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import type { BootSessions } from './boot-sessions.ts';
import { hasBooted, type SeenMachine } from './observed.ts';
import type { Problem } from './status-response.ts';

/** After a move has failed or was refused, the node's requests cause no other attempt or log line for this long. */
const retryDelayMs = 10_000;

/** The status shows a failed move for this long. A PC that is still on tries again sooner. */
const failureShownMs = 3_600_000;

/** A node that has booted is taken to be running for this long after its last sign of life. */
const runningMs = 300_000;

export interface AddressFollowerOptions {
  readonly live: Pick<LiveFarm, 'directory' | 'published' | 'readNow'>;
  readonly sessions: Pick<BootSessions, 'hasReportedSince' | 'isRunning' | 'requiresSignature' | 'seesDhcpOf'>;
  readonly machineOf: (node: Node) => SeenMachine | undefined;
  readonly neighbourMac: (address: Ipv4, nic: string) => Mac | undefined;
  readonly log: Log;
  readonly clock: Clock;
}

interface Refusal {
  readonly address: Ipv4;
  readonly reason: string;
  /** True if the move was allowed, but farm.yaml could not be written. */
  readonly isFailure: boolean;
  readonly at: number;
}

export class AddressFollower {
  private readonly options: AddressFollowerOptions;
  /** New addresses by node name, until they are written. */
  private readonly wanted = new Map<string, Ipv4>();
  private readonly writes = new SharedRun(() => this.write());
  private readonly refusals = new Map<string, Refusal>();
  /** The address that each node was last moved to, by node name. */
  private readonly lastMoves = new Map<string, Ipv4>();
  /** The nodes whose moves are written, and not yet published. */
  private readonly unpublished = new Set<string>();
  /** The last unknown MAC address that was seen at each node's IP address, by node name. */
  private readonly strangers = new Map<string, { readonly mac: Mac; readonly since: number }>();

  constructor(options: AddressFollowerOptions) {
    this.options = options;
  }

  /**
   * Resolves to false if the client would be served as a node that it is not. Otherwise it resolves when the client's
   * move, if any, is published. Never rejects.
   */
  async admits(client: Ipv4): Promise<boolean> {
    const { live } = this.options;
    if (!trustOf(live.published.farm).trustsAddresses) return true;
    const node = this.nodeAt(client);
    if (node !== undefined && !hasWrittenAddress(node, client) && this.mayMove(node, client))
      await this.move(node, client);
    const owner = live.published.byAddress.get(client);
    return owner === undefined || owner.name === node?.name;
  }

  /**
   * Returns the address under which the client's boot files are looked up: the `ip` of its node, even if that is not
   * corrected yet. Returns undefined for a stranger that has a node's address.
   */
  bootAddress(client: Ipv4): Ipv4 | undefined {
    return this.nodeAt(client)?.address ?? (this.options.live.published.byAddress.has(client) ? undefined : client);
  }

  /** Returns the node that sends from `client`, by its MAC address where another server assigns the addresses. */
  nodeAt(client: Ipv4): Node | undefined {
    const { live, neighbourMac } = this.options;
    const { byAddress, byMac, networkOf } = live.published;
    const owner = byAddress.get(client);
    const network = networkOf(client);
    const mac = network?.checksMacs === true ? neighbourMac(client, network.link.interface) : undefined;
    if (mac === undefined) return owner;
    const node = byMac.get(mac);
    if (node !== undefined && node.network.name === network?.name) return node;
    return owner === undefined || this.isStranger(mac, owner) ? undefined : owner;
  }

  /** Gives a node this address in farm.yaml, and waits until that is published. Returns the reason if it fails. */
  async move(node: Node, address: Ipv4): Promise<string | undefined> {
    if (!this.wasJustRefused(node, address)) {
      this.wanted.set(node.name, address);
      this.writes.schedule();
      await this.writes.done;
    }
    if (hasWrittenAddress(this.options.live.published.byName.get(node.name), address)) return undefined;
    return this.refusals.get(node.name)?.reason ?? 'the server has not loaded the changed farm.yaml';
  }

  /**
   * Writes back the addresses that an edited farm, which is not published yet, would take from running nodes. Returns
   * true if it has changed farm.yaml. Throws as `editConfig`, so that the edit is rejected.
   */
  async keepRunningAddresses({ nodes }: Pick<Farm, 'nodes'>): Promise<boolean> {
    const { live, log } = this.options;
    const kept = new Map<string, Ipv4>();
    for (const edited of nodes) {
      const node = edited.network.checksMacs ? live.published.byName.get(edited.name) : undefined;
      if (node === undefined || node.address === edited.address || this.unpublished.has(node.name)) continue;
      const isSameMachine = macsOf(edited).some((mac) => macsOf(node).includes(mac));
      const { subnet, server } = edited.network;
      const isSameNetwork = server === node.network.server && inNetwork(subnet, node.address);
      if (isSameMachine && isSameNetwork && this.mayBeRunning(node)) kept.set(node.name, node.address);
    }
    if (kept.size === 0) return false;
    for (const { node, from, to } of await moveAddresses(live.directory, kept))
      if (kept.has(node)) log('warn', 'node.address-kept', { node, address: to, written: from });
    return true;
  }

  private mayBeRunning(node: Node): boolean {
    const { machineOf, clock } = this.options;
    const machine = machineOf(node);
    return hasBooted(machine) && clock.now() - machine.lastSeen < runningMs;
  }

  /** Returns true if the node has its address from this follower, rather than from an administrator's edit. */
  hasMoved({ name, address }: Node): boolean {
    return this.lastMoves.get(name) === address;
  }

  /** Returns the problem of a node that cannot boot because its new address cannot be written. */
  problemOf(name: string): Problem | undefined {
    const { live } = this.options;
    const node = live.published.byName.get(name);
    const refusal = this.refusals.get(name);
    if (node === undefined || refusal?.isFailure !== true || this.steadyNow() - refusal.at > failureShownMs)
      return undefined;
    // The node has since booted, with this address or its old one.
    if (hasWrittenAddress(node, refusal.address) || this.options.sessions.hasReportedSince(node, refusal.at))
      return undefined;
    const [reason = ''] = refusal.reason.split('\n');
    return {
      cause: 'address-not-saved',
      reason: `the PC has got the address ${refusal.address}, which the server cannot write to farm.yaml: ${printable(reason)}`,
      hint: 'The PC boots by itself once farm.yaml is valid and its disk can be written',
    };
  }

  close(): Promise<void> {
    return this.writes.done;
  }

  /** Returns true unless the machine with this unknown MAC address may be `owner`, whose IP address it has. */
  private isStranger(mac: Mac, owner: Node): boolean {
    const { sessions, log } = this.options;
    if (owner.mac === undefined) return false;
    const last = this.strangers.get(owner.name);
    // Linux answers ARP on all its NICs, also on those that farm.yaml does not list. A signed report shows that the
    // node itself is behind this MAC address.
    if (last?.mac === mac) return !(sessions.isRunning(owner) && sessions.hasReportedSince(owner, last.since));
    this.strangers.set(owner.name, { mac, since: this.steadyNow() });
    const hint = `if that machine is ${owner.name}, run: farm node set ${owner.name} 'mac=[${[...macsOf(owner), mac].join(',')}]'`;
    log('warn', 'node.address-taken', { node: owner.name, address: owner.address, mac, hint });
    return true;
  }

  private mayMove(node: Node, address: Ipv4): boolean {
    const { live, sessions } = this.options;
    if (this.wasJustRefused(node, address)) return false;
    if (node.address === address) return true;
    const owner = live.published.byAddress.get(address);
    // A move would cut a running node off from its root, and free its locks. A server that does not see the node's DHCP
    // requests knows only from its silence that the last boot is over.
    if (sessions.seesDhcpOf(node) ? sessions.requiresSignature(node) : sessions.isRunning(node)) {
      if (owner !== undefined) this.refuse(node.name, address, 'it has not booted from the network with this address');
      return false;
    }
    if (owner === undefined || !sessions.isRunning(owner)) return true;
    this.refuse(node.name, address, `${owner.name} is running with this address`);
    return false;
  }

  private steadyNow(): number {
    return steadyOf(this.options.clock).now();
  }

  private wasJustRefused({ name }: Node, address: Ipv4): boolean {
    const last = this.refusals.get(name);
    return last?.address === address && this.steadyNow() - last.at < retryDelayMs;
  }

  private async write(): Promise<void> {
    const { live } = this.options;
    const batch = new Map(this.wanted);
    this.wanted.clear();
    const isPublished = [...batch].every(([name, address]) =>
      hasWrittenAddress(live.published.byName.get(name), address),
    );
    if (isPublished) return;
    if (!(await this.writeBatch(batch)) && batch.size > 1) {
      // Retry each node alone, so that an unusable address does not hold up the others.
      for (const entry of batch) await this.writeBatch(new Map([entry]));
    }
    await live.readNow();
    this.unpublished.clear();
  }

  private async writeBatch(batch: ReadonlyMap<string, Ipv4>): Promise<boolean> {
    const { live, log } = this.options;
    try {
      for (const { node, from, to } of await moveAddresses(live.directory, batch)) {
        this.refusals.delete(node);
        this.lastMoves.set(node, to);
        this.unpublished.add(node);
        log('info', 'node.readdressed', { node, from, to });
      }
      return true;
    } catch (error) {
      if (batch.size === 1) for (const [node, address] of batch) this.refuse(node, address, errorMessage(error), true);
      return false;
    }
  }

  private refuse(node: string, address: Ipv4, reason: string, isFailure = false): void {
    this.refusals.set(node, { address, reason, isFailure, at: this.steadyNow() });
    this.options.log('warn', 'node.not-readdressed', { node, address, reason });
  }
}
