// Writes and reads newc cpio archives, the only kind that the kernel unpacks (early-userspace/buffer-format.rst).
import { FarmError } from '../../base/errors.ts';

export type CpioEntry = {
  /** Path within the archive, without a leading slash, one character per byte. */
  readonly path: string;
  /** Permission bits: 0..0o7777. */
  readonly mode: number;
} & (
  | { readonly kind: 'file'; readonly data: Uint8Array }
  | { readonly kind: 'directory' }
  | { readonly kind: 'symlink'; readonly target: string }
  | { readonly kind: 'character' | 'block'; readonly major: number; readonly minor: number }
);

const typeBits = {
  file: 0o100000,
  directory: 0o040000,
  symlink: 0o120000,
  character: 0o020000,
  block: 0o060000,
} as const;

const magic = '070701';

/** newc sizes are 32-bit; a larger file would be silently truncated. */
const maxFileBytes = 0xffff_ffff;
/** GNU cpio's block size, used only so that our archives can be compared with its output. */
const archiveBlock = 512;

/**
 * Builds a reproducible archive: sorted, owned by root, sequential inodes, fixed `mtime` (seconds). Throws `FarmError`
 * `initramfs.entry` for entries that the format or kernel cannot handle.
 */
export function encodeCpio(entries: Iterable<CpioEntry>, mtime = 0): Buffer {
  const sorted = [...entries].sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0));
  const directories = new Set<string>(['']);
  const parts: Uint8Array[] = [];
  let previous: string | undefined;
  let inode = 1;
  for (const entry of sorted) {
    check(entry, previous, directories);
    if (entry.kind === 'directory') directories.add(entry.path);
    const data =
      entry.kind === 'file'
        ? entry.data
        : entry.kind === 'symlink'
          ? Buffer.from(entry.target, 'latin1')
          : new Uint8Array();
    const links = entry.kind === 'directory' ? 2 : 1;
    const device = entry.kind === 'character' || entry.kind === 'block' ? entry : { major: 0, minor: 0 };
    const head = [
      inode,
      typeBits[entry.kind] | entry.mode,
      0,
      0,
      links,
      mtime,
      data.length,
      0,
      0,
      device.major,
      device.minor,
    ];
    pushRecord(parts, head, entry.path, data);
    previous = entry.path;
    inode += 1;
  }
  pushRecord(parts, [0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0], 'TRAILER!!!', new Uint8Array());
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  parts.push(new Uint8Array(-length & (archiveBlock - 1)));
  return Buffer.concat(parts);
}

interface CpioRecord {
  readonly path: string;
  readonly mode: number;
  readonly major: number;
  readonly minor: number;
  readonly data: Buffer;
}

/** Yields the records of an archive, including its trailer. */
function* records(archive: Buffer): Iterable<CpioRecord> {
  for (let at = 0; archive.toString('latin1', at, at + magic.length) === magic;) {
    const fields = at + magic.length;
    const field = (index: number): number =>
      Number.parseInt(archive.toString('latin1', fields + 8 * index, fields + 8 * (index + 1)), 16);
    const size = field(6);
    const nameLength = field(11);
    const name = fields + 8 * 13;
    const data = Math.ceil((name + nameLength) / 4) * 4;
    const path = archive.toString('latin1', name, name + nameLength - 1);
    yield { path, mode: field(1), major: field(9), minor: field(10), data: archive.subarray(data, data + size) };
    at = Math.ceil((data + size) / 4) * 4;
  }
}

/** Returns the entries of an archive written by `encodeCpio`. */
export function decodeCpio(archive: Buffer): CpioEntry[] {
  return [...records(archive)].flatMap(({ path, mode: typeAndMode, major, minor, data }): CpioEntry[] => {
    const mode = typeAndMode & 0o7777;
    switch (typeAndMode - mode) {
      case typeBits.file:
        return [{ path, mode, kind: 'file', data }];
      case typeBits.directory:
        return [{ path, mode, kind: 'directory' }];
      case typeBits.symlink:
        return [{ path, mode, kind: 'symlink', target: data.toString('latin1') }];
      case typeBits.character:
        return [{ path, mode, kind: 'character', major, minor }];
      case typeBits.block:
        return [{ path, mode, kind: 'block', major, minor }];
      default:
        return []; // the trailer
    }
  });
}

/** Extracts a file from an archive written by `encodeCpio`; undefined if not found. */
export function cpioFile(archive: Buffer, path: string): Buffer | undefined {
  for (const record of records(archive)) if (record.path === path) return record.data;
  return undefined;
}

/** Skips a leading archive written by `encodeCpio`, if any, and returns the remaining bytes. */
export function afterCpio(bytes: Buffer): Buffer {
  const trailer = cpioFile(bytes, 'TRAILER!!!');
  if (trailer === undefined) return bytes;
  return bytes.subarray(Math.ceil((trailer.byteOffset - bytes.byteOffset) / archiveBlock) * archiveBlock);
}

/**
 * Appends a record: magic, the fields, the name's length, a checksum that newc leaves 0, the name, the data; name and
 * data are padded to four bytes.
 */
function pushRecord(parts: Uint8Array[], fields: readonly number[], path: string, data: Uint8Array): void {
  const name = Buffer.from(`${path}\0`, 'latin1');
  const hex = [...fields, name.length, 0].map((field) => field.toString(16).toUpperCase().padStart(8, '0')).join('');
  const header = Buffer.from(`${magic}${hex}`, 'latin1');
  parts.push(header, name, new Uint8Array(-(header.length + name.length) & 3), data, new Uint8Array(-data.length & 3));
}

function check(entry: CpioEntry, previous: string | undefined, directories: ReadonlySet<string>): void {
  const { path } = entry;
  if (
    path === '' ||
    path === 'TRAILER!!!' ||
    path.includes('\0') ||
    path.split('/').some((part) => part === '' || part === '.' || part === '..')
  ) {
    throw new FarmError('initramfs.entry', `"${path}" cannot be a path in an initramfs`);
  }
  if (path === previous) throw new FarmError('initramfs.entry', `${path} occurs twice in the initramfs`);
  if (!directories.has(path.slice(0, Math.max(0, path.lastIndexOf('/'))))) {
    // The kernel (init/initramfs.c) extracts in order and does not create parent directories.
    throw new FarmError(
      'initramfs.entry',
      `${path} has no parent directory in the initramfs, so the kernel would leave it out`,
    );
  }
  if (entry.kind === 'file' && entry.data.length > maxFileBytes) {
    throw new FarmError(
      'initramfs.entry',
      `${path} is ${entry.data.length} bytes; the cpio format of an initramfs takes less than 4 GiB`,
    );
  }
}
