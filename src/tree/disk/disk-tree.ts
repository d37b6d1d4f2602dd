// Write operations of a tree backed by a server directory (docs/decisions/disk-tree.md). Read operations are in
// disk-reader.ts.
import {
  type BigIntStats,
  closeSync,
  constants,
  fstatSync,
  fsync,
  linkSync,
  openSync,
  renameSync,
  rmdirSync,
  unlinkSync,
} from 'node:fs';
import { promisify } from 'node:util';
import { writeFully } from '../open-files.ts';
import { objectBytes } from '../private/quota.ts';
import { type AttributeChange, type Name, type NewObject, type ObjectId, type Tree, TreeError } from '../tree.ts';
import { applyChange, createOnDisk } from './create-object.ts';
import { fdPath, lstatAt, reopen, staleError, withPathFd } from './descriptors.ts';
import { DiskReader } from './disk-reader.ts';
import { rootId } from './numbered-objects.ts';
import { allocatedOf, checkName, diskError, identityOf, inodeIn } from './object.ts';
import type { KnownObject } from './object-table.ts';
import { minChargedBytes } from './owner-usage.ts';

const fsyncAsync = promisify(fsync);

export class DiskTree extends DiskReader implements Tree {
  write(id: ObjectId, offset: number, bytes: Buffer): void {
    this.operation(() => {
      if (!Number.isSafeInteger(offset + bytes.length)) throw new TreeError('FBIG');
      const object = this.numbers.get(id);
      const fd = this.files.forWriting(object);
      if (this.isOverlay) this.followCopyUp(object, fd);
      this.reserveSpace(fd, offset, bytes.length);
      this.withQuota(
        fd,
        (stat) => (isOverwrite(stat, offset + bytes.length) ? 0 : bytes.length),
        () => writeFully(fd, bytes, offset),
      );
    });
  }

  /** Throws NOSPC if a write would use reserved space. */
  private reserveSpace(fd: number, offset: number, length: number): void {
    try {
      this.limits.freeSpace?.take(length);
    } catch (error) {
      if (!isOverwrite(fstatSync(fd, { bigint: true }), offset + length)) throw error;
    }
  }

  /** Accounts for files that a program on the server has added. */
  charge(uid: number, bytes: number): void {
    this.limits.quotas?.charge(uid, bytes);
  }

  /** Runs `act`, charging the file's growth to its owner's quota. */
  private withQuota<Result>(fd: number, growth: (before: BigIntStats) => number, act: () => Result): Result {
    const { quotas } = this.limits;
    return quotas === undefined ? act() : quotas.changing(fd, growth, act);
  }

