// The base of a node's root: the image with the rendered overlays over it. It never changes, and all nodes share it.
// Names and attributes are in memory; contents are in the files of the image, or rendered from templates.
import { TagIndex } from './tags/tag-index.ts';
import type { TagClient } from './tags/tags.ts';
import type { Attributes, DirectoryEntry, Name, ObjectId } from './tree.ts';

/**
 * The place of a file's bytes: in memory, or in a file of the server. `stamp` changes when the file at this path is replaced; it is absent for files of an
 * image, which are never replaced.
 */
export type Content = { readonly kind: 'bytes'; readonly bytes: Buffer } | { readonly kind: 'file'; readonly path: Buffer; readonly stamp?: string };

export interface BaseObject extends Attributes {
  /** The directory that contains the object's first name. The root is its own parent. */
  readonly parent: ObjectId;
  /** The object's first name as it is stored, with its tag: `hostname$$HOST=n1$$`. */
  readonly name: Name;
  readonly target: string | undefined;
  readonly content: Content | undefined;
  readonly directory: BaseDirectory | undefined;
  /** Path of the template or file of the overlay that the object was made from; undefined for objects of the image. */
  readonly origin?: string | undefined;
}

/** An image with its rendered overlays. The ids of its objects are below `firstPrivateId`. */
export interface Base {
  /** The image and its version, `debian-13/4f2a90cc1b7e`. */
  readonly version: string;
  readonly root: ObjectId;
  object(id: ObjectId): BaseObject | undefined;
  readonly objectCount: number;
  readonly totalBytes: number;
  /** True if a name has a version for a user or a group, so that two users of one node can see different files. */
  readonly byUser: boolean;
}

/** First id of an image's objects. Ids are cookies too, and 1 and 2 are the cookies of `.` and `..`. */
export const firstImageId: ObjectId = 16;
/** First id of the objects of rendered overlays. */
export const firstOverlayId: ObjectId = 0x4000_0000;
/** First id of the objects that nodes create. */
export const firstPrivateId: ObjectId = 0x8000_0000;
/** Last number for the objects, contents and cookies of a private tree. */
export const lastPrivateNumber = 0xffff_ffff;

/** The names in one directory of the base, with all tagged versions of each. */
export class BaseDirectory {
  private readonly index = new TagIndex<DirectoryEntry>();
  /** The entries in the order of their cookies, after the first listing. */
  private ordered: readonly DirectoryEntry[] | undefined;

  constructor(entries: readonly DirectoryEntry[]) {
    for (const entry of [...entries].sort((a, b) => a.cookie - b.cookie)) this.index.add(entry.name, entry);
  }

  /** The entries by stored name, tags included, in ascending order of their cookies. */
  get raw(): ReadonlyMap<Name, DirectoryEntry> {
    return this.index.raw;
  }

  /** The index that finds the version of a name that a client gets. */
  get tags(): Pick<TagIndex<DirectoryEntry>, 'byUser' | 'candidates'> {
    return this.index;
  }

  /** Returns the entry that `client` sees under a plain name. `name$$$$` always means the file without a tag (tags(7)). */
  resolve(name: Name, client: TagClient): DirectoryEntry | undefined {
    return this.index.resolve(name, client);
  }

  /** Yields the entries that `client` sees, under their plain names, after `cookie` and in the order of cookies. */
  *visible(client: TagClient, cookie: number): Iterable<DirectoryEntry> {
    this.ordered ??= [...this.raw.values()];
    for (let index = firstAfter(this.ordered, cookie); index < this.ordered.length; index++) {
      const entry = this.ordered[index];
      if (entry === undefined) return;
      // The name is listed at the position of the client's version, with the cookie of that version.
      const plain = this.index.shownName(entry.name, client);
      if (plain !== undefined) yield plain === entry.name ? entry : { ...entry, name: plain };
    }
  }
}

/** Returns the index of the first entry with a greater cookie. */
function firstAfter(entries: readonly DirectoryEntry[], cookie: number): number {
  let low = 0;
  let high = entries.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((entries[middle]?.cookie ?? 0) > cookie) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Returns the stored path of an object, tags included, without a leading slash; empty for the root. */
export function basePath(base: Base, object: BaseObject): string {
  const parts: string[] = [];
  for (let at = object; at.id !== base.root; ) {
    parts.push(at.name);
    const parent = base.object(at.parent);
    if (parent === undefined) break;
    at = parent;
  }
  return parts.reverse().join('/');
}

/** Returns the object at a stored path; undefined if the base has no such path. */
export function resolveBasePath(base: Base, path: string): BaseObject | undefined {
  let at = base.object(base.root);
  for (const part of path.split('/')) {
    if (part === '') continue;
    const entry = at?.directory?.raw.get(part);
    if (entry === undefined) return undefined;
    at = base.object(entry.id);
  }
  return at;
}
