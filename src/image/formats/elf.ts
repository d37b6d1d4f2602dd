// Reads which shared libraries a 64-bit ELF file is linked with (elf(5)).

const magic = '\x7fELF\x02\x01';
const segmentTypes = { load: 1, dynamic: 2 } as const;
const dynamicTags = { needed: 1, stringTable: 5 } as const;
const programHeaderBytes = 56;
const dynamicEntryBytes = 16;
/** The sizes come from the file, which may be damaged. */
const maxReadBytes = 1 << 16;
const maxNameBytes = 256;

/** Returns fewer bytes at the end of the file. */
export type ReadAt = (offset: number, length: number) => Buffer;

/** Returns the DT_NEEDED names; none for a static program, or a file of another kind. */
export function neededLibraries(read: ReadAt): string[] {
  const readAt: ReadAt = (offset, length) =>
    Number.isSafeInteger(offset) ? read(offset, Math.min(length, maxReadBytes)) : Buffer.alloc(0);
  const header = readAt(0, 64);
  if (header.length < 64 || header.toString('latin1', 0, magic.length) !== magic) return [];
  const table = readAt(u64(header, 32), header.readUInt16LE(56) * programHeaderBytes);
  const segments = records(table, programHeaderBytes).map((record) => ({
    type: record.readUInt32LE(0),
    offset: u64(record, 8),
    address: u64(record, 16),
    bytes: u64(record, 32),
  }));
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

function u64(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}

function records(bytes: Buffer, size: number): Buffer[] {
  return Array.from({ length: Math.floor(bytes.length / size) }, (_, index) => bytes.subarray(index * size));
}
