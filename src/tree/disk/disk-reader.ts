// Looks up and reads objects in a directory of the server that is served as a tree.
// The calls that change objects are in disk-tree.ts.
import { type BigIntStats, closeSync, fstatSync, readlinkSync, statfsSync } from 'node:fs';
import process from 'node:process';
import type { Clock } from '../../base/clock.ts';
import { run } from '../../base/processes.ts';
import { ioError, readFully } from '../open-files.ts';
import type { DiskSpace } from '../private/quota.ts';
import type { TagIndex } from '../tags/tag-index.ts';
import { type Attributes, type DirectoryEntry, type Name, nameMax, type ObjectAcl, type ObjectId, type Space, TreeError } from '../tree.ts';
import { at, type Descriptors, holding, look, openLatest, pathOnly, reopen, stale } from './descriptors.ts';
import type { DiskAcls } from './disk-acls.ts';
import { indexAfter, Listings } from './listing.ts';
import { type LocatedObject, Locator } from './locator.ts';
import { rootId } from './numbered-objects.ts';
import { attributesFrom, checkName, diskError, type Identity, identityOf, kindOf, type Mounted, onDisk } from './object.ts';
import type { ObjectNumbers } from './object-numbers.ts';
import type { KnownObject } from './object-table.ts';
import { OpenDiskFiles } from './open-disk-files.ts';
import type { OwnerQuotas } from './owner-quotas.ts';
import { TagIndexes } from './tag-indexes.ts';
import { Unsynced } from './unsynced.ts';
import { YoungObjects } from './young.ts';

/** Pause between two sweeps that close unused descriptors, in milliseconds. A program cannot be executed while it is open for writing. */
const sweepEvery = 1000;

/** Number of entries that are looked up at once. Between two such steps of a listing, other calls may close descriptors. */
const entriesAtOnce = 64;

/** Id in a listing for a mount point, and for an object that was removed before it got a number. No object has this number. */
const noId: ObjectId = 3;

/** The bounds of what clients may do. */
export interface DiskLimits {
  /** Free space of the file system, of which clients must leave a reserve. */
  readonly freeSpace?: DiskSpace | undefined;
  readonly quotas?: OwnerQuotas | undefined;
  readonly acls?: DiskAcls | undefined;
}

/** The calls of `Tree` that only read. */
export class DiskReader {
  readonly root: ObjectId = rootId;
  protected readonly rootFd: number;
  protected readonly numbers: ObjectNumbers;
  protected readonly clock: Clock;
  protected readonly reach: Locator;
  protected readonly files: OpenDiskFiles;
  protected readonly listings: Listings;
  protected readonly tagged: TagIndexes;
  protected readonly young: YoungObjects;
  protected readonly unsynced: Unsynced;
  protected readonly descriptors: readonly Descriptors[];
  protected readonly isOverlay: boolean;
  protected readonly sweeping: NodeJS.Timeout;
  protected isClosed = false;

  readonly limits: DiskLimits;
  private readonly mounted: Mounted | undefined;

