// Changes objects in a directory of the server that is served as a tree. docs/decisions/disk-tree.md
// The calls that only read are in disk-reader.ts.
import { type BigIntStats, closeSync, constants, fstatSync, fsync, linkSync, openSync, renameSync, rmdirSync, unlinkSync } from 'node:fs';
import { promisify } from 'node:util';
import { writeFully } from '../open-files.ts';
import { objectBytes } from '../private/quota.ts';
import { type AttributeChange, type Name, type NewObject, type ObjectId, type Tree, TreeError } from '../tree.ts';
import { at, holding, look, reopen, stale } from './descriptors.ts';
import { DiskReader } from './disk-reader.ts';
import { applyChange, make } from './make.ts';
import { rootId } from './numbered-objects.ts';
import { allocatedOf, checkName, diskError, identityOf, inodeIn } from './object.ts';
import type { KnownObject } from './object-table.ts';
import { leastBytes } from './owner-usage.ts';

const toDisk = promisify(fsync);

export class DiskTree extends DiskReader implements Tree {
  write(id: ObjectId, offset: number, bytes: Buffer): void {
    this.operation(() => {
      if (!Number.isSafeInteger(offset + bytes.length)) throw new TreeError('FBIG');
      const object = this.numbers.get(id);
      const fd = this.files.forWriting(object);
      if (this.isOverlay) this.copiedUp(object, fd);
      this.take(fd, offset, bytes.length);
      this.counted(
        fd,
        (stat) => (replaces(stat, offset + bytes.length) ? 0 : bytes.length),
        () => writeFully(fd, bytes, offset),
      );
    });
  }

  /** Throws NOSPC if a write would touch the reserve. */
  private take(fd: number, offset: number, length: number): void {
    try {
      this.limits.freeSpace?.take(length);
    } catch (error) {
      if (!replaces(fstatSync(fd, { bigint: true }), offset + length)) throw error;
    }
  }

  /** Runs `act`, which changes the object behind `fd`, within its owner's quota. */
  private counted<Result>(fd: number, growth: (before: BigIntStats) => number, act: () => Result): Result {
    const { quotas } = this.limits;
    return quotas === undefined ? act() : quotas.changing(fd, growth, act);
  }

