// Remembers the running nodes that a change of farm.yaml has disrupted, until they boot again or the change is undone.
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { FollowedFarm } from '../../overlays/live.ts';
import { type Disruption, disruptionFinder } from './disruptions.ts';
import { hasBooted, isSilent, type SeenMachine } from './observed.ts';
import { disruptionCheck, type Problem } from './status-response.ts';

interface Entry extends Disruption {
  /** The node as it has booted. */
  readonly node: Node;
  readonly at: number;
}

/** A removed node never boots again, so nothing else would end its report. */
const removedReportMs = 15 * 60_000;
/** At startup, a node that was last heard of before this time is taken to be off. */
const maxDowntimeMs = 24 * 3_600_000;

const hint = 'if it is still on, restart it (a frozen PC needs its reset button), or undo the change';

export class DisruptedNodes {
  private readonly live: FollowedFarm;
  private readonly machineOf: (node: Node) => SeenMachine | undefined;
  private readonly wasFollowed: (node: Node) => boolean;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly entries = new Map<string, Entry>();
  private farm: Farm;

  /** `wasFollowed` is true for a node whose address the server has changed itself, because the node was not running. */
  constructor(
    live: FollowedFarm,
    machineOf: (node: Node) => SeenMachine | undefined,
    clock: Clock,
    log: Log,
    wasFollowed: (node: Node) => boolean = () => false,
  ) {
    this.wasFollowed = wasFollowed;
    this.live = live;
    this.machineOf = machineOf;
    this.clock = clock;
    this.log = log;
    this.farm = live.published.farm;
    this.judge(this.readdressedWhileStopped());
    live.onPublish(({ farm }) => this.follow(farm));
  }

  /** The server knows only one thing of an earlier farm.yaml: the addresses with which the machines have booted. */
  private readdressedWhileStopped(): readonly Node[] {
    return this.farm.nodes.flatMap((node) => {
      // On such a network, the server itself changes the address of a node that is off, when another node has got it.
      if (node.network.checksMacs) return [];
      const machine = this.machineOf(node);
      if (!hasBooted(machine) || this.clock.now() - machine.lastSeen > maxDowntimeMs) return [];
      const { address = node.address } = machine;
      return address === node.address ? [] : [{ ...node, address }];
    });
  }

  private follow(farm: Farm): void {
    this.forgetRestarted();
    // A node that was renamed is listed under its old name.
    const listed = new Set(this.entries.values().map(({ node }) => node.address));
    const running = this.farm.nodes.filter((node) => {
      const machine = this.machineOf(node);
      const isNew = !this.entries.has(node.name) && !listed.has(node.address);
      const next = this.live.published.byName.get(node.name);
      if (next !== undefined && next.address !== node.address && this.wasFollowed(next)) return false;
      return isNew && hasBooted(machine) && !isSilent(machine, this.clock.now());
    });
    this.farm = farm;
    this.judge([...this.entries.values().map(({ node }) => node), ...running]);
  }

  private judge(nodes: readonly Node[]): void {
    if (nodes.length === 0) return;
    const disruptionOf = disruptionFinder(this.farm, false);
    for (const node of nodes) {
      const disruption = disruptionOf(node);
      const known = this.entries.get(node.name);
      if (disruption === undefined) this.entries.delete(node.name);
      else if (disruption.cause !== known?.cause) {
        this.entries.set(node.name, { ...disruption, node, at: this.clock.now() });
        this.log('warn', 'node.disrupted', { node: node.name, reason: reasonOf(disruption), hint });
      }
    }
  }

  private forgetRestarted(): void {
    for (const [name, { node, at }] of this.entries) {
      const { byName, byAddress } = this.live.published;
      const successor = byName.get(name) ?? byAddress.get(node.address);
      const bootedAt = (successor && this.machineOf(successor)?.bootedAt) ?? 0;
      const isExpired = successor === undefined && this.clock.now() - at > removedReportMs;
      if (isExpired || bootedAt > at || !hasBooted(this.machineOf(node))) this.entries.delete(name);
    }
  }

  /** Returns one problem for each kind of disruption. */
  problems(): readonly (Problem & { readonly check: string })[] {
    this.forgetRestarted();
    const all = [...this.entries.values()];
    return [...new Set(all.map(reasonOf))].map((reason) => {
      const names = all.filter((entry) => reasonOf(entry) === reason).map(({ node }) => node.name);
      return { check: disruptionCheck, reason: `${foldNames(names)}: ${reason}`, hint };
    });
  }
}

function reasonOf({ cause, effect }: Disruption): string {
  return `farm.yaml was changed while the node was running, and it ${effect} when ${cause}`;
}
