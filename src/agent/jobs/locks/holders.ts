// Decides between the locks of jobs that are away from one home, and works out which locks the keeper needs for them all together. Pure.

import { text, whole } from '../../../base/fields.ts';
import { type LockRequest, locksMax, owner, readRange, rootAddress } from '../../../cluster/messages/locks.ts';
import { inner, listOf, optional, type Shaped, shape, wordOf } from '../../../cluster/messages/shapes.ts';
import { type HeldRange, lastByte, type Range, replacement, within } from '../../../nlm/byte-ranges.ts';
import type { Kind } from './keeper.ts';

const holder = {
  node: whole,
  ...owner,
  ranges: listOf(locksMax, inner(readRange)),
  /** The address of the root of the job's next copy, to which these locks are no obstacle. */
  heir: optional(rootAddress),
};
/** An owner of locks on one file. */
export type Holder = Shaped<typeof holder>;

const keptFile = {
  /** The name by which the keeper knows its open file. */
  name: text,
  handle: text,
  /**
   * The calls by which the file is locked; NFS does not say which of them a job has used. `both`: flock(2) and fcntl(2) do not see each other here, so a lock
   * of the whole file takes both. `either`: they are the same, as on a shared path. `flock`: the open file is the job's own, and has nothing else.
   */
  calls: wordOf(['both', 'either', 'flock']),
  holders: listOf(locksMax, inner(holder)),
};
/** A file that the keeper has open, with all for whom it is locked. */
export type KeptFile = Shaped<typeof keptFile>;
export const readKeptFiles = shape({ files: listOf(locksMax, inner(keptFile)) });

/** A request, with the node that asks. */
export type Asked = LockRequest & { readonly node: number };

export const wholeFile: Range = { start: 0n, end: lastByte };
export const isWhole = ({ start, end }: Range): boolean => start === 0n && end === lastByte;

export function isAsker(each: Holder, { node, boot, root, svid }: Asked): boolean {
  return each.node === node && each.boot === boot && each.root === root && each.svid === svid;
}

/** Returns a lock of another holder that is in the way. */
export function conflictIn(holders: readonly Holder[], asked: Asked): HeldRange | undefined {
  const rivals = holders.filter((each) => !isAsker(each, asked) && each.heir !== asked.root);
  return rivals.flatMap(({ ranges }) => ranges).find((range) => within([range], asked).length > 0 && (range.exclusive || asked.exclusive));
}

/** Returns the holders after a lock or unlock, without those who have nothing any more. */
export function changed(holders: readonly Holder[], asked: Asked): readonly Holder[] {
  const { node, boot, root, svid, act, exclusive } = asked;
  const own = holders.find((each) => isAsker(each, asked)) ?? { node, boot, root, svid, ranges: [] };
  const ranges = withRange(own.ranges, asked, act === 'unlock' ? 'none' : kindOf({ exclusive }));
  return [...holders.filter((each) => each !== own), ...(ranges.length === 0 ? [] : [{ ...own, ranges }])];
}

/** Returns the strongest lock that a holder has of the whole file. */
export function wholeKind(holders: readonly Holder[]): Kind {
  const wholes = holders.flatMap(({ ranges }) => ranges.filter(isWhole));
  return wholes.length === 0 ? 'none' : kindOf({ exclusive: wholes.some(({ exclusive }) => exclusive) });
}

/** Cuts a range into pieces, each with the strongest lock that a holder has there. */
export function pieces(holders: readonly Holder[], range: Range): readonly (Range & { readonly kind: Kind })[] {
  const parts = holders.flatMap(({ ranges }) => within(ranges, range)).sort((one, other) => Number(one.exclusive) - Number(other.exclusive));
  const all: (Range & { readonly kind: Kind })[] = [];
  let next = range.start;
  for (const part of parts.reduce<readonly HeldRange[]>((union, each) => withRange(union, each, kindOf(each)), [])) {
    if (next < part.start) all.push({ start: next, end: part.start - 1n, kind: 'none' });
    all.push({ start: part.start, end: part.end, kind: kindOf(part) });
    next = part.end + 1n;
  }
  return next > range.end ? all : [...all, { start: next, end: range.end, kind: 'none' }];
}

export function kindOf({ exclusive }: Pick<HeldRange, 'exclusive'>): Kind {
  return exclusive ? 'exclusive' : 'shared';
}

function withRange(ranges: readonly HeldRange[], range: Range, kind: Kind): readonly HeldRange[] {
  const { from, count, by } = replacement(ranges, range, kind === 'none' ? undefined : kind);
  return [...ranges.slice(0, from), ...by, ...ranges.slice(from + count)];
}
