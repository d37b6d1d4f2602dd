// A private tree's objects by id. Node-created files are stored as typed-array rows, which the garbage collector need
// not scan.
import { NumberMap } from '../large-maps.ts';
import type { Kind, ObjectId } from '../tree.ts';
import type { PrivateObject } from './rows.ts';
import { contentColumn, fileColumns, isOwnFile, readRow, writeRow } from './rows.ts';

/** 7.5 KiB per page, which is also the minimum per tree. */
const pageRows = 64;

export class PrivateObjects {
  /** Directories, symlinks, devices and copied-up objects. */
  readonly others = new NumberMap<PrivateObject>();
  /** Row index by file id. */
  private readonly rows = new NumberMap<number>();
  private readonly pages: Float64Array[] = [];
  private readonly freeRows: number[] = [];

  get size(): number {
    return this.rows.size + this.others.size;
  }

  has(id: ObjectId): boolean {
    return this.rows.has(id) || this.others.has(id);
  }

  get(id: ObjectId): PrivateObject | undefined {
    const row = this.rows.get(id);
    return row === undefined ? this.others.get(id) : readRow(this.pageOf(row), startOf(row));
  }

  kind(id: ObjectId): Kind | undefined {
    return this.rows.has(id) ? 'file' : this.others.get(id)?.kind;
  }

  set(object: PrivateObject): void {
    if (!isOwnFile(object)) {
      this.deleteRow(object.id);
      this.others.set(object.id, object);
      return;
    }
    this.others.delete(object.id);
    const row = this.rows.get(object.id) ?? this.freeRows.pop() ?? this.rows.size;
    this.rows.set(object.id, row);
    writeRow(this.pageOf(row), startOf(row), object);
  }

  delete(id: ObjectId): void {
    this.others.delete(id);
    this.deleteRow(id);
  }

  private deleteRow(id: ObjectId): void {
    const row = this.rows.get(id);
    if (row === undefined) return;
    this.rows.delete(id);
    this.freeRows.push(row);
  }

  private pageOf(row: number): Float64Array {
    const number = Math.floor(row / pageRows);
    this.pages[number] ??= new Float64Array(pageRows * fileColumns);
    return this.pages[number];
  }

  *values(): Iterable<PrivateObject> {
    yield* this.others.values();
    for (const row of this.rows.values()) yield readRow(this.pageOf(row), startOf(row));
  }

  /** Yields the numbers of all content files. */
  *contents(): Iterable<number> {
    for (const { content } of this.others.values()) if (typeof content === 'number') yield content;
    for (const row of this.rows.values()) yield this.pageOf(row)[startOf(row) + contentColumn] ?? 0;
  }
}

function startOf(row: number): number {
  return (row % pageRows) * fileColumns;
}
