// Pins the list of runtime dependencies, so that adding one is deliberate. docs/decisions/dependencies.md justifies
// each.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

test('the runtime dependencies are exactly these, with pinned versions', () => {
  const { dependencies } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));
  expect(Object.keys(dependencies)).toEqual(['commander', 'diff', 'handlebars', 'pino', 'preact', 'yaml', 'zod']);
  for (const version of Object.values(dependencies)) expect(version).toMatch(/^\d+\.\d+\.\d+$/);
});
