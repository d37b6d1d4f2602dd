// Groups the nodes by their CPU features, and finds the common ones. Powered-off nodes count, as they may return while
// a program runs.
import { type CommonCpuFeatures, dispatchFeaturesIn } from '../../cluster/cpu-features.ts';
import { withoutNeedlessXsave } from '../../cluster/xsave.ts';
import type { CpuKind } from './status-response.ts';

/** Returns false for a name that has left the farm. */
type IsNode = (name: string) => boolean;

export class CommonInstructions {
  /** Node names by space-joined feature list. A farm has few CPU types. */
  private readonly nodesByFlags = new Map<string, Set<string>>();

  take(node: string, flags: readonly string[]): void {
    const kind = [...flags].sort().join(' ');
    const all = this.nodesByFlags;
    if (all.get(kind)?.has(node)) return;
    for (const [other, nodes] of all) if (nodes.delete(node) && nodes.size === 0) all.delete(other);
    all.set(kind, (all.get(kind) ?? new Set<string>()).add(node));
  }

  common(isNode: IsNode): CommonCpuFeatures {
    const kinds = [...this.nodesByFlags].filter(([, nodes]) => hasAny(nodes, isNode)).map(([kind]) => kind.split(' '));
    const [first = [], ...others] = kinds.map(dispatchFeaturesIn);
    const common = first.filter((feature) => others.every((features) => features.includes(feature)));
    if ([first, ...others].some((features) => features.length > common.length)) return withoutNeedlessXsave(common);
    // This hides nothing from glibc, but marks the programs that need none of the features in which the CPUs differ.
    return kinds.length > 1 ? common : 'all';
  }

  kinds(isNode: IsNode): readonly CpuKind[] {
    return [...this.nodesByFlags]
      .map(([kind, nodes]) => ({ flags: kind.split(' '), nodes: [...nodes].filter(isNode) }))
      .filter(({ nodes }) => nodes.length > 0);
  }
}

function hasAny(nodes: ReadonlySet<string>, isNode: IsNode): boolean {
  for (const node of nodes) if (isNode(node)) return true;
  return false;
}
