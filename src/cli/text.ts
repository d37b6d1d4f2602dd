// Output formatting shared by commands: tables, sizes, durations and untrusted names.
import { printableLines } from '../base/printable.ts';
import type { OverlayProblem } from '../overlays/farm-overlay.ts';

/** Formats rows as aligned columns, two spaces apart. */
export function table(rows: readonly (readonly string[])[]): string {
  const shown = rows.map((row) => row.map(printableLines));
  const widths = (shown[0] ?? []).map((_, column) =>
    shown.reduce((widest, row) => Math.max(widest, widthOf(row[column] ?? '')), 0),
  );
  const padded = (cell: string, column: number): string =>
    cell + ' '.repeat(Math.max(0, (widths[column] ?? 0) - widthOf(cell)));
  return shown.map((row) => `${row.map(padded).join('  ').trimEnd()}\n`).join('');
}

/** Returns the columns that a text takes in a terminal. The library takes 40 ms to load, so ASCII does without it. */
function widthOf(text: string): number {
  if (!/\P{ASCII}/u.test(text)) return text.length;
  const { default: stringWidth }: typeof import('string-width') = require('string-width');
  return stringWidth(text);
}

const units = ['K', 'M', 'G', 'T'] as const;

/** Formats a byte count with about three digits: `1.5G`. */
export function sizeText(bytes: number): string {
  let value = bytes;
  let unit = '';
  for (const next of units) {
    if (value < 1024) break;
    value /= 1024;
    unit = next;
  }
  return `${value < 10 && unit !== '' ? value.toFixed(1) : Math.round(value)}${unit}`;
}

/** Uses a single unit, from seconds to days: `90 s`, `3 h`. */
export function formatDuration(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} d`;
}

/** Decodes as UTF-8 a path stored with one character per byte, as in trees and images. */
export function decodedPath(path: string): string {
  return Buffer.from(path, 'latin1').toString();
}

/** Formats an overlay error, the fallback that nodes get, and the hint. */
export function formatOverlayError({ error, hint, kept }: OverlayProblem): string {
  return printableLines(`  ${error}\n    nodes get ${kept}${hint === undefined ? '' : `; ${hint}`}\n`);
}
