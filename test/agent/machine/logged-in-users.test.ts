// Tests the list of users logged in on a node.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loggedInUids } from '../../../src/agent/machine/logged-in-users.ts';

test('users with a session count, except root, display managers and `nobody`', () => {
  const sessions = mkdtempSync(join(tmpdir(), 'farm-people-'));
  onTestFinished(() => rmSync(sessions, { recursive: true }));
  for (const name of ['0', '110', '10000', '1001', '65534', 'other']) mkdirSync(join(sessions, name));
  expect(loggedInUids(sessions, sessions)).toEqual([1001, 10_000]);
  expect(loggedInUids(sessions, join(sessions, 'absent'))).toEqual([]);
});
