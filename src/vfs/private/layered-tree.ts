// A node's root: its writable private tree over the shared base. Read operations are in layered-reader.ts.
//
// Each operation checks what its system call would check, except permissions, and then commits one list of changes to
// the store (private-store.ts). The base is never written. Instead, the private tree hides parts of it:
//
//   the node               the private tree gets
//   creates a file         a new object, its name, and the directory with new times
//   runs chmod on a file   a copy of the base's attributes, under the same id; the data stays the base's
//   writes to a file       the same, and a content file with a copy of the data (a copy-up)
//   removes a base's name  a whiteout, which hides that name
//   renames a base's file  a whiteout and a new name; also a copy-up, if there is room for it
//
// An object keeps its id through all of these, so the node's file handles stay valid.
//
// Changes of one node run one after another, within `store.exclusively`. A large copy-up would hold up all of them, so
// `copyUpAside` copies in a second queue, and commits the copy only if the file is still the same. Otherwise it drops
// the copy, and `writable` copies again within the change.
//
// Space is reserved before data is written, against both the node's quota and the disk's reserve (quota.ts).
//
// A directory can have two ids: if the node has made one that a later base has too, they are merged
// (merge-directories.ts). The node goes on using the id that it knows, the `shown` id, while the state has the
// directory under its `stored` id. Public methods take and return shown ids.

import { isDeepStrictEqual } from 'node:util';
import type { DiskQueue } from '../../base/disk/disk-queue.ts';
import type { Content } from '../base.ts';
import {
  type AttributeChange,
  type Name,
  type NewObject,
  nameMax,
  type ObjectId,
  type Space,
  type Tree,
  TreeError,
} from '../tree.ts';
import { ChangeClock } from './change-clock.ts';
import type { Change } from './changes.ts';
import { type LayeredOptions, LayeredReader } from './layered-reader.ts';
import { overridesAfter, overridesWhenMoved } from './origins.ts';
import { roundUpToBlocks } from './private-state.ts';
import { checkQuota, fullPart, maxWriteGrowth, objectBytes, type Quota, spaceWithin } from './quota.ts';
import { copiedUp } from './reconcile.ts';
import { baseEntry } from './root.ts';
import type { PrivateObject } from './rows.ts';
import { isSillyName } from './silly-renames.ts';
import { maxCopyBytes } from './sparse-copy.ts';

/** Maximum hard link count, as on ext4. */
const linkMax = 65_000;

export class LayeredTree extends LayeredReader implements Tree {
  /** The size of the last change that the quota has refused. */
  private refusedBytes = 0;
  private readonly times: ChangeClock;

  constructor(options: LayeredOptions) {
    super(options);
    this.times = new ChangeClock(options.clock);
  }

  get queue(): DiskQueue {
    return this.store.queue;
  }

  async write(id: ObjectId, offset: number, bytes: Buffer): Promise<void> {
    checkFile(this.privateObject(id));
    if (bytes.length === 0) return;
    await this.copyUpAside(id);
    await this.store.exclusively(() => this.writeNow(id, offset, bytes));
  }

  private async writeNow(id: ObjectId, offset: number, bytes: Buffer): Promise<void> {
    const before = this.privateObject(id);
    const end = offset + bytes.length;
    this.reserveSpace(
      before.content === 'base'
        ? (await this.copyBytes(id, before.size)) + maxWriteGrowth({ ...before, content: 0 }, offset, end)
        : maxWriteGrowth(before, offset, end),
      0,
    );
    const object = await this.writable(id, before.size);
    await this.store.writing(id);
    let allocated: number | undefined;
    try {
      allocated = await this.store.write(object, bytes, offset);
    } catch (error) {
      this.store.touch({ ...object, ...this.times.modified() });
      throw error;
    }
    this.store.touch({ ...object, allocated, size: Math.max(object.size, end), ...this.times.modified() });
  }

  /** True for data that belongs to the base or is being read by a backup. */
  private needsCopyUp(content: PrivateObject['content']): boolean {
    return content === 'base' || (content !== undefined && this.store.unused.isHeld(content));
  }

