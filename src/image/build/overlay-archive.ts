// Builds a tar of a node's rendered overlays and of the image's tagged and closed files, for nodes that run from RAM.
import { byPath, listingPath } from '../../cluster/messages/server/overlay.ts';
import type { Base, BaseObject } from '../../vfs/base.ts';
import type { TagClient } from '../../vfs/tags/tags.ts';
import { type TarEntry, tarEnd, tarHead, tarPadding } from '../formats/tar.ts';
import { dataOf, findOverlay, type PathSet } from './overlay-files.ts';
import { listOverlay } from './overlay-listing.ts';

/**
 * Reproducibly archives everything `client` sees in `base` that the squashfs lacks under that name. `unpacked` has the
 * image's paths that it leaves out. `world-readable` omits restricted files, and `listed` adds the listing by which the
 * agent follows later changes. Throws `FarmError` `overlay.size`.
 */
export function overlayArchive(
  base: Base,
  client: TagClient,
  files: 'all' | 'listed' | 'world-readable' = 'all',
  unpacked?: PathSet,
): Buffer {
  const { common, own } = findOverlay(base, client, { unpacked, isPublic: files === 'world-readable' });
  const records = [...common, ...own].sort(byPath).flatMap(({ path, object }) => record(path, object));
  if (files !== 'listed') return Buffer.concat([...records, tarEnd]);
  const data = Buffer.from(JSON.stringify(listOverlay(base, client, unpacked).whole()));
  const head = tarHead({ path: listingPath, kind: 'file', mode: 0o600, uid: 0, gid: 0, mtime: 0, size: data.length });
  return Buffer.concat([...records, head, data, tarPadding(data.length), tarEnd]);
}

function record(path: string, object: BaseObject): readonly Buffer[] {
  const { kind, mode, uid, gid, mtime, target, device, content } = object;
  if (kind === 'socket') return [];
  const data = dataOf(content);
  const entry: TarEntry = { path, kind, mode, uid, gid, mtime: mtime.seconds, size: data.length, target, device };
  return [tarHead(entry), data, tarPadding(data.length)];
}
