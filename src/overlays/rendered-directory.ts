// Writes rendered overlays for `farm render`, replacing the whole directory unless it contains foreign files.

import { createHash } from 'node:crypto';
import {
  chmodSync,
  constants,
  fchmodSync,
  fchownSync,
  futimesSync,
  lchownSync,
  linkSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import { FarmError, systemCode } from '../base/errors.ts';
import { openDescriptor } from '../base/files/descriptor.ts';
import { truePath } from '../base/files/mounts.ts';
import { mountsWithin } from '../base/files/remove-tree.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { isStagingName, lostAndFound, replaceDirectory } from './replace-directory.ts';

/** Name of the manifest, which has a line for each written file: mode, SHA-256 of the content or link, and path. */
const manifestName = '.farm-rendered';

/**
 * Mtimes derive from content hashes, within a year of this date: output is reproducible, and NFS clients notice changes
 * (RFC 1813 4.11).
 */
const baseMtime = Date.UTC(2000) / 1000;
const mtimeRangeSeconds = 365 * 86_400;

/**
 * Writes `files` to `out` unless it is up to date. Also sets owners when run as root. Throws `FarmError`
 * `render.foreign` if `out` contains files not written by this function, and `file.mounted`.
 */
export function writeRendered(out: string, files: readonly OverlayFile[]): void {
  const target = truePath(resolve(out));
  const old = ownFiles(target);
  if (old !== undefined && isUpToDate(old, files)) return;
  const write = (staging: string): void => {
    const made = new Set(['.']);
    const lines = files.map((file) =>
      writeFile(staging, file, made, { directory: target, files: old?.files ?? new Map() }),
    );
    writeFileSync(`${staging}/${manifestName}`, lines.join(''), { mode: 0o600 });
    lutimesSync(`${staging}/${manifestName}`, baseMtime, baseMtime);
    finish(Buffer.from(staging));
  };
  replaceDirectory({ target, exists: old !== undefined, manifestName, write });
}

const isRoot = process.getuid?.() === 0;

/** The directory that is replaced, and its manifest. */
interface Older {
  readonly directory: string;
  readonly files: Manifest;
}

/** The files of a manifest, by path. */
type Manifest = ReadonlyMap<string, Listed>;

interface Listed {
  readonly mode: string;
  readonly sum: string;
  /** Current owner and size, if the mtime is unchanged. */
  found?: { readonly uid: number; readonly gid: number; readonly size: number };
}

/**
 * Writes a file, or hard-links an unchanged one, and returns its manifest line. `made` caches existing directories, as
 * 10,000 nodes have 30,000 files.
 */
function writeFile(top: string, { path, mode, uid, gid, body }: OverlayFile, made: Set<string>, older: Older): string {
  const whole = `${top}/${path}`;
  const at = bytesOrText(whole);
  const directory = dirname(path);
  if (!made.has(directory)) mkdirSync(Buffer.from(`${top}/${directory}`, 'latin1'), { recursive: true, mode: 0o755 });
  made.add(directory);
  if (body.kind === 'symlink') {
    symlinkSync(body.target, at);
    const sum = sha256(Buffer.from(body.target));
    if (isRoot) lchownSync(at, uid, gid);
    lutimesSync(at, timeOf(sum), timeOf(sum));
    return line(modeText(at), sum, path);
  }
  const bytes = body.kind === 'bytes' ? body.bytes : readFileSync(body.path);
  const sum = sha256(bytes);
  const ownMode = (constants.S_IFREG | mode).toString(8);
  const ownLine = line(ownMode, sum, path);
  const before = older.files.get(Buffer.from(path, 'latin1').toString());
  if (before?.mode === ownMode && before.sum === sum && isIntact(before, uid, gid, bytes.length)) {
    linkSync(bytesOrText(`${older.directory}/${path}`), at);
    return ownLine;
  }
  using file = openDescriptor(at, 'wx', 0o600);
  writeFileSync(file.fd, bytes);
  // chown before chmod, since it clears set-id bits. The file is already root's.
  if (isRoot && (uid !== 0 || gid !== 0)) fchownSync(file.fd, uid, gid);
  if (mode !== 0o600) fchmodSync(file.fd, mode);
  futimesSync(file.fd, timeOf(sum), timeOf(sum));
  return ownLine;
}

function line(mode: string, sum: string, path: string): string {
  return `${mode} ${sum} ${Buffer.from(path, 'latin1').toString()}\n`;
}

function timeOf(sum: string): number {
  return baseMtime + (Number.parseInt(sum.slice(0, 8), 16) % mtimeRangeSeconds);
}

/** Converts `path` (one character per byte) for use in file system calls. */
function bytesOrText(path: string): Buffer | string {
  return /[\x80-\xff]/.test(path) ? Buffer.from(path, 'latin1') : path;
}

/** Checks owner, mtime and size: a power failure can leave an empty file with the right mtime. */
function isIntact({ found }: Listed, uid: number, gid: number, size: number): boolean {
  return found?.size === size && (!isRoot || (found.uid === uid && found.gid === gid));
}

/** Returns true if writing `files` again would change nothing. */
function isUpToDate({ files: listed, isWhole }: Written, files: readonly OverlayFile[]): boolean {
  if (!isWhole || listed.size !== files.length) return false;
  return files.every(({ path, mode, uid, gid, body }) => {
    const entry = listed.get(Buffer.from(path, 'latin1').toString());
    const bytes =
      body.kind === 'symlink' ? Buffer.from(body.target) : body.kind === 'bytes' ? body.bytes : readFileSync(body.path);
    if (entry === undefined || !isIntact(entry, uid, gid, bytes.length) || entry.sum !== sha256(bytes)) return false;
    return body.kind === 'symlink'
      ? entry.mode.startsWith('12')
      : entry.mode === (constants.S_IFREG | mode).toString(8);
  });
}

const directoryMode = 0o755;

/** Recursively sets directory modes and times, regardless of the umask. */
function finish(directory: Buffer): void {
  const entries = readdirSync(directory, { withFileTypes: true, encoding: 'buffer' });
  for (const entry of entries) if (entry.isDirectory()) finish(child(directory, entry.name));
  chmodSync(directory, directoryMode);
  const time = namesTime(entries.map(({ name }) => name));
  lutimesSync(directory, time, time);
}

/** Derives a directory's mtime from its entry names. */
function namesTime(names: readonly Buffer[]): number {
  const hash = createHash('sha256');
  for (const name of [...names].sort(Buffer.compare)) hash.update(name).update('\0');
  return baseMtime + (hash.digest().readUInt32BE(0) % mtimeRangeSeconds);
}

function child(directory: Buffer, name: Buffer): Buffer {
  return Buffer.concat([directory, Buffer.from('/'), name]);
}

function sumOf(path: Buffer): string {
  const stat = lstatSync(path);
  const content = stat.isSymbolicLink()
    ? readlinkSync(path, { encoding: 'buffer' })
    : stat.isFile()
      ? readFileSync(path)
      : Buffer.alloc(0);
  return sha256(content);
}

function sha256(content: Buffer): string {
  return createHash('sha256').update(content).digest('hex');
}

function modeText(path: Buffer | string): string {
  return (lstatSync(path).mode & 0o177777).toString(8);
}

/** A directory that `writeRendered` wrote. `isWhole` is false if a file is gone, or a directory has changed since. */
interface Written {
  readonly files: Manifest;
  readonly isWhole: boolean;
}

/** Returns the files that `writeRendered` wrote to `target`; undefined if `target` does not exist. */
function ownFiles(target: string): Written | undefined {
  let names: readonly string[];
  try {
    names = readdirSync(target);
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    if (systemCode(error) === 'ENOTDIR') throw foreign(target, 'it is a file');
    throw error;
  }
  if (names.every((name) => isBesideOutput(target, name))) return { files: new Map(), isWhole: false };
  if (!names.includes(manifestName)) throw foreign(target, 'farm render did not write it');
  const text = readFileSync(`${target}/${manifestName}`, 'utf8');
  const listed = new Map(
    text
      .matchAll(/^(\d+) ([0-9a-f]{64}) (.*)$/gm)
      .map(([, mode = '', sum = '', path = '']): [string, Listed] => [path, { mode, sum }]),
  );
  const found: Found = { others: [], files: 0, asFinished: true };
  scanDirectory(Buffer.from(target), '', listed, found);
  const { others } = found;
  const [first] = others;
  if (first !== undefined)
    throw foreign(
      target,
      `${first}${others.length === 1 ? ' was' : ` and ${others.length - 1} more were`} put there or changed since`,
    );
  return { files: listed, isWhole: found.asFinished && found.files === listed.size };
}

/** Returns true for `lost+found` and staging directories at the top of a mounted disk. No manifest lists them. */
function isBesideOutput(target: string, path: string): boolean {
  return (path === lostAndFound || isStagingName(path)) && mountsWithin(target).includes(target);
}

interface Found {
  /** Files added or modified since the manifest was written. */
  readonly others: string[];
  /** Number of files that still match the manifest. */
  files: number;
  asFinished: boolean;
}

function scanDirectory(directory: Buffer, above: string, listed: Manifest, found: Found): void {
  const entries = readdirSync(directory, { withFileTypes: true, encoding: 'buffer' });
  const { mode, mtimeMs } = lstatSync(directory);
  found.asFinished &&=
    (mode & 0o7777) === directoryMode && mtimeMs === namesTime(entries.map(({ name }) => name)) * 1000;
  for (const entry of entries) {
    const path = `${above}${entry.name.toString()}`;
    const at = child(directory, entry.name);
    if (isBesideOutput(directory.toString(), path)) continue;
    if (entry.isDirectory()) scanDirectory(at, `${path}/`, listed, found);
    else if (path === manifestName) continue;
    else if (isListed(at, path, listed)) found.files++;
    else found.others.push(path);
  }
}

/** Checks a file against the manifest. A matching content-derived mtime is trusted without reading the file. */
function isListed(at: Buffer, path: string, listed: Manifest): boolean {
  const entry = listed.get(path);
  if (entry === undefined) return false;
  const { mode, mtimeMs, uid, gid, size } = lstatSync(at);
  if ((mode & 0o177777).toString(8) !== entry.mode) return false;
  if (mtimeMs !== timeOf(entry.sum) * 1000) return sumOf(at) === entry.sum;
  entry.found = { uid, gid, size };
  return true;
}

function foreign(target: string, why: string): FarmError {
  return new FarmError(
    'render.foreign',
    `${target} is not overwritten: ${why}`,
    'name another directory, or remove this one yourself',
  );
}
