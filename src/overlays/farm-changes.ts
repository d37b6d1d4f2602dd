// Passes a farm and its overlay files to another process as their changes since the last time. A large farm has 10,000
// users and 90,000 files, and an edit changes few of them. The receiver keeps the objects of the others, and so all that
// it has derived from them.
import { isDeepStrictEqual } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { runToCompletion, type Steps } from '../base/steps.ts';
import type { Farm } from '../config/farm.ts';
import type { OverlayFile } from '../vfs/graft.ts';

export interface RenderedFarm {
  readonly farm: Farm;
  readonly files: readonly OverlayFile[];
}

interface ListChanges {
  /** The length of the earlier list, by which the receiver notices that it has missed one. */
  readonly since: number;
  /** For each item, its index in the earlier list, or `absent`. */
  readonly indexes: Int32Array;
  /** The absent items, serialized in chunks, so that the receiver can unpack them without blocking its event loop. */
  readonly added: readonly Uint8Array[];
}

export interface FarmChanges {
  /** The farm without its users and groups. */
  readonly farm: Farm;
  readonly users: ListChanges;
  readonly groups: ListChanges;
  readonly files: ListChanges;
}

const absent = -1;

/** A chunk takes about a millisecond to unpack or to compare. */
const chunkLength = 256;

/** Finds each item of `after` in `before`. Where the lists are not sorted by `key`, it may miss some. */
function* matching<Item extends object>(
  before: readonly Item[],
  after: readonly Item[],
  key: keyof Item,
): Steps<Int32Array> {
  const indexes = new Int32Array(after.length).fill(absent);
  let at = 0;
  for (let index = 0; index < after.length; index++) {
    const item = after[index];
    if (before[at] === item) indexes[index] = at++;
    else if (item !== undefined) {
      while ((before[at]?.[key] ?? item[key]) < item[key]) at++;
      if (isDeepStrictEqual(before[at], item)) indexes[index] = at++;
    }
    if (index % chunkLength === 0) yield;
  }
  return indexes;
}

function listChanges<Item extends object>(
  before: readonly Item[] = [],
  after: readonly Item[],
  key: keyof Item,
): ListChanges {
  const indexes = runToCompletion(matching(before, after, key));
  const items = after.filter((_, index) => indexes[index] === absent);
  const added = Array.from({ length: Math.ceil(items.length / chunkLength) }, (_, index) =>
    serialize(items.slice(index * chunkLength, (index + 1) * chunkLength)),
  );
  return { since: before.length, indexes, added };
}

export function farmChanges(before: RenderedFarm | undefined, { farm, files }: RenderedFarm): FarmChanges {
  return {
    farm: { ...farm, users: [], groups: [] },
    users: listChanges(before?.farm.users, farm.users, 'uid'),
    groups: listChanges(before?.farm.groups, farm.groups, 'gid'),
    files: listChanges(before?.files, files, 'path'),
  };
}

/** Returns `before` itself if nothing has changed. */
function* changedList<Item>(
  before: readonly Item[] = [],
  { since, indexes, added }: ListChanges,
): Steps<readonly Item[]> {
  if (since !== before.length) throw new Error(`the changes are those of ${since} items, not of ${before.length}`);
  if (indexes.length === since && indexes.every((from, index) => from === index)) return before;
  const unpacked: Item[] = [];
  for (const chunk of added) {
    // The files' contents are views of the chunk. Without the copy, one would keep the whole message in memory.
    unpacked.push(...deserialize(new Uint8Array(chunk)));
    yield;
  }
  let next = 0;
  return Array.from({ length: indexes.length }, (_, index) => {
    const from = indexes[index] ?? absent;
    const item = from === absent ? unpacked[next++] : before[from];
    if (item === undefined) throw new Error('the changes lack an item');
    return item;
  });
}

export function* applyingChanges(before: RenderedFarm | undefined, changes: FarmChanges): Steps<RenderedFarm> {
  const users = yield* changedList(before?.farm.users, changes.users);
  const groups = yield* changedList(before?.farm.groups, changes.groups);
  return { farm: { ...changes.farm, users, groups }, files: yield* changedList(before?.files, changes.files) };
}

function* reusedList<Item extends object>(
  before: readonly Item[],
  after: readonly Item[],
  key: keyof Item,
): Steps<readonly Item[]> {
  const indexes = yield* matching(before, after, key);
  return after.map((item, index) => before[indexes[index] ?? absent] ?? item);
}

/** Returns `after`, with the users, groups and files of `before` where they are equal. */
export function* reusing(before: RenderedFarm, { farm, files }: RenderedFarm): Steps<RenderedFarm> {
  const users = yield* reusedList(before.farm.users, farm.users, 'uid');
  const groups = yield* reusedList(before.farm.groups, farm.groups, 'gid');
  return { farm: { ...farm, users, groups }, files: yield* reusedList(before.files, files, 'path') };
}

/** Returns true if the lists have the same objects. */
export function isSameList(one: readonly OverlayFile[], other: readonly OverlayFile[]): boolean {
  return one.length === other.length && one.every((file, index) => file === other[index]);
}
