// Builds a tar of a node's rendered overlays and of the image's tagged and closed files, for nodes that run from RAM.
//
// The tar is compressed with gzip. Such a file may be a series of members (RFC 1952 2.2), so the files that all nodes
// share are compressed once, and a further node costs only its own.
import { promisify } from 'node:util';
import { constants, gzip, gzipSync } from 'node:zlib';
import { onDisk, remembering, type Steps } from '../../base/steps.ts';
import { listingPath } from '../../cluster/messages/server/overlay.ts';
import type { Base, Content } from '../../vfs/base.ts';
import type { TagClient } from '../../vfs/tags/tags.ts';
import { tarEnd, tarHead, tarPadding } from '../formats/tar.ts';
import { dataOf, type Found, findingOverlay, type PathSet } from './overlay-files.ts';
import { listingOverlay, type NodeListing, type Part } from './overlay-listing.ts';

/** The size from which a file is a member of its own, which is reused after an edit of other files. */
const largeFileBytes = 32 * 1024;
/** The most files in one member, which is a few milliseconds of work. */
const filesPerMember = 250;
/** The level of compression is the quickest, since a node waits for it. */
const quickly = { level: constants.Z_BEST_SPEED };

/** Compressed data, and its size before. */
interface SizedMember {
  readonly size: number;
  readonly member: Buffer;
}

const largeFiles = new WeakMap<Content, SizedMember>();
const commonFiles = new WeakMap<readonly Found[], readonly Buffer[]>();
const commonEntries = new WeakMap<Part, SizedMember>();

/**
 * Reproducibly archives everything `client` sees in `base` that the squashfs lacks under that name. `unpacked` has the
 * image's paths that it leaves out. `world-readable` omits restricted files, and `listed` adds the listing by which the
 * agent follows later changes. Throws `FarmError` `overlay.size`.
 */
export function* archivingOverlay(
  base: Base,
  client: TagClient,
  files: 'all' | 'listed' | 'world-readable' = 'all',
  unpacked?: PathSet,
): Steps<Buffer> {
  const { common, own } = yield* findingOverlay(base, client, { unpacked, isPublic: files === 'world-readable' });
  // No shared file lies in a directory of the node's own, so each directory comes before its files.
  return Buffer.concat([
    ...(yield* remembering(commonFiles, common, packingFiles)),
    ...(yield* packingFiles(own)),
    ...(files === 'listed' ? yield* packingListing(yield* listingOverlay(base, client, unpacked)) : []),
    compressed([tarEnd]),
  ]);
}

function compressed(parts: readonly Buffer[]): Buffer {
  return gzipSync(Buffer.concat(parts), quickly);
}

function* packingFiles(files: readonly Found[]): Steps<readonly Buffer[]> {
  const members: Buffer[] = [];
  const records: Buffer[] = [];
  for (const [index, { path, object }] of files.entries()) {
    const { kind, mode, uid, gid, mtime, target, device, content } = object;
    if (kind === 'socket') continue;
    const head = (size: number) => tarHead({ path, kind, mode, uid, gid, mtime: mtime.seconds, size, target, device });
    if (content !== undefined && object.size >= largeFileBytes) {
      const { size, member } = yield* remembering(largeFiles, content, () => compressingLarge(dataOf(content)));
      members.push(compressed([...records.splice(0), head(size)]), member);
      records.push(tarPadding(size));
    } else {
      const data = dataOf(content);
      records.push(head(data.length), data, tarPadding(data.length));
    }
    if ((index + 1) % filesPerMember !== 0) continue;
    members.push(compressed(records.splice(0)));
    yield;
  }
  return [...members, compressed(records)];
}

/** The server leaves this to the thread pool. */
function* compressingLarge(data: Buffer): Steps<SizedMember> {
  const member = yield* onDisk(
    () => gzipSync(data, quickly),
    () => promisify(gzip)(data, quickly),
  );
  return { size: data.length, member };
}

/** The node's own entries come first, and so the stored listing is not sorted. */
function* packingListing({ head, digest, common, own }: NodeListing): Steps<readonly Buffer[]> {
  const { size: restSize, member } = yield* remembering(commonEntries, common, ({ entries }) =>
    compressingLarge(Buffer.from(`${JSON.stringify(entries).slice('['.length)}}`)),
  );
  const comma = own.entries.length > 0 && common.entries.length > 0 ? ',' : '';
  const start = Buffer.from(JSON.stringify({ ...head, digest, entries: own.entries }).slice(0, -']}'.length) + comma);
  const size = start.length + restSize;
  const header = tarHead({ path: listingPath, kind: 'file', mode: 0o600, uid: 0, gid: 0, mtime: 0, size });
  return [compressed([header, start]), member, compressed([tarPadding(size)])];
}
