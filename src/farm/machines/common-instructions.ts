// Finds the CPU features common to all nodes. Powered-off nodes count, as they may return while a program runs.
import type { CommonCpuFeatures } from '../../cluster/cpu-features.ts';
import { withoutNeedlessXsave } from '../../cluster/xsave.ts';

export class CommonInstructions {
  /** Node names by space-joined feature list. A farm has few CPU types. */
  private readonly kinds = new Map<string, Set<string>>();

  take(node: string, instructions: readonly string[]): void {
    const kind = instructions.join(' ');
    if (this.kinds.get(kind)?.has(node)) return;
    for (const [other, nodes] of this.kinds) if (nodes.delete(node) && nodes.size === 0) this.kinds.delete(other);
    this.kinds.set(kind, (this.kinds.get(kind) ?? new Set<string>()).add(node));
  }

  /** `isNode` returns false for a name that has left the farm. */
  common(isNode: (name: string) => boolean): CommonCpuFeatures {
    const [first = [], ...others] = [...this.kinds]
      .filter(([, nodes]) => hasAny(nodes, isNode))
      .map(([kind]) => kind.split(' '));
    if (others.length === 0) return 'all';
    return withoutNeedlessXsave(first.filter((instruction) => others.every((kind) => kind.includes(instruction))));
  }
}

function hasAny(nodes: ReadonlySet<string>, isNode: (name: string) => boolean): boolean {
  for (const node of nodes) if (isNode(node)) return true;
  return false;
}
