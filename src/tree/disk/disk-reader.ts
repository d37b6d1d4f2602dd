// Read operations of a tree backed by a server directory. Write operations are in disk-tree.ts.
import { type BigIntStats, closeSync, fstatSync, readlinkSync, statfsSync } from 'node:fs';
import process from 'node:process';
import type { Clock } from '../../base/clock.ts';
import { run } from '../../base/processes.ts';
import { ioError, readFully } from '../open-files.ts';
import type { DiskSpace } from '../private/quota.ts';
import type { TagIndex } from '../tags/tag-index.ts';
import {
  type Attributes,
  type DirectoryEntry,
  type Name,
  nameMax,
  type ObjectAcl,
  type ObjectId,
  type Space,
  TreeError,
} from '../tree.ts';
import {
  type DescriptorCache,
  fdPath,
  lstatAt,
  O_PATH,
  openSyncBarrier,
  reopen,
  staleError,
  withPathFd,
} from './descriptors.ts';
import { DirtyObjects } from './dirty-objects.ts';
import type { DiskAcls } from './disk-acls.ts';
import { indexAfter, ListingCache } from './listing.ts';
import { type LocatedObject, Locator } from './locator.ts';
import { rootId } from './numbered-objects.ts';
import {
  attributesFrom,
  checkName,
  diskError,
  type Identity,
  type IsMountPoint,
  identityOf,
  kindOf,
  withTreeErrors,
} from './object.ts';
import type { ObjectNumbers } from './object-numbers.ts';
import type { KnownObject } from './object-table.ts';
import { OpenDiskFiles } from './open-disk-files.ts';
import type { OwnerQuotas } from './owner-quotas.ts';
import { RecentInodes } from './recent-inodes.ts';
import { TagIndexes } from './tag-indexes.ts';

/** Idle descriptors are closed promptly, since a file open for writing cannot be executed. */
const sweepIntervalMs = 1000;

/** Other operations may close descriptors between batches of a listing. */
const entriesPerBatch = 64;

/** Reserved id, listed for mount points and for entries removed before they got an id. */
const noId: ObjectId = 3;

/** Restrictions enforced on clients. */
export interface DiskLimits {
  /** Tracks free space and the reserve that clients may not use. */
  readonly freeSpace?: DiskSpace | undefined;
  readonly quotas?: OwnerQuotas | undefined;
  readonly acls?: DiskAcls | undefined;
}

/** The read-only methods of `Tree`. */
export class DiskReader {
  readonly root: ObjectId = rootId;
  protected readonly rootFd: number;
  protected readonly numbers: ObjectNumbers;
  protected readonly clock: Clock;
  protected readonly locator: Locator;
  protected readonly files: OpenDiskFiles;
  protected readonly listings: ListingCache;
  protected readonly tagged: TagIndexes;
  protected readonly recentInodes: RecentInodes;
  protected readonly unsynced: DirtyObjects;
  protected readonly descriptors: readonly DescriptorCache[];
  protected readonly isOverlay: boolean;
  protected readonly sweepTimer: NodeJS.Timeout;
  protected isClosed = false;

  readonly limits: DiskLimits;
  private readonly mounted: IsMountPoint | undefined;

  constructor(
    rootFd: number,
    numbers: ObjectNumbers,
    clock: Clock,
    isOverlay: boolean,
    mounted?: IsMountPoint,
    limits: DiskLimits = {},
  ) {
    const now = () => clock.now();
    this.rootFd = rootFd;
    this.numbers = numbers;
    this.clock = clock;
    this.isOverlay = isOverlay;
    this.mounted = mounted;
    this.limits = limits;
    this.locator = new Locator(
      rootFd,
      numbers,
      now,
      (parent, directory, name, stat) => this.identify(parent, directory, name, stat),
      isOverlay,
      mounted,
    );
    this.files = new OpenDiskFiles(this.locator, !isOverlay);
    this.listings = new ListingCache(now);
    this.tagged = new TagIndexes(now);
    this.recentInodes = new RecentInodes(now);
    this.unsynced = new DirtyObjects(
      () => openSyncBarrier(rootFd),
      async () => {
        await run('sync', ['-f', `/proc/${process.pid}/fd/${rootFd}`]);
      },
    );
    this.descriptors = [this.locator.directories, this.files.readers, this.files.writers];
    this.sweepTimer = setInterval(() => this.sweep(), sweepIntervalMs).unref();
  }

  get generation(): number {
    return this.numbers.generation;
  }

  seriesOf(id: ObjectId): number {
    return this.numbers.seriesOf(id);
  }

  /** Returns the identity of an object in its file system. Throws STALE if there is no such object. */
  identity(id: ObjectId): Identity {
    return this.numbers.get(id).identity;
  }

