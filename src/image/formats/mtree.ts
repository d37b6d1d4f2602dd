// Writes and reads the list of an image's files as mtree(5), which mtree(8) and bsdtar read too.
// Names and targets are bytes, escaped in octal as vis(3) does.
import { WireError } from '../../base/errors.ts';
import { comparePaths } from '../../base/files/paths.ts';
import { forEach, runToCompletion, type Steps } from '../../base/steps.ts';
import type { ImageEntry } from '../../vfs/image-base.ts';
import type { Kind } from '../../vfs/tree.ts';

/** An image entry plus the fields that only the manifest records. */
export interface ManifestEntry extends ImageEntry {
  /** SHA-256 of a file's bytes, 64 hex digits. */
  readonly sha256: string | undefined;
}

const typeNames: Readonly<Record<Kind, string>> = {
  file: 'file',
  directory: 'dir',
  symlink: 'link',
  block: 'block',
  character: 'char',
  fifo: 'fifo',
  socket: 'socket',
};
const kinds: ReadonlyMap<string, Kind> = new Map(Object.entries(typeNames).map(([kind, name]) => [name, kind as Kind]));

/** Bytes that are special to vis(3), mtree(8) globs or field splitting. */
const unsafeByte = /[^A-Za-z0-9!$%&'()+,\-./:;<>@\]^_{|}~]/g;

/** Formats the manifest deterministically, each directory before its contents. */
export function formatMtree(entries: Iterable<ManifestEntry>): Buffer {
  const key = ({ path }: ManifestEntry): string => (path === '.' ? '' : path);
  const sorted = [...entries].sort((a, b) => comparePaths(key(a), key(b)));
  const names = new Map<number, number>();
  for (const { inode } of sorted) if (inode !== undefined) names.set(inode, (names.get(inode) ?? 0) + 1);
  const lines = sorted.map((entry) =>
    formatEntry(entry, entry.inode === undefined ? 1 : (names.get(entry.inode) ?? 1)),
  );
  return Buffer.from(`#mtree\n${lines.join('')}`, 'latin1');
}

function formatEntry(entry: ManifestEntry, links: number): string {
  const { path, kind, mtime, device } = entry;
  const words = [
    path === '.' ? '.' : `./${escapeBytes(path)}`,
    `type=${typeNames[kind]}`,
    `mode=0${entry.mode.toString(8)}`,
    `uid=${entry.uid}`,
    `gid=${entry.gid}`,
    `time=${mtime.seconds}.${String(mtime.nanoseconds).padStart(9, '0')}`,
  ];
  if (links > 1 && entry.inode !== undefined) words.push(`nlink=${links}`, `inode=${entry.inode}`);
  if (kind === 'file') words.push(`size=${entry.size}`);
  if (entry.sha256 !== undefined) words.push(`sha256digest=${entry.sha256}`);
  if (entry.target !== undefined) words.push(`link=${escapeBytes(entry.target)}`);
  if (device !== undefined) words.push(`device=linux,${device.major},${device.minor}`);
  return `${words.join(' ')}\n`;
}

function escapeBytes(bytes: string): string {
  return bytes.replace(unsafeByte, (byte) => `\\${byte.charCodeAt(0).toString(8).padStart(3, '0')}`);
}

/** Reads a manifest. Throws `WireError` (`mtree.entry`, `mtree.escape`, `mtree.value`) with the offset of the line. */
export function parseMtree(bytes: Buffer): ManifestEntry[] {
  return runToCompletion(parsingMtree(bytes));
}

/** Incremental version of `parseMtree`. */
export function* parsingMtree(bytes: Buffer): Steps<ManifestEntry[]> {
  const entries: ManifestEntry[] = [];
  const defaults = new Map<string, string>();
  let offset = 0;
  yield* forEach(bytes.toString('latin1').split('\n'), (line) => {
    const [name, ...words] = line.match(/[^ \t\r]+/g) ?? [];
    if (name === '/set') setValues(defaults, words);
    else if (name === '/unset') for (const word of words) defaults.delete(word);
    else if (name !== undefined && !name.startsWith('#'))
      entries.push(parseEntry(name, setValues(new Map(defaults), words), offset));
    offset += line.length + 1;
  });
  return entries;
}

/** Cuts a manifest of `formatMtree` down to a directory's tree, and the directories above it. */
export function mtreeWithin(bytes: Buffer, directory: string): Buffer {
  const names = ['.', ...directory.split('/')].map((name) => RegExp.escape(escapeBytes(name)));
  const start = names.reduceRight((below, name) => `${name}(?:/${below})?`, '\\S*');
  const lines = bytes.toString('latin1').match(new RegExp(`^${start} .*`, 'gm')) ?? [];
  return Buffer.from(lines.join('\n'), 'latin1');
}

function setValues(values: Map<string, string>, words: readonly string[]): Map<string, string> {
  for (const word of words) {
    const equals = word.indexOf('=');
    if (equals < 0) values.set(word, '');
    else values.set(word.slice(0, equals), word.slice(equals + 1));
  }
  return values;
}

function parseEntry(name: string, values: ReadonlyMap<string, string>, offset: number): ManifestEntry {
  const kind = kinds.get(values.get('type') ?? '');
  if (kind === undefined) throw new WireError('mtree.entry', offset, `${name} has no known type`);
  const link = values.get('link');
  if ((kind === 'symlink') !== (link !== undefined))
    throw new WireError('mtree.entry', offset, `${name}: a link, and nothing else, has link=`);
  const target = link === undefined ? undefined : unescapeBytes(link, offset);
  return {
    path: readPath(name, offset),
    kind,
    mode: parseNumber(values.get('mode'), 8, 0o7777, offset),
    uid: parseNumber(values.get('uid'), 10, 0xffff_ffff, offset),
    gid: parseNumber(values.get('gid'), 10, 0xffff_ffff, offset),
    size:
      kind === 'file' ? parseNumber(values.get('size'), 10, Number.MAX_SAFE_INTEGER, offset) : (target?.length ?? 0),
    mtime: readTime(values.get('time'), offset),
    target,
    device: kind === 'block' || kind === 'character' ? readDevice(values.get('device'), offset) : undefined,
    inode: values.has('inode') ? parseNumber(values.get('inode'), 10, Number.MAX_SAFE_INTEGER, offset) : undefined,
    sha256: values.get('sha256digest') ?? values.get('sha256'),
  };
}

/** Parses a full path. Rejects names without a slash, which mtree treats as relative to earlier lines. */
function readPath(name: string, offset: number): string {
  if (name === '.') return name;
  const path = unescapeBytes(name.startsWith('./') ? name.slice(2) : name, offset);
  const isValid = name.includes('/') && !path.includes('\0') && !/(?:^|\/)\.{0,2}(?:\/|$)/.test(path);
  if (!isValid) throw new WireError('mtree.entry', offset, `"${name}" is not a path from the root`);
  return path;
}

function unescapeBytes(text: string, offset: number): string {
  return text.replace(/\\(.{0,3})/g, (_escape, digits: string) => {
    if (!/^[0-3][0-7]{2}$/.test(digits))
      throw new WireError('mtree.escape', offset, `"\\${digits}" is not an octal escape`);
    return String.fromCharCode(Number.parseInt(digits, 8));
  });
}

function parseNumber(text: string | undefined, base: 8 | 10, max: number, offset: number): number {
  const value = /^\d{1,16}$/.test(text ?? '') ? Number.parseInt(text ?? '', base) : Number.NaN;
  if (!(value <= max) || (base === 8 && /[89]/.test(text ?? '')))
    throw new WireError('mtree.value', offset, `"${text ?? ''}" is not a number up to ${max}`);
  return value;
}

/** Reads `seconds.nanoseconds`; the part after the point is a count, not a fraction (mtree(5)). */
function readTime(text: string | undefined, offset: number): ImageEntry['mtime'] {
  const match = /^(-?\d{1,15})(?:\.(\d{1,9}))?$/.exec(text ?? '');
  if (match === null) throw new WireError('mtree.value', offset, `"${text ?? ''}" is not a valid time`);
  return { seconds: Number(match[1]), nanoseconds: Number(match[2] ?? 0) };
}

function readDevice(text: string | undefined, offset: number): NonNullable<ImageEntry['device']> {
  const match = /^linux,(\d{1,10}),(\d{1,10})$/.exec(text ?? '');
  if (match === null) throw new WireError('mtree.value', offset, `"${text ?? ''}" is not device=linux,MAJOR,MINOR`);
  return { major: Number(match[1]), minor: Number(match[2]) };
}
