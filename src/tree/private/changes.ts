// The changes that the journal of a private tree records, and their reader. docs/decisions/private-tree.md

import { WireError } from '../../base/errors.ts';
import { isSeries } from '../number-series.ts';
import type { Kind, Name, ObjectId } from '../tree.ts';
import type { PrivateObject } from './rows.ts';
import { areDeltas, fileColumns, unsignedColumns } from './rows.ts';

/** A change of one object or name. An entry of the journal is a list of changes, which are applied all or not at all. */
export type Change =
  /** Creates or replaces an object. `path` is the stored path of an object that the base has too. */
  | { readonly put: PrivateObject; readonly path?: string }
  | { readonly name: readonly [directory: ObjectId, name: Name, id: ObjectId, cookie: number] }
  /** Does `put` for several files of the node's own, given as the deltas of their rows (rows.ts). It frees no content. */
  | { readonly files: readonly number[] }
  /** Does `name` for several names of one directory. Ids and cookies are deltas. */
  | { readonly names: readonly [directory: ObjectId, names: readonly Name[], ids: readonly number[], cookies: readonly number[]] }
  /** Hides the base's entry of this name. */
  | { readonly whiteout: readonly [directory: ObjectId, name: Name] }
  | { readonly unname: readonly [directory: ObjectId, name: Name] }
  /** The file's bytes change from here on without further steps, so its inode has the right size and times. The next `put` has them again. */
  | { readonly written: ObjectId }
  /** Removes an object that has no name any more. */
  | { readonly drop: ObjectId; readonly path?: string }
  /** With `series`, the numbers from `next` on belong to that series. */
  | { readonly start: { readonly version: string; readonly epoch: number; readonly next: number; readonly series?: number } };

/** Reads an entry of the journal. Throws `WireError` if it is not a list of changes. A journal can have millions of changes, so this makes no other objects. */
export function readChanges(entry: unknown): readonly Change[] {
  if (!Array.isArray(entry)) throw new WireError('shape', 0, 'no list of changes');
  const changes: readonly unknown[] = entry;
  if (!changes.every(isChange)) throw new WireError('shape', 0, `${JSON.stringify(changes.find((change) => !isChange(change))).slice(0, 100)} is no change`);
  return changes;
}

const kinds: ReadonlySet<unknown> = new Set<Kind>(['file', 'directory', 'symlink', 'block', 'character', 'fifo', 'socket']);

function isChange(value: unknown): value is Change {
  if (typeof value !== 'object' || value === null) return false;
  if ('path' in value && typeof value.path !== 'string') return false;
  if ('put' in value) return isPrivateObject(value.put);
  if ('name' in value) return isPlace(value.name) && isWhole(value.name[2]) && isWhole(value.name[3]);
  if ('whiteout' in value) return isPlace(value.whiteout);
  if ('unname' in value) return isPlace(value.unname);
  if ('written' in value) return isWhole(value.written);
  if ('drop' in value) return isWhole(value.drop);
  if ('files' in value) return areDeltas(value.files, fileColumns, unsignedColumns);
  if ('names' in value) return Array.isArray(value.names) && areNames(value.names);
  return 'start' in value && isStart(value.start);
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function isPlace(value: unknown): value is readonly unknown[] {
  return Array.isArray(value) && isWhole(value[0]) && typeof value[1] === 'string';
}

function areNames([directory, names, ids, cookies]: readonly unknown[]): boolean {
  if (!isWhole(directory) || !Array.isArray(names) || !names.every((name) => typeof name === 'string')) return false;
  return [ids, cookies].every((column) => areDeltas(column, 1) && column.length === names.length);
}

function isStart(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || !('version' in value && 'epoch' in value && 'next' in value)) return false;
  return typeof value.version === 'string' && isWhole(value.epoch) && isWhole(value.next) && (!('series' in value) || isSeries(value.series));
}

/** Returns true for an object with all values that have to be there, and no wrong one. */
function isPrivateObject(value: unknown): value is PrivateObject {
  if (typeof value !== 'object' || value === null) return false;
  const from: Partial<Record<keyof PrivateObject, unknown>> = value;
  return (
    isWhole(from.id) &&
    kinds.has(from.kind) &&
    isWhole(from.mode) &&
    isWhole(from.links) &&
    isWhole(from.uid) &&
    isWhole(from.gid) &&
    isWhole(from.size) &&
    isWhole(from.parent) &&
    isTime(from.atime) &&
    isTime(from.mtime) &&
    isTime(from.ctime) &&
    hasOptionalValues(from)
  );
}

function hasOptionalValues({ allocated, device, target, content, below }: Partial<Record<keyof PrivateObject, unknown>>): boolean {
  return (
    (allocated === undefined || isWhole(allocated)) &&
    (device === undefined || isDevice(device)) &&
    (target === undefined || typeof target === 'string') &&
    (content === undefined || content === 'base' || isWhole(content)) &&
    (below === undefined || isTime(below))
  );
}

function isDevice(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'major' in value && 'minor' in value && isWhole(value.major) && isWhole(value.minor);
}

function isTime(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || !('seconds' in value && 'nanoseconds' in value)) return false;
  return Number.isSafeInteger(value.seconds) && isWhole(value.nanoseconds);
}
