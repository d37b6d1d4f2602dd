// Reads the architecture of an ELF file, and the segments and shared libraries of a 64-bit one (elf(5)).

const magic = '\x7fELF\x02\x01';
export const segmentTypes = { load: 1, dynamic: 2, interpreter: 3 } as const;
export const dynamicTags = { needed: 1, stringTable: 5, stringBytes: 10, rpath: 15, debug: 21, runpath: 29 } as const;
const programHeaderBytes = 56;
export const dynamicEntryBytes = 16;
/** The sizes come from the file, which may be damaged. */
const maxReadBytes = 1 << 16;
const maxNameBytes = 256;

/** Returns fewer bytes at the end of the file. */
export type ReadAt = (offset: number, length: number) => Buffer;

export interface Segment {
  readonly type: number;
  readonly flags: number;
  readonly offset: number;
  readonly address: number;
  readonly bytes: number;
  /** Offset of its program header. */
  readonly header: number;
}

const machines: ReadonlyMap<number, string> = new Map([
  [3, 'i386'],
  [21, 'ppc64'],
  [22, 's390'],
  [40, 'arm'],
  [62, 'x86-64'],
  [183, 'arm64'],
  [243, 'riscv'],
]);

/** `header` is the beginning of a file. Returns undefined for a file of another kind. */
export function elfArchitecture(header: Buffer): string | undefined {
  if (header.length < 20 || header.toString('latin1', 0, 4) !== magic.slice(0, 4)) return undefined;
  const machine = header[5] === 2 ? header.readUInt16BE(18) : header.readUInt16LE(18);
  return machines.get(machine) ?? `ELF machine ${machine}`;
}

export function readerOf(file: Buffer): ReadAt {
  return (offset, length) => file.subarray(offset, offset + length);
}

function bounded(read: ReadAt): ReadAt {
  return (offset, length) =>
    Number.isSafeInteger(offset) ? read(offset, Math.min(length, maxReadBytes)) : Buffer.alloc(0);
}

/** Returns none for a file of another kind. */
export function segmentsOf(read: ReadAt): Segment[] {
  const readAt = bounded(read);
  const header = readAt(0, 64);
  if (header.length < 64 || header.toString('latin1', 0, magic.length) !== magic) return [];
  const table = readAt(u64(header, 32), header.readUInt16LE(56) * programHeaderBytes);
  return records(table, programHeaderBytes).map((record, index) => ({
    type: record.readUInt32LE(0),
    flags: record.readUInt32LE(4),
    offset: u64(record, 8),
    address: u64(record, 16),
    bytes: u64(record, 32),
    header: u64(header, 32) + index * programHeaderBytes,
  }));
}

/** Returns the DT_NEEDED names; none for a static program, or a file of another kind. */
export function neededLibraries(read: ReadAt): string[] {
  const readAt = bounded(read);
  const segments = segmentsOf(read);
  const dynamic = segments.find(({ type }) => type === segmentTypes.dynamic);
  if (dynamic === undefined) return [];
  const entries = records(readAt(dynamic.offset, dynamic.bytes), dynamicEntryBytes);
  const valuesOf = (tag: number): number[] =>
    entries.filter((entry) => u64(entry, 0) === tag).map((entry) => u64(entry, 8));
  const [strings = -1] = valuesOf(dynamicTags.stringTable);
  const holder = segments.find(
    ({ type, address, bytes }) => type === segmentTypes.load && strings >= address && strings < address + bytes,
  );
  if (holder === undefined) return [];
  return valuesOf(dynamicTags.needed).map((at) => {
    const text = readAt(strings - holder.address + holder.offset + at, maxNameBytes).toString('latin1');
    return text.split('\0', 1).join('');
  });
}

export function u64(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}

function records(bytes: Buffer, size: number): Buffer[] {
  return Array.from({ length: Math.floor(bytes.length / size) }, (_, index) => bytes.subarray(index * size));
}