  /** Returns a file's path as a byte string, with the device and inode to verify after opening it. */
  pathOf(id: ObjectId): { readonly path: string; readonly device: bigint; readonly inode: bigint } {
    return this.operation(() => {
      const { directory, place, stat } = this.find(this.numbers.get(id));
      return { path: `${readlinkSync(fdPath(directory), 'latin1')}/${place.name}`, device: stat.dev, inode: stat.ino };
    });
  }

  private isMounted(directory: ObjectId, name: Name): boolean {
    return this.mounted?.(this.numbers.get(directory).identity, name) === true;
  }

  /** Number of objects with an id. */
  get objectCount(): number {
    return this.numbers.count;
  }

  /** Runs one tree operation, then closes evicted descriptors and journals new ids. */
  protected operation<Result>(act: () => Result): Result {
    this.recentInodes.release();
    try {
      return withTreeErrors(act);
    } finally {
      for (const descriptors of this.descriptors) descriptors.closeEvicted();
      this.numbers.flush();
    }
  }

  protected sweep(): void {
    for (const descriptors of this.descriptors) {
      descriptors.sweep();
      descriptors.closeEvicted();
    }
    this.recentInodes.release();
    this.numbers.retry();
  }

  attributes(id: ObjectId): Attributes {
    return this.operation(() => {
      const object = this.numbers.get(id);
      const stat = this.statOf(object);
      return attributesFrom(id, stat, object.times, this.aclOf(id, stat));
    });
  }

  private aclOf(id: ObjectId, stat: BigIntStats): ObjectAcl | undefined {
    const { acls } = this.limits;
    if (acls === undefined || stat.isSymbolicLink()) return undefined;
    return {
      permits: (user, rights) => acls.permits(stat, (act) => this.withDescriptor(id, act), user, rights),
      withheld: () => this.operation(() => acls.withheld(this.find(this.numbers.get(id)).directory)),
    };
  }

  /** Runs a tree operation with an O_PATH descriptor for the object. */
  protected withDescriptor<Result>(id: ObjectId, act: (fd: number, object: KnownObject) => Result): Result {
    return this.operation(() => {
      const object = this.numbers.get(id);
      if (object.kind === 'directory') return act(this.locator.directory(id), object);
      const { directory, place } = this.find(object);
      return withPathFd(directory, place.name, (fd, stat) => {
        if (!this.locator.is(object, stat)) throw staleError(`object ${id} was replaced a moment ago`);
        return act(fd, object);
      });
    });
  }

  protected statOf(object: KnownObject): BigIntStats {
    if (object.kind === 'directory') return fstatSync(this.locator.directory(object.id), { bigint: true });
    return this.find(object).stat;
  }

  protected find(object: KnownObject): LocatedObject {
    return this.locator.find(object, this.files.writers.get(object.id) ?? this.files.readers.get(object.id));
  }

  lookup(directory: ObjectId, name: Name): ObjectId {
    return this.operation(() => {
      const fd = this.locator.directory(directory);
      checkName(name);
      if (this.isMounted(directory, name)) throw new TreeError('ACCES', `${name} is a mount point`);
      const stat = lstatAt(fd, name);
      if (stat === undefined) throw new TreeError('NOENT');
      if (stat.dev !== this.locator.device)
        throw new TreeError('ACCES', `${name} is the mount point of another file system`);
      return this.identify(directory, fd, name, stat).id;
    });
  }

  /** Returns the object for a directory entry, assigning an id if needed. */
  protected identify(parent: ObjectId, directory: number, name: Name, stat: BigIntStats): KnownObject {
    const identity = identityOf(stat);
    const place = { parent, name };
    const known = this.locator.known(stat);
    if (known !== undefined && known.kind === kindOf(stat)) {
      this.numbers.addLocation(known, place, Number(stat.nlink));
      this.locator.found(known.id);
      return known;
    }
    if (known !== undefined) this.forgetObject(known);
    if (this.recentInodes.isRecent(stat.birthtimeNs)) this.pinRecent(directory, name, stat);
    return this.numbers.add(identity, kindOf(stat), place);
  }

  protected pinRecent(directory: number, name: Name, stat: BigIntStats): void {
    withPathFd(directory, name, (fd, held) => {
      if (held.dev !== stat.dev || identityOf(held) !== identityOf(stat))
        throw staleError(`${name} was replaced a moment ago`);
      this.recentInodes.pin(identityOf(held), reopen(fd, O_PATH));
    });
  }

  protected forgetObject(object: KnownObject): void {
    this.numbers.remove(object.id);
    this.files.forget(object);
    this.locator.directories.forget(object.id);
    this.recentInodes.unpin(object.identity);
    this.unsynced.forget(object.id);
    this.listings.forget(object.id);
    this.tagged.forget(object.id);
  }

