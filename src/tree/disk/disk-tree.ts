// Write operations of a tree backed by a server directory (docs/decisions/disk-tree.md). Read operations are in
// disk-reader.ts.

import { type BigIntStats, constants, fstatSync } from 'node:fs';
import {
  fsyncAsync,
  linkAsync,
  renameAsync,
  rmdirAsync,
  unlinkAsync,
  writeFullyAsync,
} from '../../base/disk/async-fs.ts';
import { ioError } from '../open-files.ts';
import { objectBytes } from '../private/quota.ts';
import { type AttributeChange, type Name, type NewObject, type ObjectId, type Tree, TreeError } from '../tree.ts';
import { applyChange, createOnDisk } from './create-object.ts';
import { fdPath, openPathAt, staleError, withPathFd } from './descriptors.ts';
import { DiskReader } from './disk-reader.ts';
import { itself } from './entry-stats.ts';
import type { LocatedObject } from './locator.ts';
import { rootId } from './numbered-objects.ts';
import { allocatedOf, checkName, diskError, identityOf, inodeIn } from './object.ts';
import type { EntryLocation, KnownObject } from './object-table.ts';
import { minChargedBytes } from './owner-usage.ts';

/** A directory entry, with a descriptor of its directory. */
interface OpenEntry extends EntryLocation {
  readonly fd: number;
}

/** Each change first finds its objects, which may throw `NotReady`, and then runs as one job of the disk. */
export class DiskTree extends DiskReader implements Tree {
  async write(id: ObjectId, offset: number, bytes: Buffer): Promise<void> {
    if (!Number.isSafeInteger(offset + bytes.length)) throw new TreeError('FBIG');
    const object = this.numbers.get(id);
    const job = (fd: number) => {
      this.followCopyUp(object, fd);
      this.reserveSpace(fd, offset, bytes.length);
      return this.withQuota(
        fd,
        (stat) => (isOverwrite(stat, offset + bytes.length) ? 0 : bytes.length),
        () => this.unsynced.writing(object, fd, () => writeFullyAsync(fd, bytes, offset)),
      );
    };
    await this.changing([], () => this.operation(() => this.files.use(object, 'change', job)));
  }

  /** Hides entries during a change. On overlayfs it hides all, since a copy-up changes the identity of ancestors. */
  private changing<Result>(entries: readonly EntryLocation[], start: () => Promise<Result>): Promise<Result> {
    if (!this.isOverlay) return this.stats.hideDuring(entries, start());
    return this.stats.hideAllDuring(start);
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
  private withQuota<Result>(
    fd: number,
    growth: (before: BigIntStats) => number,
    act: () => Promise<Result>,
  ): Promise<Result> {
    const { quotas } = this.limits;
    return quotas === undefined ? act() : quotas.changing(fd, growth, act);
  }

  async create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): Promise<ObjectId> {
    return await this.operation(() => {
      const entry = this.openEntry(directory, name);
      this.limits.freeSpace?.take(objectBytes);
      return this.changeEntries([entry], () => this.createNow(entry, object, change));
    });
  }

  private async createNow(entry: OpenEntry, object: NewObject, change: AttributeChange): Promise<ObjectId> {
    const { parent, fd, name } = entry;
    const { quotas, acls } = this.limits;
    const release = change.uid === undefined ? undefined : quotas?.reserve(change.uid, minChargedBytes);
    const created = await this.modifyDirectory(entry, { added: name }, async () => {
      const made = await createOnDisk(fd, name, object, change, this.clock.now(), acls);
      quotas?.add(made.stat, 1);
      return made;
    }).finally(release);
    try {
      const known = this.identify(parent, fd, name, created.stat);
      this.numbers.setTimes(known, created.times);
      if (object.kind === 'file' || object.kind === 'directory')
        await this.unsynced.changing(known, created.fd, () => {});
      if (object.kind === 'file') this.files.writers.add(known.id, created.fd);
      else this.jobs.close(created.fd);
      return known.id;
    } catch (error) {
      this.jobs.close(created.fd);
      throw error;
    }
  }

  async change(id: ObjectId, change: AttributeChange): Promise<void> {
    const object = this.numbers.get(id);
    const apply = async (fd: number) => {
      const times = await this.withQuota(
        fd,
        () => 0,
        () => applyChange(fd, object.kind, change, object.times),
      );
      const now = this.followCopyUp(object, fd);
      if (change.atime !== undefined || change.mtime !== undefined) this.numbers.setTimes(now, times);
    };
    await this.changing([{ parent: id, name: itself }], () =>
      this.withDescriptor(id, 'change', (fd) => this.unsynced.changing(object, fd, () => apply(fd))),
    );
  }

  private openEntry(parent: ObjectId, name: Name): OpenEntry {
    const fd = this.locator.directory(parent);
    checkName(name);
    return { parent, fd, name };
  }

  private changeEntries<Result>(entries: readonly OpenEntry[], job: () => Promise<Result>): Promise<Result> {
    const fds = entries.map(({ fd }) => fd);
    return this.changing(entries, () => this.jobs.run('change', fds, job));
  }

