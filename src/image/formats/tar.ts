// Writes tar records that mksquashfs(1) and busybox read: POSIX.1-2017 ustar, GNU long names, pax records for
// attributes. The packages tar and tar-stream damage a name that is not UTF-8.
import type { ExtendedAttributes } from './extended-attributes.ts';

export interface TarEntry {
  /** Path within the archive, one character per byte. */
  readonly path: string;
  readonly kind: 'file' | 'link' | 'symlink' | 'character' | 'block' | 'directory' | 'fifo';
  /** Permission bits with set-id and sticky: 0..0o7777. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Modification time, in seconds since 1970. */
  readonly mtime: number;
  /** Size of the data after the header, which must be padded with `tarPadding`. */
  readonly size: number;
  /** Target of a symlink, or the path of a hard link's first name. */
  readonly target?: string | undefined;
  readonly device?: { readonly major: number; readonly minor: number } | undefined;
  readonly attributes?: ExtendedAttributes | undefined;
}

const typeFlags: Readonly<Record<TarEntry['kind'], string>> = {
  file: '0',
  link: '1',
  symlink: '2',
  character: '3',
  block: '4',
  directory: '5',
  fifo: '6',
};

const block = 512;
/** Size of the header's name field. */
const maxNameLength = 100;

/** The end of an archive: two blocks of zeros. */
export const tarEnd: Buffer = Buffer.alloc(2 * block);

/** Returns padding up to the next block. */
export function tarPadding(size: number): Buffer {
  return tarEnd.subarray(0, -size & (block - 1));
}

/**
 * Returns an entry's headers. Long names use the GNU format, the only one busybox reads; attributes use star(1)'s pax
 * records.
 */
export function tarHead(entry: TarEntry): Buffer {
  const { path, target = '', attributes } = entry;
  const parts: Buffer[] = [];
  if (attributes !== undefined && attributes.size > 0) {
    const records = [...attributes]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, value]) => paxRecord(`SCHILY.xattr.${name}`, value));
    parts.push(extra('x', '././@PaxHeader', Buffer.concat(records)));
  }
  if (target.length > maxNameLength) parts.push(extra('K', '././@LongLink', Buffer.from(`${target}\0`, 'latin1')));
  if (path.length > maxNameLength) parts.push(extra('L', '././@LongLink', Buffer.from(`${path}\0`, 'latin1')));
  const own = header(entry, typeFlags[entry.kind], path, target);
  return parts.length === 0 ? own : Buffer.concat([...parts, own]);
}

function extra(flag: string, path: string, data: Buffer): Buffer {
  const head = header({ mode: 0o644, uid: 0, gid: 0, mtime: 0, size: data.length, device: undefined }, flag, path, '');
  return Buffer.concat([head, data, tarPadding(data.length)]);
}

function header(
  entry: Pick<TarEntry, 'mode' | 'uid' | 'gid' | 'mtime' | 'size' | 'device'>,
  flag: string,
  path: string,
  target: string,
): Buffer {
  // Unlike `alloc`, this takes the memory from Node.js's pool.
  const bytes = Buffer.allocUnsafe(block).fill(0);
  bytes.write(path.slice(0, maxNameLength), 0, 'latin1');
  writeNumber(bytes, 100, 8, entry.mode);
  writeNumber(bytes, 108, 8, entry.uid);
  writeNumber(bytes, 116, 8, entry.gid);
  writeNumber(bytes, 124, 12, entry.size);
  writeNumber(bytes, 136, 12, Math.max(0, entry.mtime));
  bytes.write('        ', 148, 'latin1');
  bytes.write(flag, 156, 'latin1');
  bytes.write(target.slice(0, maxNameLength), 157, 'latin1');
  bytes.write('ustar\x0000', 257, 'latin1');
  writeNumber(bytes, 329, 8, entry.device?.major ?? 0);
  writeNumber(bytes, 337, 8, entry.device?.minor ?? 0);
  let sum = 0;
  for (let at = 0; at < block; at++) sum += bytes[at] ?? 0;
  bytes.write(`${sum.toString(8).padStart(6, '0')}\0 `, 148, 'latin1');
  return bytes;
}

/** Writes octal, or GNU base-256 if that does not fit: uids above 2,097,151, files from 8 GiB. */
function writeNumber(bytes: Buffer, at: number, length: number, value: number): void {
  if (value < 8 ** (length - 1)) {
    for (let place = length - 2, rest = value; place >= 0; place--, rest = Math.floor(rest / 8))
      bytes[at + place] = 0x30 + (rest % 8);
    return;
  }
  bytes.writeBigUInt64BE(BigInt(value), at + length - 8);
  bytes.writeUInt8(0x80, at);
}

/** Writes `LENGTH KEY=VALUE\n`, where LENGTH counts its own digits. */
function paxRecord(key: string, value: Buffer): Buffer {
  const rest = key.length + value.length + 3;
  let length = rest + String(rest).length;
  length = rest + String(length).length;
  return Buffer.concat([Buffer.from(`${length} ${key}=`, 'latin1'), value, Buffer.from('\n')]);
}
