// Remembers what directories' default ACLs withhold, since each exclusive CREATE needs that, and reading it takes a
// request to another process.
import type { BigIntStats } from 'node:fs';
import { LruCache } from '../../../base/lru-cache.ts';
import type { ObjectId } from '../../tree.ts';

/** The ctime shows a new ACL, unless it was set during one of our own changes. This bounds how long that is missed. */
const lifetimeMs = 500;
const maxDirectories = 1024;

export class DefaultAcls {
  private readonly known = new LruCache<ObjectId, { ctimeNs: bigint; readonly bits: number; readonly at: number }>({
    maxEntries: maxDirectories,
  });

  /** Returns undefined if the ACL must be read. */
  withheld(id: ObjectId, { ctimeNs }: BigIntStats): number | undefined {
    const known = this.known.peek(id);
    return known?.ctimeNs === ctimeNs && performance.now() - known.at < lifetimeMs ? known.bits : undefined;
  }

  /** Reads the bits with `read` and remembers them. The status is from before that. */
  async load(id: ObjectId, { ctimeNs }: BigIntStats, read: () => Promise<number>): Promise<number> {
    const at = performance.now();
    const bits = await read();
    this.known.set(id, { ctimeNs, bits, at });
    return bits;
  }

  /** Call after changing a directory's entries. */
  changed(id: ObjectId, before: BigIntStats | undefined, after: BigIntStats | undefined): void {
    const known = this.known.peek(id);
    if (known !== undefined && known.ctimeNs === before?.ctimeNs && after !== undefined) known.ctimeNs = after.ctimeNs;
  }
}
