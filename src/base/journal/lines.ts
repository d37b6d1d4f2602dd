// Reads and writes the lines of a journal: one JSON value each.

import { writeSync } from 'node:fs';
import { writeFullyAsync } from '../disk/async-fs.ts';
import { FarmError } from '../errors.ts';
import { beyondLimit } from '../files/read-input.ts';

/** The file that will replace the journal, while it is being written. */
export interface ReplacementFile {
  readonly fd: number;
  size: number;
  /** Lines appended to the journal but not yet to this file. */
  later: string[];
}

export function encodeEntry(entry: unknown): string {
  return `${JSON.stringify(entry)}\n`;
}

export function* encodeEntries(entries: Iterable<unknown>): Iterable<string> {
  for (const entry of entries) yield encodeEntry(entry);
}

/** Characters per write during compaction: about a millisecond of work. */
const sliceLength = 1 << 15;

/** Groups lines for writing. */
export function* slices(lines: Iterable<string>): Iterable<readonly string[]> {
  let slice: string[] = [];
  let length = 0;
  for (const line of lines) {
    slice.push(line);
    length += line.length;
    if (length < sliceLength) continue;
    yield slice;
    slice = [];
    length = 0;
  }
  if (slice.length > 0) yield slice;
}

export function write(successor: ReplacementFile, lines: readonly string[]): void {
  const bytes = Buffer.from(lines.join(''));
  writeAll(successor.fd, bytes, successor.size);
  successor.size += bytes.length;
}

export async function writeAsync(successor: ReplacementFile, lines: readonly string[]): Promise<void> {
  const bytes = Buffer.from(lines.join(''));
  await writeFullyAsync(successor.fd, bytes, successor.size);
  successor.size += bytes.length;
}

export function writePending(successor: ReplacementFile): void {
  write(successor, successor.later);
  successor.later = [];
}

/** Writes at `offset`, or else at the descriptor's position. */
export function writeAll(fd: number, bytes: Buffer, offset?: number): void {
  for (let done = 0; done < bytes.length;)
    done += writeSync(fd, bytes, done, bytes.length - done, offset === undefined ? null : offset + done);
}

/** Called for a damaged line. The line is skipped unless the handler throws. */
export type DamageHandler = (error: FarmError) => void;

/** The most damaged lines that are skipped, which is some megabytes of noise. A file with more is no journal. */
const maxDamagedLines = 10_000;

/** Returns a handler for one reading of the file, which throws `file.too-large` after too many calls. */
export function withinLimit(path: string, damaged: DamageHandler): DamageHandler {
  let count = 0;
  return (error) => {
    if (++count > maxDamagedLines) throw beyondLimit(`${path} has more than ${maxDamagedLines} damaged lines`);
    damaged(error);
  };
}

function rethrow(error: FarmError): never {
  throw error;
}

/** Parses complete lines, numbered from `first`. Passes `journal.damaged` errors to `damaged`. */
export function* parse<Entry>(
  path: string,
  text: Buffer,
  first: number,
  damaged: DamageHandler = rethrow,
): Iterable<Entry> {
  let at = 0;
  for (let line = first; ; line++) {
    const end = text.indexOf(0x0a, at);
    if (end < 0) return;
    const entry = parseEntry<Entry>(text.toString('utf8', at, end), path, line);
    if (entry instanceof FarmError) damaged(entry);
    else yield entry;
    at = end + 1;
  }
}

function parseEntry<Entry>(text: string, path: string, line: number): Entry | FarmError {
  try {
    // biome-ignore lint/plugin/jsonParse: the owner of each journal validates the entries that it replays
    return JSON.parse(text);
  } catch (error) {
    const hint =
      'the disk or an editor damaged the file; restore it from a backup, or delete that line, which loses only one change';
    return new FarmError('journal.damaged', `${path} line ${line} is not valid JSON`, hint, error);
  }
}

/** Replays the entries, passing `journal.damaged` errors to `damaged`. */
export function replayAll<Entry>(
  entries: Iterable<Entry>,
  replay: (entry: Entry) => void,
  damaged?: DamageHandler,
): void {
  for (const entry of entries) {
    try {
      replay(entry);
    } catch (error) {
      if (damaged === undefined || !(error instanceof FarmError) || error.code !== 'journal.damaged') throw error;
      damaged(error);
    }
  }
}
