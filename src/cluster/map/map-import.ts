// Converts later map formats to openMosix's. MOSIX2 uses `host count [flags]` lines and numbers nodes in file order
// (src/agent/openmosix.md 1.5).

import { FarmError } from '../../base/errors.ts';
import { withPlainSpacing } from '../../base/files/plain-spacing.ts';
import { formatEntries, parseMap } from './map.ts';
import type { MapWarning } from './map-entry.ts';
import { maxNodeId } from './map-entry.ts';

export interface ImportedMap {
  /** The map as canonical text in openMosix's grammar. */
  readonly text: string;
  readonly grammar: 'openmosix' | 'mosix2';
  /** Includes settings that openMosix's format cannot express. */
  readonly warnings: readonly MapWarning[];
}

/** The only two flags allowed on a MOSIX2 line. */
const flagMeanings: Readonly<Record<string, string>> = { o: 'outsider', p: 'proximate' };

/**
 * Converts an openMosix, MOSIX 1 or MOSIX2 map to openMosix format, detecting the format from its entries. Throws
 * `FarmError` `map.invalid`, or `map.grid` for unsupported MOSIX2 grids. `source` is used in messages.
 */
export function importMap(text: string, source = 'the map'): ImportedMap {
  const lines = withPlainSpacing(text)
    .replace(/^\ufeff/, '')
    .split('\n')
    .map((raw, index) => ({ line: index + 1, words: splitFields(raw) }))
    .filter(({ words }) => words.length > 0);
  const grid = lines.find(({ words: [word = ''] }) =>
    /^(cluster|part|friends?|zone|default_zone)\s*=|^(friends?|part|zone|cluster)$/.test(word),
  );
  if (grid !== undefined) {
    throw new FarmError(
      'map.grid',
      `${source} line ${grid.line} is of a MOSIX grid map: clusters of clusters`,
      'a farm is one cluster: take the hosts of its "part=" lines, each as a line "HOST COUNT"',
    );
  }
  const isMosix2 = lines.some(({ words }) => words.length === 2 || /^[op]{1,2}$/.test(words[2] ?? ''));
  const isOpenMosix = lines.some(
    ({ words: [first = '', , third = ''] }) => /^\d+$/.test(first) && /^(\d+|alias)$/i.test(third),
  );
  if (!isMosix2 || isOpenMosix) {
    const { entries, warnings } = parseMap(text, source);
    return { text: formatEntries(entries), grammar: 'openmosix', warnings };
  }
  return fromMosix2(lines, source);
}

interface Line {
  readonly line: number;
  readonly words: readonly string[];
}

function splitFields(raw: string): readonly string[] {
  const text = raw.replace(/#.*/, '').trim();
  return text === '' ? [] : text.split(/\s+/);
}

function fromMosix2(lines: readonly Line[], source: string): ImportedMap {
  const warnings: MapWarning[] = [];
  const written: string[] = [];
  let id = 1;
  for (const { line, words } of lines) {
    const [host = '', countWord = '', flags = '', more] = words;
    const count = /^\d{1,5}$/.test(countWord) ? Number(countWord) : 0;
    if (more !== undefined || count < 1 || !/^[op]{0,2}$/.test(flags)) {
      throw new FarmError(
        'map.invalid',
        `${source} line ${line} is not "HOST COUNT [FLAGS]"`,
        'e.g. "10.11.0.4 8" or "10.11.0.4 8 op"',
      );
    }
    if (id + count - 1 > maxNodeId)
      throw new FarmError(
        'map.invalid',
        `${source} line ${line}: its nodes end at ${id + count - 1}`,
        `ids end at ${maxNodeId}`,
      );
    for (const letter of flags)
      warnings.push({ line, message: `${host} is ${flagMeanings[letter]}, which openmosix.map cannot express` });
    written.push(`${id} ${host} ${count}`);
    id += count;
  }
  const { entries, warnings: own } = parseMap(written.map((line) => `${line}\n`).join(''), source);
  return {
    text: formatEntries(entries),
    grammar: 'mosix2',
    warnings: [...warnings, ...own.map(({ message }) => ({ line: undefined, message }))],
  };
}