  parent(directory: ObjectId): ObjectId {
    if (directory === rootId) return rootId;
    return this.operation(() => {
      const fd = this.locator.directory(directory);
      const object = this.numbers.get(directory);
      const [place] = object.places;
      if (place !== undefined && this.locator.isAt(object, place)) return place.parent;
      const path = this.locator.path(fd);
      const parent = Array.isArray(path) ? this.locator.walk(path.slice(0, -1)) : undefined;
      if (parent === undefined) throw staleError(`directory ${directory} is being moved`);
      this.numbers.addLocation(object, { parent, name: path?.at(-1) ?? '' }, 1);
      return parent;
    });
  }

  *entries(directory: ObjectId, cookie: number): Iterable<DirectoryEntry> {
    for (let next: number | undefined = cookie; next !== undefined; ) {
      const { entries, more } = this.readEntryBatch(directory, next);
      yield* entries;
      next = more;
    }
  }

  /** `more` is the cookie to resume after, or undefined at the end. */
  protected readEntryBatch(
    id: ObjectId,
    cookie: number,
  ): { readonly entries: readonly DirectoryEntry[]; readonly more: number | undefined } {
    return this.operation(() => {
      const directory = this.locator.directory(id);
      const listing = this.listings.of(id, directory, fstatSync(directory, { bigint: true }), cookie > 2);
      const entries: DirectoryEntry[] = [];
      const from = indexAfter(listing, cookie);
      const to = Math.min(from + entriesPerBatch, listing.names.length);
      for (let index = from; index < to; index += 1) {
        const name = listing.names[index] ?? '';
        if (this.isMounted(id, name)) {
          entries.push({ name, id: noId, cookie: listing.cookies[index] ?? 0 });
          continue;
        }
        const stat = lstatAt(directory, name);
        // The entry was removed since the directory was read, or is the mount point of another file system.
        if (stat === undefined || stat.dev !== this.locator.device) continue;
        entries.push({ name, id: this.listedId(id, directory, name, stat), cookie: listing.cookies[index] ?? 0 });
      }
      return { entries, more: to < listing.names.length ? listing.cookies[to - 1] : undefined };
    });
  }

  /** Returns `noId` for a concurrently replaced or removed entry, so that the listing still succeeds. */
  private listedId(parent: ObjectId, directory: number, name: Name, stat: BigIntStats): ObjectId {
    try {
      return this.identify(parent, directory, name, stat).id;
    } catch (error) {
      const treeError = diskError(error);
      if (treeError instanceof TreeError && (treeError.code === 'STALE' || treeError.code === 'NOENT')) return noId;
      throw error;
    }
  }

  /** Returns a directory's tag index. `rescan` rebuilds an index that proved stale. */
  tags(directory: ObjectId, how?: 'rescan'): TagIndex<true> {
    return this.operation(() => {
      const fd = this.locator.directory(directory);
      const stat = fstatSync(fd, { bigint: true });
      return how === 'rescan' ? this.tagged.scan(directory, fd, stat) : this.tagged.of(directory, fd, stat);
    });
  }

  /** Returns true if the directory has an entry of this name. */
  has(directory: ObjectId, name: Name): boolean {
    return this.operation(
      () => name.length <= nameMax && lstatAt(this.locator.directory(directory), name) !== undefined,
    );
  }

  readlink(id: ObjectId): string {
    return this.operation(() => {
      const object = this.numbers.get(id);
      const { directory, place, stat } = this.find(object);
      if (object.kind !== 'symlink') throw new TreeError('INVAL', 'not a symlink');
      const target = readlinkSync(fdPath(directory, place.name), { encoding: 'latin1' });
      const after = lstatAt(directory, place.name);
      if (after === undefined || !this.locator.is(object, after) || after.ctimeNs !== stat.ctimeNs)
        throw staleError(`object ${id} was replaced a moment ago`);
      return target;
    });
  }

  read(id: ObjectId, offset: number, target: Buffer): number {
    return this.operation(() => readFully(this.files.forReading(this.numbers.get(id)), target, offset));
  }

  space(): Space {
    return this.operation(() => this.limits.freeSpace?.space ?? spaceOf(this.rootFd));
  }

  async stable(): Promise<void> {
    await Promise.all([
      this.unsynced.stable(),
      this.numbers.stable().catch((error: unknown) => Promise.reject(ioError(error))),
    ]);
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    clearInterval(this.sweepTimer);
    await this.limits.quotas?.close();
    await this.stable();
    await this.numbers.close();
    for (const descriptors of this.descriptors) descriptors.close();
    this.recentInodes.close();
    this.limits.acls?.close();
    closeSync(this.rootFd);
  }
}

/** Returns size and free space of the file system on which `fd` is open. */
export function spaceOf(fd: number): Space {
  const { bsize, blocks, bavail, files, ffree } = statfsSync(fdPath(fd));
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, totalObjects: files, freeObjects: ffree };
}
