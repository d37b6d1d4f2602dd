// Merges rendered overlays into an image. The resulting `Base` shares unchanged objects with the image.
import { hash } from 'node:crypto';
import { forEach, runToCompletion, type Steps } from '../base/steps.ts';
import { type Base, BaseDirectory, type BaseObject, type Content, firstOverlayId, firstPrivateId } from './base.ts';
import { hashedTime } from './timestamp.ts';
import type { DirectoryEntry, Name, ObjectId, Timestamp } from './tree.ts';

/** A rendered file of an overlay. Missing directories above it are created. */
export interface OverlayFile {
  /** Path from the root, as a byte string. The last component may be tagged: `etc/hostname$$HOST=n1$$`. */
  readonly path: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Names that override `uid` and `gid`. Must be resolved per image before merging. */
  readonly ownerNames?: { readonly user?: string; readonly group?: string };
  /** The content is only the beginning, and the image's file follows. Must be resolved per image before merging. */
  readonly isPrepended?: boolean;
  readonly body: Content | { readonly kind: 'symlink'; readonly target: string };
  /** Size of the content, in bytes. */
  readonly size: number;
  /** Source path, shown by `farm explain`. */
  readonly origin?: string | undefined;
}

/** The kernel's MAXSYMLINKS (path_resolution(7)). */
const symlinkLimit = 40;

/** A merged image, with the files that could not be placed. */
export interface Grafted extends Base {
  readonly misplaced: readonly { readonly file: OverlayFile; readonly why: string }[];
}

/** An untagged file replaces the image's file of that name; a tagged one adds a version. */
export function graft(image: Base, files: readonly OverlayFile[]): Grafted {
  return runToCompletion(grafting(image, files));
}

/** Incremental version of `graft`. */
export function* grafting(image: Base, files: readonly OverlayFile[]): Steps<Grafted> {
  const changed = new Map<ObjectId, BaseObject>();
  const children = new Map<ObjectId, Map<Name, DirectoryEntry>>();
  const object = (id: ObjectId): BaseObject | undefined => changed.get(id) ?? image.object(id);
  const view: Base = { ...image, object };

  const newId = (path: string, first = hashedId(path, 0)): ObjectId => {
    let id = first;
    for (let salt = 1; changed.has(id); salt++) id = hashedId(path, salt);
    return id;
  };
  const open = (id: ObjectId): Map<Name, DirectoryEntry> => {
    let names = children.get(id);
    if (names === undefined) {
      names = new Map(object(id)?.directory?.raw);
      children.set(id, names);
    }
    return names;
  };
  const add = (parent: ObjectId, created: BaseObject): void => {
    changed.set(created.id, created);
    open(parent).set(created.name, { name: created.name, id: created.id, cookie: created.id });
  };
  /** Finds or creates a directory, or returns an error message. Follows symlinks, so `lib/x` goes into `usr/lib`. */
  const directoryAt = (path: string, depth: number): ObjectId | string => {
    if (path === '') return image.root;
    if (depth > symlinkLimit) return `/${path} leads through too many symlinks`;
    const slash = path.lastIndexOf('/');
    const parent = directoryAt(slash < 0 ? '' : path.slice(0, slash), depth);
    if (typeof parent === 'string') return parent;
    const name = path.slice(slash + 1);
    const entry = (children.get(parent) ?? object(parent)?.directory?.raw)?.get(name);
    const existing = entry === undefined ? undefined : object(entry.id);
    if (existing?.kind === 'directory') return existing.id;
    if (existing?.kind === 'symlink') return directoryAt(resolveSymlinkTarget(view, existing), depth + 1);
    if (existing !== undefined) return `/${path} is not a directory`;
    const id = newId(path);
    const time = image.object(image.root)?.mtime ?? { seconds: 0, nanoseconds: 0 };
    const common = {
      mode: 0o755,
      links: 2,
      uid: 0,
      gid: 0,
      size: 4096,
      device: undefined,
      atime: time,
      mtime: time,
      ctime: time,
    };
    add(parent, {
      ...common,
      id,
      kind: 'directory',
      parent,
      name,
      target: undefined,
      content: undefined,
      directory: new BaseDirectory([]),
    });
    return id;
  };

  let bytes = 0;
  const misplaced: Grafted['misplaced'][number][] = [];
  /** The directories that were found, by path. Only a file that replaces a name can change where a path leads. */
  const parents = new Map<string, ObjectId>();
  yield* forEach(files, (file) => {
    const slash = file.path.lastIndexOf('/');
    const above = slash < 0 ? '' : file.path.slice(0, slash);
    const parent = parents.get(above) ?? directoryAt(above, 0);
    if (typeof parent === 'string') {
      misplaced.push({ file, why: parent });
      return;
    }
    const name = file.path.slice(slash + 1);
    if (open(parent).has(name)) parents.clear();
    else parents.set(above, parent);
    const { id, time } = hashes.getOrInsertComputed(file, hashesOf);
    add(parent, objectFromOverlayFile(file, newId(file.path, id), parent, name, time));
    bytes += file.size;
  });
  for (const [id, names] of children) {
    yield;
    const directory = object(id);
    if (directory === undefined) continue;
    const entries = [...names.values()];
    const links = 2 + entries.filter((entry) => object(entry.id)?.kind === 'directory').length;
    const created = new BaseDirectory(entries);
    yield;
    const time = directoryTime(directory.mtime, entries);
    changed.set(id, { ...directory, links, mtime: time, ctime: time, directory: created });
  }
  const objectCount = image.objectCount + changed.size;
  return {
    version: image.version,
    root: image.root,
    object,
    objectCount,
    totalBytes: image.totalBytes + bytes,
    misplaced,
  };
}

