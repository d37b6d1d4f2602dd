// Builds the `Base` of an image from its manifest.
// Objects are numbered in the manifest's order, so their ids are the same on every server.
import { forEach, runToCompletion, type Steps } from '../base/steps.ts';
import { type Base, BaseDirectory, type BaseObject, firstImageId, firstOverlayId } from './base.ts';
import { shortHash } from './digest.ts';
import type { Device, DirectoryEntry, Kind, ObjectId, Timestamp } from './tree.ts';

/** A line of the manifest: one path of the image. Directories come before their contents. */
export interface ImageEntry {
  /** Path from the root as a byte string, such as `usr/bin/env`; `.` is the root. */
  readonly path: string;
  readonly kind: Kind;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly size: number;
  readonly mtime: Timestamp;
  readonly target: string | undefined;
  readonly device: Device | undefined;
  /** Paths with the same inode number are hard links. */
  readonly inode: number | undefined;
  /** SHA-256 of a file's bytes, 64 hex digits. */
  readonly sha256?: string | undefined;
}

/** An object whose links and entries are not all known yet. */
interface Draft {
  readonly entry: ImageEntry;
  readonly id: ObjectId;
  readonly parent: ObjectId;
  readonly name: string;
  links: number;
  readonly children: DirectoryEntry[];
}

/** Makes its path on demand: few files of an image are ever read, and a Buffer for each would take 300 bytes. */
class ImageFile {
  readonly kind = 'file';
  readonly hash: number | undefined;
  /** Byte strings. */
  private readonly rootDirectory: string;
  private readonly relativePath: string;
  private fullPath: Buffer | undefined;

  constructor(rootDirectory: string, { path, sha256 }: ImageEntry) {
    this.hash = sha256 === undefined ? undefined : shortHash(sha256);
    this.rootDirectory = rootDirectory;
    this.relativePath = path;
  }

  get path(): Buffer {
    this.fullPath ??= Buffer.from(`${this.rootDirectory}/${this.relativePath}`, 'latin1');
    return this.fullPath;
  }
}

/**
 * Builds the base of an image whose files are below `rootDirectory`. Throws if the manifest does not describe a tree.
 */
export function imageBase(version: string, rootDirectory: string, entries: Iterable<ImageEntry>): Base {
  return runToCompletion(buildingImageBase(version, rootDirectory, entries));
}

/** Incremental version of `imageBase`. */
export function* buildingImageBase(version: string, rootDirectory: string, entries: Iterable<ImageEntry>): Steps<Base> {
  const directories = new Map<string, Draft>();
  const byInode = new Map<number, Draft>();
  const drafts: Draft[] = [];
  let cookie = firstImageId;
  let totalBytes = 0;
  yield* forEach(entries, (entry) => {
    const { holder, name } = parentAndName(version, directories, entry);
    const hardLinkTarget = entry.inode === undefined ? undefined : byInode.get(entry.inode);
    const draft = hardLinkTarget ?? { entry, id: cookie, parent: holder?.id ?? cookie, name, links: 0, children: [] };
    draft.links += 1;
    holder?.children.push({ name, id: draft.id, cookie });
    cookie += 1;
    if (hardLinkTarget !== undefined) return;
    drafts.push(draft);
    totalBytes += entry.size;
    if (entry.inode !== undefined) byInode.set(entry.inode, draft);
    if (entry.kind === 'directory') {
      draft.links += 1; // for `.`; its `..` counts towards the parent
      if (holder !== undefined) holder.links += 1;
      directories.set(entry.path, draft);
    }
  });
  const root = directories.get('.');
  if (root === undefined) throw new Error(`${version} has no root entry`);
  if (cookie > firstOverlayId) throw new Error(`${version} has more than ${firstOverlayId - firstImageId} paths`);
  const rootBytes = Buffer.from(rootDirectory).toString('latin1');
  const table = new Map<ObjectId, BaseObject>();
  yield* forEach(drafts, (draft) => table.set(draft.id, finish(draft, rootBytes)));
  return { version, root: root.id, object: (id) => table.get(id), objectCount: table.size, totalBytes };
}

/** `holder` is undefined for the root. */
function parentAndName(
  version: string,
  directories: ReadonlyMap<string, Draft>,
  entry: ImageEntry,
): { holder: Draft | undefined; name: string } {
  const slash = entry.path.lastIndexOf('/');
  const holder = entry.path === '.' ? undefined : directories.get(slash < 0 ? '.' : entry.path.slice(0, slash));
  if (entry.path !== '.' && holder === undefined)
    throw new Error(`${version}: ${entry.path} is listed before its directory`);
  return { holder, name: entry.path.slice(slash + 1) };
}

function finish(draft: Draft, rootDirectory: string): BaseObject {
  const { entry } = draft;
  return {
    id: draft.id,
    kind: entry.kind,
    mode: entry.mode,
    links: draft.links,
    uid: entry.uid,
    gid: entry.gid,
    size: entry.kind === 'symlink' ? (entry.target?.length ?? 0) : entry.kind === 'directory' ? 4096 : entry.size,
    device: entry.device,
    atime: entry.mtime,
    mtime: entry.mtime,
    ctime: entry.mtime,
    parent: draft.parent,
    name: draft.name,
    target: entry.target,
    content: entry.kind === 'file' ? new ImageFile(rootDirectory, entry) : undefined,
    directory: entry.kind === 'directory' ? new BaseDirectory(draft.children) : undefined,
  };
}
