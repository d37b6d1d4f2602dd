// Describes the state of a private tree by few changes, from which its journal is written anew.
import type { ObjectId } from '../tree.ts';
import type { Change } from './changes.ts';
import type { PrivateState } from './private-state.ts';
import type { PrivateObject } from './rows.ts';
import { fileColumns, isOwnFile, toDeltas, writeRow } from './rows.ts';

/** Most files of one change. A damaged line of the journal costs all of them. */
const filesInChange = 64;

/** Yields entries of a journal that lead to `state`. The state may change between two entries, if these changes follow the last one. */
export function* snapshot(state: PrivateState): Iterable<readonly Change[]> {
  const { start } = state;
  if (start !== undefined) yield [...state.series.starts, { next: state.ids.unused }].map((numbers) => ({ start: { ...start, ...numbers } }));
  for (const drop of state.dropped) yield [{ drop, ...pathOf(state, drop) }];
  for (const change of puts(state, state.objects.values())) yield [change];
  for (const written of state.written.keys()) yield [{ written }];
  for (const [directory, entries] of state.names) {
    for (const name of entries.whiteouts) yield [{ whiteout: [directory, name] }];
    for (const { names, ids, cookies } of [...entries.runs]) yield [{ names: [directory, [...names], toDeltas(ids, 1), toDeltas(cookies, 1)] }];
  }
}

/** Written files that are recorded together. No more are left for closing a tree, or for opening it after a crash. */
export const writtenAtOnce = 1000;

/** Returns the changes that record sizes and times of written files, `writtenAtOnce` at most. */
export function writtenFiles(state: PrivateState): readonly Change[] {
  const files: PrivateObject[] = [];
  for (const id of state.written.keys()) {
    const file = state.objects.get(id);
    if (file !== undefined && files.push(file) === writtenAtOnce) break;
  }
  return [...puts(state, files)];
}

/** Yields the changes that record some objects of `state`. */
function* puts(state: PrivateState, objects: Iterable<PrivateObject>): Iterable<Change> {
  const rows = new Float64Array(filesInChange * fileColumns);
  let end = 0;
  for (const object of objects) {
    if (!isOwnFile(object)) {
      yield { put: object, ...pathOf(state, object.id) };
      continue;
    }
    writeRow(rows, end, object);
    end = (end + fileColumns) % rows.length;
    if (end === 0) yield { files: toDeltas(rows, fileColumns) };
  }
  if (end > 0) yield { files: toDeltas(rows.subarray(0, end), fileColumns) };
}

function pathOf(state: PrivateState, id: ObjectId): { readonly path?: string } {
  const path = state.paths.get(id);
  return path === undefined ? {} : { path };
}