  create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): ObjectId {
    return this.operation(() => {
      const fd = this.reach.directory(directory);
      checkName(name);
      this.limits.freeSpace?.take(objectBytes);
      if (change.uid !== undefined) this.limits.quotas?.check(change.uid, leastBytes);
      const made = this.changeNames(directory, fd, { added: name }, () => make(fd, name, object, change, this.clock.now(), this.limits.acls));
      try {
        this.limits.quotas?.add(made.stat, 1);
        const known = this.identify(directory, fd, name, made.stat);
        this.numbers.setTimes(known, made.times);
        if (object.kind === 'file' || object.kind === 'directory') this.changed(known, made.fd);
        if (object.kind !== 'file') return known.id;
        this.files.writers.add(known.id, openSync(at(made.fd), constants.O_RDWR));
        return known.id;
      } finally {
        closeSync(made.fd);
      }
    });
  }

  change(id: ObjectId, change: AttributeChange): void {
    this.withDescriptor(id, (fd, object) => this.changeHeld(object, fd, change));
  }

  private changeHeld(object: KnownObject, fd: number, change: AttributeChange): void {
    const { kind } = object;
    const times = this.counted(
      fd,
      () => 0,
      () => applyChange(fd, kind, change, object.times),
    );
    const now = this.copiedUp(object, fd);
    if (change.atime !== undefined || change.mtime !== undefined) this.numbers.setTimes(now, times);
    this.changed(now, fd);
  }

  /** Notes that the attributes of the object behind `fd` have changed and must go to disk. */
  private changed({ id, kind }: KnownObject, fd: number): void {
    const canSync = kind === 'file' || kind === 'directory';
    this.unsynced.add(id, canSync ? () => reopen(fd, constants.O_RDONLY) : undefined);
  }

  /** Runs `act`, which changes names in a directory, and updates what is remembered of the directory. */
  private changeNames<Result>(id: ObjectId, fd: number, change: { readonly added?: Name; readonly removed?: Name }, act: () => Result): Result {
    const isCurrent = this.tagged.isCurrent(id, () => fstatSync(fd, { bigint: true }));
    this.changed(this.numbers.get(id), fd); // first, because it needs a descriptor: without one, the change would never be synced
    const result = act();
    if (isCurrent) this.tagged.changed(id, fstatSync(fd, { bigint: true }), change);
    this.copiedUp(this.numbers.get(id), fd);
    return result;
  }

  /**
   * Follows an object that a change has copied up. In an overlay file system, the first change of an object copies it and all directories above it to the
   * upper layer, where they have the same inode numbers but new times of creation.
   */
  private copiedUp(object: KnownObject, fd: number): KnownObject {
    if (!this.isOverlay) return object;
    const stat = fstatSync(fd, { bigint: true });
    if (this.reach.is(object, stat)) return object;
    if (inodeIn(object.identity) !== stat.ino.toString()) throw stale(`object ${object.id} was replaced a moment ago`);
    const now = this.numbers.becomes(object, identityOf(stat));
    const above = object.places[0]?.parent;
    if (above !== undefined && object.id !== rootId) this.copiedUp(this.numbers.get(above), this.reach.directory(above));
    return now;
  }

  link(id: ObjectId, directory: ObjectId, name: Name): void {
    this.operation(() => {
      const object = this.numbers.get(id);
      if (object.kind === 'directory') throw new TreeError('ISDIR');
      const from = this.find(object);
      const fd = this.reach.directory(directory);
      checkName(name);
      this.changeNames(directory, fd, { added: name }, () => linkSync(at(from.directory, from.place.name), at(fd, name)));
      holding(fd, name, (held, stat) => {
        const now = this.isOverlay ? this.copiedUp(object, held) : object;
        if (!this.reach.is(now, stat)) {
          unlinkSync(at(fd, name));
          throw stale(`object ${id} was replaced a moment ago`);
        }
        this.numbers.seen(now, { parent: directory, name }, Number(stat.nlink));
        if (now.kind === 'file') this.changed(now, held);
      });
    });
  }

  remove(directory: ObjectId, name: Name): void {
    this.operation(() => {
      const fd = this.reach.directory(directory);
      const stat = this.existing(fd, name);
      if (stat.isDirectory()) throw new TreeError('ISDIR');
      this.changeNames(directory, fd, { removed: name }, () => unlinkSync(at(fd, name)));
      this.lostName(directory, name, stat);
    });
  }

  removeDirectory(directory: ObjectId, name: Name): void {
    this.operation(() => {
      const fd = this.reach.directory(directory);
      const stat = this.existing(fd, name);
      if (!stat.isDirectory()) throw new TreeError('NOTDIR');
      this.changeNames(directory, fd, { removed: name }, () => removeEmpty(fd, name));
      this.lostName(directory, name, stat);
    });
  }

  private existing(directory: number, name: Name): BigIntStats {
    checkName(name);
    const stat = look(directory, name);
    if (stat === undefined) throw new TreeError('NOENT');
    return stat;
  }

  /** Notes that a name was removed. `stat` is that of its object from before. */
  private lostName(parent: ObjectId, name: Name, stat: BigIntStats): void {
    const wasLast = stat.nlink <= 1n || stat.isDirectory();
    if (wasLast) this.limits.quotas?.add(stat, -1);
    const object = stat.dev === this.reach.device ? this.reach.known(stat) : undefined;
    if (object === undefined) return;
    if (wasLast) this.gone(object);
    else this.numbers.left(object, { parent, name });
  }

  rename(from: ObjectId, name: Name, to: ObjectId, newName: Name): void {
    this.operation(() => {
      const source = this.reach.directory(from);
      const target = this.reach.directory(to);
      checkName(newName);
      const stat = this.existing(source, name);
      const replaced = look(target, newName);
      const isSame = replaced?.ino === stat.ino && replaced.dev === stat.dev;
      const act = () => renameReplacing(at(source, name), at(target, newName));
      const leaving = () => this.changeNames(from, source, isSame ? {} : { removed: name }, act);
      this.changeNames(to, target, isSame ? {} : { added: newName }, leaving);
      if (isSame) return; // both names belong to one object, and rename(2) then keeps both
      if (replaced !== undefined) this.lostName(to, newName, replaced);
      this.moved(from, name, to, newName, stat);
    });
  }

  private moved(from: ObjectId, name: Name, to: ObjectId, newName: Name, before: BigIntStats): void {
    const object = this.reach.known(before);
    if (object === undefined) return;
    this.numbers.left(object, { parent: from, name });
    const directory = this.reach.directory(to);
    holding(directory, newName, (fd, after) => {
      if (after.ino !== before.ino) return; // another program has already put another object there
      const now = this.isOverlay ? this.copiedUp(object, fd) : object;
      this.numbers.seen(now, { parent: to, name: newName }, Number(after.nlink));
    });
  }

  async commit(id: ObjectId): Promise<void> {
    const fd = this.operation(() => reopen(this.files.forReading(this.numbers.get(id)), constants.O_RDONLY));
    try {
      await toDisk(fd);
    } catch (error) {
      throw diskError(error);
    } finally {
      closeSync(fd);
    }
  }
}

/** Returns true if a write that ends at `end` only replaces bytes that are on the disk. Such a write needs no room, and is always allowed. */
function replaces(stat: BigIntStats, end: number): boolean {
  return end <= Number(stat.size) && allocatedOf(stat) === undefined;
}

function removeEmpty(directory: number, name: Name): void {
  try {
    rmdirSync(at(directory, name));
  } catch (error) {
    throw notEmpty(error);
  }
}

function renameReplacing(from: Buffer | string, to: Buffer | string): void {
  try {
    renameSync(from, to);
  } catch (error) {
    throw notEmpty(error);
  }
}

/** Converts an error of rmdir(2) or rename(2), which may use EEXIST for a directory that is not empty. */
function notEmpty(error: unknown): unknown {
  const told = diskError(error);
  return told instanceof TreeError && told.code === 'EXIST' ? new TreeError('NOTEMPTY', told.message, error) : told;
}