/** The hashes of each file. Most files stay the same objects when the overlays are rendered again. */
const hashes = new WeakMap<OverlayFile, ReturnType<typeof hashesOf>>();

function hashesOf({ path, body }: OverlayFile): { readonly id: ObjectId; readonly time: Timestamp } {
  return { id: hashedId(path, 0), time: contentTime(body) };
}

function hashedId(path: string, salt: number): ObjectId {
  const number = Number.parseInt(hash('sha256', `${path}\0${salt}`).slice(0, 8), 16);
  return firstOverlayId + (number % (firstPrivateId - firstOverlayId));
}

/** Returns the target as a path from the root. */
function resolveSymlinkTarget(base: Base, link: BaseObject): string {
  const target = link.target ?? '';
  const from: string[] = [];
  if (!target.startsWith('/')) {
    for (let at = base.object(link.parent); at !== undefined && at.id !== base.root; at = base.object(at.parent))
      from.unshift(at.name);
  }
  for (const part of target.split('/')) {
    if (part === '..') from.pop();
    else if (part !== '' && part !== '.') from.push(part);
  }
  return from.join('/');
}

function objectFromOverlayFile(
  file: OverlayFile,
  id: ObjectId,
  parent: ObjectId,
  name: Name,
  time: Timestamp,
): BaseObject {
  const { body } = file;
  return {
    id,
    kind: body.kind === 'symlink' ? 'symlink' : 'file',
    mode: body.kind === 'symlink' ? 0o777 : file.mode,
    links: 1,
    uid: file.uid,
    gid: file.gid,
    size: body.kind === 'symlink' ? body.target.length : file.size,
    device: undefined,
    atime: time,
    mtime: time,
    ctime: time,
    parent,
    name,
    target: body.kind === 'symlink' ? body.target : undefined,
    content: body.kind === 'symlink' ? undefined : body,
    directory: undefined,
    origin: file.origin,
  };
}

/** NFS clients invalidate their caches exactly when the content changes (RFC 1813 4.11). */
function contentTime(body: OverlayFile['body']): Timestamp {
  if (body.kind !== 'file') return timeOf(body.kind === 'bytes' ? body.bytes : body.target);
  return timeOf(Buffer.concat([body.path, Buffer.from(`\0${body.stamp ?? ''}`)]));
}

/** The hash goes through hex, since a Buffer from node:crypto has memory of its own, which costs more than the hash. */
function timeOf(data: Buffer | string): Timestamp {
  return hashedTime(Buffer.from(hash('sha256', data), 'hex'));
}

/** The time changes exactly when the entries do, or the image's time of the directory. */
function directoryTime(time: Timestamp, entries: readonly DirectoryEntry[]): Timestamp {
  const listing = entries.map(({ id, name }) => `${id}\0${name}\0`).join('');
  return { ...timeOf(listing), seconds: timeOf(`${time.seconds}\0${listing}`).seconds };
}
