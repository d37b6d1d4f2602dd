// Keeps the last scan for conflicts in state/conflicts, where commands and the server share it. It is only a cache.
// The first line is all that the status needs. The second has every conflict and every tree's stamps, and can be long.
import { chmodSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, anyText, flag, nonNegative, object, objectParser, text } from '../../base/json/schemas.ts';
import { stateDirectory } from '../../config/directory.ts';
import { conflictFields, readConflictSummary } from '../summary.ts';

const readHead = objectParser(() => ({
  /** When the scan began, in milliseconds since the epoch. */
  startedAt: nonNegative,
  /** The stamps of stamps.ts, taken before the scan. */
  bases: anyText,
  trees: text,
  journals: text,
  /** The stamps of the trees in which a write can begin or end a conflict. */
  watched: anyList(text),
  summary: readConflictSummary.schema,
}));
export type ScanHead = ReturnType<typeof readHead>;

const readScannedTree = objectParser(() => ({
  node: text,
  /** The stamp of base-stamps.ts. */
  base: text,
  identity: text,
  journal: text,
  /** The content files that the node can change without a line in the journal, and their stamp. */
  written: anyList(nonNegative),
  contents: anyText,
  isWatched: flag,
}));
export type ScannedTree = ReturnType<typeof readScannedTree>;

const readDetails = objectParser(() => ({
  conflicts: anyList(object({ ...conflictFields, nodes: anyText })),
  unchecked: anyList(object({ node: text, error: anyText })),
  scanned: anyList(readScannedTree.schema),
}));
export type ScanDetails = ReturnType<typeof readDetails>;

export interface Scan {
  readonly head: ScanHead;
  /** Returns undefined if that part of the record is damaged. */
  readonly details: () => ScanDetails | undefined;
}

export function recordPath(directory: string): string {
  return join(stateDirectory(directory), 'conflicts');
}

/** Returns undefined if there is no usable record, which a scan then replaces. */
export function readRecord(directory: string): Scan | undefined {
  const bytes = unlessError(['ENOENT', 'EACCES'], () => readFileSync(recordPath(directory)));
  return bytes && parseRecord(bytes);
}

export function parseRecord(bytes: Buffer): Scan | undefined {
  const end = bytes.indexOf('\n') + 1;
  const head = parseLine(bytes.subarray(0, end), readHead);
  return head && { head, details: () => parseLine(bytes.subarray(end), readDetails) };
}

function parseLine<Value>(line: Buffer, read: (value: unknown) => Value): Value | undefined {
  try {
    return readJson(line.toString(), read);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** Without the record, the next caller scans again. */
const harmless = ['EACCES', 'EPERM', 'EROFS', 'ENOSPC', 'EDQUOT'];

/** Leaves the record of a scan that began later. Anybody who may enter state/ can read it, whoever wrote it. */
export function writeRecord(directory: string, head: ScanHead, details: ScanDetails): void {
  const { startedAt = 0 } = readRecord(directory)?.head ?? {};
  if (startedAt > head.startedAt && startedAt <= Date.now()) return;
  const path = recordPath(directory);
  const tempPath = `${path}.${process.pid}`;
  unlessError(harmless, () => {
    try {
      writeFileSync(tempPath, `${JSON.stringify(head)}\n${JSON.stringify(details)}\n`);
      chmodSync(tempPath, 0o644);
      renameSync(tempPath, path);
    } finally {
      rmSync(tempPath, { force: true });
    }
  });
}