  /** Runs `act` and updates the cached state of the entry's directory. */
  private async modifyDirectory<Result>(
    { parent, fd }: OpenEntry,
    change: { readonly added?: Name; readonly removed?: Name },
    act: () => Promise<Result>,
  ): Promise<Result> {
    const isCurrent = this.tagged.isCurrent(parent, () => fstatSync(fd, { bigint: true }));
    const result = await this.unsynced.changing(this.numbers.get(parent), fd, act);
    if (isCurrent) this.tagged.changed(parent, fstatSync(fd, { bigint: true }), change);
    if (change.removed !== undefined) this.stats.forget(parent, change.removed);
    if (this.isOverlay) this.followCopyUp(this.numbers.get(parent), fd);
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

  async link(id: ObjectId, directory: ObjectId, name: Name): Promise<void> {
    await this.operation(() => {
      const object = this.numbers.get(id);
      if (object.kind === 'directory') throw new TreeError('ISDIR');
      const from = this.find(object);
      const entry = this.openEntry(directory, name);
      const fd = this.locator.openPath(from);
      const link = () => this.linkNow(from, entry);
      // A file is opened first, since a lease must not fail a call that has made its link.
      const job = object.kind === 'file' ? () => this.unsynced.changing(object, fd, link) : link;
      try {
        const linked = this.changeEntries([entry], job);
        return this.jobs.using([from.directory, fd], () => linked);
      } finally {
        this.jobs.close(fd);
      }
    });
  }

  private async linkNow({ object, directory, place }: LocatedObject, entry: OpenEntry): Promise<void> {
    const { parent, fd, name } = entry;
    await this.modifyDirectory(entry, { added: name }, () =>
      linkAsync(fdPath(directory, place.name), fdPath(fd, name)),
    );
    const held = openPathAt(fd, name);
    try {
      const now = this.followCopyUp(this.numbers.get(object.id), held);
      const stat = fstatSync(held, { bigint: true });
      if (!this.locator.is(now, stat)) {
        await unlinkAsync(fdPath(fd, name));
        throw staleError(`object ${object.id} was replaced a moment ago`);
      }
      this.numbers.addLocation(now, { parent, name }, Number(stat.nlink));
    } finally {
      this.jobs.close(held);
    }
  }

  remove(directory: ObjectId, name: Name): Promise<void> {
    return this.unlink(directory, name, false);
  }

  removeDirectory(directory: ObjectId, name: Name): Promise<void> {
    return this.unlink(directory, name, true);
  }

  private async unlink(directory: ObjectId, name: Name, isDirectory: boolean): Promise<void> {
    const { freed } = await this.operation(() => {
      const entry = this.openEntry(directory, name);
      const stat = this.existing(entry);
      if (stat.isDirectory() !== isDirectory) throw new TreeError(isDirectory ? 'NOTDIR' : 'ISDIR');
      const path = fdPath(entry.fd, name);
      return this.changeEntries([entry], async () => {
        await this.modifyDirectory(entry, { removed: name }, () =>
          isDirectory ? rmdirAsync(path).catch(throwNotEmpty) : unlinkAsync(path),
        );
        return { freed: this.jobs.closing(() => this.onUnlinked(directory, name, stat)) };
      });
    });
    // The file's space is free only when its descriptors are closed, and the next call may need it.
    await freed;
  }

  private existing({ parent, fd, name }: OpenEntry): BigIntStats {
    const stat = this.stats.stat(parent, fd, name);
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
    this.closeEvicted();
  }

  async rename(from: ObjectId, name: Name, to: ObjectId, newName: Name): Promise<void> {
    const renamed = await this.operation(() => {
      const [source, target] = [this.openEntry(from, name), this.openEntry(to, newName)];
      const stat = this.existing(source);
      const replaced = this.stats.stat(to, target.fd, newName);
      // rename(2) between hard links of one file does nothing.
      if (replaced?.ino === stat.ino && replaced.dev === stat.dev) return undefined;
      const act = () => renameAsync(fdPath(source.fd, name), fdPath(target.fd, newName)).catch(throwNotEmpty);
      return this.changeEntries([source, target], async () => {
        await this.modifyDirectory(target, { added: newName }, () =>
          this.modifyDirectory(source, { removed: name }, act),
        );
        const freed = replaced && this.jobs.closing(() => this.onUnlinked(to, newName, replaced));
        this.onRenamed(source, target, stat);
        return { freed };
      });
    });
    await renamed?.freed;
  }

  private onRenamed(source: EntryLocation, { parent, fd, name }: OpenEntry, before: BigIntStats): void {
    const object = this.locator.known(before);
    if (object === undefined) return;
    this.numbers.removeLocation(object, source);
    withPathFd(fd, name, (held, after) => {
      if (after.ino !== before.ino) return; // already replaced by another process
      this.numbers.addLocation(this.followCopyUp(object, held), { parent, name }, Number(after.nlink));
    });
  }

  async commit(id: ObjectId): Promise<void> {
    const { journal } = this.numbers;
    await Promise.all([
      this.operation(() => this.unsynced.commit(id) ?? this.syncUnchanged(id)),
      // A copy-up gives an old id a new identity.
      (this.isOverlay ? journal.stable([id]) : journal.numbered(id))?.catch((error: unknown) =>
        Promise.reject(ioError(error)),
      ),
    ]);
  }

  /** Syncs what an earlier process may have written. */
  private syncUnchanged(id: ObjectId): Promise<void> {
    return this.files.use(this.numbers.get(id), 'sync', async (cached) => {
      // The cached descriptor would repeat a failure that was reported already.
      const fd = await this.jobs.reopen(cached, constants.O_RDONLY);
      await fsyncAsync(fd).finally(() => this.jobs.close(fd));
    });
  }
}

/** Overwriting allocated bytes needs no free space, so it is always allowed. */
function isOverwrite(stat: BigIntStats, end: number): boolean {
  return end <= Number(stat.size) && allocatedOf(stat) === undefined;
}

/** Converts an error of rmdir(2) or rename(2), which may use EEXIST for a directory that is not empty. */
function throwNotEmpty(error: unknown): never {
  const treeError = diskError(error);
  throw treeError instanceof TreeError && treeError.code === 'EXIST'
    ? new TreeError('NOTEMPTY', treeError.message, error)
    : treeError;
}
