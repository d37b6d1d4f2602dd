// Reads a tar as it streams in: POSIX ustar and pax, with the extensions of GNU and star (tar(5)).
// The package tar turns the byte E9 of a name into U+FFFD, and does not expand a sparse file. tar-stream damages such
// names too.
import { WireError } from '../../base/errors.ts';
import type { Device, Timestamp } from '../../vfs/tree.ts';
import type { ExtendedAttributes } from './extended-attributes.ts';
import type { TarEntry } from './tar.ts';
import { BlockReader, blockBytes, cString, numeric, paxNumber, paxRecords, paxTime } from './tar-fields.ts';
import { readSegments, sparseMap, sparseSegments } from './tar-sparse.ts';

/** An archive member. Paths, link targets and names have one character per byte. */
export interface TarMember {
  /** As stored; may contain `./`, a leading `/` or `..`. */
  readonly path: string;
  readonly kind: TarEntry['kind'];
  /** Permission bits, 0 to 0o7777. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtime: Timestamp;
  /** File size in bytes, including holes; 0 for other types. */
  readonly size: number;
  /** Symlink or hard link target. */
  readonly target: string;
  readonly device: Device;
  readonly attributes: ExtendedAttributes;
  /** True if the member has ACLs, which only limit the group's bits of `mode`. */
  readonly acl: boolean;
}

/** The reader's current member. Unread content is skipped. */
export interface StreamedMember extends TarMember {
  readonly content: AsyncIterable<Buffer>;
  /** Archive offset of the content; undefined for a sparse file. */
  readonly at: number | undefined;
}

/** The most bytes of extended headers for one member. Linux allows 64 KiB per attribute, and files have few. */
const maxExtendedHeaderBytes = 1 << 20;

/** The most bytes of extended headers in an archive. They are parsed, and attributes are kept in memory. */
const extendedBudget = { initial: 16 << 20, forEachMember: 1024 };

const kinds: ReadonlyMap<string, TarEntry['kind']> = new Map([
  ...(['0', '\0', '7', 'S'] as const).map((flag) => [flag, 'file'] as const),
  ['1', 'link'],
  ['2', 'symlink'],
  ['3', 'character'],
  ['4', 'block'],
  ['5', 'directory'],
  ['6', 'fifo'],
]);

/** Long names and pax records preceding a member. */
interface ExtendedHeader {
  readonly records: ReadonlyMap<string, string>;
  readonly path: string | undefined;
  readonly target: string | undefined;
}

const emptyExtendedHeader: ExtendedHeader = { records: new Map(), path: undefined, target: undefined };

/**
 * Yields members in order without buffering their content. Tolerates a missing end-of-archive marker and always closes
 * the source. Throws `WireError` (`tar.*`) with the archive offset.
 */
export async function* readTar(source: AsyncIterable<Uint8Array>): AsyncGenerator<StreamedMember> {
  const blocks = new BlockReader(source);
  try {
    yield* members(blocks);
  } finally {
    await blocks.close();
  }
}

async function* members(blocks: BlockReader): AsyncGenerator<StreamedMember> {
  const globals = new Map<string, string>();
  let extra = emptyExtendedHeader;
  let budget = extendedBudget.initial;
  for (;;) {
    const offset = blocks.offset;
    if (budget < 0) throw new WireError('tar.extra', offset, 'far more names and attributes than its members can need');
    const header = await blocks.next();
    if (header === undefined || header.every((byte) => byte === 0)) return;
    verifyChecksum(header, offset);
    const flag = header.toString('latin1', 156, 157);
    if (flag === 'x' || flag === 'X' || flag === 'g' || flag === 'L' || flag === 'K') {
      const bytes = await body(blocks, numeric(header, 124, 12, offset), offset);
      budget -= Math.max(bytes.length, blockBytes / 2);
      extra = addExtra(extra, globals, flag, bytes, offset);
      continue;
    }
    if (flag === 'V') {
      await blocks.skip(padded(numeric(header, 124, 12, offset))); // GNU: the archive's label
      continue;
    }
    const records = globals.size === 0 ? extra.records : new Map([...globals, ...extra.records]);
    budget += extendedBudget.forEachMember - bytesOf(globals);
    const member = readMember(header, flag, { ...extra, records }, offset);
    extra = emptyExtendedHeader;
    yield* streamMember(blocks, member, header, flag, records, offset);
  }
}

/** Yields one member, then skips its unread content. */
async function* streamMember(
  blocks: BlockReader,
  member: TarMember,
  header: Buffer,
  flag: string,
  records: ReadonlyMap<string, string>,
  offset: number,
): AsyncGenerator<StreamedMember> {
  const stored = member.kind === 'file' ? sizeOf(header, records, offset) : 0;
  let left = stored;
  let map = flag === 'S' ? await readSegments(blocks, header, offset) : sparseMap(records, offset);
  if (map === 'in the data') {
    const from = blocks.offset;
    map = await readSegments(blocks, undefined, offset);
    left -= blocks.offset - from;
  }
  const { path, size } =
    map === undefined ? { path: member.path, size: stored } : sparseNames(member, header, flag, records, offset);
  const pieces = sparseSegments(map, size, left, offset);
  const end = blocks.offset + padded(left);
  yield {
    ...member,
    path,
    size,
    content: blocks.chunks(pieces, end),
    at: map === undefined ? blocks.offset : undefined,
  };
  await blocks.skip(end - blocks.offset);
}

