// Record types and parser for a private tree's journal (src/vfs/private/README.md).

import { WireError } from '../../base/errors.ts';
import { isSeries } from '../number-series.ts';
import type { Kind, Name, ObjectId } from '../tree.ts';
import type { Origin, PrivateObject } from './rows.ts';
import { areDeltas, fileColumns, permissionKeys, unsignedColumns } from './rows.ts';

/** The format of a journal, in its `start`. A tree with another one is not opened; migrations/ converts it. */
export const journalFormat = 2;

export interface Start {
  readonly version: string;
  readonly epoch: number;
  readonly format?: number | undefined;
  /** Present if the node's last boot forgot its changes: the paths that it kept. */
  readonly keeps?: readonly string[] | undefined;
  /** The system accounts that an update or a revert has removed, while no other account has their ids. */
  readonly former?: readonly FormerAccount[] | undefined;
}

export type FormerAccount = readonly [key: 'uid' | 'gid', name: string, id: number];

/** A journal entry is a list of changes, applied atomically. */
export type Change =
  /** Creates or replaces an object. `path` is set for copied-up objects. */
  | { readonly put: PrivateObject; readonly path?: string }
  /** An origin stays with its name until `unname`. */
  | {
      readonly name: readonly [directory: ObjectId, name: Name, id: ObjectId, cookie: number];
      readonly origin?: Origin | undefined;
    }
  /** Batched `put` of node-created files, as row deltas (rows.ts). Frees no content. */
  | { readonly files: readonly number[] }
  /** Batched `name` for one directory. Ids and cookies are deltas. */
  | {
      readonly names: readonly [
        directory: ObjectId,
        names: readonly Name[],
        ids: readonly number[],
        cookies: readonly number[],
      ];
    }
  /** Hides the base's entry of this name. */
  | { readonly whiteout: readonly [directory: ObjectId, name: Name]; readonly origin?: Origin | undefined }
  | { readonly unname: readonly [directory: ObjectId, name: Name] }
  /** Writes are not journaled, so the content file's size and times are authoritative until the next `put`. */
  | { readonly written: ObjectId }
  /** Removes an object with no links left. */
  | { readonly drop: ObjectId; readonly path?: string }
  /** With `series`, ids from `next` onwards belong to it. */
  | { readonly start: Start & { readonly next: number; readonly series?: number } };

/** Validates an entry in place, since a journal can have millions of changes. Throws `WireError` if invalid. */
export function readChanges(entry: unknown): readonly Change[] {
  if (!Array.isArray(entry)) throw new WireError('shape', 0, 'no list of changes');
  const changes: readonly unknown[] = entry;
  if (!changes.every(isChange))
    throw new WireError(
      'shape',
      0,
      `${JSON.stringify(changes.find((change) => !isChange(change))).slice(0, 100)} is not a change`,
    );
  return changes;
}

const kinds: ReadonlySet<unknown> = new Set<Kind>([
  'file',
  'directory',
  'symlink',
  'block',
  'character',
  'fifo',
  'socket',
]);

function isChange(value: unknown): value is Change {
  if (typeof value !== 'object' || value === null) return false;
  if ('path' in value && typeof value.path !== 'string') return false;
  if ('origin' in value && !isOrigin(value.origin)) return false;
  if ('put' in value) return isPrivateObject(value.put);
  if ('name' in value)
    return isDirectoryAndName(value.name) && isUnsignedInteger(value.name[2]) && isUnsignedInteger(value.name[3]);
  if ('whiteout' in value) return isDirectoryAndName(value.whiteout);
  if ('unname' in value) return isDirectoryAndName(value.unname);
  if ('written' in value) return isUnsignedInteger(value.written);
  if ('drop' in value) return isUnsignedInteger(value.drop);
  if ('files' in value) return areDeltas(value.files, fileColumns, unsignedColumns);
  if ('names' in value) return Array.isArray(value.names) && areNames(value.names);
  return 'start' in value && isStart(value.start);
}

function isUnsignedInteger(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function isDirectoryAndName(value: unknown): value is readonly unknown[] {
  return Array.isArray(value) && isUnsignedInteger(value[0]) && typeof value[1] === 'string';
}

function areNames([directory, names, ids, cookies]: readonly unknown[]): boolean {
  if (!isUnsignedInteger(directory) || !Array.isArray(names) || !names.every((name) => typeof name === 'string'))
    return false;
  return [ids, cookies].every((column) => areDeltas(column, 1) && column.length === names.length);
}

function isStart(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || !('version' in value && 'epoch' in value && 'next' in value))
    return false;
  return (
    typeof value.version === 'string' &&
    isUnsignedInteger(value.epoch) &&
    isUnsignedInteger(value.next) &&
    (!('series' in value) || isSeries(value.series)) &&
    (!('format' in value) || isUnsignedInteger(value.format)) &&
    (!('former' in value) || (Array.isArray(value.former) && value.former.every(isFormerAccount))) &&
    (!('keeps' in value) || (Array.isArray(value.keeps) && value.keeps.every((path) => typeof path === 'string')))
  );
}

function isFormerAccount(value: unknown): boolean {
  return Array.isArray(value) && typeof value[1] === 'string' && isUnsignedInteger(value[2]);
}

function isOverrides(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  const from: Partial<Record<(typeof permissionKeys)[number], unknown>> = value;
  return permissionKeys.every((key) => from[key] === undefined || Number.isSafeInteger(from[key]));
}

function isOrigin(value: unknown): boolean {
  return isOverrides(value) && 'digest' in value && typeof value.digest === 'string';
}

function isPrivateObject(value: unknown): value is PrivateObject {
  if (typeof value !== 'object' || value === null) return false;
  const from: Partial<Record<keyof PrivateObject, unknown>> = value;
  return (
    isUnsignedInteger(from.id) &&
    kinds.has(from.kind) &&
    isUnsignedInteger(from.mode) &&
    isUnsignedInteger(from.links) &&
    isUnsignedInteger(from.uid) &&
    isUnsignedInteger(from.gid) &&
    isUnsignedInteger(from.size) &&
    isUnsignedInteger(from.parent) &&
    isTime(from.atime) &&
    isTime(from.mtime) &&
    isTime(from.ctime) &&
    hasOptionalValues(from)
  );
}

function hasOptionalValues({
  allocated,
  device,
  target,
  content,
  below,
  origin,
  overrides,
  madeAs,
}: Partial<Record<keyof PrivateObject, unknown>>): boolean {
  return (
    (allocated === undefined || isUnsignedInteger(allocated)) &&
    (device === undefined || isDevice(device)) &&
    (target === undefined || typeof target === 'string') &&
    (content === undefined || content === 'base' || isUnsignedInteger(content)) &&
    (below === undefined || isTime(below)) &&
    (origin === undefined || typeof origin === 'string') &&
    (overrides === undefined || isOverrides(overrides)) &&
    (madeAs === undefined || isUnsignedInteger(madeAs))
  );
}

function isDevice(value: unknown): boolean {
  return (
    typeof value === 'object' &&
    value !== null &&
    'major' in value &&
    'minor' in value &&
    isUnsignedInteger(value.major) &&
    isUnsignedInteger(value.minor)
  );
}

function isTime(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || !('seconds' in value && 'nanoseconds' in value)) return false;
  return Number.isSafeInteger(value.seconds) && isUnsignedInteger(value.nanoseconds);
}
