// Writes the files that a node has made as rows of numbers, which take a fraction of the memory of objects and of the time to read them from a journal.
import { firstPrivateId } from '../base.ts';
import type { Attributes, ObjectId, Timestamp } from '../tree.ts';

/** An object that the node created, or an object of the base that it changed. The latter keeps its id. */
export interface PrivateObject extends Attributes {
  /** The directory that contains this one; correct for directories only. */
  readonly parent: ObjectId;
  readonly target: string | undefined;
  /** The place of a file's bytes: `base` for a file of the base, else the number of a private content. Undefined for other kinds of objects. */
  readonly content: 'base' | number | undefined;
  /** The ctime in the base when the object was last compared with it. If the base has another ctime now, the object was changed there. */
  readonly below?: Timestamp | undefined;
}

export type OwnFile = PrivateObject & { readonly content: number };

/** Returns true for a regular file that the base does not have. A row has all its values. */
export function isOwnFile(object: PrivateObject): object is OwnFile {
  return object.id >= firstPrivateId && object.kind === 'file' && typeof object.content === 'number';
}

/** Numbers in the row of a file. Their order is part of the journal's format. */
export const fileColumns = 15;
/** The first columns, which are never negative. Seconds follow them. */
export const unsignedColumns = 12;
export const contentColumn = 1;

export function writeRow(rows: Float64Array, at: number, file: OwnFile): void {
  rows[at] = file.id;
  rows[at + contentColumn] = file.content;
  rows[at + 2] = file.parent;
  rows[at + 3] = file.mode;
  rows[at + 4] = file.links;
  rows[at + 5] = file.uid;
  rows[at + 6] = file.gid;
  rows[at + 7] = file.size;
  rows[at + 8] = file.allocated === undefined ? 0 : file.allocated + 1;
  rows[at + 9] = file.atime.nanoseconds;
  rows[at + 10] = file.mtime.nanoseconds;
  rows[at + 11] = file.ctime.nanoseconds;
  rows[at + 12] = file.atime.seconds;
  rows[at + 13] = file.mtime.seconds;
  rows[at + 14] = file.ctime.seconds;
}

export function readRow(rows: Float64Array, at: number): OwnFile {
  const column = (index: number) => rows[at + index] ?? 0;
  return {
    id: column(0),
    kind: 'file',
    mode: column(3),
    links: column(4),
    uid: column(5),
    gid: column(6),
    size: column(7),
    allocated: column(8) === 0 ? undefined : column(8) - 1,
    device: undefined,
    atime: { seconds: column(12), nanoseconds: column(9) },
    mtime: { seconds: column(13), nanoseconds: column(10) },
    ctime: { seconds: column(14), nanoseconds: column(11) },
    parent: column(2),
    target: undefined,
    content: column(contentColumn),
  };
}

/** Returns each number as its difference from the one in the row before. Files that were made together differ little, so most have one digit. */
export function toDeltas(rows: ArrayLike<number>, columns: number): readonly number[] {
  const deltas: number[] = [];
  for (let at = 0; at < rows.length; at++) deltas.push((rows[at] ?? 0) - (at < columns ? 0 : (rows[at - columns] ?? 0)));
  return deltas;
}

/** Returns true for the deltas of whole rows of integers, in which the first `unsigned` columns are not negative. */
export function areDeltas(value: unknown, columns: number, unsigned = columns): value is readonly number[] {
  if (!Array.isArray(value) || value.length % columns !== 0) return false;
  for (let column = 0; column < columns; column++) {
    for (let at = column, sum = 0; at < value.length; at += columns) {
      const delta: unknown = value[at];
      if (typeof delta !== 'number') return false;
      sum += delta;
      if (!Number.isSafeInteger(sum) || (sum < 0 && column < unsigned)) return false;
    }
  }
  return true;
}
