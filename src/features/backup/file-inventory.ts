// Lists the shared paths before and after a backup, to detect concurrent changes and record file identities.

import { type BigIntStats, lstatSync, readdirSync } from 'node:fs';
import { unlessError } from '../../base/errors.ts';
import { openDescriptor } from '../../base/files/descriptor.ts';
import { comparePaths } from '../../base/files/paths.ts';
import { readJournal } from '../../base/journal/journal.ts';
import { encodeEntry, writeAll } from '../../base/journal/lines.ts';
import { anything, listOf, mapped, parser } from '../../base/json/schemas.ts';
import { type Identity, identityOf } from '../../vfs/disk/object.ts';
import type { Frozen } from './frozen-paths.ts';

/** A user may have replaced a directory by anything. restic reports the paths that are too long. */
export const missingCodes = ['ENOENT', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG'];

/** A file system object. Its path is relative to the top directory, with one character per byte. */
export interface InventoryEntry {
  readonly path: string;
  readonly identity: Identity;
  /** The ctime in nanoseconds; empty for directories, whose entries are compared individually. */
  readonly changed: string;
}

const linesPerWrite = 1000;

/**
 * Yields all objects under `top` in `comparePaths` order, skipping any that vanish. Frozen directories are read from
 * their snapshots. An object that `admit` refuses is skipped with all that is in it.
 */
export function objectsBelow(
  top: string,
  frozen: readonly Frozen[] = [],
  admit: Place['admit'] = () => true,
): Iterable<InventoryEntry> {
  return objectsFrom(
    { top, admit, from: 0, views: new Map(frozen.map(({ directory, view }) => [directory.slice(top.length), view])) },
    '',
  );
}

interface Place {
  /** The server directory corresponding to the first `from` characters of the path. */
  readonly top: string;
  readonly from: number;
  readonly views: ReadonlyMap<string, string>;
  readonly admit: (path: string, stat: BigIntStats, place: Buffer) => boolean;
}

function* objectsFrom(above: Place, path: string): Iterable<InventoryEntry> {
  const view = above.views.get(path);
  const place = view === undefined ? above : { ...above, top: view, from: path.length };
  const bytes = Buffer.concat([Buffer.from(place.top), Buffer.from(path.slice(place.from), 'latin1')]);
  const stat = unlessError(missingCodes, () => lstatSync(bytes, { bigint: true }));
  if (stat === undefined || !place.admit(path.slice(1), stat, bytes)) return;
  yield { path: path.slice(1), identity: identityOf(stat), changed: stat.isDirectory() ? '' : String(stat.ctimeNs) };
  if (!stat.isDirectory()) return;
  for (const name of unlessError(missingCodes, () => readdirSync(bytes, 'latin1'))?.sort() ?? [])
    yield* objectsFrom(place, `${path}/${name}`);
}

export function writeInventory(file: string, objects: Iterable<InventoryEntry>): void {
  using opened = openDescriptor(file, 'w', 0o600);
  let lines: string[] = [];
  for (const { path, identity, changed } of objects) {
    if (lines.push(encodeEntry([path, identity, changed])) < linesPerWrite) continue;
    writeAll(opened.fd, Buffer.from(lines.join('')));
    lines = [];
  }
  writeAll(opened.fd, Buffer.from(lines.join('')));
}

const readLine = parser(() => listOf(3, mapped(anything, String)), 'line');

export function* readInventory(file: string): Iterable<InventoryEntry> {
  for (const line of readJournal<unknown>(file)) {
    const [path = '', identity = '', changed = ''] = readLine(line);
    yield { path, identity, changed };
  }
}

/**
 * Compares two inventories of a directory. Yields the objects whose path is unchanged, and calls `changed` for all
 * others and for modified files.
 */
export function* compareInventories(
  before: Iterable<InventoryEntry>,
  after: Iterable<InventoryEntry>,
  changed: (path: string) => void,
): Iterable<InventoryEntry> {
  const earlier = before[Symbol.iterator]();
  let old = earlier.next();
  for (const now of after) {
    while (old.done !== true && comparePaths(old.value.path, now.path) < 0) {
      changed(old.value.path);
      old = earlier.next();
    }
    const was = old.done !== true && old.value.path === now.path ? old.value : undefined;
    if (was === undefined || was.identity !== now.identity || was.changed !== now.changed) changed(now.path);
    if (was === undefined) continue;
    if (was.identity === now.identity) yield now;
    old = earlier.next();
  }
  for (; old.done !== true; old = earlier.next()) changed(old.value.path);
}
