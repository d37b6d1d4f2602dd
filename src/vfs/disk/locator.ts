// Locates a disk tree object by id, even after another process has moved it.
//
// An NFS file handle has only an object's id, while system calls need a directory and a name. For each id,
// object-numbers.ts remembers two things:
// - the identity: inode number and birth time, which stay the same when the object is renamed;
// - the places: pairs of a parent's id and a name, under which the object was last seen.
//
// Programs on the server may rename or replace anything at any time. So a place is only a hint, and counts only if
// lstat(2) finds the object's identity there. `find` tries three ways, the cheapest first:
//
//   1. each recorded place          the usual case
//   2. the path of a descriptor     if the file is open, /proc/self/fd tells where it is now
//   3. a search (search.ts)         outward from the last known directory, within the budget of lost-objects.ts
//
// The last two record the new place. If all fail, the handle is stale.
//
// A place's parent is found in the same way. `directory` goes up the recorded places to the nearest directory that is
// open, and then down again, one name at a time and without following symlinks. Directories stay open in a small cache.
// An open directory may have been moved out of the tree, so each attempt of a call checks its path once, and notes that
// in `seen`.
//
// Within a call, any method that looks at a name can throw `NotReady` (entry-stats.ts). The next attempt then starts
// from the top, and gets further because that name is cached.

import { type BigIntStats, closeSync, constants, openSync, readlinkSync } from 'node:fs';
import { CallCache } from '../../base/disk/waiting-call.ts';
import { hasCode, systemCode } from '../../base/errors.ts';
import { type Name, type ObjectId, TreeError } from '../tree.ts';
import { DescriptorCache, fdPath, O_PATH, openDirectoryAt, openPathAt, staleError, statOf } from './descriptors.ts';
import type { DiskJobs } from './disk-jobs.ts';
import type { EntryStats } from './entry-stats.ts';
import { LostObjects } from './lost-objects.ts';
import { rootId } from './numbered-objects.ts';
import { type Identity, type IsMountPoint, identityOf, kindOf, lowerIdentityOf, withTreeErrors } from './object.ts';
import type { ObjectNumbers } from './object-numbers.ts';
import type { EntryLocation, KnownObject } from './object-table.ts';
import type { Components } from './search.ts';

/** The `directory` descriptor is valid until the tree operation ends. */
export interface LocatedObject {
  readonly object: KnownObject;
  readonly directory: number;
  readonly place: EntryLocation;
  readonly stat: BigIntStats;
}

/** Returns the object for a directory entry, assigning an id if needed. */
type Identify = (parent: ObjectId, directory: number, name: Name, stat: BigIntStats) => KnownObject;

/** The most directories that stay open. Deeper paths are walked again each time. */
const maxOpenDirectories = 256;

/** A deeper path is treated as a cycle. */
const maxDepth = 4096;

interface LocatorOptions {
  readonly root: number;
  readonly numbers: ObjectNumbers;
  readonly jobs: DiskJobs;
  readonly stats: EntryStats;
  readonly now: () => number;
  readonly identify: Identify;
  readonly isOverlay: boolean;
  /** O_PATH or O_RDONLY. */
  readonly directoryAccess: number;
  readonly mounted: IsMountPoint | undefined;
}

export class Locator {
  readonly root: number;
  /** The root's device. File systems mounted below it are not part of the tree. */
  readonly device: bigint;
  readonly directories: DescriptorCache;
  readonly lost: LostObjects;
  /** The objects that a call has found to be in the tree, with their status unless that has changed since. */
  readonly seen = new CallCache<BigIntStats | undefined>();
  private readonly directoryAccess: number;
  private readonly numbers: ObjectNumbers;
  private readonly stats: EntryStats;
  private readonly identify: Identify;
  private rootPath: string | undefined;
  private readonly isOverlay: boolean;
  private readonly mounted: IsMountPoint | undefined;

  constructor({ root, numbers, jobs, stats, now, identify, isOverlay, directoryAccess, mounted }: LocatorOptions) {
    this.directoryAccess = directoryAccess;
    this.isOverlay = isOverlay;
    this.mounted = mounted;
    this.root = root;
    this.identify = identify;
    this.device = statOf(root).dev;
    this.numbers = numbers;
    this.stats = stats;
    this.directories = new DescriptorCache(maxOpenDirectories, (fd) => jobs.close(fd));
    this.lost = new LostObjects(jobs, now);
  }

