// Splits the text of a table into rows and cells, and writes a row (RFC 4180).
import { invalid } from './imported.ts';

export interface Row {
  readonly line: number;
  readonly cells: readonly string[];
}

/** Splits a table into rows and cells (RFC 4180 2). `index` lines of the file stand above it. */
export function csvRows(body: string, start: { readonly index: number; readonly separator: string }, source: string): readonly Row[] {
  const { separator } = start;
  const cellShape = new RegExp(`(?:[ ]*"((?:[^"]|"")*)"[ ]*|([^"\\${separator}\\r\\n][^\\${separator}\\r\\n]*)?)(\\${separator}|\\r?\\n|$)`, 'y');
  const rows: Row[] = [];
  let cells: string[] = [];
  let line = start.index + 1;
  let begin = line;
  while (cellShape.lastIndex < body.length) {
    const [all, quoted, bare = '', end] = cellShape.exec(body) ?? [];
    if (all === undefined) throw invalid(`${source}:${line}`, 'a quote is not closed, or stands inside a word');
    cells.push(quoted?.replaceAll('""', '"') ?? bare);
    line += all.split('\n').length - 1;
    if (end === separator) continue;
    rows.push({ line: begin, cells });
    cells = [];
    begin = line;
  }
  if (cells.length > 0) rows.push({ line: begin, cells: [...cells, ''] });
  return rows;
}

/** Writes one row of a table that `importCsv` reads. */
export function csvLine(cells: readonly string[]): string {
  return `${cells.map((cell) => (/[",;\t\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)).join(',')}\n`;
}
