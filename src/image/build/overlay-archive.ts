// Builds a tar and a listing of a node's rendered overlays and of the image's tagged and closed files, for nodes that
// run from RAM.
import { readFileSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import {
  contentDigest,
  listingPath,
  type OverlayEntry,
  type OverlayListing,
} from '../../cluster/messages/server/overlay.ts';
import { type Base, type BaseObject, type Content, firstOverlayId, firstPrivateId } from '../../vfs/base.ts';
import type { TagClient } from '../../vfs/tags/tags.ts';
import { type TarEntry, tarEnd, tarHead, tarPadding } from '../formats/tar.ts';
import { isWorldReadable } from '../root/closed-files.ts';

/** The origin of the files of the lent Node.js (image-store/lent-node.ts). It is too large for a root in RAM. */
export const lentOrigin = 'the Node.js that the server lends to an outdated image';

/** The tar is built in memory on every boot; large files belong in the image. */
const maxOverlayBytes = 64 << 20;

interface Found {
  readonly path: string;
  readonly object: BaseObject;
  /** True for an image's closed file. The build has limited their size. */
  readonly isUnpacked: boolean;
}

/**
 * Reproducibly archives everything `client` sees in `base` that the squashfs lacks under that name. `unpacked` has the
 * image's paths that it leaves out. `world-readable` omits restricted files, and `listed` adds the listing by which the
 * agent follows later changes. Throws `FarmError` `overlay.size`.
 */
export function overlayArchive(
  base: Base,
  client: TagClient,
  files: 'all' | 'listed' | 'world-readable' = 'all',
  unpacked: ReadonlySet<string> = new Set(),
): Buffer {
  const found = findOverlay(base, client, files === 'world-readable' ? files : 'all', unpacked);
  checkSize(found, client);
  const records = found.flatMap(({ path, object }) => record(path, object));
  if (files !== 'listed') return Buffer.concat([...records, tarEnd]);
  const data = Buffer.from(JSON.stringify(listingOf(base, found.filter(isListed))));
  const head = tarHead({ path: listingPath, kind: 'file', mode: 0o600, uid: 0, gid: 0, mtime: 0, size: data.length });
  return Buffer.concat([...records, head, data, tarPadding(data.length), tarEnd]);
}

/**
 * Returns the listing of the same files, or of those that begin with one of `only`, and a reader of their contents. Throws
 * `FarmError` `overlay.size`.
 */
export function listOverlay(
  base: Base,
  client: TagClient,
  unpacked: ReadonlySet<string>,
  only?: readonly string[],
): { readonly listing: OverlayListing; readonly read: (index: number) => Buffer } {
  const found = findOverlay(base, client, 'all', unpacked)
    .filter(isListed)
    .filter(({ path }) => only?.some((prefix) => path.startsWith(prefix)) ?? true);
  checkSize(found, client);
  return { listing: { ...listingOf(base, found), only }, read: (index) => dataOf(found[index]?.object.content) };
}

/** Devices and pipes change only at a boot. */
function isListed({ object: { kind } }: Found): boolean {
  return kind === 'file' || kind === 'symlink' || kind === 'directory';
}

/** Most files are the same for all nodes. */
const digests = new WeakMap<Content, string>();

function listingOf({ version }: Base, found: readonly Found[]): OverlayListing {
  const entries = found.map(({ path, object: { kind, mode, uid, gid, size, target, content } }): OverlayEntry => {
    const common = { path, mode: mode & 0o7777, uid, gid, size: kind === 'file' ? size : 0 };
    if (kind === 'directory') return { ...common, kind, content: '' };
    if (kind === 'symlink') return { ...common, kind, content: target ?? '' };
    const digest = (content && digests.get(content)) ?? contentDigest(dataOf(content));
    if (content !== undefined) digests.set(content, digest);
    return { ...common, kind: 'file', content: digest };
  });
  return { version, digest: contentDigest(JSON.stringify(entries)), entries };
}

function findOverlay(
  base: Base,
  client: TagClient,
  files: 'all' | 'world-readable',
  unpacked: ReadonlySet<string>,
): readonly Found[] {
  const root = base.object(base.root);
  const found: Found[] = [];
  const included = (id: number): BaseObject | undefined => {
    const object = base.object(id);
    return object !== undefined && (files === 'all' || isWorldReadable(object)) ? object : undefined;
  };
  const walk = (directory: BaseObject, path: string, includeAll: boolean): void => {
    for (const { name, id } of directory.directory?.visible(client, 0) ?? []) {
      const object = included(id);
      if (object === undefined) continue;
      const at = path === '' ? name : `${path}/${name}`;
      const added = includeAll || isAdded(directory, name, id);
      if (object.origin === lentOrigin) continue;
      if (added || unpacked.has(at)) found.push({ path: at, object, isUnpacked: !added });
      if (object.kind === 'directory') walk(object, at, added);
    }
  };
  if (root !== undefined) walk(root, '', false);
  return found.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/**
 * True for an overlay's file, and for a tagged file, which is visible under a name other than its stored one. That shows
 * in the directory entry, since a hard link has several names.
 */
function isAdded({ directory }: BaseObject, name: string, id: number): boolean {
  return (id >= firstOverlayId && id < firstPrivateId) || directory?.raw.get(name)?.id !== id;
}

function checkSize(found: readonly Found[], client: TagClient): void {
  const bytes = found.reduce(
    (sum, { object, isUnpacked }) => sum + (object.kind === 'file' && !isUnpacked ? object.size : 0),
    0,
  );
  if (bytes > maxOverlayBytes) {
    const hint = "add large files to the image's recipe instead, or boot these nodes with root: nfs";
    throw new FarmError(
      'overlay.size',
      `the overlays of ${client.host} have ${Math.round(bytes / 1e6)} MB, too much for a root in memory`,
      hint,
    );
  }
}

function record(path: string, object: BaseObject): readonly Buffer[] {
  const { kind, mode, uid, gid, mtime, target, device, content } = object;
  if (kind === 'socket') return [];
  const data = dataOf(content);
  const entry: TarEntry = { path, kind, mode, uid, gid, mtime: mtime.seconds, size: data.length, target, device };
  return [tarHead(entry), data, tarPadding(data.length)];
}

function dataOf(content: Content | undefined): Buffer {
  if (content === undefined) return Buffer.alloc(0);
  return content.kind === 'bytes' ? content.bytes : readFileSync(content.path);
}
