// Reads the whole lines of a journal in pieces, because a journal can be longer than one buffer, and than the memory.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { systemCode } from './errors.ts';

/** Bytes that are read at once, and replayed in one step. A piece is longer if a single line is. */
const pieceBytes = 1 << 14;
/** Bytes that are read at once in the search for the end of the last whole line. */
const searchBytes = 1 << 16;

const lineEnd = 0x0a;

/** Some whole lines of a journal. */
export interface Piece {
  readonly text: Buffer;
  /** Number of the first line in `text`, from 1. */
  readonly line: number;
}

/**
 * Yields the lines that the file has when reading begins, oldest first; none if there is no such file. A torn last line is left out. Another process may go
 * on writing the file.
 */
export function* readPieces(path: string): Iterable<Piece> {
  const fd = openIfThere(path);
  if (fd === undefined) return;
  try {
    const size = wholeBytes(fd);
    let line = 1;
    let begun: Buffer[] = []; // a line that goes on in the next piece
    for (let at = 0; at < size; ) {
      const buffer = Buffer.allocUnsafeSlow(Math.min(pieceBytes, size - at));
      const read = buffer.subarray(0, readSync(fd, buffer, 0, buffer.length, at));
      if (read.length === 0) return; // the file was cut off meanwhile
      at += read.length;
      const end = read.lastIndexOf(lineEnd) + 1;
      if (end > 0) {
        const text = Buffer.concat([...begun, read.subarray(0, end)]);
        yield { text, line };
        line += linesIn(text);
        begun = [];
      }
      if (end < read.length) begun.push(read.subarray(end));
    }
  } finally {
    closeSync(fd);
  }
}

function openIfThere(path: string): number | undefined {
  try {
    return openSync(path, 'r');
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    return undefined;
  }
}

/** Returns the size of the file without a torn last line. Searches from the end, so that a torn line of any length takes no memory. */
function wholeBytes(fd: number): number {
  const { size } = fstatSync(fd);
  const buffer = Buffer.allocUnsafeSlow(Math.min(searchBytes, size));
  for (let end = size; end > 0; ) {
    const from = Math.max(0, end - buffer.length);
    const last = buffer.subarray(0, readSync(fd, buffer, 0, end - from, from)).lastIndexOf(lineEnd);
    if (last >= 0) return from + last + 1;
    end = from;
  }
  return 0;
}

function linesIn(text: Buffer): number {
  let lines = 0;
  for (let at = text.indexOf(lineEnd); at >= 0; at = text.indexOf(lineEnd, at + 1)) lines += 1;
  return lines;
}
