// Reads a journal in chunks of complete lines, since it may not fit in memory.

import { closeSync, openSync, readSync } from 'node:fs';
import { unlessError } from '../errors.ts';
import { beyondLimit } from '../files/read-input.ts';
import { findTail } from './tail.ts';

/** Bytes read and replayed per step. A longer line makes a longer chunk. */
const chunkBytes = 1 << 14;

/** The longest line, in MB. The longest that farm writes is an order for 100,000 nodes. */
const maxLineMegabytes = 64;

const lineEnd = 0x0a;

export interface JournalChunk {
  readonly text: Buffer;
  /** Number of the first line in `text`, from 1. */
  readonly line: number;
}

/**
 * Yields the lines present when reading starts, except a torn tail. A missing file is empty. Safe while another
 * process appends. `keepsHoles` is for readers that report damaged lines and can use those behind them.
 * Throws `file.too-large`.
 */
export function* readJournalChunks(path: string, keepsHoles = false): Iterable<JournalChunk> {
  const fd = unlessError(['ENOENT'], () => openSync(path, 'r'));
  if (fd === undefined) return;
  try {
    const size = findTail(fd, keepsHoles).end;
    let line = 1;
    let partialLine: Buffer[] = []; // continues in the next chunk
    for (let at = 0; at < size;) {
      const buffer = Buffer.allocUnsafeSlow(Math.min(chunkBytes, size - at));
      const read = buffer.subarray(0, readSync(fd, buffer, 0, buffer.length, at));
      if (read.length === 0) return; // truncated concurrently
      at += read.length;
      const end = read.lastIndexOf(lineEnd) + 1;
      if (end > 0) {
        const text = Buffer.concat([...partialLine, read.subarray(0, end)]);
        yield { text, line };
        line += countLines(text);
        partialLine = [];
      }
      if (end < read.length) partialLine.push(read.subarray(end));
      if (partialLine.length * chunkBytes > maxLineMegabytes * 2 ** 20)
        throw beyondLimit(`${path} has a line of more than ${maxLineMegabytes} MB`);
    }
  } finally {
    closeSync(fd);
  }
}

function countLines(text: Buffer): number {
  let lines = 0;
  for (let at = text.indexOf(lineEnd); at >= 0; at = text.indexOf(lineEnd, at + 1)) lines += 1;
  return lines;
}