  /** Copies a file up if necessary, without making the node's other changes wait for that. */
  private async copyUpAside(id: ObjectId): Promise<void> {
    const before = this.privateObject(id);
    if (!this.needsCopyUp(before.content) || before.size === 0) return;
    const [source, copy] = await this.store.copying(async () => {
      const from = await this.sourceFor(id, before.content, before.size);
      return [from, await this.store.copy(from, before.size)] as const;
    });
    await this.store.exclusively(() =>
      this.isUnchanged(before, source)
        ? this.store.commit([{ put: { ...this.privateObject(id), ...copy } }])
        : this.store.dispose(copy.content),
    );
  }

  /** Returns false if a file was changed, removed or replaced by new overlays while `source` was copied. */
  private isUnchanged(before: PrivateObject, source: Content): boolean {
    const { id } = before;
    if (before.content !== 'base') return isDeepStrictEqual(this.store.object(id), before);
    if (this.store.isDropped(id) || this.base.object(id)?.content !== source) return false;
    const now = this.privateObject(id);
    return now.content === 'base' && now.size === before.size;
  }

  /**
   * Returns the copy source and reserves space. Copying private content is not charged to the quota, since the original
   * is freed after the backup.
   */
  private async sourceFor(id: ObjectId, content: PrivateObject['content'], size: number): Promise<Content> {
    if (typeof content !== 'number') {
      this.reserveSpace(await this.copyBytes(id, size), 1);
      return this.sourceOf(id);
    }
    this.disk.take(roundUpToBlocks(size));
    return this.store.source(content);
  }

  /** Returns the file with writable content, copying up its first `size` bytes if needed. */
  private async writable(id: ObjectId, size: number): Promise<PrivateObject & { readonly content: number }> {
    const object = this.privateObject(id);
    const { content } = object;
    if (typeof content === 'number' && !this.needsCopyUp(content)) return { ...object, content };
    if (content === 'base') this.reserveSpace(0, 1);
    const copy = await this.store.copy(
      content === 'base' ? this.sourceOf(id) : await this.sourceFor(id, content, size),
      size,
    );
    await this.store.commit([{ put: { ...object, ...copy, size } }]);
    // The commit has added the origin.
    return { ...this.privateObject(id), ...copy };
  }

  private sourceOf(id: ObjectId): Content {
    const source = this.baseObject(id).content;
    if (source === undefined) throw new TreeError('INVAL');
    return source;
  }

  /** Upper bound on the disk space for a copy-up. */
  private async copyBytes(id: ObjectId, size: number): Promise<number> {
    return roundUpToBlocks(await maxCopyBytes(this.sourceOf(id), size));
  }

  /** Throws DQUOT if the node's quota would be exceeded, or NOSPC if the disk is full. */
  private reserveSpace(bytes: number, objects: number): void {
    try {
      checkQuota(this.quota(), this.store.usage, bytes, objects);
    } catch (error) {
      this.refusedBytes = bytes;
      throw error;
    }
    this.disk.take(bytes + objects * objectBytes);
  }

  /** Takes over a refusal of an earlier process. */
  recallRefusal(bytes: number): void {
    this.refusedBytes ||= bytes;
  }

  /** The part of the node's quota that is full, with its limit. */
  get fullQuota(): { readonly part: keyof Quota; readonly limit: number; readonly refusedBytes: number } | undefined {
    const quota = this.quota();
    const part = fullPart(quota, this.store.usage, this.refusedBytes);
    if (part === undefined) this.refusedBytes = 0;
    return part && { part, limit: quota[part], refusedBytes: this.refusedBytes };
  }

  /** Returns the private object, or its would-be copy-up, without recording anything. */
  private privateObject(id: ObjectId): PrivateObject {
    const stored = this.store.storedId(id);
    return this.store.object(stored) ?? copiedUp(this.baseObject(stored));
  }

