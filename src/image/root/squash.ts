// Packs a root into one squashfs file by mksquashfs(1), with all owners, modes, devices and attributes.

import { createReadStream, lstatSync, rmSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { FarmError } from '../../base/errors.ts';
import { comparePaths } from '../../base/files/paths.ts';
import { installHint, run, startProgram } from '../../base/processes.ts';
import type { ExtendedAttributes } from '../formats/extended-attributes.ts';
import type { ManifestEntry } from '../formats/mtree.ts';
import { type TarEntry, tarEnd, tarHead, tarPadding } from '../formats/tar.ts';
import { isAtLeast } from '../versions.ts';

export interface SquashOptions {
  readonly entries: readonly ManifestEntry[];
  /** Extended attributes by path. */
  readonly attributes: ReadonlyMap<string, ExtendedAttributes>;
  /** Directory with the contents of files. */
  readonly rootDirectory: string;
  /** Path of the new file, which must not exist yet. */
  readonly output: string;
  /** File system creation time, in seconds since 1970. */
  readonly epoch: number;
  /** Those that the kernel can unpack. Default: all. */
  readonly compressions?: readonly string[];
  /** Receives the completed fraction, 0 to 1. */
  readonly onProgress: (fraction: number) => void;
  readonly signal: AbortSignal;
}

// For a 340 MB root on two cores, level 9 takes 3 s; level 15 takes 13 s and saves 2%, xz takes 31 s and saves 6%. 1
// MiB blocks would save 2%, but a node reads a whole block per page.
// gzip precedes xz, because a node unpacks a block for every page that it reads.
const compressionArgs = [
  { name: 'zstd', args: ['-Xcompression-level', '9'], since: '4.4' },
  { name: 'gzip', args: ['-Xcompression-level', '6'], since: '4.3' },
  { name: 'xz', args: [], since: '4.3' },
] as const;
const blockArgs = ['-b', '262144'];

/** The limit of mksquashfs's buffers. Its default, a quarter of the memory, evicts a running server's cache. */
const memoryArgs = ['-mem', '256M'];

/** Earlier versions of mksquashfs pack only directories. */
const firstWithTar = '4.5';

/** squashfs cannot store ACLs (`system.`). */
const supportedAttribute = /^(user|trusted|security)\./;

export interface SquashTools {
  readonly version: string;
  /** If false, the packed root has neither extended attributes nor named pipes. */
  readonly readsTar: boolean;
}

/** Call before a build to fail early with `program.missing`. */
export async function requireSquashTools(): Promise<SquashTools> {
  try {
    const [, version = firstWithTar] = /version (\d+\.\d+)/.exec(String(await run('mksquashfs', ['-version']))) ?? [];
    return { version, readsTar: isAtLeast(version, firstWithTar) };
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'program.missing') throw error;
    throw new FarmError(
      'program.missing',
      'mksquashfs is not installed; farm needs it to pack the root for nodes that run from RAM',
      installHint('mksquashfs'),
      error,
    );
  }
}

/** Writes `output` reproducibly, regardless of CPU count. Throws `FarmError` `program.*`, `image.tar`. */
export async function packSquashfs(options: SquashOptions): Promise<void> {
  const { version, readsTar } = await requireSquashTools();
  const possible = compressionArgs.filter(({ since }) => isAtLeast(version, since));
  const { name, args } =
    possible.find((each) => options.compressions?.includes(each.name)) ?? possible[0] ?? compressionArgs[1];
  await (readsTar ? packTar : packDirectory)(options, ['-comp', name, ...args, ...blockArgs, ...memoryArgs]);
}

async function packDirectory(options: SquashOptions, compression: readonly string[]): Promise<void> {
  const { entries, rootDirectory, epoch, output, signal } = options;
  const pseudo = `${output}.pseudo`;
  writeFileSync(pseudo, pseudoFile(entries, rootDirectory), { flag: 'wx' });
  // The only attributes in the directory are the server's SELinux labels.
  const args = [rootDirectory, output, '-noappend', '-no-progress', '-no-xattrs', '-pf', pseudo, ...compression];
  await run('mksquashfs', args, { env: { ...process.env, SOURCE_DATE_EPOCH: String(epoch) }, signal });
  rmSync(pseudo);
}

