// Checks the generated sections of documentation pages, or rewrites them under `npm run golden`.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { top } from './logged.ts';

/**
 * Compares each part of `page` between `<!-- begin NAME -->` and `<!-- end -->` with the text in `parts` for NAME.
 * Every part has to be in the page once.
 */
export function expectParts(page: string, parts: ReadonlyMap<string, string>): void {
  const path = join(top, page);
  const names: string[] = [];
  const made = readFileSync(path, 'utf8').replace(
    /^<!-- begin (.+) -->\n[\s\S]*?^<!-- end -->$/gm,
    (_, name: string) => {
      names.push(name);
      return `<!-- begin ${name} -->\n\n${parts.get(name) ?? ''}\n\n<!-- end -->`;
    },
  );
  expect(names.sort()).toEqual([...parts.keys()].sort());
  if (process.env['UPDATE_GOLDEN'] !== undefined) writeFileSync(path, made);
  expect(readFileSync(path, 'utf8')).toBe(made);
}
