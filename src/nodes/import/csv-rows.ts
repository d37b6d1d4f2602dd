// Splits the text of a table into rows and cells (RFC 4180).
import { CsvError, parse } from 'csv-parse/sync';
import { noBreakSpace, withPlainSpaces } from '../../base/files/plain-spacing.ts';
import { invalid } from './imported.ts';

export interface Row {
  readonly line: number;
  readonly cells: readonly string[];
}

/** Returns the rows, with their cells trimmed. `index` is the number of preceding lines in the file. */
export function csvRows(
  body: string,
  { index, separator }: { readonly index: number; readonly separator: string },
  source: string,
): readonly Row[] {
  const rows: Row[] = [];
  const bodyLines = body.split('\n');
  let line = index + 1;
  const quoteError = () => invalid(`${source}:${line}`, 'a quote is not closed, or is inside a word');
  // The library takes only ASCII spaces after a closing quote.
  const padding = new RegExp(`"(?: |${noBreakSpace.source})+(?=${RegExp.escape(separator)}|$)`, 'gm');
  try {
    parse(body.replace(padding, withPlainSpaces), {
      delimiter: separator,
      record_delimiter: ['\r\n', '\n'],
      trim: true,
      relax_column_count: true,
      // For `Robert "Bob" Smith`.
      relax_quotes: true,
      on_record(cells: string[], { lines }) {
        // With `relax_quotes`, a stray quote takes all text up to the next one, and stays in the cell.
        const isEscaped = () => bodyLines.slice(line - index - 1, lines).some((text) => text.includes('"""'));
        if (cells.some((cell) => cell.startsWith('"')) && !isEscaped()) throw quoteError();
        rows.push({ line, cells });
        line = index + lines + 1;
        return undefined;
      },
    });
  } catch (error) {
    // The library's message quotes the cell, which may be a password.
    throw error instanceof CsvError ? quoteError() : error;
  }
  return rows;
}
