// Verifies an image version: file sizes, SHA-256 sums, and absence of extra files.
import { createHash } from 'node:crypto';
import { constants, lstatSync, readdirSync, readFileSync, readlinkSync, readSync, type Stats } from 'node:fs';
import { systemCode, unlessError, WireError } from '../base/errors.ts';
import { openDescriptor } from '../base/files/descriptor.ts';
import { type ManifestEntry, parseMtree } from './formats/mtree.ts';
import { type ImageManifest, isOutdated, versionOf } from './manifest.ts';

/**
 * `path` is relative to the version's directory, one character per byte. `message` follows the path, as in `is
 * missing`.
 */
export interface FileMismatch {
  readonly path: string;
  readonly message: string;
}

/** Large enough to make system call overhead negligible. */
const chunkBytes = 1 << 20;

/**
 * Reads every byte of the version in `directory` and returns the differences, sorted by path. `onProgress` gets the
 * number of bytes read so far.
 */
export function verifyVersion(
  directory: string,
  version: string,
  manifest: ImageManifest,
  onProgress: (bytes: number) => void,
): readonly FileMismatch[] {
  const top = Buffer.from(directory).toString('latin1');
  const mismatches: FileMismatch[] = [];
  let read = 0;
  const onRead = (bytes: number): void => {
    read += bytes;
    onProgress(read);
  };
  const check = (path: string, wanted: { readonly size: number; readonly sha256: string | undefined }): void => {
    const found = statsOf(`${top}/${path}`);
    const message = found === undefined ? 'is missing' : checkContent(`${top}/${path}`, found, wanted, onRead);
    if (message !== undefined) mismatches.push({ path, message });
  };
  if (versionOf(manifest.contents) !== version)
    mismatches.push({ path: 'manifest.json', message: `is of version ${versionOf(manifest.contents)}` });
  for (const [path, content] of Object.entries(manifest.contents)) check(path, content);
  const entries = rootEntries(`${top}/root.mtree`, mismatches);
  for (const entry of entries ?? []) {
    const path = entry.path === '.' ? 'root' : `root/${entry.path}`;
    if (entry.kind === 'file') check(path, entry);
    else {
      const message = checkKind(`${top}/${path}`, entry);
      if (message !== undefined) mismatches.push({ path, message });
    }
  }
  // Skip this check if root.mtree is unreadable, or every path would be reported as extra.
  if (entries !== undefined) {
    const known = new Set([
      'manifest.json',
      ...Object.keys(manifest.contents),
      ...entries.map(({ path }) => (path === '.' ? 'root' : `root/${path}`)),
    ]);
    const parentDirectories = new Set([...known].flatMap(parentsOf));
    // An outdated version may have files beside its root that its manifest does not list.
    const isListed = (path: string): boolean => !isOutdated(manifest) || path.includes('/');
    for (const path of walkPaths(top, ''))
      if (!known.has(path) && !parentDirectories.has(path) && isListed(path))
        mismatches.push({ path, message: 'does not belong there' });
  }
  return mismatches.sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0));
}

function rootEntries(path: string, mismatches: FileMismatch[]): readonly ManifestEntry[] | undefined {
  try {
    return parseMtree(readFileSync(Buffer.from(path, 'latin1')));
  } catch (error) {
    if (error instanceof WireError)
      mismatches.push({ path: 'root.mtree', message: `cannot be read: ${error.message}` });
    else if (systemCode(error) !== 'ENOENT') throw error; // a missing root.mtree was already reported
    return undefined;
  }
}

function statsOf(path: string): Stats | undefined {
  return unlessError(['ENOENT', 'ENOTDIR'], () => lstatSync(Buffer.from(path, 'latin1')));
}

function checkContent(
  path: string,
  found: Stats,
  { size, sha256 }: { readonly size: number; readonly sha256: string | undefined },
  onRead: (bytes: number) => void,
): string | undefined {
  if (!found.isFile()) return 'is not a file';
  if (found.size !== size) return `has ${found.size} bytes, not ${size}`;
  if (sha256 === undefined) return 'has no checksum in root.mtree';
  return hashFile(path, onRead) === sha256 ? undefined : `has the right size of ${size} bytes, but other content`;
}

function hashFile(path: string, onRead: (bytes: number) => void): string {
  const hash = createHash('sha256');
  const chunk = Buffer.allocUnsafe(chunkBytes);
  using file = openDescriptor(Buffer.from(path, 'latin1'), constants.O_RDONLY | constants.O_NOFOLLOW);
  for (;;) {
    const count = readSync(file.fd, chunk);
    if (count === 0) return hash.digest('hex');
    hash.update(chunk.subarray(0, count));
    onRead(count);
  }
}

/** Checks a non-regular file. Devices, FIFOs and sockets exist only in root.mtree. */
function checkKind(path: string, entry: ManifestEntry): string | undefined {
  const found = statsOf(path);
  if (entry.kind !== 'directory' && entry.kind !== 'symlink')
    return found === undefined ? undefined : 'is on disk, but should only be listed in root.mtree';
  if (found === undefined) return 'is missing';
  if (entry.kind === 'directory') return found.isDirectory() ? undefined : 'is not a directory';
  if (!found.isSymbolicLink()) return 'is not a symlink';
  const target = readlinkSync(Buffer.from(path, 'latin1'), 'latin1');
  return target === entry.target ? undefined : 'is a symlink to something else';
}

function parentsOf(path: string): readonly string[] {
  return [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index));
}

function* walkPaths(top: string, path: string): Iterable<string> {
  for (const entry of readdirSync(Buffer.from(`${top}/${path}`, 'latin1'), {
    withFileTypes: true,
    encoding: 'latin1',
  })) {
    const inner = path === '' ? entry.name : `${path}/${entry.name}`;
    yield inner;
    if (entry.isDirectory()) yield* walkPaths(top, inner);
  }
}
