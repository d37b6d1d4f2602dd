// The geometry of the plan: where machines and the dots of their jobs are drawn, in CSS pixels. Pure.
import type { Place } from '../shapes.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** The size of a place, with the gap to the next. page.css has the size of the machine in it. */
export const cell = { width: 160, height: 132 };
const dot = { pitch: 22, left: 10, top: 76, inRow: 6 };
/** Dots that a machine has room for; the last place is for the number of the others. */
export const dotsMax = 2 * dot.inRow - 1;

export function corner({ column, row }: Place): Point {
  return { x: column * cell.width, y: row * cell.height };
}

export function placeAt({ x, y }: Point): Place {
  return { column: Math.floor(x / cell.width), row: Math.floor(y / cell.height) };
}

export function dotCorner(place: Place, slot: number): Point {
  const { x, y } = corner(place);
  return { x: x + dot.left + (slot % dot.inRow) * dot.pitch, y: y + dot.top + Math.floor(slot / dot.inRow) * dot.pitch };
}

/** Gives every name a place: its own, or else the next one in the rows of `columns` places below the plan. */
export function arranged(names: readonly string[], own: ReadonlyMap<string, Place>, columns: number): ReadonlyMap<string, Place> {
  const first = extent(own).row;
  let placed = 0;
  const next = (): Place => ({ column: placed % columns, row: first + Math.floor(placed++ / columns) });
  return new Map(names.map((name) => [name, own.get(name) ?? next()]));
}

/** Returns the numbers of columns and rows that the places take. */
export function extent(places: ReadonlyMap<string, Place>): Place {
  let [column, row] = [0, 0];
  for (const place of places.values()) [column, row] = [Math.max(column, place.column + 1), Math.max(row, place.row + 1)];
  return { column, row };
}

/** Returns the machines in the rectangle that has these two corners. */
export function between(places: ReadonlyMap<string, Place>, one: Place, other: Place): readonly string[] {
  const isInside = (value: number, a: number, b: number): boolean => Math.min(a, b) <= value && value <= Math.max(a, b);
  return [...places].filter(([, { column, row }]) => isInside(column, one.column, other.column) && isInside(row, one.row, other.row)).map(([name]) => name);
}

/** Returns the machine that an arrow key leads to: the nearest in that direction, straight ahead before sideways. */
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

/** Returns the places to send when a machine is put somewhere: it swaps with the one that stands there, and machines without a place of their own stay put. */
export function afterPutting(name: string, to: Place, places: ReadonlyMap<string, Place>, own: ReadonlyMap<string, Place>): ReadonlyMap<string, Place> {
  const changes = new Map([...places].filter(([each]) => !own.has(each)));
  const [other] = between(places, to, to);
  const from = places.get(name);
  if (other !== undefined && from !== undefined) changes.set(other, from);
  return changes.set(name, to);
}
