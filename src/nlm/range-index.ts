// Finds, among many ranges, one that overlaps a given range: an interval tree, balanced as a treap.
import type { Range } from './byte-ranges.ts';

/** A range in the index. No two have the same `start` and `key`. */
interface Keyed extends Range {
  readonly key: string;
}

interface Branch<Item> {
  readonly item: Item;
  /** Random, and larger than that of all branches below, so that no order of requests makes the tree deep. */
  readonly rank: number;
  left: Branch<Item> | undefined;
  right: Branch<Item> | undefined;
  /** The largest `end` in this branch. */
  reach: bigint;
}

type Subtree<Item> = Branch<Item> | undefined;

export class RangeIndex<Item extends Keyed> {
  private root: Subtree<Item>;

  add(item: Item): void {
    const [before, after] = split(this.root, item);
    this.root = joined(joined(before, { item, rank: Math.random(), left: undefined, right: undefined, reach: item.end }), after);
  }

  delete(item: Keyed): void {
    this.root = without(this.root, item);
  }

  /** Returns the first item that overlaps `range` and does not have the key `except`. */
  find(range: Range, except: string): Item | undefined {
    return first(this.root, range, except);
  }
}

function first<Item extends Keyed>(branch: Subtree<Item>, range: Range, except: string): Item | undefined {
  if (branch === undefined || branch.reach < range.start) return undefined;
  const { item, left, right } = branch;
  const earlier = first(left, range, except);
  if (earlier !== undefined || item.start > range.end) return earlier;
  return item.end >= range.start && item.key !== except ? item : first(right, range, except);
}

function isBefore(one: Keyed, other: Keyed): boolean {
  return one.start === other.start ? one.key < other.key : one.start < other.start;
}

/** Gives a branch other subtrees, and returns it. */
function linked<Item extends Keyed>(branch: Branch<Item>, left: Subtree<Item>, right: Subtree<Item>): Branch<Item> {
  branch.left = left;
  branch.right = right;
  branch.reach = branch.item.end;
  if (left !== undefined && left.reach > branch.reach) branch.reach = left.reach;
  if (right !== undefined && right.reach > branch.reach) branch.reach = right.reach;
  return branch;
}

/** Returns the items before `at`, and the others. */
function split<Item extends Keyed>(branch: Subtree<Item>, at: Keyed): readonly [Subtree<Item>, Subtree<Item>] {
  if (branch === undefined) return [undefined, undefined];
  const isEarly = isBefore(branch.item, at);
  const [before, after] = split(isEarly ? branch.right : branch.left, at);
  return isEarly ? [linked(branch, branch.left, before), after] : [before, linked(branch, after, branch.right)];
}

function joined<Item extends Keyed>(before: Subtree<Item>, after: Subtree<Item>): Subtree<Item> {
  if (before === undefined || after === undefined) return before ?? after;
  return before.rank > after.rank ? linked(before, before.left, joined(before.right, after)) : linked(after, joined(before, after.left), after.right);
}

function without<Item extends Keyed>(branch: Subtree<Item>, item: Keyed): Subtree<Item> {
  if (branch === undefined) return undefined;
  const { left, right } = branch;
  if (isBefore(item, branch.item)) return linked(branch, without(left, item), right);
  return isBefore(branch.item, item) ? linked(branch, left, without(right, item)) : joined(left, right);
}
