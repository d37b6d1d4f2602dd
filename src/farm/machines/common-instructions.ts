// Finds the instructions that the processors of all nodes have. A node that is switched off still counts: it may be on again before a program has ended.
import type { Common } from '../../cluster/instructions.ts';
import { withoutNeedlessXsave } from '../../cluster/xsave.ts';

export class CommonInstructions {
  /** The names of nodes by their instructions, joined by blanks. A farm has few kinds of processors. */
  private readonly kinds = new Map<string, Set<string>>();

  take(node: string, instructions: readonly string[]): void {
    const kind = instructions.join(' ');
    if (this.kinds.get(kind)?.has(node)) return;
    for (const [other, nodes] of this.kinds) if (nodes.delete(node) && nodes.size === 0) this.kinds.delete(other);
    this.kinds.set(kind, (this.kinds.get(kind) ?? new Set<string>()).add(node));
  }

  /** `isNode` returns false for a name that has left the farm. */
  common(isNode: (name: string) => boolean): Common {
    const [first = [], ...others] = [...this.kinds].filter(([, nodes]) => hasAny(nodes, isNode)).map(([kind]) => kind.split(' '));
    if (others.length === 0) return 'all';
    return withoutNeedlessXsave(first.filter((instruction) => others.every((kind) => kind.includes(instruction))));
  }
}

function hasAny(nodes: ReadonlySet<string>, isNode: (name: string) => boolean): boolean {
  for (const node of nodes) if (isNode(node)) return true;
  return false;
}
