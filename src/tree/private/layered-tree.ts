// A node's root as it is served: the private tree of the node over the base that all nodes share.
// Changes go to the private tree. An object of the base is copied there at its first change. Reading is in layered-reader.ts.
import { isDeepStrictEqual } from 'node:util';
import type { Content } from '../base.ts';
import { type AttributeChange, type Name, type NewObject, nameMax, type ObjectId, type Space, type Tree, TreeError, type TreeUser } from '../tree.ts';
import { UserViews } from '../user-views.ts';
import { ChangeClock } from './change-clock.ts';
import type { Change } from './changes.ts';
import { type LayeredOptions, LayeredReader } from './layered-reader.ts';
import { inBlocks } from './private-state.ts';
import { checkQuota, growth, objectBytes, spaceWithin } from './quota.ts';
import { copiedUp } from './reconcile.ts';
import type { PrivateObject } from './rows.ts';
import { footprint } from './sparse-copy.ts';

/** Most names of one object, as on ext4. */
const linkMax = 65_000;

export class LayeredTree extends LayeredReader implements Tree {
  private readonly users: UserViews<LayeredTree>;
  /** Files of the base that are being copied. */
  private readonly copying = new Map<ObjectId, Promise<void>>();
  private readonly times: ChangeClock;

  constructor(options: LayeredOptions) {
    super(options);
    this.times = new ChangeClock(options.clock);
    this.users = new UserViews((user) => new LayeredTree({ ...options, client: { ...options.client, user } }));
  }

  get forUser(): ((user: TreeUser) => LayeredTree) | undefined {
    return this.base.byUser ? (user) => this.users.get(user) : undefined;
  }

  write(id: ObjectId, offset: number, bytes: Buffer): void {
    const before = this.privateObject(id);
    checkFile(before);
    if (bytes.length === 0) return;
    const end = offset + bytes.length;
    this.demand(before.content === 'base' ? this.copyBytes(id, before.size) + growth({ ...before, content: 0 }, offset, end) : growth(before, offset, end), 0);
    const object = this.writable(id, before.size);
    this.store.writing(id);
    let allocated: number | undefined;
    try {
      allocated = this.store.write(object, bytes, offset);
    } catch (error) {
      this.store.touch({ ...object, ...this.times.modified() });
      throw error;
    }
    this.store.touch({ ...object, allocated, size: Math.max(object.size, end), ...this.times.modified() });
  }

  ready(id: ObjectId): Promise<void> | undefined {
    const { content, size } = this.privateObject(id);
    if (!this.isFixed(content) || size === 0) return undefined;
    const running = this.copying.get(id) ?? this.copyUp(id, size).finally(() => this.copying.delete(id));
    this.copying.set(id, running);
    return running;
  }

  /** Returns true if the bytes of a file have to be copied before they are changed: they are the image's, or a backup reads them. */
  private isFixed(content: PrivateObject['content']): boolean {
    return content === 'base' || (content !== undefined && this.store.unused.isHeld(content));
  }

  private async copyUp(id: ObjectId, size: number): Promise<void> {
    const before = this.privateObject(id);
    const source = this.sourceFor(id, before.content, size);
    const copy = await this.store.copy(source, size);
    if (copy === undefined) return;
    // Another call may have changed or removed the file, or new overlays have other bytes for it.
    const isSame =
      before.content === 'base' ? !this.store.isDropped(id) && this.base.object(id)?.content === source : isDeepStrictEqual(this.store.object(id), before);
    const object = isSame && !this.store.isAdapting ? this.privateObject(id) : undefined;
    if (object !== undefined && object.content === before.content && object.size === size) this.store.commit([{ put: { ...object, ...copy } }]);
    else this.store.dispose(copy.content);
  }

  /** Returns the bytes to copy, and takes the room for them. A copy of a private content is not for the node's quota: the old one goes with the backup. */
  private sourceFor(id: ObjectId, content: PrivateObject['content'], size: number): Content {
    if (typeof content !== 'number') {
      this.demand(this.copyBytes(id, size), 1);
      return this.sourceOf(id);
    }
    this.disk.take(inBlocks(size));
    return this.store.source(content);
  }

