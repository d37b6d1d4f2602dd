// Changes a dynamically linked x86-64 program in place, so that it runs with a loader and libraries of its own in any
// root (elf(5), ld.so(8)). Unlike a wrapper, this leaves its environment, its name and /proc/self/exe as they are.
import { dynamicEntryBytes, dynamicTags, readerOf, type Segment, segmentsOf, segmentTypes, u64 } from './elf.ts';

const pageBytes = 4096;
const writableFlag = 2;
/** The offsets of p_filesz and p_memsz in a program header. */
const sizeFields = [32, 40];
/** The offset of p_offset, and those of p_vaddr and p_paddr. */
const offsetField = 8;
const addressFields = [16, 24];

/**
 * Sets the loader and DT_RPATH. That takes precedence over a user's LD_LIBRARY_PATH, and also applies to libraries and
 * plugins. Returns false, and changes nothing, if there is no room.
 */
export function relocateProgram(file: Buffer, loader: string, libraryDirectory: string): boolean {
  const segments = segmentsOf(readerOf(file));
  const interpreter = segments.find(({ type }) => type === segmentTypes.interpreter);
  const entryOf = (tag: number) => findEntry(file, segments, tag);
  // Only debuggers read DT_DEBUG.
  const slot = entryOf(dynamicTags.runpath) ?? entryOf(dynamicTags.rpath) ?? entryOf(dynamicTags.debug);
  const strings = entryOf(dynamicTags.stringTable);
  const stringBytes = entryOf(dynamicTags.stringBytes);
  if (interpreter === undefined || slot === undefined || strings === undefined || stringBytes === undefined)
    return false;
  const table = u64(file, strings + 8);
  const paths = `${libraryDirectory}\0${loader}\0`;
  const added = paths.length;
  const holder = segments.find((each) => each.address + each.bytes > table && hasPadding(file, segments, each, added));
  if (holder === undefined) return false;

  const write = (offset: number, value: number) => file.writeBigUInt64LE(BigInt(value), offset);
  // The string table cannot move, so it is stretched to the padding at the end of a segment.
  file.write(paths, holder.offset + holder.bytes, 'latin1');
  for (const field of sizeFields) write(holder.header + field, holder.bytes + added);
  const index = holder.address + holder.bytes - table;
  write(stringBytes + 8, index + added);
  write(slot, dynamicTags.rpath);
  write(slot + 8, index);
  const loaderAt = holder.bytes + libraryDirectory.length + 1;
  write(interpreter.header + offsetField, holder.offset + loaderAt);
  for (const field of addressFields) write(interpreter.header + field, holder.address + loaderAt);
  for (const field of sizeFields) write(interpreter.header + field, loader.length + 1);
  return true;
}

/** Returns the part of a program that is loaded, without its symbols and debugging data. It changes the header. */
export function withoutSections(file: Buffer): Buffer {
  const end = Math.max(...segmentsOf(readerOf(file)).map(({ offset, bytes }) => offset + bytes));
  // These are e_shoff, and then e_shnum with e_shstrndx.
  return file.fill(0, 40, 48).fill(0, 60, 64).subarray(0, end);
}

/** A library with DT_RUNPATH would ignore the program's DT_RPATH. */
export function inheritSearchPath(library: Buffer): void {
  const slot = findEntry(library, segmentsOf(readerOf(library)), dynamicTags.runpath);
  if (slot !== undefined) library.writeBigUInt64LE(BigInt(dynamicTags.rpath), slot);
}

/** Returns the offset of an entry of the dynamic section. */
function findEntry(file: Buffer, segments: readonly Segment[], tag: number): number | undefined {
  const { offset = 0, bytes = 0 } = segments.find(({ type }) => type === segmentTypes.dynamic) ?? {};
  const end = Math.min(offset + bytes, file.length);
  for (let at = offset; at + dynamicEntryBytes <= end; at += dynamicEntryBytes) if (u64(file, at) === tag) return at;
  return undefined;
}

/** Returns true if a read-only segment can grow within its last page. */
function hasPadding(file: Buffer, all: readonly Segment[], segment: Segment, bytes: number): boolean {
  const end = segment.offset + segment.bytes;
  return (
    segment.type === segmentTypes.load &&
    (segment.flags & writableFlag) === 0 &&
    (-end & (pageBytes - 1)) >= bytes &&
    !all.some(({ offset }) => offset >= end && offset < end + bytes) &&
    file.subarray(end, end + bytes).equals(Buffer.alloc(bytes))
  );
}

/**
 * Replaces a path that is compiled into `file`. The new one gets more slashes, since the code may know the length.
 * Returns false if the path is absent or too short.
 */
export function replacePath(file: Buffer, path: string, replacement: string): boolean {
  const old = `${path}\0`;
  if (replacement.length > path.length || !file.includes(old)) return false;
  for (let at = file.indexOf(old); at >= 0; at = file.indexOf(old, at + old.length))
    file.write(replacement.padStart(path.length, '/'), at, 'latin1');
  return true;
}

/** Returns the distinct C strings of `file` that begin with `prefix`. */
export function stringsWithPrefix(file: Buffer, prefix: string): string[] {
  const found = new Set<string>();
  for (let at = file.indexOf(prefix); at >= 0; at = file.indexOf(prefix, at + prefix.length)) {
    const [text] = /^[!-~]+(?=\0)/.exec(file.toString('latin1', at, at + 256)) ?? [];
    if (text !== undefined) found.add(text);
  }
  return [...found];
}
