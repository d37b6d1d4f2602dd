// Folds the conflicts of all nodes by node range. Pure.
import { foldNames, unfoldNames } from '../../config/host-range.ts';
import type { ConflictSummary } from '../summary.ts';
import type { Conflict } from './tree-conflicts.ts';

export interface FoldedConflict extends Conflict {
  /** The range of the nodes that have it. */
  readonly nodes: string;
}

export interface UncheckedTree {
  readonly node: string;
  readonly error: string;
}

export type ConflictsByNode = ReadonlyMap<string, readonly Conflict[]>;

const maxGroups = 10;
const maxPathsInGroup = 5;
const maxErrors = 5;

/** The result is sorted by path. */
export function foldConflicts(byNode: ConflictsByNode): readonly FoldedConflict[] {
  const alike = new Map<string, { readonly conflict: Conflict; readonly names: string[] }>();
  for (const [name, conflicts] of byNode) {
    for (const conflict of conflicts) {
      const key = `${conflict.path}\0${conflict.node} ${conflict.image}`;
      const found = alike.getOrInsertComputed(key, () => ({ conflict, names: [] }));
      found.names.push(name);
    }
  }
  return [...alike]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([, { conflict, names }]) => ({
      path: conflict.path,
      node: conflict.node,
      image: conflict.image,
      nodes: foldNames(names),
    }));
}

export function unfoldConflicts(folded: readonly FoldedConflict[]): ConflictsByNode {
  const byNode = new Map<string, Conflict[]>();
  for (const { nodes, ...conflict } of folded) for (const name of unfoldNames(nodes)) append(byNode, name, conflict);
  return byNode;
}

/** Returns the conflicts at paths where the node had none `before`. */
export function newConflicts(before: ConflictsByNode, after: ConflictsByNode): ConflictsByNode {
  return new Map(
    [...after].map(([name, conflicts]) => {
      const known = new Set(before.get(name)?.map(({ path }) => path));
      return [name, conflicts.filter(({ path }) => !known.has(path))];
    }),
  );
}

/** The groups with the most nodes come first. Paths are decoded as UTF-8. */
export function summarize(folded: readonly FoldedConflict[], unchecked: readonly UncheckedTree[]): ConflictSummary {
  const byRange = new Map<string, FoldedConflict[]>();
  for (const conflict of folded) append(byRange, conflict.nodes, conflict);
  const groups = [...byRange]
    .map(([nodes, conflicts]) => ({ nodes, conflicts, names: unfoldNames(nodes) }))
    .sort((one, other) => other.names.length - one.names.length || byNumber(one.nodes, other.nodes));
  return {
    nodes: foldNames(groups.flatMap(({ names }) => names)),
    count: folded.length,
    groups: groups.slice(0, maxGroups).map(({ nodes, conflicts }) => ({
      nodes,
      count: conflicts.length,
      paths: packagesFirst(conflicts)
        .slice(0, maxPathsInGroup)
        .map(({ path, node, image }) => ({ path: Buffer.from(path, 'latin1').toString(), node, image })),
    })),
    unchecked: foldErrors(unchecked),
  };
}

function byNumber(one: string, other: string): number {
  return one.length - other.length || (one < other ? -1 : 1);
}

/** Installed packages hide more than any single file, so they must not be cut off. */
function packagesFirst(conflicts: readonly Conflict[]): readonly Conflict[] {
  return [...conflicts].sort((one, other) => Number(other.node === 'packages') - Number(one.node === 'packages'));
}

function foldErrors(unchecked: readonly UncheckedTree[]): ConflictSummary['unchecked'] {
  const byError = new Map<string, string[]>();
  for (const { node, error } of unchecked) append(byError, error, node);
  const all = [...byError];
  const others = all.slice(maxErrors).flatMap(([, names]) => names);
  return [
    ...all.slice(0, maxErrors).map(([error, names]) => ({ nodes: foldNames(names), error })),
    ...(others.length === 0 ? [] : [{ nodes: foldNames(others), error: 'there are further errors' }]),
  ];
}

function append<Item>(lists: Map<string, Item[]>, key: string, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}
