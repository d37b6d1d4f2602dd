// Passes a list of overlay files to another process as its changes since the last list. A large farm has 70,000 files,
// and an edit changes few of them. The receiver keeps the objects of the others, and so all that it has derived from them.
import { isDeepStrictEqual } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { forEach, runToCompletion, type Steps } from '../base/steps.ts';
import type { OverlayFile } from '../vfs/graft.ts';

type Files = readonly OverlayFile[];

export interface FileChanges {
  /** The length of the earlier list, by which the receiver notices that it has missed one. */
  readonly since: number;
  /** For each file, its index in the earlier list, or `absent`. */
  readonly indexes: Int32Array;
  /** The absent files, serialized in chunks, so that the receiver can unpack them without blocking its event loop. */
  readonly added: readonly Uint8Array[];
}

const absent = -1;

/** A chunk takes about a millisecond to unpack. */
const chunkLength = 256;

/** Finds each file of `after` in `before`. Where the lists are not sorted by path, it may miss some. */
function* matching(before: Files, after: Files): Steps<Int32Array> {
  const indexes = new Int32Array(after.length).fill(absent);
  let at = 0;
  yield* forEach(after.entries(), ([index, file]) => {
    while (before[at] !== file && (before[at]?.path ?? file.path) < file.path) at++;
    if (before[at]?.path !== file.path) return;
    if (isDeepStrictEqual(before[at], file)) indexes[index] = at;
    at++;
  });
  return indexes;
}

export function fileChanges(before: Files, after: Files): FileChanges {
  const indexes = runToCompletion(matching(before, after));
  const files = after.filter((_, index) => indexes[index] === absent);
  const added = Array.from({ length: Math.ceil(files.length / chunkLength) }, (_, index) =>
    serialize(files.slice(index * chunkLength, (index + 1) * chunkLength)),
  );
  return { since: before.length, indexes, added };
}

/** Returns `before` itself if nothing has changed. */
export function* applyingChanges(before: Files, { since, indexes, added }: FileChanges): Steps<Files> {
  if (since !== before.length) throw new Error(`the changes are those of ${since} files, not of ${before.length}`);
  const unpacked: OverlayFile[] = [];
  for (const chunk of added) {
    // The files' contents are views of the chunk. Without the copy, one would keep the whole message in memory.
    unpacked.push(...deserialize(new Uint8Array(chunk)));
    yield;
  }
  let next = 0;
  const files = Array.from(indexes, (index) => {
    const file = index === absent ? unpacked[next++] : before[index];
    if (file === undefined) throw new Error('the changes lack a file');
    return file;
  });
  return isSameList(files, before) ? before : files;
}

/** Returns the files of `after`, as the objects of `before` where they are equal. */
export function* reusingFiles(before: Files, after: Files): Steps<Files> {
  const indexes = yield* matching(before, after);
  return after.map((file, index) => before[indexes[index] ?? absent] ?? file);
}

/** Returns true if the lists have the same objects. */
export function isSameList(one: Files, other: Files): boolean {
  return one.length === other.length && one.every((file, index) => file === other[index]);
}