  create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): Promise<ObjectId> {
    return this.store.exclusively(() => this.createNow(this.store.storedId(directory), name, object, change));
  }

  private async createNow(
    directory: ObjectId,
    name: Name,
    object: NewObject,
    change: AttributeChange,
  ): Promise<ObjectId> {
    this.checkDirectory(directory);
    this.checkNameAvailable(directory, name);
    this.reserveSpace(0, 1);
    const id = this.store.newId();
    const now = this.times.now();
    const content = object.kind === 'file' ? this.store.newContent() : undefined;
    const size =
      object.kind === 'symlink' ? object.target.length : object.kind === 'directory' ? 4096 : (change.size ?? 0);
    const put: PrivateObject = {
      id,
      kind: object.kind,
      mode: change.mode ?? (object.kind === 'directory' ? 0o755 : 0o644),
      links: object.kind === 'directory' ? 2 : 1,
      uid: change.uid ?? 0,
      gid: change.gid ?? 0,
      size,
      allocated: content !== undefined && size > 0 ? await this.store.resize(content, size) : undefined,
      device: 'device' in object ? object.device : undefined,
      atime: this.times.resolve(change.atime) ?? now,
      mtime: this.times.resolve(change.mtime) ?? now,
      ctime: now,
      parent: directory,
      target: object.kind === 'symlink' ? object.target : undefined,
      content,
    };
    const written: readonly Change[] = content === undefined ? [] : [{ written: id }];
    await this.store.commit([
      { put },
      ...written,
      this.addEntry(directory, name, id),
      this.touchDirectory(directory, object.kind === 'directory' ? 1 : 0),
    ]);
    return id;
  }

  private checkNameAvailable(directory: ObjectId, name: Name): void {
    if (name.length > nameMax) throw new TreeError('NAMETOOLONG');
    if (this.find(directory, name) !== undefined) throw new TreeError('EXIST');
  }

  async change(shown: ObjectId, change: AttributeChange): Promise<void> {
    const keepsData = change.size !== undefined && change.size > 0 && change.size !== this.attributes(shown).size;
    if (keepsData) await this.copyUpAside(shown);
    return this.store.exclusively(async () => {
      const id = this.store.storedId(shown);
      const object = change.size === undefined ? this.privateObject(id) : await this.resized(id, change.size);
      const now = this.times.now();
      const wanted = { mode: change.mode ?? object.mode, uid: change.uid ?? object.uid, gid: change.gid ?? object.gid };
      const put: PrivateObject = {
        ...object,
        ...wanted,
        overrides: overridesAfter(object, wanted, this.base.object(id)),
        atime: this.times.resolve(change.atime) ?? object.atime,
        mtime: this.times.resolve(change.mtime) ?? (change.size === undefined ? object.mtime : now),
        ctime: now,
      };
      await this.store.commit([{ put }]);
    });
  }

  private async resized(id: ObjectId, size: number): Promise<PrivateObject> {
    const before = this.privateObject(id);
    checkFile(before);
    const kept = Math.min(size, before.size);
    if (before.content === 'base') {
      if (size === before.size) return before;
      this.reserveSpace(await this.copyBytes(id, kept), 0);
    }
    const object = await this.writable(id, kept);
    await this.store.writing(id);
    return { ...object, size, allocated: await this.store.resize(object.content, size) };
  }

  link(id: ObjectId, shown: ObjectId, name: Name): Promise<void> {
    return this.store.exclusively(async () => {
      const directory = this.store.storedId(shown);
      this.checkDirectory(directory);
      const object = this.privateObject(id);
      if (object.kind === 'directory') throw new TreeError('ISDIR');
      if (object.links >= linkMax) throw new TreeError('MLINK');
      this.checkNameAvailable(directory, name);
      await this.store.commit([
        { put: { ...object, links: object.links + 1, ctime: this.times.now() } },
        this.addEntry(directory, name, id),
        this.touchDirectory(directory, 0),
      ]);
    });
  }

  remove(shown: ObjectId, name: Name): Promise<void> {
    return this.store.exclusively(async () => {
      const directory = this.store.storedId(shown);
      const id = this.require(directory, name);
      if (this.attributes(id).kind === 'directory') throw new TreeError('ISDIR');
      await this.store.commit([
        this.removeEntry(directory, name),
        this.dropLink(id),
        this.touchDirectory(directory, 0),
      ]);
    });
  }

  removeDirectory(shown: ObjectId, name: Name): Promise<void> {
    return this.store.exclusively(async () => {
      const directory = this.store.storedId(shown);
      const id = this.require(directory, name);
      this.checkEmpty(id);
      await this.store.commit([this.removeEntry(directory, name), { drop: id }, this.touchDirectory(directory, -1)]);
    });
  }

  private checkEmpty(directory: ObjectId): void {
    for (const _entry of this.entries(directory, 0)) throw new TreeError('NOTEMPTY');
  }

  rename(shownFrom: ObjectId, name: Name, shownTo: ObjectId, newName: Name): Promise<void> {
    return this.store.exclusively(async () => {
      const from = this.store.storedId(shownFrom);
      const to = this.store.storedId(shownTo);
      this.checkDirectory(from);
      this.checkDirectory(to);
      const id = this.require(from, name);
      if (newName.length > nameMax) throw new TreeError('NAMETOOLONG');
      const target = this.find(to, newName);
      if (target === id) return;
      const moved = this.privateObject(id);
      const isDirectory = moved.kind === 'directory';
      if (isDirectory && this.isWithin(to, id)) throw new TreeError('INVAL', 'a directory cannot be moved into itself');
      const changes: Change[] = [];
      if (target !== undefined) changes.push(this.replaceTarget(from, target, isDirectory));
      const copy = moved.content === 'base' && !isSillyName(newName) ? await this.copyIfItFits(moved) : {};
      changes.push(
        { put: { ...moved, ...copy, overrides: overridesWhenMoved(moved), parent: to, ctime: this.times.now() } },
        this.removeEntry(from, name),
        this.addEntry(to, newName, id),
      );
      const lost = isDirectory ? 1 : 0;
      const gained = isDirectory && target === undefined ? 1 : 0;
      if (from === to) changes.push(this.touchDirectory(from, gained - lost));
      else changes.push(this.touchDirectory(from, -lost), this.touchDirectory(to, gained));
      await this.store.commit(changes);
    });
  }

  /**
   * A renamed file becomes the node's own, or it would change and vanish with the image's. Renaming must work on a full
   * disk too, and then it does stay the image's.
   */
  private async copyIfItFits({ id, size }: PrivateObject): Promise<Partial<PrivateObject>> {
    try {
      return await this.store.copy(await this.sourceFor(id, 'base', size), size);
    } catch (error) {
      if (error instanceof TreeError && (error.code === 'DQUOT' || error.code === 'NOSPC')) return {};
      throw error;
    }
  }

  /** Returns the change that removes a rename's target. Throws the errors of rename(2). */
  private replaceTarget(from: ObjectId, target: ObjectId, byDirectory: boolean): Change {
    const isDirectory = this.attributes(target).kind === 'directory';
    // Checked before the file types, as in Linux.
    if (isDirectory && this.isWithin(from, target)) throw new TreeError('NOTEMPTY');
    if (isDirectory && !byDirectory) throw new TreeError('ISDIR');
    if (!isDirectory && byDirectory) throw new TreeError('NOTDIR');
    if (isDirectory) this.checkEmpty(target);
    return isDirectory ? { drop: target } : this.dropLink(target);
  }

  private isWithin(directory: ObjectId, ancestor: ObjectId): boolean {
    for (let at = directory; at !== ancestor; at = this.parentOf(at)) if (at === this.root) return false;
    return true;
  }

  private addEntry(directory: ObjectId, name: Name, id: ObjectId): Change {
    return { name: [directory, this.canonicalName(directory, name), id, this.store.newCookie()] };
  }

  private removeEntry(directory: ObjectId, written: Name): Change {
    const name = this.canonicalName(directory, written);
    return baseEntry({ base: this.base, client: this.client }, directory, name) === undefined
      ? { unname: [directory, name] }
      : { whiteout: [directory, name] };
  }

  /** Returns the change that decrements the link count, or removes the object at zero. */
  private dropLink(id: ObjectId): Change {
    const object = this.privateObject(id);
    return object.links <= 1 ? { drop: id } : { put: { ...object, links: object.links - 1, ctime: this.times.now() } };
  }

  /** Returns the change that updates a directory's times and adds `links` to its link count. */
  private touchDirectory(directory: ObjectId, links: number): Change {
    const now = this.times.now();
    const object = this.privateObject(directory);
    return { put: { ...object, links: object.links + links, mtime: now, ctime: now } };
  }

  space(): Space {
    return spaceWithin(this.quota(), this.store.usage, this.disk.space);
  }

  stable(): Promise<void> {
    return this.store.stable();
  }

  commit(id: ObjectId): Promise<void> {
    return this.store.sync(id);
  }
}

function checkFile({ kind, content }: PrivateObject): void {
  if (content === undefined) throw new TreeError(kind === 'directory' ? 'ISDIR' : 'INVAL');
}
