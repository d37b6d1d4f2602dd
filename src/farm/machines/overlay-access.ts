// Decides when overlay.tar has a node's secrets: once in each boot, for the initramfs, while no user's process runs on the node.
// The initramfs and a user's curl come from the same address, so the decision rests on what an unprivileged process cannot do.
import type { Clock } from '../../base/clock.ts';
import { reportInterval } from '../../cluster/messages/server/report.ts';
import type { Node } from '../config/farm.ts';

/** Time without a report after which a node's system counts as stopped. Raising it delays the quick reboot of a root in memory. */
export const stoppedAfterMs = 4 * reportInterval;

type NodeOnNetwork = Pick<Node, 'name' | 'mac'> & {
  readonly network: Pick<Node['network'], 'dhcp'> & { readonly link: Pick<Node['network']['link'], 'kind'> };
};

/** Returns true if the server gets the node's own DHCP requests, with their source port, and can tell whose they are. */
export function seesDhcpOf({ mac, network }: NodeOnNetwork): boolean {
  return network.link.kind === 'direct' && (network.dhcp === 'full' || (network.dhcp === 'proxy' && mac !== undefined));
}

export class OverlayAccess {
  private readonly clock: Clock;
  private readonly startedAt: number;
  /** Nodes whose initramfs has asked for an address, and has neither fetched the secrets nor started a root since. */
  private readonly booting = new Set<string>();
  /** Nodes whose latest overlay.tar had the secrets. */
  private readonly granted = new Set<string>();
  /** Time at which each node last showed that its system runs, or got the secrets to start it. */
  private readonly runningAt = new Map<string, number>();

  constructor(clock: Clock) {
    this.clock = clock;
    this.startedAt = clock.now();
  }

  /** Notes proof that a node is in its initramfs, which gives it before each attempt to get its root. */
  noteBooting(node: string): void {
    this.booting.add(node);
  }

  /** Notes that a node has left its initramfs. */
  noteRunning(node: string): void {
    this.booting.delete(node);
    this.runningAt.set(node, this.clock.now());
  }

  /** Decides one request for overlay.tar. Returns true if the answer may have the secrets, which uses the permission of this boot up. */
  grant(node: NodeOnNetwork, registersKey: boolean): boolean {
    if (!this.isBooting(node, registersKey)) {
      this.granted.delete(node.name);
      return false;
    }
    this.granted.add(node.name);
    this.noteRunning(node.name);
    return true;
  }

  /** Returns true if the node's latest overlay.tar had the secrets: its signature has to be of the same bytes. */
  wasGranted(node: string): boolean {
    return this.granted.has(node);
  }

  /** Returns true if the node is in its initramfs. `registersKey`: that initramfs is known to register a boot key. */
  isBooting(node: NodeOnNetwork, registersKey: boolean): boolean {
    if (this.booting.has(node.name)) return true;
    if (registersKey || seesDhcpOf(node)) return false;
    // There may be no proof of this boot. A running node reports every few seconds.
    return this.clock.now() - (this.runningAt.get(node.name) ?? this.startedAt) > stoppedAfterMs;
  }
}
