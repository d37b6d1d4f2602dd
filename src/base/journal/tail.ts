// The tail of a journal is the part that may not have been synced. A disk that fails or loses power can keep a later
// block of it without an earlier one, which then reads as zeros. Such a hole ends the journal, since nothing behind it
// was acknowledged. A hole before the tail is damage.
//
// The file itself shows where its tail begins. A line is indented by a space unless everything before the previous
// unindented line is on disk. So the tail begins at the last unindented line but one.
import { fstatSync, readSync } from 'node:fs';
import { readFullyAsync, withOpenFile, writeFullyAsync } from '../disk/async-fs.ts';
import { droppingPages } from '../disk/failed-pages.ts';
import { systemCode } from '../errors.ts';
import { openDescriptor } from '../files/descriptor.ts';
import { onDisk, type Steps } from '../steps.ts';
import { writeAll } from './lines.ts';

const sectorBytes = 512;
const bufferBytes = 1 << 16;
const zero = 0x00;
const lineEnd = 0x0a;
const space = 0x20;

/** Offsets in a file. */
export interface Tail {
  readonly start: number;
  /** The end of the last complete line before any hole. */
  readonly end: number;
}

/** Searches from the end, so that lines of any length take no memory. With `keepsHoles`, a hole ends nothing. */
export function findTail(fd: number, keepsHoles = false): Tail {
  const { size } = fstatSync(fd);
  const buffer = Buffer.allocUnsafeSlow(Math.min(bufferBytes, size));
  let end: number | undefined;
  let unindented = 0;
  let following = zero;
  for (let to = size; to > 0; to -= buffer.length) {
    const from = Math.max(0, to - buffer.length);
    const bytes = buffer.subarray(0, readSync(fd, buffer, 0, to - from, from));
    for (let left = bytes.length; left > 0;) {
      const at = bytes.lastIndexOf(lineEnd, left - 1);
      if (!keepsHoles && hasHole(bytes.subarray(at + 1, left), from + at + 1)) end = undefined;
      if (at < 0) break;
      const start = from + at + 1;
      end ??= start;
      const first = bytes[at + 1] ?? following;
      if (first !== space && first !== zero && ++unindented === 2) return { start, end };
      left = at;
    }
    following = bytes[0] ?? zero;
  }
  return { start: 0, end: end ?? 0 };
}

/** Returns the bytes of a journal's complete lines, without prefilled zeros (prefill.ts). */
export function journalLength(path: string): number {
  using file = openDescriptor(path, 'r');
  return findTail(file.fd, true).end;
}

/** Call before cutting a file at `end`. Damage within its last lines looks like a torn tail, so it must not pass unseen. */
export function warnOfHole(path: string, fd: number, end: number): void {
  const bytes = findTail(fd, true).end - end;
  if (bytes > 0)
    process.emitWarning(`the disk has lost a block near the end of ${path}, whose last ${bytes} bytes are dropped`, {
      detail: 'After a power cut or write errors, no node was promised those changes. Otherwise, check the disk.',
    });
}

/** A hole reaches the end of a sector, unlike a stray zero. `offset` is the place of `bytes` in their file. */
function hasHole(bytes: Buffer, offset: number): boolean {
  for (let at = sectorBytes - 1 - (offset % sectorBytes); at < bytes.length; at += sectorBytes)
    if (bytes[at] === zero) return true;
  return false;
}

/** Joins lines, each with the indentation that is always allowed. */
export function indented(lines: readonly string[]): string {
  return lines.length === 0 ? '' : ` ${lines.join(' ')}`;
}

/** Decides which appended lines of one file need no indentation. */
export class Indentation {
  /** This many bytes are known to be on disk. */
  syncedSize = 0;
  private lastUnindented: number;

  constructor(size: number) {
    this.lastUnindented = size;
  }

  /** Returns the bytes to append at `offset` for the result of `indented`. */
  at(offset: number, lines: string): Buffer {
    if (lines === '' || this.syncedSize < this.lastUnindented) return Buffer.from(lines);
    this.lastUnindented = offset;
    return Buffer.from(lines).subarray(1);
  }
}

/** Moves an earlier process's tail to new pages, since the old ones may be unfit for writing (failed-pages.ts). */
export function* renewTail(fd: number, { start, end }: Tail): Steps {
  const buffer = Buffer.alloc(end - start);
  const bytes = buffer.subarray(0, readSync(fd, buffer, 0, buffer.length, start));
  yield* droppingPages(fd);
  // `fd` may be open for appending.
  using file = openDescriptor(`/proc/self/fd/${fd}`, 'r+');
  yield* onDisk(
    () => writeAll(file.fd, bytes, start),
    () => writeFullyAsync(file.fd, bytes, start),
  );
}

/**
 * Writes an earlier process's tail again, so that the next sync covers it. If that process's sync failed, the page cache
 * still shows lines that the disk lacks, and no error is left to report (fsync(2)).
 *
 * Returns false if a copy-on-write file system has no room for that. Syncs must go on there, so that files can be deleted.
 */
export function rewriteTail(fd: number, { start, end }: Tail): Promise<boolean> {
  return withOpenFile(`/proc/self/fd/${fd}`, 'r+', async (file) => {
    for (let at = start; at < end; at += bufferBytes) {
      const bytes = Buffer.alloc(Math.min(bufferBytes, end - at));
      await readFullyAsync(file, bytes, at);
      // Lines that were appended since may cut the last hole short of its sector's end.
      if (hasHole(bytes, at) || (at + bytes.length === end && bytes.at(-1) === zero))
        throw new Error('its last lines have not reached the disk');
      await writeFullyAsync(file, bytes, at);
    }
    return true;
  }).catch((error: unknown) => {
    if (systemCode(error) === 'ENOSPC' || systemCode(error) === 'EDQUOT') return false;
    throw error;
  });
}
