// Floor plan geometry for machines and job dots, in CSS pixels.
import type { Place } from '../schemas.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** Grid cell size including the gap. The tile size is in page.css. */
export const cell = { width: 160, height: 132 };
const dot = { pitch: 22, left: 10, top: 76, inRow: 6 };
/** The last slot is reserved for the overflow count. */
export const maxDots = 2 * dot.inRow - 1;

export function corner({ column, row }: Place): Point {
  return { x: column * cell.width, y: row * cell.height };
}

export function placeAt({ x, y }: Point): Place {
  return { column: Math.floor(x / cell.width), row: Math.floor(y / cell.height) };
}

export function dotCorner(place: Place, slot: number): Point {
  const { x, y } = corner(place);
  return {
    x: x + dot.left + (slot % dot.inRow) * dot.pitch,
    y: y + dot.top + Math.floor(slot / dot.inRow) * dot.pitch,
  };
}

/** Puts machines without a saved position in rows below the plan. */
export function assignPlaces(
  names: readonly string[],
  own: ReadonlyMap<string, Place>,
  columns: number,
): ReadonlyMap<string, Place> {
  const first = extent(own).row;
  let placed = 0;
  const next = (): Place => ({ column: placed % columns, row: first + Math.floor(placed++ / columns) });
  return new Map(names.map((name) => [name, own.get(name) ?? next()]));
}

/** Returns the number of columns and rows in use. */
export function extent(places: ReadonlyMap<string, Place>): Place {
  let [column, row] = [0, 0];
  for (const place of places.values())
    [column, row] = [Math.max(column, place.column + 1), Math.max(row, place.row + 1)];
  return { column, row };
}

/** `one` and `other` are opposite corners. */
export function machinesInRect(places: ReadonlyMap<string, Place>, one: Place, other: Place): readonly string[] {
  const isInside = (value: number, a: number, b: number): boolean => Math.min(a, b) <= value && value <= Math.max(a, b);
  return [...places]
    .filter(([, { column, row }]) => isInside(column, one.column, other.column) && isInside(row, one.row, other.row))
    .map(([name]) => name);
}

/** Returns the nearest machine in an arrow key's direction, preferring those straight ahead. */
export function neighbour(places: ReadonlyMap<string, Place>, from: Place, step: Place): string | undefined {
  let best: { readonly name: string; readonly cost: number } | undefined;
  for (const [name, place] of places) {
    const [across, down] = [place.column - from.column, place.row - from.row];
    const ahead = across * step.column + down * step.row;
    const cost = ahead + 10 * Math.abs(across * step.row + down * step.column);
    if (ahead > 0 && (best === undefined || cost < best.cost)) best = { name, cost };
  }
  return best?.name;
}

/** Returns the positions to save after a drop: swaps with any occupant and pins automatically placed machines. */
export function placesAfterDrop(
  name: string,
  to: Place,
  places: ReadonlyMap<string, Place>,
  own: ReadonlyMap<string, Place>,
): ReadonlyMap<string, Place> {
  const changes = new Map([...places].filter(([each]) => !own.has(each)));
  const [other] = machinesInRect(places, to, to);
  const from = places.get(name);
  if (other !== undefined && from !== undefined) changes.set(other, from);
  return changes.set(name, to);
}
