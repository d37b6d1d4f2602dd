// The people who are logged in on a node.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loggedIn } from '../../../src/agent/machine/people.ts';

test('people have a session; root, a display manager and nobody are no people', () => {
  const sessions = mkdtempSync(join(tmpdir(), 'farm-people-'));
  onTestFinished(() => rmSync(sessions, { recursive: true }));
  for (const name of ['0', '110', '10000', '1001', '65534', 'other']) mkdirSync(join(sessions, name));
  expect(loggedIn(sessions, sessions)).toEqual([1001, 10_000]);
  expect(loggedIn(sessions, join(sessions, 'absent'))).toEqual([]);
});
