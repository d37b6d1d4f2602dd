// A client's view of a disk tree with tagged names: node n1 sees `file$$HOST=n1$$` as `file`.
// The rules are in vfs/tags/tag-index.ts.

import type { DiskQueue } from '../../base/disk/disk-queue.ts';
import type { TagIndex } from '../tags/tag-index.ts';
import { isHiddenName, plainOf, type TagClient } from '../tags/tags.ts';
import type {
  AttributeChange,
  Attributes,
  DirectoryEntry,
  Eventually,
  Name,
  NewObject,
  ObjectId,
  Space,
  Tree,
  TreeUser,
} from '../tree.ts';
import { TreeError } from '../tree.ts';
import { UserViews } from '../user-views.ts';
import type { DiskTree } from './disk-tree.ts';

/** Returns the tree as `client` sees it. Objects have the same ids in all views of a tree. */
export function taggedDiskTree(disk: DiskTree, client: TagClient): Tree {
  return new TaggedDiskTree(disk, client);
}

class TaggedDiskTree implements Tree {
  private readonly disk: DiskTree;
  private readonly client: TagClient;
  private readonly users: UserViews<Tree>;

  constructor(disk: DiskTree, client: TagClient) {
    this.disk = disk;
    this.client = client;
    this.users = new UserViews((user) => new TaggedDiskTree(disk, { ...client, user }));
  }

  get generation(): number {
    return this.disk.generation;
  }

  seriesOf(id: ObjectId): number {
    return this.disk.seriesOf(id);
  }

  get queue(): DiskQueue {
    return this.disk.queue;
  }

  get root(): ObjectId {
    return this.disk.root;
  }

  /** Always defined, since a per-user tag can appear on disk at any time. */
  forUser(user: TreeUser): Tree {
    return this.users.get(user);
  }

  attributes(id: ObjectId): Attributes {
    return this.disk.attributes(id);
  }

  lookup(directory: ObjectId, name: Name): ObjectId {
    const stored = this.existing(directory, name);
    try {
      return this.disk.lookup(directory, stored);
    } catch (error) {
      if (stored === name || !(error instanceof TreeError) || error.code !== 'NOENT') throw error;
    }
    this.disk.tags(directory, 'rescan'); // another program has removed that version
    return this.disk.lookup(directory, this.existing(directory, name));
  }

  /** Returns the stored name of the object that the client sees under `name`. Throws NOENT if there is none. */
  private existing(directory: ObjectId, name: Name): Name {
    const stored = this.stored(directory, name);
    if (stored === undefined) throw new TreeError('NOENT');
    return stored;
  }

  /** In an untagged directory this skips the disk, so the returned name may not exist. */
  private stored(directory: ObjectId, name: Name): Name | undefined {
    const tags = this.disk.tags(directory);
    if (!tags.isTagged && !name.endsWith('$$')) return name;
    const plain = plainOf(name);
    return this.withPlain(tags, directory, plain === undefined ? [name] : [name, plain], () =>
      tags.stored(name, this.client),
    );
  }

  /** Runs `act` with the existing `names` temporarily added to the index, which normally holds only tagged names. */
  private withPlain<Result>(
    tags: TagIndex<true>,
    directory: ObjectId,
    names: readonly Name[],
    act: () => Result,
  ): Result {
    const present = names.filter((name) => !name.endsWith('$$') && this.disk.has(directory, name));
    for (const name of present) tags.add(name, true);
    const result = act();
    for (const name of present) tags.remove(name);
    return result;
  }

  parent(directory: ObjectId): ObjectId {
    return this.disk.parent(directory);
  }

  /** Each name is listed with the cookie of the client's version. */
  *entries(directory: ObjectId, cookie: number): Iterable<DirectoryEntry> {
    const tags = this.disk.tags(directory);
    for (const entry of this.disk.entries(directory, cookie)) {
      const name = this.visibleName(tags, directory, entry.name);
      if (name !== undefined) yield name === entry.name ? entry : { ...entry, name };
    }
  }

  /** Returns undefined if the entry is hidden from this client. */
  private visibleName(tags: TagIndex<true>, directory: ObjectId, stored: Name): Name | undefined {
    if (stored.endsWith('$$')) {
      // The entry was added after the index was made.
      if (isHiddenName(stored) && !tags.raw.has(stored)) return undefined;
      const plain = plainOf(stored);
      return this.withPlain(tags, directory, plain === undefined ? [] : [plain], () =>
        tags.shownName(stored, this.client),
      );
    }
    if (!tags.isTagged) return stored;
    tags.add(stored, true);
    const name = tags.shownName(stored, this.client);
    tags.remove(stored);
    return name;
  }

  readlink(id: ObjectId): string {
    return this.disk.readlink(id);
  }

  read(id: ObjectId, offset: number, target: Buffer): Eventually<number> {
    return this.disk.read(id, offset, target);
  }

  write(id: ObjectId, offset: number, bytes: Buffer): Promise<void> {
    return this.disk.write(id, offset, bytes);
  }

  async create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): Promise<ObjectId> {
    return await this.disk.create(directory, this.unusedName(directory, name), object, change);
  }

  /** Returns the stored name for a new object. Throws EXIST if the client already sees an object under this name. */
  private unusedName(directory: ObjectId, name: Name): Name {
    const storedName = this.nameToCreate(directory, name);
    const stored = this.stored(directory, name);
    if (stored !== undefined && stored !== storedName && this.disk.has(directory, stored)) throw new TreeError('EXIST');
    return storedName;
  }

  /**
   * Returns the stored name under which the client creates or replaces `name`. Throws BADNAME for a name that has a
   * tag.
   */
  private nameToCreate(directory: ObjectId, name: Name): Name {
    const storedName = this.disk.tags(directory).nameToCreate(name, this.client);
    if (storedName === undefined)
      throw new TreeError('BADNAME', `${name} is a tagged name, which can only be created on the server`);
    return storedName;
  }

  change(id: ObjectId, change: AttributeChange): Promise<void> {
    return this.disk.change(id, change);
  }

  async link(id: ObjectId, directory: ObjectId, name: Name): Promise<void> {
    return await this.disk.link(id, directory, this.unusedName(directory, name));
  }

  async remove(directory: ObjectId, name: Name): Promise<void> {
    return await this.disk.remove(directory, this.existing(directory, name));
  }

  async removeDirectory(directory: ObjectId, name: Name): Promise<void> {
    return await this.disk.removeDirectory(directory, this.existing(directory, name));
  }

  async rename(from: ObjectId, name: Name, to: ObjectId, newName: Name): Promise<void> {
    return await this.disk.rename(from, this.existing(from, name), to, this.nameToCreate(to, newName));
  }

  space(uid?: number): Space {
    return this.disk.space(uid);
  }

  stable(ids?: readonly ObjectId[]): Promise<void> {
    return this.disk.stable(ids);
  }

  commit(id: ObjectId): Promise<void> {
    return this.disk.commit(id);
  }
}
