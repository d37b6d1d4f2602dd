// Finds and changes the positions of machines in room.txt. Pure.
//
// Each room has a section with its name. The lines before the first heading belong to the default room, and to every
// room without a section, so a plan stays valid when its nodes are given rooms.
import { FarmError } from '../base/errors.ts';
import { emptyCell, type PlanLine, planLines, planName, planText } from '../config/floor-plan.ts';
import { defaultRoom } from '../config/rooms.ts';
import { maxColumns, maxRows, type Place, type Problem, type StrayPlace } from './schemas.ts';

const heading = [
  '# The room, seen from above: a line for each row, a name for each PC, a dot for an empty place.',
  '# The page follows this file at once.',
];

/** The name of the section before the first heading. */
const top = '';

/** Returns the room of a node, or undefined for a name that is no node. */
export type RoomOf = (name: string) => string | undefined;

export interface Plan {
  /** Each place counts from the corner of its node's room. */
  readonly places: ReadonlyMap<string, Place>;
  /** The places of names that are no nodes. They stay taken, since the name may only have a typo. */
  readonly strayPlaces: ReadonlyMap<string, StrayPlace>;
  readonly troubles: readonly Problem[];
}

type NumberedLine = PlanLine & { readonly number?: number };

function sectionsOf(text: string): Map<string, NumberedLine[]> {
  const sections = new Map<string, NumberedLine[]>([[top, []]]);
  let section = top;
  for (const [index, line] of planLines(text).entries()) {
    section = line.room ?? section;
    sections.getOrInsert(section, []).push({ ...line, number: index + 1 });
  }
  return sections;
}

/** Leaves out the seats of nodes that have moved to another room. */
function validSeats(sections: ReadonlyMap<string, readonly NumberedLine[]>, roomOf: RoomOf) {
  const seats = [...sections].flatMap(([section, lines]) =>
    lines
      .flatMap(({ cells, number }) => (cells === undefined ? [] : { cells, number }))
      .flatMap(({ cells, number }, row) =>
        cells.map((name, column) => ({ name, number, section, place: { column, row } })),
      ),
  );
  return seats.filter(({ name, section }) => {
    const room = roomOf(name);
    return room === undefined ? name !== emptyCell : section === (sections.has(room) ? room : top);
  });
}

/** Invalid names are reported in `troubles`. */
export function readPlan(text: string, roomOf: RoomOf): Plan {
  const places = new Map<string, Place>();
  const strayPlaces = new Map<string, StrayPlace>();
  const errors: string[] = [];
  const sections = sectionsOf(text);
  for (const { name, number, place, section } of validSeats(sections, roomOf)) {
    const isNode = roomOf(name) !== undefined;
    const misplaced = placeError(places.has(name) || strayPlaces.has(name), place);
    const error = isNode ? misplaced : 'is not a node of this farm';
    if (error !== undefined) errors.push(`${planName} line ${number}: ${name.slice(0, 63)} ${error}`);
    if (misplaced !== undefined) continue;
    if (isNode) places.set(name, place);
    else strayPlaces.set(name, { ...place, room: section || defaultRoom });
  }
  const withoutSection = [...Map.groupBy(places, ([name]) => roomOf(name) ?? defaultRoom)].filter(
    ([room]) => room !== defaultRoom && !sections.has(room),
  );
  for (const [name, place] of withoutSection.flatMap(([, seats]) => fromCorner(seats))) places.set(name, place);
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

type Seat = readonly [name: string, place: Place];

/** Removes the empty rows above the seats, and the empty columns before them. */
function fromCorner(seats: readonly Seat[]): readonly Seat[] {
  const left = Math.min(...seats.map(([, { column }]) => column));
  const above = Math.min(...seats.map(([, { row }]) => row));
  return seats.map(([name, { column, row }]) => [name, { column: column - left, row: row - above }]);
}

function placeError(isRepeated: boolean, { column, row }: Place): string | undefined {
  if (isRepeated) return 'appears more than once';
  return column < maxColumns && row < maxRows ? undefined : `is beyond ${maxColumns} columns or ${maxRows} rows`;
}

/**
 * Applies `moves`, preserving comments, and gives each room but the default one a section of its own. Throws
 * `FarmError` `plan.taken` if a position is occupied.
 */
export function withPlaces(text: string, moves: ReadonlyMap<string, Place>, roomOf: RoomOf): string {
  const sections = sectionsOf(text === '' ? heading.join('\n') : text);
  const sectionOf = (name: string): string | undefined => {
    const room = roomOf(name);
    return room === defaultRoom && !sections.has(room) ? top : room;
  };
  const withoutSection = [...readPlan(text, roomOf).places].filter(([name]) => !sections.has(sectionOf(name) ?? top));
  const placed = new Map([...withoutSection, ...moves]);
  for (const [section, lines] of sections)
    for (const { cells = [] } of lines)
      for (const [column, name] of cells.entries())
        if (placed.has(name) || (sectionOf(name) ?? section) !== section) cells[column] = emptyCell;
  for (const [name, place] of placed) {
    const section = sectionOf(name) ?? top;
    seat(sections.getOrInsert(section, [{ cells: undefined, comment: `[${section}]` }]), name, place, roomOf);
  }
  return [...sections.values()].map(planText).join('');
}

function seat(lines: PlanLine[], name: string, { column, row }: Place, roomOf: RoomOf): void {
  const rows = lines.flatMap(({ cells }) => (cells === undefined ? [] : [cells]));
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
      roomOf(occupant) === undefined
        ? `it is not a node of this farm; correct the name in ${planName}, or write a dot in its place`
        : 'choose another place, or drag one machine onto the other to swap them',
    );
  cells[column] = name;
}