  /** Returns the file with a private content that may be changed. If it has none, copies the first `size` bytes of the present one. */
  private writable(id: ObjectId, size: number): PrivateObject & { readonly content: number } {
    const object = this.privateObject(id);
    const { content } = object;
    if (typeof content === 'number' && !this.isFixed(content)) return { ...object, content };
    if (content === 'base') this.demand(0, 1);
    const copy = this.store.adopt(content === 'base' ? this.sourceOf(id) : this.sourceFor(id, content, size), size);
    const put = { ...object, ...copy, size };
    this.store.commit([{ put }]);
    return put;
  }

  private sourceOf(id: ObjectId): Content {
    const source = this.baseObject(id).content;
    if (source === undefined) throw new TreeError('INVAL');
    return source;
  }

  /** Returns the most bytes on disk that copying a file from the base can take. */
  private copyBytes(id: ObjectId, size: number): number {
    return inBlocks(footprint(this.sourceOf(id), size));
  }

  /** Throws DQUOT if the node's quota has no room for so many more bytes and objects, and NOSPC if the server's disk has none. */
  private demand(bytes: number, objects: number): void {
    checkQuota(this.quota(), this.store.usage, bytes, objects);
    this.disk.take(bytes + objects * objectBytes);
  }

  /** Returns the object as it is in the private tree, or as it would be after copying it there. Records nothing. */
  private privateObject(id: ObjectId): PrivateObject {
    return this.store.object(id) ?? copiedUp(this.baseObject(id));
  }

