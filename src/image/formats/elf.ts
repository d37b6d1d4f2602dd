// Reads the architecture of an ELF file, and the segments, shared libraries and exported data of a 64-bit one (elf(5)).

const magic = '\x7fELF\x02\x01';
export const segmentTypes = { load: 1, dynamic: 2, interpreter: 3 } as const;
export const dynamicTags = {
  needed: 1,
  stringTable: 5,
  symbolTable: 6,
  stringBytes: 10,
  rpath: 15,
  debug: 21,
  runpath: 29,
} as const;
const programHeaderBytes = 56;
export const dynamicEntryBytes = 16;
/** The sizes come from the file, which may be damaged. */
const maxReadBytes = 1 << 16;
const maxNameBytes = 256;
const symbolBytes = 24;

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
  const { valuesOf, offsetOf } = dynamicSection(read);
  const strings = offsetOf(valuesOf(dynamicTags.stringTable)[0]);
  return strings === undefined ? [] : valuesOf(dynamicTags.needed).map((at) => nameAt(read, strings + at));
}

/** Returns where the file has the first exported symbol whose name matches. */
export function exportedObject(file: Buffer, name: RegExp): { offset: number; bytes: number } | undefined {
  const read = readerOf(file);
  const { valuesOf, offsetOf } = dynamicSection(read);
  const symbols = offsetOf(valuesOf(dynamicTags.symbolTable)[0]);
  const strings = offsetOf(valuesOf(dynamicTags.stringTable)[0]);
  if (symbols === undefined || strings === undefined) return undefined;
  // No entry tells the number of symbols, but linkers put their names after them.
  const found = records(file.subarray(symbols, strings), symbolBytes).find((symbol) =>
    name.test(nameAt(read, strings + symbol.readUInt32LE(0))),
  );
  const offset = found && offsetOf(u64(found, 8));
  return found === undefined || offset === undefined ? undefined : { offset, bytes: u64(found, 16) };
}

/** `valuesOf` returns the entries with a tag, and `offsetOf` the place of an address in the file. */
function dynamicSection(read: ReadAt) {
  const segments = segmentsOf(read);
  const dynamic = segments.find(({ type }) => type === segmentTypes.dynamic);
  const entries = dynamic === undefined ? [] : records(bounded(read)(dynamic.offset, dynamic.bytes), dynamicEntryBytes);
  return {
    valuesOf: (tag: number): number[] => entries.filter((entry) => u64(entry, 0) === tag).map((entry) => u64(entry, 8)),
    offsetOf(at = -1): number | undefined {
      const holder = segments.find(
        ({ type, address, bytes }) => type === segmentTypes.load && at >= address && at < address + bytes,
      );
      return holder && at - holder.address + holder.offset;
    },
  };
}

function nameAt(read: ReadAt, offset: number): string {
  return bounded(read)(offset, maxNameBytes).toString('latin1').split('\0', 1).join('');
}

export function u64(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}

function records(bytes: Buffer, size: number): Buffer[] {
  return Array.from({ length: Math.floor(bytes.length / size) }, (_, index) => bytes.subarray(index * size));
}
