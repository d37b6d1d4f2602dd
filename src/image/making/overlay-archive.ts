// Packs the files that one node has besides the image, as a tar, for nodes with their root in memory.
// These are the rendered overlays and the image's tagged files.
import { readFileSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { type Base, type BaseObject, firstOverlayId, firstPrivateId } from '../../tree/base.ts';
import type { TagClient } from '../../tree/tags/tags.ts';
import { snapshotPath } from '../agent-snapshot.ts';
import { type TarEntry, tarEnd, tarHead, tarPadding } from '../formats/tar.ts';

/** Bytes of the overlays: the tar is made in memory for each node that boots, and larger files belong in the image. */
const overlayBytesMax = 64 << 20;

/**
 * Returns every object that `client` sees in `base` and that the image's squashfs does not have under that name. Sorted by path; the same base and client
 * give the same bytes. `world-readable` leaves out what some user of the node cannot read. Throws `FarmError` `overlay.size`.
 */
export function overlayArchive(base: Base, client: TagClient, files: 'all' | 'world-readable' = 'all'): Buffer {
  const root = base.object(base.root);
  const found: { readonly path: string; readonly object: BaseObject }[] = [];
  const included = (id: number): BaseObject | undefined => {
    const object = base.object(id);
    return object !== undefined && (files === 'all' || isWorldReadable(object)) ? object : undefined;
  };
  const walk = (directory: BaseObject, path: string, whole: boolean): void => {
    for (const { name, id } of directory.directory?.visible(client, 0) ?? []) {
      const object = included(id);
      if (object === undefined) continue;
      const at = path === '' ? name : `${path}/${name}`;
      // The object's own name does not decide, because a hard link has several: a version of a file is seen under another name than it is stored under.
      const added = whole || (id >= firstOverlayId && id < firstPrivateId) || directory.directory?.raw.get(name)?.id !== id;
      if (at === snapshotPath) continue; // the agent starts without it, and the node needs the memory
      if (added) found.push({ path: at, object });
      if (object.kind === 'directory') walk(object, at, added);
    }
  };
  if (root !== undefined) walk(root, '', false);
  found.sort((a, b) => (a.path < b.path ? -1 : 1));
  const bytes = found.reduce((sum, { object }) => sum + (object.kind === 'file' ? object.size : 0), 0);
  if (bytes > overlayBytesMax) {
    const remedy = 'put large files into the image by its recipe, or boot these nodes with root: nfs';
    throw new FarmError('overlay.size', `the overlays of ${client.host} have ${Math.round(bytes / 1e6)} MB, too much for a root in memory`, remedy);
  }
  return Buffer.concat([...found.flatMap(({ path, object }) => record(path, object)), tarEnd]);
}

/** Returns true if owner, group and others all may read the object, and search it if it is a directory. */
function isWorldReadable({ kind, mode }: BaseObject): boolean {
  const needed = kind === 'directory' ? 0o555 : 0o444;
  return (mode & needed) === needed;
}

function record(path: string, object: BaseObject): readonly Buffer[] {
  const { kind, mode, uid, gid, mtime, target, device, content } = object;
  if (kind === 'socket') return [];
  const data = content === undefined ? Buffer.alloc(0) : content.kind === 'bytes' ? content.bytes : readFileSync(content.path);
  const entry: TarEntry = { path, kind, mode, uid, gid, mtime: mtime.seconds, size: data.length, target, device };
  return [tarHead(entry), data, tarPadding(data.length)];
}