  create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): ObjectId {
    this.checkDirectory(directory);
    this.checkFree(directory, name);
    this.demand(0, 1);
    const id = this.store.newId();
    const now = this.times.now();
    const content = object.kind === 'file' ? this.store.newContent() : undefined;
    const size = object.kind === 'symlink' ? object.target.length : object.kind === 'directory' ? 4096 : (change.size ?? 0);
    const put: PrivateObject = {
      id,
      kind: object.kind,
      mode: change.mode ?? (object.kind === 'directory' ? 0o755 : 0o644),
      links: object.kind === 'directory' ? 2 : 1,
      uid: change.uid ?? 0,
      gid: change.gid ?? 0,
      size,
      allocated: content !== undefined && size > 0 ? this.store.resize(content, size) : undefined,
      device: 'device' in object ? object.device : undefined,
      atime: this.times.chosen(change.atime) ?? now,
      mtime: this.times.chosen(change.mtime) ?? now,
      ctime: now,
      parent: directory,
      target: object.kind === 'symlink' ? object.target : undefined,
      content,
    };
    const written: readonly Change[] = content === undefined ? [] : [{ written: id }];
    this.store.commit([{ put }, ...written, this.named(directory, name, id), this.touched(directory, object.kind === 'directory' ? 1 : 0)]);
    return id;
  }

  private checkFree(directory: ObjectId, name: Name): void {
    if (name.length > nameMax) throw new TreeError('NAMETOOLONG');
    if (this.find(directory, name) !== undefined) throw new TreeError('EXIST');
  }

  change(id: ObjectId, change: AttributeChange): void {
    const object = change.size === undefined ? this.privateObject(id) : this.resized(id, change.size);
    const now = this.times.now();
    const put: PrivateObject = {
      ...object,
      mode: change.mode ?? object.mode,
      uid: change.uid ?? object.uid,
      gid: change.gid ?? object.gid,
      atime: this.times.chosen(change.atime) ?? object.atime,
      mtime: this.times.chosen(change.mtime) ?? (change.size === undefined ? object.mtime : now),
      ctime: now,
    };
    this.store.commit([{ put }]);
  }

  private resized(id: ObjectId, size: number): PrivateObject {
    const before = this.privateObject(id);
    checkFile(before);
    const kept = Math.min(size, before.size);
    if (before.content === 'base') {
      if (size === before.size) return before;
      this.demand(this.copyBytes(id, kept), 0);
    }
    const object = this.writable(id, kept);
    this.store.writing(id);
    return { ...object, size, allocated: this.store.resize(object.content, size) };
  }

  link(id: ObjectId, directory: ObjectId, name: Name): void {
    this.checkDirectory(directory);
    const object = this.privateObject(id);
    if (object.kind === 'directory') throw new TreeError('ISDIR');
    if (object.links >= linkMax) throw new TreeError('MLINK');
    this.checkFree(directory, name);
    this.store.commit([{ put: { ...object, links: object.links + 1, ctime: this.times.now() } }, this.named(directory, name, id), this.touched(directory, 0)]);
  }

  remove(directory: ObjectId, name: Name): void {
    const id = this.lookup(directory, name);
    if (this.attributes(id).kind === 'directory') throw new TreeError('ISDIR');
    this.store.commit([this.unnamed(directory, name), this.unlinked(id), this.touched(directory, 0)]);
  }

  removeDirectory(directory: ObjectId, name: Name): void {
    const id = this.lookup(directory, name);
    this.checkEmpty(id);
    this.store.commit([this.unnamed(directory, name), { drop: id }, this.touched(directory, -1)]);
  }

  private checkEmpty(directory: ObjectId): void {
    for (const _entry of this.entries(directory, 0)) throw new TreeError('NOTEMPTY');
  }

  rename(from: ObjectId, name: Name, to: ObjectId, newName: Name): void {
    this.checkDirectory(from);
    this.checkDirectory(to);
    const id = this.lookup(from, name);
    if (newName.length > nameMax) throw new TreeError('NAMETOOLONG');
    const target = this.find(to, newName);
    if (target === id) return;
    const moved = this.privateObject(id);
    const isDirectory = moved.kind === 'directory';
    if (isDirectory && this.isWithin(to, id)) throw new TreeError('INVAL', 'a directory cannot be moved into itself');
    const changes: Change[] = [];
    if (target !== undefined) changes.push(this.replaced(from, target, isDirectory));
    changes.push({ put: { ...moved, parent: to, ctime: this.times.now() } }, this.unnamed(from, name), this.named(to, newName, id));
    const lost = isDirectory ? 1 : 0;
    const gained = isDirectory && target === undefined ? 1 : 0;
    if (from === to) changes.push(this.touched(from, gained - lost));
    else changes.push(this.touched(from, -lost), this.touched(to, gained));
    this.store.commit(changes);
  }

  /** Returns the change that removes the object which a rename replaces. Throws the errors of rename(2). */
  private replaced(from: ObjectId, target: ObjectId, byDirectory: boolean): Change {
    const isDirectory = this.attributes(target).kind === 'directory';
    if (isDirectory && this.isWithin(from, target)) throw new TreeError('NOTEMPTY'); // this is checked before the kinds, as in Linux
    if (isDirectory && !byDirectory) throw new TreeError('ISDIR');
    if (!isDirectory && byDirectory) throw new TreeError('NOTDIR');
    if (isDirectory) this.checkEmpty(target);
    return isDirectory ? { drop: target } : this.unlinked(target);
  }

  private isWithin(directory: ObjectId, ancestor: ObjectId): boolean {
    for (let at = directory; at !== ancestor; at = this.parent(at)) if (at === this.root) return false;
    return true;
  }

  private named(directory: ObjectId, name: Name, id: ObjectId): Change {
    return { name: [directory, this.usualName(directory, name), id, this.store.newCookie()] };
  }

  private unnamed(directory: ObjectId, written: Name): Change {
    const name = this.usualName(directory, written);
    return this.findInBase(directory, name) === undefined ? { unname: [directory, name] } : { whiteout: [directory, name] };
  }

  /** Returns the change of an object that loses one name: it has a link less, or is removed with its last name. */
  private unlinked(id: ObjectId): Change {
    const object = this.privateObject(id);
    return object.links <= 1 ? { drop: id } : { put: { ...object, links: object.links - 1, ctime: this.times.now() } };
  }

  /** Returns the change of a directory in which a name was added or removed; `links` is the change in the number of its subdirectories. */
  private touched(directory: ObjectId, links: number): Change {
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
