// Stores the revert that waits for a node's next boot, and what the last revert took. Both are files in the node's own
// tree, so they change atomically with it, and go wherever a backup or a rename takes the tree.
import { WireError } from '../../base/errors.ts';
import { readJson, signed } from '../../base/fields.ts';
import { enumOf, inner, integerIn, listOf, objectSchema, optional, refined, textUpTo } from '../../base/schema.ts';
import type { Steps } from '../../base/steps.ts';
import { contentOf, entryOf, idAt, objectOf, type Root } from '../private/root.ts';
import { readingText } from '../text-content.ts';
import { nameMax, type ObjectId } from '../tree.ts';
import type { Draft } from './draft.ts';
import { discardedDirectoryName, makeDiscardedDirectory } from './restore.ts';

/** The file lies beside /.farm-discarded, so that emptying that directory cancels nothing. */
const waitingName = '.farm-discarded-at-boot';
const lastName = 'last-revert.json';
/** Enough for a million paths. */
const maxRecordBytes = 256 * 1024 ** 2;

const all = Number.POSITIVE_INFINITY;
const text = textUpTo(all);
/** Root on the node can write these files, so they are checked like any other input. */
const path = refined(text, isPath, 'is no absolute path');
const paths = listOf(all, path);
const id = optional(integerIn(0, 2 ** 32 - 1));
const overrides = { mode: optional(signed), uid: optional(signed), gid: optional(signed) };

function isPath(value: string): boolean {
  const [first, ...names] = value.split('/');
  return first === '' && names.every((name) => name.length <= nameMax && !/^\.{0,2}$|\0|[^\0-\xff]/.test(name));
}

const taken = listOf(
  all,
  inner({
    path,
    was: enumOf(['object', 'deletion', 'permissions', 'directory']),
    keptAs: optional(path),
    origin: optional(inner({ digest: text, ...overrides })),
    values: optional(inner({ mode: optional(integerIn(0, 0o7777)), uid: id, gid: id })),
    overrides: optional(inner(overrides)),
    /** The names of the ids in `values`, since another image may give them other numbers. */
    user: optional(text),
    group: optional(text),
  }),
);

const readLast = objectSchema({ taken });
export type TakenRecord = ReturnType<typeof readLast>['taken'][number];

const readWaiting = objectSchema({
  revert: optional(
    inner({
      selection: inner({ paths, permissions: paths, directories: paths, mountPoints: listOf(all, text) }),
      /** The files that the command has shown, each with a stamp of the node's version. */
      shown: listOf(all, inner({ path, stamp: text })),
    }),
  ),
  undo: optional(taken),
  /** Present if a boot has given up, because these files had changed since the command. */
  lapsed: optional(paths),
});
export type WaitingRecord = ReturnType<typeof readWaiting>;

/** A damaged record counts as lapsed, so it does nothing, and the commands name it. */
export function* waitingRecord(root: Root): Steps<WaitingRecord | undefined> {
  const file = entryOf(root, root.base.root, waitingName);
  if (file === undefined) return undefined;
  return (yield* reading(root, file, readWaiting)) ?? { lapsed: [`/${waitingName}`] };
}

export function* storeWaiting(draft: Draft, record: WaitingRecord | undefined): Steps {
  yield* storing(draft, draft.base.root, waitingName, record);
}

/** Returns undefined if the record is missing or damaged. */
export function* lastTaken(root: Root): Steps<readonly TakenRecord[] | undefined> {
  const file = idAt(root, `/${discardedDirectoryName(root)}/${lastName}`);
  return file === undefined ? undefined : (yield* reading(root, file, readLast))?.taken;
}

export function* storeLastTaken(draft: Draft, records: readonly TakenRecord[] | undefined): Steps {
  yield* storing(draft, makeDiscardedDirectory(draft), lastName, records && { taken: records });
}

function* reading<Value>(root: Root, file: ObjectId, read: (value: unknown) => Value): Steps<Value | undefined> {
  if ((objectOf(root, file)?.size ?? 0) > maxRecordBytes) return undefined;
  try {
    return readJson(yield* readingText(contentOf(root, file)), read);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function* storing(draft: Draft, directory: ObjectId, name: string, record: object | undefined): Steps {
  const old = entryOf(draft, directory, name);
  // A directory that the node has made under this name keeps its contents under another.
  if (old !== undefined && draft.object(old).kind === 'directory') draft.link(directory, `${name}-${old}`, old);
  if (old !== undefined) draft.unname(directory, name);
  if (record !== undefined) yield* draft.writing(directory, name, Buffer.from(JSON.stringify(record), 'latin1'));
}