  create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): ObjectId {
    return this.operation(() => {
      const fd = this.locator.directory(directory);
      checkName(name);
      this.limits.freeSpace?.take(objectBytes);
      if (change.uid !== undefined) this.limits.quotas?.check(change.uid, minChargedBytes);
      const created = this.modifyDirectory(directory, fd, { added: name }, () =>
        createOnDisk(fd, name, object, change, this.clock.now(), this.limits.acls),
      );
      try {
        this.limits.quotas?.add(created.stat, 1);
        const known = this.identify(directory, fd, name, created.stat);
        this.numbers.setTimes(known, created.times);
        if (object.kind === 'file' || object.kind === 'directory') this.markDirty(known, created.fd);
        if (object.kind !== 'file') return known.id;
        this.files.writers.add(known.id, openSync(fdPath(created.fd), constants.O_RDWR));
        return known.id;
      } finally {
        closeSync(created.fd);
      }
    });
  }

  change(id: ObjectId, change: AttributeChange): void {
    this.withDescriptor(id, (fd, object) => this.changeByFd(object, fd, change));
  }

  private changeByFd(object: KnownObject, fd: number, change: AttributeChange): void {
    const { kind } = object;
    const times = this.withQuota(
      fd,
      () => 0,
      () => applyChange(fd, kind, change, object.times),
    );
    const now = this.followCopyUp(object, fd);
    if (change.atime !== undefined || change.mtime !== undefined) this.numbers.setTimes(now, times);
    this.markDirty(now, fd);
  }

  /** Queues the object's metadata for the next sync. */
  private markDirty({ id, kind }: KnownObject, fd: number): void {
    const canSync = kind === 'file' || kind === 'directory';
    this.unsynced.add(id, canSync ? () => reopen(fd, constants.O_RDONLY) : undefined);
  }

  /** Runs `act` and updates the directory's cached state. */
  private modifyDirectory<Result>(
    id: ObjectId,
    fd: number,
    change: { readonly added?: Name; readonly removed?: Name },
    act: () => Result,
  ): Result {
    const isCurrent = this.tagged.isCurrent(id, () => fstatSync(fd, { bigint: true }));
    // First, since running out of descriptors afterwards would leave the change unsynced.
    this.markDirty(this.numbers.get(id), fd);
    const result = act();
    if (isCurrent) this.tagged.changed(id, fstatSync(fd, { bigint: true }), change);
    this.followCopyUp(this.numbers.get(id), fd);
    return result;
  }

  /**
   * On overlayfs, the first change copies an object and its ancestors to the upper layer. They keep their inode numbers
   * but get new birth times, and so new identities.
   */
  private followCopyUp(object: KnownObject, fd: number): KnownObject {
    if (!this.isOverlay) return object;
    const stat = fstatSync(fd, { bigint: true });
    if (this.locator.is(object, stat)) return object;
    if (inodeIn(object.identity) !== stat.ino.toString())
      throw staleError(`object ${object.id} was replaced a moment ago`);
    const now = this.numbers.changeIdentity(object, identityOf(stat));
    const above = object.places[0]?.parent;
    if (above !== undefined && object.id !== rootId)
      this.followCopyUp(this.numbers.get(above), this.locator.directory(above));
    return now;
  }

  link(id: ObjectId, directory: ObjectId, name: Name): void {
    this.operation(() => {
      const object = this.numbers.get(id);
      if (object.kind === 'directory') throw new TreeError('ISDIR');
      const from = this.find(object);
      const fd = this.locator.directory(directory);
      checkName(name);
      this.modifyDirectory(directory, fd, { added: name }, () =>
        linkSync(fdPath(from.directory, from.place.name), fdPath(fd, name)),
      );
      withPathFd(fd, name, (held, stat) => {
        const now = this.isOverlay ? this.followCopyUp(object, held) : object;
        if (!this.locator.is(now, stat)) {
          unlinkSync(fdPath(fd, name));
          throw staleError(`object ${id} was replaced a moment ago`);
        }
        this.numbers.addLocation(now, { parent: directory, name }, Number(stat.nlink));
        if (now.kind === 'file') this.markDirty(now, held);
      });
    });
  }

  remove(directory: ObjectId, name: Name): void {
    this.operation(() => {
      const fd = this.locator.directory(directory);
      const stat = this.existing(fd, name);
      if (stat.isDirectory()) throw new TreeError('ISDIR');
      this.modifyDirectory(directory, fd, { removed: name }, () => unlinkSync(fdPath(fd, name)));
      this.onUnlinked(directory, name, stat);
    });
  }

  removeDirectory(directory: ObjectId, name: Name): void {
    this.operation(() => {
      const fd = this.locator.directory(directory);
      const stat = this.existing(fd, name);
      if (!stat.isDirectory()) throw new TreeError('NOTDIR');
      this.modifyDirectory(directory, fd, { removed: name }, () => removeEmpty(fd, name));
      this.onUnlinked(directory, name, stat);
    });
  }

  private existing(directory: number, name: Name): BigIntStats {
    checkName(name);
    const stat = lstatAt(directory, name);
    if (stat === undefined) throw new TreeError('NOENT');
    return stat;
  }

  /** `stat` is from before the unlink. */
  private onUnlinked(parent: ObjectId, name: Name, stat: BigIntStats): void {
    const wasLast = stat.nlink <= 1n || stat.isDirectory();
    if (wasLast) this.limits.quotas?.add(stat, -1);
    const object = stat.dev === this.locator.device ? this.locator.known(stat) : undefined;
    if (object === undefined) return;
    if (wasLast) this.forgetObject(object);
    else this.numbers.removeLocation(object, { parent, name });
  }

  rename(from: ObjectId, name: Name, to: ObjectId, newName: Name): void {
    this.operation(() => {
      const source = this.locator.directory(from);
      const target = this.locator.directory(to);
      checkName(newName);
      const stat = this.existing(source, name);
      const replaced = lstatAt(target, newName);
      const isSame = replaced?.ino === stat.ino && replaced.dev === stat.dev;
      const act = () => renameReplacing(fdPath(source, name), fdPath(target, newName));
      const leaving = () => this.modifyDirectory(from, source, isSame ? {} : { removed: name }, act);
      this.modifyDirectory(to, target, isSame ? {} : { added: newName }, leaving);
      if (isSame) return; // rename(2) between hard links of one file does nothing
      if (replaced !== undefined) this.onUnlinked(to, newName, replaced);
      this.onRenamed(from, name, to, newName, stat);
    });
  }

  private onRenamed(from: ObjectId, name: Name, to: ObjectId, newName: Name, before: BigIntStats): void {
    const object = this.locator.known(before);
    if (object === undefined) return;
    this.numbers.removeLocation(object, { parent: from, name });
    const directory = this.locator.directory(to);
    withPathFd(directory, newName, (fd, after) => {
      if (after.ino !== before.ino) return; // already replaced by another process
      const now = this.isOverlay ? this.followCopyUp(object, fd) : object;
      this.numbers.addLocation(now, { parent: to, name: newName }, Number(after.nlink));
    });
  }

  async commit(id: ObjectId): Promise<void> {
    const fd = this.operation(() => reopen(this.files.forReading(this.numbers.get(id)), constants.O_RDONLY));
    try {
      await fsyncAsync(fd);
    } catch (error) {
      throw diskError(error);
    } finally {
      closeSync(fd);
    }
  }
}

/** Overwriting allocated bytes needs no free space, so it is always allowed. */
function isOverwrite(stat: BigIntStats, end: number): boolean {
  return end <= Number(stat.size) && allocatedOf(stat) === undefined;
}

function removeEmpty(directory: number, name: Name): void {
  try {
    rmdirSync(fdPath(directory, name));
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
  const treeError = diskError(error);
  return treeError instanceof TreeError && treeError.code === 'EXIST'
    ? new TreeError('NOTEMPTY', treeError.message, error)
    : treeError;
}
