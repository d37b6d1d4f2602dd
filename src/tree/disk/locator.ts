// Finds an object of a disk tree by its number, also after other programs have moved it.
import { type BigIntStats, closeSync, constants, fstatSync, openSync, readlinkSync } from 'node:fs';
import { systemCode } from '../../base/errors.ts';
import { type Name, type ObjectId, TreeError } from '../tree.ts';
import { at, Descriptors, holdDirectory, look, pathOnly, stale } from './descriptors.ts';
import { rootId } from './numbered-objects.ts';
import { type Identity, identityOf, kindOf, lowerIdentityOf, type Mounted, onDisk } from './object.ts';
import type { ObjectNumbers } from './object-numbers.ts';
import type { KnownObject, Place } from './object-table.ts';
import { type Components, search } from './search.ts';

/** An object, with the directory that contains it. The directory's descriptor is valid until the call of the tree ends. */
export interface LocatedObject {
  readonly object: KnownObject;
  readonly directory: number;
  readonly place: Place;
  readonly stat: BigIntStats;
}

/** Returns the object that was found under a name, and gives it a number if it has none. */
type Identify = (parent: ObjectId, directory: number, name: Name, stat: BigIntStats) => KnownObject;

/** Most directories that are kept open. A path with more directories is walked again each time. */
const directoriesMax = 256;

/** Most directories of one path. A longer path counts as a circle. */
const depthMax = 4096;

/** Most directory entries that searches may look at without a pause. */
const searchBudget = 20_000;
/** Directory entries by which this budget grows each second, so that searches for lost objects take a tenth of the time at most. */
const searchRefillPerSecond = 20_000;
/** Time after which an object that was not found is searched for again, in milliseconds. */
const searchAgain = 10_000;
/** Most objects that are remembered as not found. */
const lostMax = 10_000;

export class Locator {
  readonly root: number;
  /** Device number of the root's file system. Other file systems that are mounted in the tree do not belong to it. */
  readonly device: bigint;
  readonly directories = new Descriptors(directoriesMax);
  private readonly numbers: ObjectNumbers;
  private readonly now: () => number;
  private readonly identify: Identify;
  /** Objects that were not found, with the time until which they are not searched for again. */
  private readonly lost = new Map<ObjectId, number>();
  private allowance = searchBudget;
  private allowanceAt: number;

  private readonly isOverlay: boolean;
  private readonly mounted: Mounted | undefined;

  constructor(root: number, numbers: ObjectNumbers, now: () => number, identify: Identify, isOverlay: boolean, mounted?: Mounted) {
    this.isOverlay = isOverlay;
    this.mounted = mounted;
    this.root = root;
    this.identify = identify;
    this.device = fstatSync(root, { bigint: true }).dev;
    this.numbers = numbers;
    this.now = now;
    this.allowanceAt = now();
  }

  /** Returns true if `stat` belongs to the object, and not to another one that has its name or inode number now. */
  is(object: { readonly identity: Identity }, stat: BigIntStats): boolean {
    return stat.dev === this.device && (identityOf(stat) === object.identity || (this.isOverlay && lowerIdentityOf(stat) === object.identity));
  }

  /** Returns the object that `stat` belongs to, if it has a number. Another program may have copied the object up since it got that number. */
  known(stat: BigIntStats): KnownObject | undefined {
    return this.numbers.find(identityOf(stat)) ?? (this.isOverlay ? this.numbers.find(lowerIdentityOf(stat)) : undefined);
  }

  /**
   * Returns the present path of the object behind `fd`, from the root. Undefined if the object is outside of the tree or its name was removed; `tooDeep` if
   * the path is too long for the kernel.
   */
  path(fd: number): Components | 'tooDeep' | undefined {
    let path: string;
    let root: string;
    try {
      path = readlinkSync(at(fd), { encoding: 'latin1' });
      root = readlinkSync(at(this.root), { encoding: 'latin1' });
    } catch (error) {
      if (systemCode(error) === 'ENAMETOOLONG') return 'tooDeep';
      throw error;
    }
    if (path === root) return [];
    const prefix = root === '/' ? root : `${root}/`;
    if (!path.startsWith(prefix)) return undefined;
    if (path.endsWith(' (deleted)') && !isDirectoryThere(fd)) return undefined;
    return path.slice(prefix.length).split('/');
  }

  /** Returns true if the directory behind `fd` is in the tree. */
  private isInside(fd: number): boolean {
    const path = this.path(fd);
    return path === 'tooDeep' ? this.isBelowRoot(fd) : path !== undefined;
  }

  private isBelowRoot(start: number): boolean {
    const root = fstatSync(this.root, { bigint: true });
    let fd = openSync(at(start, '..'), pathFlags);
    try {
      for (let depth = 0; depth < depthMax; depth += 1) {
        const stat = fstatSync(fd, { bigint: true });
        if (stat.dev === root.dev && stat.ino === root.ino) return true;
        const above = openSync(at(fd, '..'), pathFlags);
        closeSync(fd);
        fd = above;
      }
      return false;
    } finally {
      closeSync(fd);
    }
  }

  /**
   * Returns a descriptor of a directory, which is valid until the call of the tree ends. Throws STALE if the directory is not in the tree any more, and
   * NOTDIR for another kind of object.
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
    if (onDisk(() => this.isInside(fd))) return fd;
    this.directories.forget(id);
    return undefined;
  }

  /** Opens the directories that lead to a directory, beginning below the last one that is open. */
  private descend(target: KnownObject): number {
    const chain: KnownObject[] = [];
    let fd: number | undefined;
    for (let object = target; fd === undefined; ) {
      if (chain.push(object) > depthMax) throw stale('the records of where directories are go round in a circle');
      const parent = object.places[0]?.parent;
      fd = parent === undefined || parent === rootId ? this.root : this.openDirectory(parent);
      if (fd === undefined && parent !== undefined) object = this.numbers.get(parent);
    }
    for (const object of chain.reverse()) fd = this.step(fd, object);
    return fd;
  }

