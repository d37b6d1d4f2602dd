// Compares docs/reference/events.md with the source: the page has every logged event, with level and fields.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { collect, top } from './logged.ts';

interface Documented {
  readonly event: string;
  readonly levels: readonly string[];
  readonly row: string;
}

/** Parses table rows: | `event` | level, level | `field` ... | description | */
function documented(): readonly Documented[] {
  const text = readFileSync(join(top, 'docs/reference/events.md'), 'utf8');
  return text.split('\n').flatMap((row) => {
    const [, event, levels] = /^\| `([a-z-]+\.[a-z_-]+)` \| ([a-z, ]+) \|/.exec(row) ?? [];
    return event === undefined || levels === undefined ? [] : [{ event, levels: levels.split(', '), row }];
  });
}

describe('docs/reference/events.md', () => {
  const { logged, unclear } = collect();
  const rows = documented();

  it('can be checked against every log call in the source', () => {
    expect(unclear).toEqual([]);
    expect(logged.length).toBeGreaterThan(50);
  });

  it('lists every event in the source', () => {
    const absent = logged.filter(({ event }) => !rows.some((row) => event.test(row.event)));
    expect(absent.map(({ place, event }) => `${place}: ${event.source}`)).toEqual([]);
  });

  it('has no event that is not in the source', () => {
    const gone = rows.filter((row) => !logged.some(({ event }) => event.test(row.event)));
    expect(gone.map(({ event }) => event)).toEqual([]);
  });

  it('has every event once', () => {
    expect(rows.map(({ event }) => event).filter((event, index, all) => all.indexOf(event) !== index)).toEqual([]);
  });

  it('matches the levels and fields in the source', () => {
    // A literal event name takes precedence over patterns.
    const isNamed = (name: string): boolean => logged.some(({ event, isPattern }) => !isPattern && event.test(name));
    const wrong = logged.flatMap(({ place, event, isPattern, level, fields }) =>
      rows
        .filter((row) => event.test(row.event) && !(isPattern && isNamed(row.event)))
        .flatMap(({ event: name, levels, row }) => [
          ...(level !== undefined && !levels.includes(level) ? [`${place}: ${name} is logged as ${level}`] : []),
          ...fields.filter((field) => !row.includes(`\`${field}\``)).map((field) => `${place}: ${name} has ${field}`),
        ]),
    );
    expect(wrong).toEqual([]);
  });
});
