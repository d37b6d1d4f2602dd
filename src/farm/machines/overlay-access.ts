// Decides when overlay.tar has a node's secrets: once in each boot, for the initramfs, while no user's process runs on the node.
// The initramfs and a user's curl come from the same address, so the decision rests on what an unprivileged process cannot do.
import type { Clock } from '../../base/clock.ts';
import { reportInterval } from '../../cluster/messages/server/report.ts';
import type { DhcpExchange } from '../../dhcp/exchange.ts';
import { isInitramfs } from '../../dhcp/pxe.ts';
import type { Node } from '../config/farm.ts';

/** Only root can bind a port below this one. */
const firstUnprivilegedPort = 1024;

/** Time without a report after which a node's system counts as stopped. Raising it delays the quick reboot of a root in memory. */
const stoppedAfterMs = 4 * reportInterval;

type NodeOnNetwork = Pick<Node, 'name'> & { readonly network: Pick<Node['network'], 'dhcp'> & { readonly link: Pick<Node['network']['link'], 'kind'> } };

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

  /** Notes a DHCP request. The initramfs sends one before each attempt to get its root. */
  noteDhcp({ client, host, relay }: Pick<DhcpExchange, 'client' | 'host' | 'relay'>, sourcePort: number): void {
    // A relay agent sends every request from port 67, also that of a user.
    if (host?.name === undefined || relay !== undefined) return;
    if (isInitramfs(client) && sourcePort < firstUnprivilegedPort) this.booting.add(host.name);
  }

  /** Notes that a node has left its initramfs. */
  noteRunning(node: string): void {
    this.booting.delete(node);
    this.runningAt.set(node, this.clock.now());
  }

  /** Decides one request for overlay.tar. Returns true if the answer may have the secrets, which uses the permission of this boot up. */
  grant(node: NodeOnNetwork): boolean {
    if (!this.isBooting(node)) {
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

  private isBooting({ name, network }: NodeOnNetwork): boolean {
    if (network.dhcp === 'full' && network.link.kind === 'direct') return this.booting.has(name);
    // Here the server does not get the node's own DHCP requests. A running node reports every few seconds.
    return this.clock.now() - (this.runningAt.get(name) ?? this.startedAt) > stoppedAfterMs;
  }
}
