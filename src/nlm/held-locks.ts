// The locked ranges of one file, by owner and by position. A request looks only at the ranges that it touches.
import { type HeldRange, type LockKind, type Range, replacement, within } from './byte-ranges.ts';
import { type Conflict, keyOf, type LockRequest } from './lock.ts';
import { RangeIndex } from './range-index.ts';

interface OwnerLocks {
  /** The owner's last request, which has its handle and the state of its client. */
  readonly last: LockRequest;
  readonly held: HeldRange[];
}

type Index = RangeIndex<HeldRange & { readonly key: string }>;

export class HeldLocks {
  private readonly owners = new Map<string, OwnerLocks>();
  private readonly exclusive: Index = new RangeIndex();
  private readonly shared: Index = new RangeIndex();

  get isEmpty(): boolean {
    return this.owners.size === 0;
  }

  /** Returns the lock of another owner that conflicts with a request; undefined if there is none. */
  obstacle(wanted: LockRequest): Conflict | undefined {
    const own = keyOf(wanted.owner);
    const found = this.exclusive.find(wanted, own) ?? (wanted.exclusive ? this.shared.find(wanted, own) : undefined);
    const last = found && this.owners.get(found.key)?.last;
    return found && last && { start: found.start, end: found.end, exclusive: found.exclusive, svid: last.owner.svid, ownerHandle: last.ownerHandle };
  }

  /** Returns the parts of the request's range that its owner has locked. */
  within(wanted: LockRequest): readonly HeldRange[] {
    return within(this.owners.get(keyOf(wanted.owner))?.held ?? [], wanted);
  }

  /** Locks or clears a range for the owner of `request`. Returns how many more ranges it has now; undefined, with no change, if that exceeds `room`. */
  set(request: LockRequest, range: Range, kind: LockKind, room = Number.POSITIVE_INFINITY): number | undefined {
    const key = keyOf(request.owner);
    const held = this.owners.get(key)?.held ?? [];
    const { from, count, by } = replacement(held, range, kind);
    if (by.length - count > room) return undefined;
    this.forget(key, held.splice(from, count, ...by));
    for (const { start, end, exclusive } of by) this.indexOf(exclusive).add({ start, end, exclusive, key });
    if (held.length > 0) this.owners.set(key, { last: request, held });
    else this.owners.delete(key);
    return by.length - count;
  }

  /** Clears all ranges of the owners that `leaves` chooses, and returns their number. */
  free(leaves: (last: LockRequest) => boolean): number {
    let freed = 0;
    for (const [key, { last, held }] of this.owners) {
      if (!leaves(last)) continue;
      this.owners.delete(key);
      this.forget(key, held);
      freed += held.length;
    }
    return freed;
  }

  private forget(key: string, ranges: readonly HeldRange[]): void {
    for (const { start, end, exclusive } of ranges) this.indexOf(exclusive).delete({ start, end, key });
  }

  private indexOf(exclusive: boolean): Index {
    return exclusive ? this.exclusive : this.shared;
  }
}
