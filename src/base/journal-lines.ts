// Reads and writes the lines of a journal: one JSON value each.
import { writeSync } from 'node:fs';
import { FarmError } from './errors.ts';

/** The file that will replace the journal, while it is being written. */
export interface Successor {
  readonly fd: number;
  size: number;
  /** Lines that were appended to the journal since the successor was last brought up to date. */
  later: string[];
}

export function lineOf(entry: unknown): string {
  return `${JSON.stringify(entry)}\n`;
}

export function* linesOf(entries: Iterable<unknown>): Iterable<string> {
  for (const entry of entries) yield lineOf(entry);
}

/** Characters that are written at once when a journal is rewritten: about a millisecond of work. */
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

export function write(successor: Successor, lines: readonly string[]): void {
  const bytes = Buffer.from(lines.join(''));
  writeAll(successor.fd, bytes);
  successor.size += bytes.length;
}

/** Writes the lines that were appended to the journal meanwhile. */
export function writeLater(successor: Successor): void {
  write(successor, successor.later);
  successor.later = [];
}

export function writeAll(fd: number, bytes: Buffer): void {
  for (let done = 0; done < bytes.length; ) done += writeSync(fd, bytes, done);
}

/** Gets the error for a damaged line, which is left out then; or throws the error. */
export type Damaged = (error: FarmError) => void;

function refuse(error: FarmError): never {
  throw error;
}

/** Yields the entries of some whole lines; `first` is the number of the first line. Gives `journal.damaged` errors to `damaged`. */
export function* parse<Entry>(path: string, text: Buffer, first: number, damaged: Damaged = refuse): Iterable<Entry> {
  let at = 0;
  for (let line = first; ; line++) {
    const end = text.indexOf(0x0a, at);
    if (end < 0) return;
    const entry = entryOf<Entry>(text.toString('utf8', at, end), `${path} line ${line}`);
    if (entry instanceof FarmError) damaged(entry);
    else yield entry;
    at = end + 1;
  }
}

function entryOf<Entry>(text: string, place: string): Entry | FarmError {
  try {
    return JSON.parse(text);
  } catch (error) {
    const remedy = 'the disk or an editor damaged it; restore the file, or delete the line to lose that change only';
    return new FarmError('journal.damaged', `${place} is not valid JSON`, remedy, error);
  }
}

/** Gives the entries to `replay`, and its `journal.damaged` errors to `damaged`. */
export function replayAll<Entry>(entries: Iterable<Entry>, replay: (entry: Entry) => void, damaged?: Damaged): void {
  for (const entry of entries) {
    try {
      replay(entry);
    } catch (error) {
      if (damaged === undefined || !(error instanceof FarmError) || error.code !== 'journal.damaged') throw error;
      damaged(error);
    }
  }
}
