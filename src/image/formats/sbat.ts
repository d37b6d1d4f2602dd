// Reads the generations of a signed loader, and the oldest ones that a shim leaves in force (shim's SBAT.md).

/** Generations by the name of the component, such as `grub` or `grub.debian`. */
export type Generations = ReadonlyMap<string, number>;

interface Section {
  /** Names of more than eight characters are only references to a table. */
  readonly name: string;
  readonly data: Buffer;
}

/** Offsets from the PE signature, and within the header of a section (PE format). */
const offsets = { sectionCount: 6, optionalHeaderSize: 20, optionalHeader: 24, dataSize: 16, data: 20 } as const;
const sectionHeaderSize = 40;

function sectionsOf(file: Buffer): readonly Section[] {
  const pe = file.length < 64 ? file.length : file.readUInt32LE(0x3c);
  if (pe + offsets.optionalHeader > file.length || file.toString('latin1', pe, pe + 4) !== 'PE\0\0') return [];
  const table = file.subarray(pe + offsets.optionalHeader + file.readUInt16LE(pe + offsets.optionalHeaderSize));
  const count = Math.min(file.readUInt16LE(pe + offsets.sectionCount), Math.floor(table.length / sectionHeaderSize));
  return Array.from({ length: count }, (_, index) => {
    const header = table.subarray(index * sectionHeaderSize);
    return {
      name: textAt(header.subarray(0, 8), 0),
      data: file.subarray(header.readUInt32LE(offsets.data)).subarray(0, header.readUInt32LE(offsets.dataSize)),
    };
  });
}

function textAt(bytes: Buffer, start: number): string {
  const end = bytes.indexOf(0, start);
  return bytes.toString('latin1', start, end < 0 ? bytes.length : end);
}

function parseGenerations(text: string): Generations {
  const lines = [...text.matchAll(/^([\w.-]+),(\d+)/gm)];
  return new Map(lines.map(([, name = '', generation]) => [name, Number(generation)]));
}

/** Returns an empty map for a loader from before SBAT. */
export function generationsOf(loader: Buffer): Generations {
  const section = sectionsOf(loader).find(({ name }) => name === '.sbat');
  return parseGenerations(section === undefined ? '' : textAt(section.data, 0));
}

/** The section .sbatlevel begins with a version and two offsets. The level that shim sets unasked follows them. */
const levelHeader = Buffer.from('0000000008000000', 'hex');
const levelOffset = 12;

/** Returns the SBAT level that a shim stores in the firmware of each PC that starts it. */
export function levelOf(shim: Buffer): Generations {
  const levels = sectionsOf(shim)
    .filter(({ data }) => data.subarray(0, levelHeader.length).equals(levelHeader))
    .map(({ data }) => textAt(data, levelOffset));
  return parseGenerations(levels.find((text) => text.startsWith('sbat,')) ?? '');
}
