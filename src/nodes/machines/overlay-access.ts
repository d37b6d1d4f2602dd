// Decides when overlay.tar includes a node's secrets: once per boot, for the initramfs, before any user process runs. A
// user's curl has the same address, so the check relies on privileged operations.
import type { Clock } from '../../base/clock.ts';
import { reportIntervalMs } from '../../cluster/messages/server/report.ts';
import type { Node } from '../../config/farm.ts';

/** A node counts as stopped after this long without a report. */
export const stoppedAfterMs = 4 * reportIntervalMs;

/** How long proof of a boot lasts. The root is downloaded before overlay.tar; this allows for 1 GB at 2.5 Mbit/s. */
const bootTimeoutMs = 3_600_000;

type NodeOnNetwork = Pick<Node, 'mac'> & {
  readonly network: Pick<Node['network'], 'dhcp'> & { readonly link: Pick<Node['network']['link'], 'kind'> };
};

/**
 * Returns true if the server receives the node's DHCP requests directly, with the original source port, and can
 * attribute them to it. `servesDhcp` is false if `farm serve --only` omits DHCP.
 */
export function seesDhcpOf({ mac, network }: NodeOnNetwork, servesDhcp: boolean): boolean {
  if (!servesDhcp) return false;
  return network.link.kind === 'direct' && (network.dhcp === 'full' || (network.dhcp === 'proxy' && mac !== undefined));
}

export class OverlayAccess {
  private readonly clock: Clock;
  /** When each node proved that it is in its initramfs, until it fetches the secrets or leaves the initramfs. */
  private readonly booting = new Map<string, number>();
  /** Nodes whose latest overlay.tar had the secrets. */
  private readonly granted = new Set<string>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Records proof that a node is in its initramfs. The initramfs sends it before each attempt to get its root. */
  noteBooting(node: string): void {
    this.booting.set(node, this.clock.now());
  }

  /** Withdraws that proof, because a ROM, a loader or another OS is running on the node. */
  noteBootAbandoned(node: string): void {
    this.booting.delete(node);
  }

  /** Records that a node has left its initramfs. */
  noteRunning(node: string): void {
    this.booting.delete(node);
  }

  /** Returns true if the response may include secrets, consuming this boot's grant. */
  grant(node: Pick<Node, 'name'>): boolean {
    if (!this.isBooting(node)) {
      this.granted.delete(node.name);
      return false;
    }
    this.granted.add(node.name);
    this.noteRunning(node.name);
    return true;
  }

  /** Whether the latest overlay.tar included secrets; its signature must cover the same bytes. */
  wasGranted(node: string): boolean {
    return this.granted.has(node);
  }

  /** Returns true if the node has proved that it is in its initramfs. */
  isBooting({ name }: Pick<Node, 'name'>): boolean {
    return this.clock.now() - (this.booting.get(name) ?? -Infinity) <= bootTimeoutMs;
  }
}
