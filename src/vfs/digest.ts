// Digests of files and directories, by which a private tree tells whether its base has changed at a path.
import { createHash, type Hash } from 'node:crypto';
import { readSync } from 'node:fs';
import { readFullyAsync, withOpenFile } from '../base/disk/async-fs.ts';
import { systemCode } from '../base/errors.ts';
import { openDescriptor } from '../base/files/descriptor.ts';
import { onDisk, type Steps } from '../base/steps.ts';
import type { Base, BaseObject, Content } from './base.ts';
import type { TagClient } from './tags/tags.ts';

/** Covers kind and content, but not owner, mode or times. Journals store these strings. */
export type Digest = string;

/** The digest of a path that does not exist. */
export const absent: Digest = '-';
/** The digest of what could not be read, or was not recorded. It equals no digest, not even itself. */
export const unknown: Digest = '?';
export const unknownDirectory: Digest = 'd?';
/** Ends the recorded digest at a name where the node had files of the base that could not be kept. */
export const lostMark = '!?';

/** A number holds this many hex digits of a SHA-256. */
const hashDigits = 13;
const chunkBytes = 256 * 1024;

export function isSameDigest(one: Digest, other: Digest): boolean {
  return one === other && !one.endsWith(unknown);
}

export function isDirectoryDigest(digest: Digest | undefined): boolean {
  return digest?.startsWith('d') === true;
}

/** Returns false if a file of this size cannot have that digest, which saves reading it. */
export function fitsSize(digest: Digest, size: number): boolean {
  return digest.startsWith(`f${size}:`);
}

/** Shortens a SHA-256 in hex to the part that digests use. */
export function shortHash(sha256: string): number {
  return Number.parseInt(sha256.slice(0, hashDigits), 16);
}

function finish(hash: Hash): string {
  return shortHash(hash.digest('hex')).toString(16);
}

/** Returns the digest of an object of the base. That of a directory covers all that `client` sees below it. */
export function* baseDigest(base: Base, client: TagClient, object: BaseObject | undefined): Steps<Digest> {
  if (object === undefined) return absent;
  if (object.content !== undefined) return yield* cachedDigest(object.content, object.size);
  if (object.directory === undefined) return specialDigest(object);
  const hash = createHash('sha256');
  for (const { name, id } of [...object.directory.visible(client, 0)].sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const child = base.object(id);
    hash.update(`${name}\0${child?.mode}\0${yield* baseDigest(base, client, child)}\0`);
    yield;
  }
  return `d${finish(hash)}`;
}

/** Returns the digest of a symlink, device, FIFO or socket. */
export function specialDigest({ kind, target, device }: Pick<BaseObject, 'kind' | 'target' | 'device'>): Digest {
  return `s${finish(createHash('sha256').update(`${kind}\0${target}\0${device?.major}\0${device?.minor}`))}`;
}

const known = new WeakMap<Content, Digest>();

function* cachedDigest(content: Content, size: number): Steps<Digest> {
  if (content.kind === 'file' && content.hash !== undefined) return `f${size}:${content.hash.toString(16)}`;
  const digest = known.get(content) ?? (yield* contentDigest(content));
  if (digest !== unknown) known.set(content, digest);
  return digest;
}

/** An unreadable file is `unknown`, so it is reported as a conflict, and never taken for a copy of another. */
export function* contentDigest(content: Content): Steps<Digest> {
  if (content.kind === 'bytes') return `f${content.bytes.length}:${finish(createHash('sha256').update(content.bytes))}`;
  const hash = createHash('sha256');
  const chunk = Buffer.allocUnsafe(chunkBytes);
  try {
    for (let size = 0; ;) {
      const count = yield* readingAt(content.path, chunk, size);
      if (count === 0) return `f${size}:${finish(hash)}`;
      hash.update(chunk.subarray(0, count));
      size += count;
    }
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return unknown;
  }
}

function readingAt(path: Buffer, target: Buffer, offset: number): Steps<number> {
  const blocking = (): number => {
    using file = openDescriptor(path, 'r');
    return readSync(file.fd, target, 0, target.length, offset);
  };
  return onDisk(blocking, () => withOpenFile(path, 'r', (fd) => readFullyAsync(fd, target, offset)));
}