  /** Whether `stat` is this object, rather than one that reused its name or inode number. */
  is(object: { readonly identity: Identity }, stat: BigIntStats): boolean {
    return (
      stat.dev === this.device &&
      (identityOf(stat) === object.identity || (this.isOverlay && lowerIdentityOf(stat) === object.identity))
    );
  }

  /** Returns the known object for `stat`, even after a copy-up by another process. */
  known(stat: BigIntStats): KnownObject | undefined {
    return (
      this.numbers.find(identityOf(stat)) ?? (this.isOverlay ? this.numbers.find(lowerIdentityOf(stat)) : undefined)
    );
  }

  /**
   * Returns the current path of `fd` relative to the root: undefined if unlinked or outside the tree, `tooDeep` on
   * ENAMETOOLONG.
   */
  path(fd: number): Components | 'tooDeep' | undefined {
    let path: string;
    try {
      path = readlinkSync(fdPath(fd), { encoding: 'latin1' });
      if (this.rootPath === undefined || !path.startsWith(`${this.rootPath}/`))
        this.rootPath = readlinkSync(fdPath(this.root), 'latin1');
    } catch (error) {
      if (systemCode(error) === 'ENAMETOOLONG') return 'tooDeep';
      throw error;
    }
    const root = this.rootPath;
    if (path === root) return [];
    const prefix = root === '/' ? root : `${root}/`;
    if (!path.startsWith(prefix)) return undefined;
    if (path.endsWith(' (deleted)') && !directoryExists(fd)) return undefined;
    return path.slice(prefix.length).split('/');
  }

  /** Call regularly: another directory may have taken the place of a root that was moved. */
  forgetRootPath(): void {
    this.rootPath = undefined;
  }

  /** Returns true if the directory behind `fd` is in the tree. */
  private isInside(fd: number): boolean {
    const path = this.path(fd);
    return path === 'tooDeep' ? this.isBelowRoot(fd) : path !== undefined;
  }

  private isBelowRoot(start: number): boolean {
    const root = statOf(this.root);
    let fd = openSync(fdPath(start, '..'), pathFlags);
    try {
      for (let depth = 0; depth < maxDepth; depth += 1) {
        const stat = statOf(fd);
        if (stat.dev === root.dev && stat.ino === root.ino) return true;
        const above = openSync(fdPath(fd, '..'), pathFlags);
        closeSync(fd);
        fd = above;
      }
      return false;
    } finally {
      closeSync(fd);
    }
  }

  /**
   * Returns a descriptor valid until the tree operation ends. Throws STALE if the directory has left the tree, or
   * NOTDIR.
   */
  directory(id: ObjectId): number {
    if (id === rootId) return this.root;
    const open = this.openDirectory(id);
    if (open !== undefined) return open;
    const object = this.numbers.get(id);
    if (object.kind !== 'directory') {
      this.find(object);
      throw new TreeError('NOTDIR');
    }
    return this.descend(object);
  }

  /** Returns the directory's descriptor if it is open and the directory is still in the tree. */
  private openDirectory(id: ObjectId): number | undefined {
    const fd = this.directories.get(id);
    if (fd === undefined) return undefined;
    const seen = this.seen.ofCurrentCall;
    if (seen.has(id)) return fd;
    if (withTreeErrors(() => this.isInside(fd))) {
      seen.set(id, undefined);
      return fd;
    }
    this.directories.forget(id);
    return undefined;
  }

  /** Opens each directory from the nearest open ancestor down to `target`. */
  private descend(target: KnownObject): number {
    const chain: KnownObject[] = [];
    let fd: number | undefined;
    for (let object = target; fd === undefined;) {
      if (chain.push(object) > maxDepth) throw staleError('the recorded directory locations form a cycle');
      const parent = object.places[0]?.parent;
      fd = parent === undefined || parent === rootId ? this.root : this.openDirectory(parent);
      if (fd === undefined && parent !== undefined) object = this.numbers.get(parent);
    }
    for (const object of chain.reverse()) fd = this.openChild(fd, object);
    return fd;
  }

  /** Falls back to a search if the directory has moved. */
  private openChild(above: number, object: KnownObject): number {
    const [place] = object.places;
    const fd = (place && this.openIfSame(above, place, object)) ?? this.searchDirectory(object);
    this.directories.add(object.id, fd);
    return fd;
  }