async function packTar(options: SquashOptions, compression: readonly string[]): Promise<void> {
  const { epoch, output, signal } = options;
  const top = options.entries.find(({ path }) => path === '.');
  const root = [
    '-root-mode',
    ((top?.mode ?? 0o755) & 0o7777).toString(8),
    '-root-uid',
    String(top?.uid ?? 0),
    '-root-gid',
    String(top?.gid ?? 0),
  ];
  const { stdin, stdout, ended } = startProgram(
    'mksquashfs',
    ['-', output, '-tar', '-noappend', '-quiet', '-no-progress', ...compression, ...root],
    // Use SOURCE_DATE_EPOCH rather than -mkfs-time: mksquashfs 4.5 ignores -root-time for tar input, so the root
    // directory would get the current time.
    { env: { ...process.env, SOURCE_DATE_EPOCH: String(epoch) }, signal },
  );
  stdout.resume();
  const fed = pipeline(Readable.from(archive(options), { objectMode: false }), stdin);
  const [feeding] = await Promise.allSettled([fed, ended]);
  signal.throwIfAborted();
  // Report our own error first; mksquashfs only sees a truncated archive.
  if (feeding.status === 'rejected' && feeding.reason instanceof FarmError) throw feeding.reason;
  await ended;
  await fed;
}

/** Streams the root as a sorted tar. Hard-linked data is stored under its first name. */
async function* archive({ entries, attributes, rootDirectory, onProgress }: SquashOptions): AsyncIterable<Buffer> {
  const sorted = [...entries].filter(({ path }) => path !== '.').sort((a, b) => comparePaths(a.path, b.path));
  const total = sorted.reduce((sum, { size }) => sum + size, 0);
  const firstNames = new Map<number, string>();
  let done = 0;
  for (const entry of sorted) {
    const first = entry.inode === undefined ? undefined : firstNames.get(entry.inode);
    if (first !== undefined) {
      yield tarHead({ ...tarEntry(entry, undefined), kind: 'link', target: first, size: 0 });
      continue;
    }
    if (entry.inode !== undefined) firstNames.set(entry.inode, entry.path);
    const head = tarEntry(entry, attributes.get(entry.path));
    yield tarHead(head);
    if (head.kind === 'file' && head.size > 0) {
      yield* createReadStream(Buffer.from(`${Buffer.from(rootDirectory).toString('latin1')}/${entry.path}`, 'latin1'));
      yield tarPadding(head.size);
    }
    done += entry.size;
    onProgress(total === 0 ? 1 : done / total);
  }
  yield tarEnd;
}

/** Returns those of a file's attributes that a squashfs keeps. */
export function storedAttributes(attributes: ExtendedAttributes | undefined): ExtendedAttributes {
  return new Map([...(attributes ?? [])].filter(([name]) => supportedAttribute.test(name)));
}

function tarEntry(entry: ManifestEntry, attributes: ExtendedAttributes | undefined): TarEntry {
  const { path, kind, mode, uid, gid, mtime, target, device } = entry;
  if (kind === 'socket')
    throw new FarmError('image.tar', `${path} is a socket, which belongs to a running program and not in an image`);
  return {
    path,
    kind,
    mode,
    uid,
    gid,
    mtime: mtime.seconds,
    size: kind === 'file' ? entry.size : 0,
    target,
    device,
    attributes: storedAttributes(attributes),
  };
}

/**
 * Returns the pseudo file for a mksquashfs before 4.5, which packs only directories. The file adds what a root's
 * directory lacks on the server: devices, set-id bits and, unless root has written it, the owners. Such a mksquashfs
 * cannot add named pipes. Throws `image.path`.
 */
function pseudoFile(entries: readonly ManifestEntry[], rootDirectory: string): Buffer {
  const lines = entries.flatMap((entry) => {
    const { path, kind, uid, gid, device } = entry;
    const mode = entry.mode & 0o7777;
    const attributes = `${mode.toString(8)} ${uid} ${gid}`;
    if (device !== undefined) return `${escaped(path)} ${kind[0]} ${attributes} ${device.major} ${device.minor}\n`;
    if (path === '.' || kind === 'fifo' || kind === 'socket') return [];
    const onDisk = lstatSync(Buffer.concat([Buffer.from(rootDirectory), Buffer.from(`/${path}`, 'latin1')]));
    const isRight = (onDisk.mode & 0o7777) === mode && onDisk.uid === uid && onDisk.gid === gid;
    return isRight ? [] : `${escaped(path)} m ${attributes}\n`;
  });
  return Buffer.from(lines.join(''), 'latin1');
}

function escaped(path: string): string {
  if (!path.includes('\n')) return path.replace(/[^\w/.]/g, '\\$&');
  throw new FarmError(
    'image.path',
    `this mksquashfs cannot pack ${JSON.stringify(`/${path}`)}, whose name has a line break`,
    'rename the file, or install squashfs-tools 4.5 or newer',
  );
}
