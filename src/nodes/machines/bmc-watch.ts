// Asks the BMCs of silent nodes whether they are off. A node whose power is cut cannot say so itself.
import type { Clock } from '../../base/clock.ts';
import type { Node } from '../../config/farm.ts';
import type { PowerOutcome } from '../../power/command.ts';
import { missingSettings } from '../../power/controller.ts';

/** The time after which a BMC that has said `on` is asked again. */
const askAgainMs = 10 * 60_000;

export interface BmcWatchOptions {
  readonly steady: Clock;
  readonly isSilent: (node: Node) => boolean;
  /** Never rejects. */
  readonly askBmcs: (nodes: readonly Node[]) => Promise<ReadonlyMap<string, PowerOutcome>>;
  readonly noteOff: (node: Node) => void;
}

export class BmcWatch {
  private readonly options: BmcWatchOptions;
  /** The time of the next question to each silent node's BMC. */
  private readonly dueAt = new Map<string, number>();
  private isClosed = false;

  constructor(options: BmcWatchOptions) {
    this.options = options;
  }

  /** Call this regularly with the nodes whose power matters. Never rejects. */
  async check(nodes: readonly Node[]): Promise<void> {
    const { steady, isSilent, askBmcs, noteOff } = this.options;
    const withBmc = nodes.filter(
      ({ profile: { power } }) => power.kind !== 'wol' && missingSettings(power) === undefined,
    );
    for (const node of withBmc) if (!isSilent(node)) this.dueAt.delete(node.name);
    const due = withBmc.filter((node) => isSilent(node) && (this.dueAt.get(node.name) ?? 0) <= steady.now());
    if (due.length === 0) return;
    // A BMC that fails is not asked again in this silence, since a wrong password can lock its account.
    for (const { name } of due) this.dueAt.set(name, Number.POSITIVE_INFINITY);
    const outcomes = await askBmcs(due);
    for (const node of due) {
      const outcome = outcomes.get(node.name);
      if (this.isClosed || outcome?.kind !== 'state' || !isSilent(node)) continue;
      if (outcome.state === 'off') noteOff(node);
      else this.dueAt.set(node.name, steady.now() + askAgainMs);
    }
  }

  close(): void {
    this.isClosed = true;
  }
}