  /** Opens `name` if it still refers to the directory `object`. */
  private openIfSame(above: number, { parent, name }: EntryLocation, object: KnownObject): number | undefined {
    let fd: number;
    try {
      this.stats.stat(parent, above, name);
      fd = openDirectoryAt(above, name, this.directoryAccess);
    } catch (error) {
      if (hasCode(error, ['ENOENT', 'ENOTDIR', 'ELOOP', 'ESTALE', 'STALE'])) return undefined;
      throw error;
    }
    if (this.is(object, statOf(fd))) return fd;
    closeSync(fd);
    return undefined;
  }

  private searchDirectory(object: KnownObject): number {
    const { directory, place } = this.search(object);
    const fd = this.openIfSame(directory, place, object);
    if (fd === undefined) throw staleError(`object ${object.id} is being moved`);
    return fd;
  }

  /**
   * Tries the known locations, then the descriptor's path, then a search. Throws STALE if the object is not in the
   * tree.
   */
  find(object: KnownObject, descriptor?: number): LocatedObject {
    for (const place of object.places) {
      const located = this.tryLocation(object, place);
      if (located !== undefined) return located;
    }
    const path = descriptor === undefined ? undefined : withTreeErrors(() => this.path(descriptor));
    return (Array.isArray(path) ? this.tryPath(object, path) : undefined) ?? this.search(object);
  }

  /** Opens a non-directory with O_PATH. The caller closes the descriptor. */
  openPath({ object, directory, place }: LocatedObject): number {
    const fd = openPathAt(directory, place.name);
    try {
      if (!this.is(object, statOf(fd))) throw staleError(`object ${object.id} was replaced a moment ago`);
      return fd;
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }

  private tryLocation(object: KnownObject, place: EntryLocation): LocatedObject | undefined {
    let directory: number;
    try {
      directory = this.directory(place.parent);
    } catch (error) {
      if (error instanceof TreeError && (error.code === 'STALE' || error.code === 'NOTDIR')) return undefined;
      throw error;
    }
    const stat = withTreeErrors(() => this.stats.stat(place.parent, directory, place.name));
    return stat !== undefined && this.is(object, stat) ? { object, directory, place, stat } : undefined;
  }

  isAt(object: KnownObject, place: EntryLocation): boolean {
    return this.tryLocation(object, place) !== undefined;
  }

  /** Records the new location if the object is at `path`. */
  private tryPath(object: KnownObject, path: Components): LocatedObject | undefined {
    const name = path.at(-1);
    if (name === undefined) return undefined;
    const parent = this.walk(path.slice(0, -1));
    const located = parent === undefined ? undefined : this.tryLocation(object, { parent, name });
    if (located !== undefined) this.numbers.addLocation(object, located.place, Number(located.stat.nlink));
    return located;
  }

  /** Returns the id of the directory at a path from the root; undefined if there is none. */
  walk(path: Components): ObjectId | undefined {
    let id = rootId;
    for (const name of path) {
      const directory = this.directory(id);
      const stat = withTreeErrors(() => this.stats.stat(id, directory, name));
      if (stat === undefined || stat.dev !== this.device || kindOf(stat) !== 'directory') return undefined;
      id = this.identify(id, directory, name, stat).id;
    }
    return id;
  }

  private search(object: KnownObject): LocatedObject {
    const { root, device, mounted } = this;
    const looksLike = (stat: BigIntStats) => this.is(object, stat);
    const path = this.lost.search(object.id, {
      root,
      device,
      kind: object.kind,
      looksLike,
      near: this.lastSeen(object),
      mounted,
    });
    const located = path === undefined ? undefined : this.tryPath(object, path);
    if (located === undefined) {
      this.lost.missed(object.id);
      throw staleError(`object ${object.id} is not where it was, nor anywhere near`);
    }
    this.lost.found(object.id);
    return located;
  }

  /** Returns as much as is known of the path of the directory where the object was last seen. */
  lastSeen(object: KnownObject): Components {
    const path: Name[] = [];
    for (let at = object.places[0]?.parent; at !== undefined && at !== rootId && path.length < maxDepth;) {
      const place: EntryLocation | undefined = this.numbers.known(at)?.places[0];
      if (place !== undefined) path.unshift(place.name);
      at = place?.parent;
    }
    return path;
  }
}

const pathFlags = O_PATH | constants.O_DIRECTORY;

/** The kernel appends ` (deleted)` to a removed directory's path, but a real name can end that way too. */
function directoryExists(fd: number): boolean {
  const stat = statOf(fd);
  return stat.isDirectory() && stat.nlink > 0n;
}