  constructor(rootFd: number, numbers: ObjectNumbers, clock: Clock, isOverlay: boolean, mounted?: Mounted, limits: DiskLimits = {}) {
    const now = () => clock.now();
    this.rootFd = rootFd;
    this.numbers = numbers;
    this.clock = clock;
    this.isOverlay = isOverlay;
    this.mounted = mounted;
    this.limits = limits;
    this.reach = new Locator(rootFd, numbers, now, (parent, directory, name, stat) => this.identify(parent, directory, name, stat), isOverlay, mounted);
    this.files = new OpenDiskFiles(this.reach, !isOverlay);
    this.listings = new Listings(now);
    this.tagged = new TagIndexes(now);
    this.young = new YoungObjects(now);
    this.unsynced = new Unsynced(
      () => openLatest(rootFd),
      async () => {
        await run('sync', ['-f', `/proc/${process.pid}/fd/${rootFd}`]);
      },
    );
    this.descriptors = [this.reach.directories, this.files.readers, this.files.writers];
    this.sweeping = setInterval(() => this.sweep(), sweepEvery).unref();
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

  /** Returns the path of a file, one character a byte, and the numbers by which whoever opens that path can tell that it is still this file. */
  pathOf(id: ObjectId): { readonly path: string; readonly device: bigint; readonly inode: bigint } {
    return this.operation(() => {
      const { directory, place, stat } = this.find(this.numbers.get(id));
      return { path: `${readlinkSync(at(directory), 'latin1')}/${place.name}`, device: stat.dev, inode: stat.ino };
    });
  }

  private isMounted(directory: ObjectId, name: Name): boolean {
    return this.mounted?.(this.numbers.get(directory).identity, name) === true;
  }

  /** Number of objects that have numbers. */
  get objectCount(): number {
    return this.numbers.count;
  }

  /** Runs one call of the tree. Afterwards closes descriptors that are not kept, and writes new numbers to the journal. */
  protected operation<Result>(act: () => Result): Result {
    this.young.release();
    try {
      return onDisk(act);
    } finally {
      for (const descriptors of this.descriptors) descriptors.settle();
      this.numbers.flush();
    }
  }

  protected sweep(): void {
    for (const descriptors of this.descriptors) {
      descriptors.sweep();
      descriptors.settle();
    }
    this.young.release();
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

  /** Runs one call of the tree with a descriptor (O_PATH) of an object. */
  protected withDescriptor<Result>(id: ObjectId, act: (fd: number, object: KnownObject) => Result): Result {
    return this.operation(() => {
      const object = this.numbers.get(id);
      if (object.kind === 'directory') return act(this.reach.directory(id), object);
      const { directory, place } = this.find(object);
      return holding(directory, place.name, (fd, stat) => {
        if (!this.reach.is(object, stat)) throw stale(`object ${id} was replaced a moment ago`);
        return act(fd, object);
      });
    });
  }

  protected statOf(object: KnownObject): BigIntStats {
    if (object.kind === 'directory') return fstatSync(this.reach.directory(object.id), { bigint: true });
    return this.find(object).stat;
  }

  protected find(object: KnownObject): LocatedObject {
    return this.reach.find(object, this.files.writers.get(object.id) ?? this.files.readers.get(object.id));
  }

  lookup(directory: ObjectId, name: Name): ObjectId {
    return this.operation(() => {
      const fd = this.reach.directory(directory);
      checkName(name);
      if (this.isMounted(directory, name)) throw new TreeError('ACCES', `${name} is a mount point`);
      const stat = look(fd, name);
      if (stat === undefined) throw new TreeError('NOENT');
      if (stat.dev !== this.reach.device) throw new TreeError('ACCES', `${name} is the mount point of another file system`);
      return this.identify(directory, fd, name, stat).id;
    });
  }

  /** Returns the object that was found under a name, and gives it a number if it has none. */
  protected identify(parent: ObjectId, directory: number, name: Name, stat: BigIntStats): KnownObject {
    const identity = identityOf(stat);
    const place = { parent, name };
    const known = this.reach.known(stat);
    if (known !== undefined && known.kind === kindOf(stat)) {
      this.numbers.seen(known, place, Number(stat.nlink));
      this.reach.found(known.id);
      return known;
    }
    if (known !== undefined) this.gone(known);
    if (this.young.isYoung(stat.birthtimeNs)) this.holdYoung(directory, name, stat);
    return this.numbers.add(identity, kindOf(stat), place);
  }

  protected holdYoung(directory: number, name: Name, stat: BigIntStats): void {
    holding(directory, name, (fd, held) => {
      if (held.dev !== stat.dev || identityOf(held) !== identityOf(stat)) throw stale(`${name} was replaced a moment ago`);
      this.young.hold(identityOf(held), reopen(fd, pathOnly));
    });
  }

  protected gone(object: KnownObject): void {
    this.numbers.gone(object.id);
    this.files.forget(object);
    this.reach.directories.forget(object.id);
    this.young.letGo(object.identity);
    this.unsynced.forget(object.id);
    this.listings.forget(object.id);
    this.tagged.forget(object.id);
  }

  parent(directory: ObjectId): ObjectId {
    if (directory === rootId) return rootId;
    return this.operation(() => {
      const fd = this.reach.directory(directory);
      const object = this.numbers.get(directory);
      const [place] = object.places;
      if (place !== undefined && this.reach.isAt(object, place)) return place.parent;
      const path = this.reach.path(fd);
      const parent = Array.isArray(path) ? this.reach.walk(path.slice(0, -1)) : undefined;
      if (parent === undefined) throw stale(`directory ${directory} moves about`);
      this.numbers.seen(object, { parent, name: path?.at(-1) ?? '' }, 1);
      return parent;
    });
  }

  *entries(directory: ObjectId, cookie: number): Iterable<DirectoryEntry> {
    for (let next: number | undefined = cookie; next !== undefined; ) {
      const { entries, more } = this.someEntries(directory, next);
      yield* entries;
      next = more;
    }
  }

  /** Returns the next entries, and the cookie after which the listing goes on; `more` is undefined at the end. */
  protected someEntries(id: ObjectId, cookie: number): { readonly entries: readonly DirectoryEntry[]; readonly more: number | undefined } {
    return this.operation(() => {
      const directory = this.reach.directory(id);
      const listing = this.listings.of(id, directory, fstatSync(directory, { bigint: true }), cookie > 2);
      const entries: DirectoryEntry[] = [];
      const from = indexAfter(listing, cookie);
      const to = Math.min(from + entriesAtOnce, listing.names.length);
      for (let index = from; index < to; index += 1) {
        const name = listing.names[index] ?? '';
        if (this.isMounted(id, name)) {
          entries.push({ name, id: noId, cookie: listing.cookies[index] ?? 0 });
          continue;
        }
        const stat = look(directory, name);
        // The entry was removed since the directory was read, or is the mount point of another file system.
        if (stat === undefined || stat.dev !== this.reach.device) continue;
        entries.push({ name, id: this.listedId(id, directory, name, stat), cookie: listing.cookies[index] ?? 0 });
      }
      return { entries, more: to < listing.names.length ? listing.cookies[to - 1] : undefined };
    });
  }

  /** Returns the id of an entry, or `noId` if another program replaces or removes it at this moment, because one entry must not fail the whole listing. */
  private listedId(parent: ObjectId, directory: number, name: Name, stat: BigIntStats): ObjectId {
    try {
      return this.identify(parent, directory, name, stat).id;
    } catch (error) {
      const told = diskError(error);
      if (told instanceof TreeError && (told.code === 'STALE' || told.code === 'NOENT')) return noId;
      throw error;
    }
  }

  /** Returns an index of the tagged names in a directory. `anew` reads the directory again, after a name of the index was found to be missing. */
  tags(directory: ObjectId, how?: 'anew'): TagIndex<true> {
    return this.operation(() => {
      const fd = this.reach.directory(directory);
      const stat = fstatSync(fd, { bigint: true });
      return how === 'anew' ? this.tagged.scan(directory, fd, stat) : this.tagged.of(directory, fd, stat);
    });
  }

  /** Returns true if the directory has an entry of this name. */
  has(directory: ObjectId, name: Name): boolean {
    return this.operation(() => name.length <= nameMax && look(this.reach.directory(directory), name) !== undefined);
  }

  readlink(id: ObjectId): string {
    return this.operation(() => {
      const object = this.numbers.get(id);
      const { directory, place, stat } = this.find(object);
      if (object.kind !== 'symlink') throw new TreeError('INVAL', 'not a symlink');
      const target = readlinkSync(at(directory, place.name), { encoding: 'latin1' });
      const after = look(directory, place.name);
      if (after === undefined || !this.reach.is(object, after) || after.ctimeNs !== stat.ctimeNs) throw stale(`object ${id} was replaced a moment ago`);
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
    await Promise.all([this.unsynced.stable(), this.numbers.stable().catch((error: unknown) => Promise.reject(ioError(error)))]);
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    clearInterval(this.sweeping);
    await this.limits.quotas?.close();
    await this.stable();
    await this.numbers.close();
    for (const descriptors of this.descriptors) descriptors.close();
    this.young.close();
    this.limits.acls?.close();
    closeSync(this.rootFd);
  }
}

/** Returns size and free space of the file system on which `fd` is open. */
export function spaceOf(fd: number): Space {
  const { bsize, blocks, bavail, files, ffree } = statfsSync(at(fd));
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, totalObjects: files, freeObjects: ffree };
}
