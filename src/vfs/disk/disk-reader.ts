// Read operations of a tree backed by a server directory. Write operations are in disk-tree.ts.

import type { StatsFs } from 'node:fs';
import { type BigIntStats, constants, readlinkSync, statfsSync } from 'node:fs';
import { LRUCache } from 'lru-cache';
import type { Clock } from '../../base/clock.ts';
import { readlinkAsync, statfsAsync } from '../../base/disk/async-fs.ts';
import { type AsyncSetting, BackgroundSync } from '../../base/disk/background-sync.ts';
import type { DiskQueue, JobKind } from '../../base/disk/disk-queue.ts';
import { syncFileSystem } from '../../base/disk/system-calls.ts';
import { CallLoads } from '../../base/disk/waiting-call.ts';
import { allDone } from '../open-files.ts';
import type { DiskSpace } from '../private/quota.ts';
import type { TagIndex } from '../tags/tag-index.ts';
import type { Eventually } from '../tree.ts';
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
import type { DiskAcls } from './acl/disk-acls.ts';
import { type DescriptorCache, fdPath, lstatAt, O_PATH, openPathAt, staleError, statOf } from './descriptors.ts';
import { DirtyObjects } from './dirty-objects.ts';
import type { DiskJobs, Storage } from './disk-jobs.ts';
import { type EntryBatch, entryBatch } from './entry-batch.ts';
import { allEntries, EntryStats, itself } from './entry-stats.ts';
import { ListingCache } from './listing.ts';
import { type LocatedObject, Locator } from './locator.ts';
import { rootId } from './numbered-objects.ts';
import {
  attributesFrom,
  checkName,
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

/**
 * Idle descriptors are closed promptly, since a file open for writing cannot be executed. With `async`, this is also the
 * time between syncs.
 */
const sweepIntervalMs = 1000;

/** Restrictions enforced on clients. */
export interface DiskLimits {
  /** Tracks free space and the reserve that clients may not use. */
  readonly freeSpace?: DiskSpace | undefined;
  readonly quotas?: OwnerQuotas | undefined;
  readonly acls?: DiskAcls | undefined;
}

interface DiskTreeParts {
  readonly rootFd: number;
  readonly numbers: ObjectNumbers;
  readonly jobs: DiskJobs;
  readonly clock: Clock;
  readonly isOverlay: boolean;
  /** The sync of a new file or directory covers its name. */
  readonly logsInOrder: boolean;
  /** The sync of a directory does not cover a new symlink or special file in it. */
  readonly lacksLog: boolean;
  /** Opening a directory for reading neither waits nor is refused, so one descriptor serves for its syncs too. */
  readonly readsDirectories: boolean;
  /** The search for a name never waits for a block that is in memory. XFS locks a block while it writes it. */
  readonly searchesCachedBlocks: boolean;
  readonly mounted: IsMountPoint | undefined;
  readonly limits: DiskLimits;
  readonly async: AsyncSetting | undefined;
}

/** The read-only methods of `Tree`. */
export class DiskReader {
  readonly root: ObjectId = rootId;
  protected readonly rootFd: number;
  protected readonly numbers: ObjectNumbers;
  protected readonly clock: Clock;
  protected readonly jobs: DiskJobs;
  protected readonly stats: EntryStats;
  protected readonly locator: Locator;
  protected readonly files: OpenDiskFiles;
  protected readonly listings: ListingCache;
  protected readonly tagged: TagIndexes;
  protected readonly recentInodes: RecentInodes;
  protected readonly unsynced: DirtyObjects;
  protected readonly background: BackgroundSync;
  protected readonly descriptors: readonly DescriptorCache[];
  protected readonly isOverlay: boolean;
  protected readonly logsInOrder: boolean;
  protected readonly lacksLog: boolean;
  protected readonly readsDirectories: boolean;
  /** The permission bits that default ACLs deny to the latest files that were made without a mode. */
  protected readonly withheldAtCreation = new LRUCache<ObjectId, number>({ max: 4096 });
  protected readonly sweepTimer: NodeJS.Timeout;
  protected isClosed = false;

  readonly limits: DiskLimits;
  private readonly mounted: IsMountPoint | undefined;
  private readonly targets = new CallLoads<unknown>();
  private readonly withheldBits = new CallLoads<number>();
  private readonly spaces = new CallLoads<Space>();

  constructor({
    rootFd,
    numbers,
    jobs,
    clock,
    isOverlay,
    logsInOrder,
    lacksLog,
    readsDirectories,
    searchesCachedBlocks,
    mounted,
    limits,
    async,
  }: DiskTreeParts) {
    const now = () => clock.now();
    this.rootFd = rootFd;
    this.numbers = numbers;
    this.clock = clock;
    this.isOverlay = isOverlay;
    this.logsInOrder = logsInOrder;
    this.lacksLog = lacksLog;
    this.readsDirectories = readsDirectories;
    this.mounted = mounted;
    this.limits = limits;
    this.jobs = jobs;
    this.stats = new EntryStats(jobs, searchesCachedBlocks);
    const identify = this.identify.bind(this);
    this.locator = new Locator({
      root: rootFd,
      numbers,
      jobs,
      stats: this.stats,
      now,
      identify,
      isOverlay,
      directoryAccess: readsDirectories ? constants.O_RDONLY : O_PATH,
      mounted,
    });
    this.files = new OpenDiskFiles(this.locator, jobs, !isOverlay);
    this.listings = new ListingCache(now, jobs);
    this.tagged = new TagIndexes(now, jobs);
    this.recentInodes = new RecentInodes(now, jobs);
    this.background = new BackgroundSync(async, () => allDone([numbers.journal.stable(), this.syncFileSystem()]));
    this.unsynced = new DirtyObjects(jobs, rootFd, numbers.journal.commits, this.background);
    this.descriptors = [this.locator.directories, this.files.readers, this.files.writers];
    this.sweepTimer = setInterval(() => this.sweep(), sweepIntervalMs).unref();
  }

  get queue(): DiskQueue {
    return this.jobs.queue;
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

  /** Returns where an object was last seen, as a byte string relative to the root. It asks no disk. */
  recordedPath(id: ObjectId): string {
    const object = this.numbers.known(id);
    const name = object?.places[0]?.name;
    return object === undefined || name === undefined ? '' : [...this.locator.lastSeen(object), name].join('/');
  }

  isObject(id: ObjectId, stat: BigIntStats | undefined): boolean {
    const object = this.numbers.known(id);
    return object !== undefined && stat !== undefined && this.locator.is(object, stat);
  }

  hasId(identity: Identity): boolean {
    return this.numbers.find(identity) !== undefined;
  }

  get storage(): Storage {
    return this.jobs.storage;
  }

  private isMounted(directory: ObjectId, name: Name): boolean {
    return this.mounted?.(this.numbers.get(directory).identity, name) === true;
  }

  /** Number of objects with an id. */
  get objectCount(): number {
    return this.numbers.count;
  }

  /** Runs the synchronous part of a tree operation, then closes evicted descriptors. */
  protected operation<Result>(act: () => Result): Result {
    if (this.isClosed) throw staleError('this directory is no longer served');
    this.recentInodes.release();
    try {
      return withTreeErrors(act);
    } catch (error) {
      // Calls on the event loop reach only the cache, so they fail when the file system as a whole has.
      this.queue.noteError(error, 'change');
      throw error;
    } finally {
      this.closeEvicted();
    }
  }

  protected closeEvicted(): void {
    for (const descriptors of this.descriptors) descriptors.closeEvicted();
  }

  protected sweep(): void {
    for (const descriptors of this.descriptors) {
      descriptors.sweep();
      descriptors.closeEvicted();
    }
    this.recentInodes.release();
    this.locator.forgetRootPath();
    this.unsynced.sweep();
    this.background.sweep();
    this.numbers.journal.flush();
  }

  attributes(id: ObjectId): Attributes {
    return this.operation(() => {
      const object = this.numbers.get(id);
      this.stats.requireUnchanging(id, itself);
      const stat = this.statusOf(object);
      return attributesFrom(id, stat, object.times, this.aclOf(id, stat));
    });
  }

  private aclOf(id: ObjectId, stat: BigIntStats): ObjectAcl | undefined {
    const { acls } = this.limits;
    if (acls === undefined || stat.isSymbolicLink()) return undefined;
    return {
      permits: (user, rights) => acls.permits(stat, (act) => this.withDescriptor(id, 'read', act), user, rights),
      read: (kind) => acls.read(stat, (act) => this.withDescriptor(id, 'read', act), kind),
      withheld: () => this.withheldAtCreation.peek(id) ?? this.operation(() => this.withheld(acls, id)),
    };
  }

  private withheld(acls: DiskAcls, id: ObjectId): number {
    const { directory, stat } = this.find(this.numbers.get(id));
    return this.withheldBits.get(String(id), () =>
      this.jobs.using([directory], () => this.withDescriptor(id, 'read', (fd) => acls.withheld(fd, stat, directory))),
    );
  }

  /** Runs a job with an O_PATH descriptor for the object. */
  protected withDescriptor<Result>(id: ObjectId, kind: JobKind, job: (fd: number) => Promise<Result>): Promise<Result> {
    return this.operation(() => {
      const object = this.numbers.get(id);
      const isDirectory = object.kind === 'directory';
      const fd = isDirectory ? this.locator.directory(id) : this.locator.openPath(this.find(object));
      const result = this.jobs.run(kind, [fd], () => job(fd));
      if (!isDirectory) this.jobs.close(fd);
      return result;
    });
  }

  /** Looks at the disk once for each call. */
  protected statusOf(object: KnownObject): BigIntStats {
    const seen = this.locator.seen.ofCurrentCall;
    const stat =
      seen.get(object.id) ?? (object.kind === 'directory' ? this.statDirectory(object.id) : this.find(object).stat);
    seen.set(object.id, stat);
    return stat;
  }

  private statDirectory(id: ObjectId): BigIntStats {
    const fd = this.locator.directory(id);
    if (this.jobs.storage === 'indirect') this.stats.preload(id, fd, [itself]);
    return statOf(fd);
  }

  protected find(object: KnownObject): LocatedObject {
    return this.locator.find(object, this.files.writers.get(object.id) ?? this.files.readers.get(object.id));
  }

  lookup(directory: ObjectId, name: Name): ObjectId {
    return this.operation(() => {
      const fd = this.locator.directory(directory);
      checkName(name);
      if (this.isMounted(directory, name)) throw new TreeError('ACCES', `${name} is a mount point`);
      const stat = this.stats.stat(directory, fd, name);
      if (stat === undefined) throw new TreeError('NOENT');
      if (stat.dev !== this.locator.device)
        throw new TreeError('ACCES', `${name} is the mount point of another file system`);
      const { id } = this.identify(directory, fd, name, stat);
      this.locator.seen.ofCurrentCall.set(id, stat);
      return id;
    });
  }

  /** Returns the object for a directory entry, assigning an id if needed. `opened` is a descriptor of it. */
  protected identify(parent: ObjectId, directory: number, name: Name, stat: BigIntStats, opened?: number): KnownObject {
    const place = { parent, name };
    const known = this.locator.known(stat);
    if (known !== undefined && known.kind === kindOf(stat)) {
      this.numbers.addLocation(known, place, Number(stat.nlink));
      this.locator.lost.found(known.id);
      this.numbers.journal.syncBeforeReply(known.id, this.background.allowsReplies);
      return known;
    }
    if (known !== undefined) this.forgetObject(known);
    if (this.recentInodes.isRecent(stat.birthtimeNs)) this.pinRecent(directory, name, stat, opened);
    const added = this.numbers.add(identityOf(stat), kindOf(stat), place);
    this.background.takes();
    this.numbers.journal.syncBeforeReply(added.id, this.background.allowsReplies);
    return added;
  }

  private pinRecent(directory: number, name: Name, stat: BigIntStats, opened: number | undefined): void {
    const fd = opened ?? openPathAt(directory, name);
    try {
      if (fd !== opened && !this.locator.is({ identity: identityOf(stat) }, statOf(fd)))
        throw staleError(`${name} was replaced a moment ago`);
      this.recentInodes.pin(identityOf(stat), fd);
    } finally {
      if (fd !== opened) this.jobs.close(fd);
    }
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
    for (let next: number | undefined = cookie; next !== undefined;) {
      const { entries, more } = this.readEntryBatch(directory, next);
      yield* entries;
      next = more;
    }
  }

  private readEntryBatch(id: ObjectId, cookie: number): EntryBatch {
    return this.operation(() => {
      const { stats, locator } = this;
      stats.requireUnchanging(id, allEntries);
      const fd = locator.directory(id);
      const listing = this.listings.of(id, fd, statOf(fd), cookie > 2);
      return entryBatch(listing, cookie, {
        id,
        fd,
        stats,
        device: locator.device,
        isMounted: (name) => this.isMounted(id, name),
        identify: (name, stat) => {
          const found = this.identify(id, fd, name, stat).id;
          locator.seen.ofCurrentCall.set(found, stat);
          return found;
        },
      });
    });
  }

  /** Returns a directory's tag index. `rescan` rebuilds an index that proved stale. */
  tags(directory: ObjectId, how?: 'rescan'): TagIndex<true> {
    return this.operation(() => {
      this.stats.requireUnchanging(directory, allEntries);
      const fd = this.locator.directory(directory);
      const stat = statOf(fd);
      return how === 'rescan' ? this.tagged.scan(directory, fd, stat) : this.tagged.of(directory, fd, stat);
    });
  }

  /** Returns true if the directory has an entry of this name. */
  has(directory: ObjectId, name: Name): boolean {
    return this.operation(
      () => name.length <= nameMax && this.stats.stat(directory, this.locator.directory(directory), name) !== undefined,
    );
  }

  readlink(id: ObjectId): string {
    return this.operation(() => {
      const object = this.numbers.get(id);
      const { directory, place, stat } = this.find(object);
      if (object.kind !== 'symlink') throw new TreeError('INVAL', 'not a symlink');
      const path = fdPath(directory, place.name);
      // A long target is not in the inode. Errors are left to the blocking call, since the link may be renamed meanwhile.
      if (this.jobs.defersReads)
        this.targets.get(String(id), () =>
          this.jobs.run('read', [directory], () => Promise.allSettled([readlinkAsync(path)])),
        );
      const target = readlinkSync(path, 'latin1');
      const after = lstatAt(directory, place.name);
      if (after === undefined || !this.locator.is(object, after) || after.ctimeNs !== stat.ctimeNs)
        throw staleError(`object ${id} was replaced a moment ago`);
      return target;
    });
  }

  read(id: ObjectId, offset: number, target: Buffer): Eventually<number> {
    return this.operation(() => this.files.read(this.numbers.get(id), target, offset));
  }

  space(uid?: number): Space {
    const disk = this.diskSpace();
    return uid === undefined ? disk : (this.limits.quotas?.within(disk, uid) ?? disk);
  }

  private diskSpace(): Space {
    const { jobs, rootFd, limits } = this;
    return this.operation(() => {
      if (limits.freeSpace !== undefined || !jobs.defersReads) return limits.freeSpace?.space ?? spaceOf(rootFd);
      return this.spaces.get(itself, () =>
        jobs.run('read', [rootFd], () => statfsAsync(fdPath(rootFd))).then(spaceFrom),
      );
    });
  }

  /** With `async`, only a call without `ids` waits for the disk. The others wait until a killed server loses nothing. */
  stable(ids?: readonly ObjectId[]): Promise<void> {
    const { background, unsynced } = this;
    const { journal } = this.numbers;
    // `unsynced` has the objects that were changed before `async` was turned on.
    if (ids !== undefined && background.isOn)
      return allDone([...unsynced.syncs(ids), journal.written(ids), background.caughtUp()]);
    const journalSync = journal.stable(ids);
    return allDone([...unsynced.syncs(ids, journalSync), journalSync, background.stable()]);
  }

  /** The root's descriptor has been open since before all changes, so it reports each failed write. */
  private syncFileSystem(): Promise<void> {
    const { jobs, rootFd } = this;
    return jobs.run('sync', [rootFd], async () => {
      try {
        await syncFileSystem(rootFd);
      } catch (error) {
        jobs.queue.losses += 1;
        throw error;
      }
    });
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    clearInterval(this.sweepTimer);
    await this.limits.quotas?.close();
    await this.jobs.drained();
    try {
      // Closing repairs a journal whose sync has failed.
      await this.stable().finally(() => this.numbers.journal.close());
    } finally {
      for (const descriptors of this.descriptors) descriptors.close();
      this.unsynced.close();
      this.recentInodes.close();
      this.limits.acls?.close();
      this.jobs.close(this.rootFd);
      await this.jobs.drained();
    }
  }
}

/** Returns size and free space of the file system on which `fd` is open. */
export function spaceOf(fd: number): Space {
  return spaceFrom(statfsSync(fdPath(fd)));
}

function spaceFrom({ bsize, blocks, bavail, files, ffree }: StatsFs): Space {
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, totalObjects: files, freeObjects: ffree };
}