  /** Opens a directory below another one; searches for it if it is not there any more. */
  private step(above: number, object: KnownObject): number {
    const name = object.places[0]?.name;
    const fd = (name === undefined ? undefined : this.holdIf(above, name, object)) ?? this.searchDirectory(object);
    this.directories.add(object.id, fd);
    return fd;
  }

  /** Opens the directory `object` if it is under this name. */
  private holdIf(above: number, name: Name, object: KnownObject): number | undefined {
    let fd: number;
    try {
      fd = holdDirectory(above, name);
    } catch (error) {
      if (['ENOENT', 'ENOTDIR', 'ELOOP', 'ESTALE'].includes(systemCode(error) ?? '')) return undefined;
      throw error;
    }
    if (this.is(object, fstatSync(fd, { bigint: true }))) return fd;
    closeSync(fd);
    return undefined;
  }

  private searchDirectory(object: KnownObject): number {
    const { directory, place } = this.search(object);
    const fd = this.holdIf(directory, place.name, object);
    if (fd === undefined) throw stale(`object ${object.id} moves about`);
    return fd;
  }

  /** Finds an object at one of its known places, else by its descriptor, else by searching. Throws STALE if it is not in the tree. */
  find(object: KnownObject, descriptor?: number): LocatedObject {
    for (const place of object.places) {
      const reached = this.tryPlace(object, place);
      if (reached !== undefined) return reached;
    }
    const path = descriptor === undefined ? undefined : onDisk(() => this.path(descriptor));
    return (Array.isArray(path) ? this.tryPath(object, path) : undefined) ?? this.search(object);
  }

  /** Returns the object if it is at this place. */
  private tryPlace(object: KnownObject, place: Place): LocatedObject | undefined {
    let directory: number;
    try {
      directory = this.directory(place.parent);
    } catch (error) {
      if (error instanceof TreeError && (error.code === 'STALE' || error.code === 'NOTDIR')) return undefined;
      throw error;
    }
    const stat = onDisk(() => look(directory, place.name));
    return stat !== undefined && this.is(object, stat) ? { object, directory, place, stat } : undefined;
  }

  /** Returns true if the object is at this place. */
  isAt(object: KnownObject, place: Place): boolean {
    return this.tryPlace(object, place) !== undefined;
  }

  /** Returns the object if it is at this path, and remembers the place. */
  private tryPath(object: KnownObject, path: Components): LocatedObject | undefined {
    const name = path.at(-1);
    if (name === undefined) return undefined;
    const parent = this.walk(path.slice(0, -1));
    const reached = parent === undefined ? undefined : this.tryPlace(object, { parent, name });
    if (reached !== undefined) this.numbers.seen(object, reached.place, Number(reached.stat.nlink));
    return reached;
  }

  /** Returns the id of the directory at a path from the root; undefined if there is none. */
  walk(path: Components): ObjectId | undefined {
    let id = rootId;
    for (const name of path) {
      const directory = this.directory(id);
      const stat = onDisk(() => look(directory, name));
      if (stat === undefined || stat.dev !== this.device || kindOf(stat) !== 'directory') return undefined;
      id = this.identify(id, directory, name, stat).id;
    }
    return id;
  }

  private search(object: KnownObject): LocatedObject {
    const now = this.now();
    if (now < (this.lost.get(object.id) ?? 0)) throw stale(`object ${object.id} was looked for a moment ago`);
    this.allowance = Math.min(searchBudget, this.allowance + (Math.max(now - this.allowanceAt, 0) * searchRefillPerSecond) / 1000);
    this.allowanceAt = now;
    const looksLike = (stat: BigIntStats) => this.is(object, stat);
    const { path, looked } = onDisk(() =>
      search({ root: this.root, device: this.device, kind: object.kind, looksLike, near: this.lastSeen(object), most: this.allowance, mounted: this.mounted }),
    );
    this.allowance -= looked;
    const reached = path === undefined ? undefined : this.tryPath(object, path);
    if (reached === undefined) {
      if (this.lost.size >= lostMax) this.lost.clear();
      this.lost.set(object.id, now + searchAgain);
      throw stale(`object ${object.id} is not where it was, nor anywhere near`);
    }
    this.lost.delete(object.id);
    return reached;
  }

  /** Returns the path of the directory in which an object was last seen, as far as it is known. */
  private lastSeen(object: KnownObject): Components {
    const path: Name[] = [];
    for (let at = object.places[0]?.parent; at !== undefined && at !== rootId && path.length < depthMax; ) {
      const place: Place | undefined = this.numbers.known(at)?.places[0];
      if (place !== undefined) path.unshift(place.name);
      at = place?.parent;
    }
    return path;
  }

  /** Notes that an object was seen, so that it may be searched for at once if it is lost again. */
  found(id: ObjectId): void {
    if (this.lost.size > 0) this.lost.delete(id);
  }
}

const pathFlags = pathOnly | constants.O_DIRECTORY;

/** Returns true if the directory behind `fd` exists. The kernel adds ` (deleted)` to the path of a removed one, but a name can also end so. */
function isDirectoryThere(fd: number): boolean {
  const stat = fstatSync(fd, { bigint: true });
  return stat.isDirectory() && stat.nlink > 0n;
}