/** Returns a sparse file's real name and size, which may differ from its header. */
function sparseNames(
  member: TarMember,
  header: Buffer,
  flag: string,
  records: ReadonlyMap<string, string>,
  offset: number,
) {
  if (flag === 'S') return { path: member.path, size: numeric(header, 483, 12, offset) };
  const size = records.get('GNU.sparse.realsize') ?? records.get('GNU.sparse.size');
  return { path: records.get('GNU.sparse.name') ?? member.path, size: paxNumber(size, offset) };
}

function padded(size: number): number {
  return Math.ceil(size / blockBytes) * blockBytes;
}

function sizeOf(header: Buffer, records: ReadonlyMap<string, string>, offset: number): number {
  const text = records.get('size');
  const size = text === undefined ? numeric(header, 124, 12, offset) : paxNumber(text, offset);
  if (size < 0) throw new WireError('tar.number', offset, `a size of ${size} bytes`);
  return size;
}

async function body(blocks: BlockReader, size: number, offset: number): Promise<Buffer> {
  if (size < 0 || size > maxExtendedHeaderBytes)
    throw new WireError(
      'tar.extra',
      offset,
      `${size} bytes of names and attributes for one member; at most ${maxExtendedHeaderBytes} are read`,
    );
  const bytes = await blocks.exactly(padded(size));
  return bytes.subarray(0, size);
}

function addExtra(
  extra: ExtendedHeader,
  globals: Map<string, string>,
  flag: string,
  bytes: Buffer,
  offset: number,
): ExtendedHeader {
  if (flag === 'L') return { ...extra, path: cString(bytes) };
  if (flag === 'K') return { ...extra, target: cString(bytes) };
  const records = paxRecords(bytes, offset);
  if (flag !== 'g') return { ...extra, records };
  for (const [key, value] of records) globals.set(key, value);
  if (bytesOf(globals) > maxExtendedHeaderBytes) {
    throw new WireError('tar.extra', offset, `more than ${maxExtendedHeaderBytes} bytes of global pax records`);
  }
  return extra;
}

function bytesOf(records: ReadonlyMap<string, string>): number {
  return records.entries().reduce((sum, [key, value]) => sum + key.length + value.length, 0);
}

function readMember(
  header: Buffer,
  flag: string,
  { records, path, target }: ExtendedHeader,
  offset: number,
): TarMember {
  const name = records.get('path') || (path ?? headerPath(header));
  // In archives of V7, a directory is a file whose name ends with a slash.
  const kind = kinds.get(flag) === 'file' && name.endsWith('/') ? 'directory' : kinds.get(flag);
  if (kind === undefined)
    throw new WireError(
      'tar.type',
      offset,
      `${JSON.stringify(name)} is of type ${JSON.stringify(flag)}, which no root file system has`,
    );
  const attributes = new Map<string, Buffer>();
  for (const [key, value] of records)
    if (key.startsWith('SCHILY.xattr.'))
      attributes.set(key.slice('SCHILY.xattr.'.length), Buffer.from(value, 'latin1'));
  return {
    path: name,
    kind,
    mode: numeric(header, 100, 8, offset) & 0o7777 & ~deniedToGroup(records.get('SCHILY.acl.access')),
    uid: owner(records.get('uid'), header, 108, offset),
    gid: owner(records.get('gid'), header, 116, offset),
    mtime: paxTime(records.get('mtime'), offset) ?? { seconds: numeric(header, 136, 12, offset), nanoseconds: 0 },
    size: 0,
    target: records.get('linkpath') || (target ?? cString(header.subarray(157, 257))),
    device:
      kind === 'character' || kind === 'block'
        ? { major: numeric(header, 329, 8, offset), minor: numeric(header, 337, 8, offset) }
        : { major: 0, minor: 0 },
    attributes,
    acl: records.keys().some((key) => key.startsWith('SCHILY.acl.')),
  };
}

/** Returns the group's permission bits that an ACL denies it. The header has the ACL's mask in their place. */
function deniedToGroup(acl: string | undefined): number {
  const rights = /(?:^|[\n,])group::([rwx-]{3})/.exec(acl ?? '')?.[1] ?? 'rwx';
  return [...rights].reduce((bits, right, index) => (right === '-' ? bits | (0o040 >> index) : bits), 0);
}

function owner(text: string | undefined, header: Buffer, at: number, offset: number): number {
  const id = text === undefined ? numeric(header, at, 8, offset) : paxNumber(text, offset);
  if (id < 0 || id > 0xffff_ffff) throw new WireError('tar.number', offset, `${id} is not a valid uid or gid`);
  return id;
}

/** GNU headers (magic `ustar `) store times where POSIX has the path prefix. */
function headerPath(header: Buffer): string {
  const name = cString(header.subarray(0, 100));
  const prefix = header.toString('latin1', 257, 263) === 'ustar\0' ? cString(header.subarray(345, 500)) : '';
  return prefix === '' ? name : `${prefix}/${name}`;
}

/** The checksum field counts as spaces. Some old programs summed signed bytes. */
function verifyChecksum(header: Buffer, offset: number): void {
  let sum = 8 * 0x20;
  let signed = sum;
  for (let at = 0; at < blockBytes; at += 1) {
    if (at >= 148 && at < 156) continue;
    sum += header.readUInt8(at);
    signed += header.readInt8(at);
  }
  const recorded = numeric(header, 148, 8, offset);
  if (recorded !== sum && recorded !== signed)
    throw new WireError('tar.checksum', offset, 'a header with a wrong checksum');
}
