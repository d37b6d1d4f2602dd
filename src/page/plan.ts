// Reads and changes the text of room.txt, in which the names of the PCs stand as the PCs do. Pure.
import { FarmError } from '../base/errors.ts';
import { columnsMax, type Place, rowsMax, type Trouble } from './shapes.ts';

export const planName = 'room.txt';
const empty = '.';
const heading = ['# The room, seen from above: a line for each row, a name for each PC, a dot for an empty place.', '# The page follows this file at once.'];

export interface Plan {
  readonly places: ReadonlyMap<string, Place>;
  readonly troubles: readonly Trouble[];
}

interface Line {
  /** The names and dots of a row; undefined for a line that is a comment only. */
  readonly cells: string[] | undefined;
  readonly comment: string;
}

function linesOf(text: string): Line[] {
  const lines = text.replace(/^\uFEFF/, '').split(/\r\n|\r|\n/);
  if (lines.at(-1) === '') lines.pop();
  return lines.map((line) => {
    const at = line.includes('#') ? line.indexOf('#') : line.length;
    const cells = line.slice(0, at).match(/\S+/g) ?? [];
    return { cells: cells.length === 0 && at < line.length ? undefined : [...cells], comment: line.slice(at) };
  });
}

/** `isNode` tells the names of the farm. A name that cannot be used costs only its own place, and is named in `troubles`. */
export function readPlan(text: string, isNode: (name: string) => boolean): Plan {
  const places = new Map<string, Place>();
  const complaints: string[] = [];
  let row = 0;
  for (const [index, { cells }] of linesOf(text).entries()) {
    if (cells === undefined) continue;
    for (const [column, name] of cells.entries()) {
      if (name === empty) continue;
      const complaint = complaintOf(name, { column, row }, places, isNode);
      if (complaint === undefined) places.set(name, { column, row });
      else complaints.push(`${planName} line ${index + 1}: ${name.slice(0, 63)} ${complaint}`);
    }
    row += 1;
  }
  const says = complaints.length > 1 ? `${complaints[0]} (and ${complaints.length - 1} more)` : complaints[0];
  return { places, troubles: says === undefined ? [] : [{ check: 'plan', state: 'warn', says, remedy: 'correct the name, or write a dot in its place' }] };
}

function complaintOf(name: string, { column, row }: Place, places: Plan['places'], isNode: (name: string) => boolean): string | undefined {
  if (!isNode(name)) return 'is no node of this farm';
  if (places.has(name)) return 'has a place already';
  return column < columnsMax && row < rowsMax ? undefined : `stands beyond ${columnsMax} columns or ${rowsMax} rows`;
}

/** Returns the text with these machines at these places; comments stay. Throws `FarmError` `plan.taken` if another node has one of the places. */
export function withPlaces(text: string, moves: ReadonlyMap<string, Place>, isNode: (name: string) => boolean): string {
  const lines = linesOf(text === '' ? heading.join('\n') : text);
  const rows = lines.flatMap(({ cells }) => (cells === undefined ? [] : [cells]));
  for (const cells of rows) for (const [column, name] of cells.entries()) if (moves.has(name)) cells[column] = empty;
  for (const [name, { column, row }] of moves) {
    while (rows.length <= row) {
      const cells: string[] = [];
      rows.push(cells);
      lines.push({ cells, comment: '' });
    }
    const cells = rows[row] ?? [];
    while (cells.length <= column) cells.push(empty);
    const there = cells[column] ?? empty;
    if (isNode(there))
      throw new FarmError('plan.taken', `${there} stands at that place`, 'choose another place, or drag one machine onto the other to swap them');
    cells[column] = name;
  }
  return planText(lines);
}

/** Writes the lines with their names in columns, and without the empty places at the right and at the bottom. */
function planText(lines: Line[]): string {
  const rows = lines.map(({ cells = [] }) => cells);
  for (const cells of rows) while (cells.at(-1) === empty) cells.pop();
  while (lines.at(-1)?.cells?.length === 0 && lines.at(-1)?.comment === '') lines.pop();
  const width = rows.flat().reduce((most, name) => Math.max(most, name.length), 1);
  return lines.map((line) => `${lineText(line, width)}\n`).join('');
}

function lineText({ cells, comment }: Line, width: number): string {
  if (cells === undefined) return comment;
  return [...(cells.length === 0 ? [empty] : cells).map((cell) => cell.padEnd(width)), comment].join('  ').trimEnd();
}
