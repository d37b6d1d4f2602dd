// Chooses the size of the floor plan's cells, so that a room is visible without scrolling.
import type { Place } from '../schemas.ts';
import { assignPlaces, extent, fullCell, type Size } from './layout.ts';

/** Still holds two short lines, and is large enough for a finger. */
const minCell: Size = { width: 64, height: 48 };
/** A phone scrolls down anyway, so its cells stay wide enough for a pupil's name. */
const minPhoneCell: Size = { width: 84, height: 64 };
/**
 * The most machines that are fitted into the window. More machines are a cluster, whose bars and job dots matter more
 * than seeing all at once.
 */
const maxFitted = 64;

export interface Viewport extends Size {
  readonly isPhone: boolean;
}

export interface Fitted {
  readonly cell: Size;
  readonly places: ReadonlyMap<string, Place>;
}

/**
 * A plan that is too large even for the smallest cells scrolls at full size. On a phone, one that is too wide is
 * wrapped instead, unless `keepsPlan`.
 */
export function fitRoom(
  names: readonly string[],
  own: ReadonlyMap<string, Place>,
  view: Viewport,
  keepsPlan: boolean,
): Fitted {
  if (view.isPhone) return fitPhone(names, own, view, keepsPlan);
  const plan = extent(own);
  const unplaced = names.filter((name) => !own.has(name)).length;
  const fullColumns = columnsOf(view, fullCell);
  if (names.length > maxFitted) return { cell: fullCell, places: assignPlaces(names, own, fullColumns) };
  let best = { columns: fullColumns, cell: fullCell, area: 0 };
  for (let columns = fullColumns; columns <= columnsOf(view, minCell); columns++) {
    const used = {
      column: Math.max(plan.column, Math.min(columns, unplaced)),
      row: plan.row + Math.ceil(unplaced / columns),
    };
    const cell = cellFor(view, used);
    const area = cell.width * cell.height;
    if (cell.width >= minCell.width && cell.height >= minCell.height && area > best.area)
      best = { columns, cell, area };
  }
  return { cell: best.cell, places: assignPlaces(names, own, best.columns) };
}

function fitPhone(names: readonly string[], own: ReadonlyMap<string, Place>, view: Size, keepsPlan: boolean): Fitted {
  const fullColumns = columnsOf(view, fullCell);
  const fitsAtFullSize = Math.ceil(names.length / fullColumns) * fullCell.height <= view.height;
  const columns = fitsAtFullSize ? fullColumns : columnsOf(view, minPhoneCell);
  const planned = assignPlaces(names, own, columns);
  const isWrapped = !keepsPlan && extent(planned).column > columnsOf(view, minCell);
  const places = isWrapped ? assignPlaces(inReadingOrder(planned), new Map(), columns) : planned;
  const { width, height } = cellFor(view, extent(places));
  return { places, cell: { width: Math.max(minCell.width, width), height: Math.max(minPhoneCell.height, height) } };
}

function inReadingOrder(places: ReadonlyMap<string, Place>): readonly string[] {
  return [...places].sort(([, a], [, b]) => a.row - b.row || a.column - b.column).map(([name]) => name);
}

function columnsOf(view: Size, cell: Size): number {
  return Math.max(1, Math.floor(view.width / cell.width));
}

function cellFor(view: Size, { column, row }: Place): Size {
  return {
    width: Math.min(fullCell.width, Math.floor(view.width / Math.max(1, column))),
    height: Math.min(fullCell.height, Math.floor(view.height / Math.max(1, row))),
  };
}
