// Writes zeros ahead of a busy journal's lines. A line then changes neither the size of the file nor its blocks, so
// fdatasync(2) needs no commit of the file system's own journal.
//
// This needs no checksums: no line contains a zero, so one that has not reached the disk whole is a hole (tail.ts).
import { readSync } from 'node:fs';
import { writeFullyAsync } from '../disk/async-fs.ts';
import { systemCode } from '../errors.ts';

/** Room for over a hundred lines, and little for a thousand journals. */
const zeros = Buffer.alloc(64 * 1024);
/** A journal gets zeros only after it has grown by this much without. */
const busyBytes = 16 * 1024;

export class Prefill {
  /** The size of the journal from which it needs more zeros. */
  private dueAt: number;
  hasWritten = false;

  /** `size` is that of the lines, and `fileSize` includes the zeros. */
  constructor(size: number, fileSize = size) {
    this.dueAt = fileSize > size ? fileSize : size + busyBytes;
  }

  /** Call after each append. A journal works without zeros, so a disk that refuses them is left for its lines to meet. */
  after(fd: number, size: number): Promise<void> | undefined {
    this.hasWritten = true;
    if (size < this.dueAt) return undefined;
    this.dueAt = size + zeros.length;
    return writeFullyAsync(fd, zeros, size).catch((error: unknown) => {
      if (systemCode(error) === undefined) throw error;
    });
  }
}

/** Returns true if a file has nothing but prefilled zeros from `start` on. */
export function isPrefilled(fd: number, start: number): boolean {
  const rest = Buffer.allocUnsafeSlow(zeros.length + 1);
  const count = readSync(fd, rest, 0, rest.length, start);
  return count <= zeros.length && rest.subarray(0, count).equals(zeros.subarray(0, count));
}
