// Remembers the nodes that cannot run a program, so that the balancer chooses among the others.
import { maxAvoidedCpus } from '../../messages/adoption.ts';
import type { ThisNode } from '../node/this-node.ts';

/** The program may have been rebuilt by then. */
const forgetAfterMs = 600_000;

export const lacksInstruction = 'its CPU cannot execute an instruction that the program has used';

type Peers = Pick<ThisNode, 'member' | 'now'>;

export class UnfitNodes {
  private readonly nodes = new Map<number, { reason: string; incarnation: number | undefined; until: number }>();
  /** The CPU models that lack one of its instructions, and until when each is avoided. */
  private readonly cpus = new Map<string, number>();

  add({ member, now }: Peers, node: number, reason: string, forMs = forgetAfterMs): void {
    this.nodes.set(node, { reason, incarnation: member(node)?.incarnation, until: now() + forMs });
  }

  addCpu({ now }: Peers, model: string): void {
    this.cpus.set(model, now() + forgetAfterMs);
  }

  /** Returns the reason for each node. One that has restarted may have another kernel, and gets another chance. */
  reasons({ member, now }: Peers): ReadonlyMap<number, string> {
    for (const [node, { incarnation, until }] of this.nodes)
      if (now() >= until || member(node)?.incarnation !== incarnation) this.nodes.delete(node);
    return new Map([...this.nodes].map(([node, { reason }]) => [node, reason]));
  }

  avoidedCpus({ now }: Peers): readonly string[] {
    for (const [model, until] of this.cpus) if (now() >= until) this.cpus.delete(model);
    return [...this.cpus.keys()].slice(-maxAvoidedCpus);
  }
}
