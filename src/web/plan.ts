// Finds and changes the positions of machines in room.txt. Pure.
import { FarmError } from '../base/errors.ts';
import { emptyCell, planLines, planName, planText } from '../config/floor-plan.ts';
import { maxColumns, maxRows, type Place, type Problem } from './schemas.ts';

const heading = [
  '# The room, seen from above: a line for each row, a name for each PC, a dot for an empty place.',
  '# The page follows this file at once.',
];

export interface Plan {
  readonly places: ReadonlyMap<string, Place>;
  /** The places of names that are no nodes. They stay taken, since the name may only have a typo. */
  readonly strayPlaces: ReadonlyMap<string, Place>;
  readonly troubles: readonly Problem[];
}

/** Invalid names are reported in `troubles`. */
export function readPlan(text: string, isNode: (name: string) => boolean): Plan {
  const places = new Map<string, Place>();
  const strayPlaces = new Map<string, Place>();
  const errors: string[] = [];
  const rows = planLines(text).flatMap(({ cells }, index) => (cells === undefined ? [] : { cells, line: index + 1 }));
  const seats = rows.flatMap(({ cells, line }, row) =>
    cells.map((name, column) => ({ name, line, place: { column, row } })),
  );
  for (const { name, line, place } of seats.filter((seat) => seat.name !== emptyCell)) {
    const found = isNode(name) ? places : strayPlaces;
    const misplaced = placeError(found.has(name), place);
    if (misplaced === undefined) found.set(name, place);
    const error = isNode(name) ? misplaced : 'is not a node of this farm';
    if (error !== undefined) errors.push(`${planName} line ${line}: ${name.slice(0, 63)} ${error}`);
  }
  const message = errors.length > 1 ? `${errors[0]} (and ${errors.length - 1} more)` : errors[0];
  return {
    places,
    strayPlaces,
    troubles:
      message === undefined
        ? []
        : [{ check: 'plan', state: 'warn', says: message, remedy: 'correct the name, or write a dot in its place' }],
  };
}

function placeError(isRepeated: boolean, { column, row }: Place): string | undefined {
  if (isRepeated) return 'appears more than once';
  return column < maxColumns && row < maxRows ? undefined : `is beyond ${maxColumns} columns or ${maxRows} rows`;
}

/** Applies `moves`, preserving comments. Throws `FarmError` `plan.taken` if a position is occupied. */
export function withPlaces(text: string, moves: ReadonlyMap<string, Place>, isNode: (name: string) => boolean): string {
  const lines = planLines(text === '' ? heading.join('\n') : text);
  const rows = lines.flatMap(({ cells }) => (cells === undefined ? [] : [cells]));
  for (const cells of rows)
    for (const [column, name] of cells.entries()) if (moves.has(name)) cells[column] = emptyCell;
  for (const [name, { column, row }] of moves) {
    while (rows.length <= row) {
      const cells: string[] = [];
      rows.push(cells);
      lines.push({ cells, comment: '' });
    }
    const cells = rows[row] ?? [];
    while (cells.length <= column) cells.push(emptyCell);
    const occupant = cells[column] ?? emptyCell;
    if (occupant !== emptyCell)
      throw new FarmError(
        'plan.taken',
        `${occupant.slice(0, 63)} is already at that place`,
        isNode(occupant)
          ? 'choose another place, or drag one machine onto the other to swap them'
          : `it is not a node of this farm; correct the name in ${planName}, or write a dot in its place`,
      );
    cells[column] = name;
  }
  return planText(lines);
}
