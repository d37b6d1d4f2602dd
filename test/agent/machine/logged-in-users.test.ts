// Tests the list of users logged in on a node.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loggedInUids, seatedUids } from '../../../src/agent/machine/logged-in-users.ts';

test('users with a session count, except root, display managers and `nobody`', () => {
  const sessions = mkdtempSync(join(tmpdir(), 'farm-people-'));
  onTestFinished(() => rmSync(sessions, { recursive: true }));
  for (const name of ['0', '110', '10000', '1001', '65534', 'other']) mkdirSync(join(sessions, name));
  expect(loggedInUids(sessions, sessions)).toEqual([1001, 10_000]);
  expect(loggedInUids(sessions, join(sessions, 'absent'))).toEqual([]);
});

test('people with high uids count, as farm.yaml, LDAP and Active Directory give them, but not dynamic services', () => {
  const sessions = mkdtempSync(join(tmpdir(), 'farm-people-'));
  onTestFinished(() => rmSync(sessions, { recursive: true }));
  const people = [60_001, 65_536, 100_000, 1_873_201_105, 3_000_000_000];
  const others = [60_578, 61_184, 65_519, 65_535, 4_294_967_294];
  for (const uid of [...people, ...others]) mkdirSync(join(sessions, String(uid)));
  expect(loggedInUids(sessions, sessions)).toEqual(people);
  expect(seatedUids(sessions, sessions, join(sessions, 'absent'))).toEqual(people);
});

test('a user who came only by ssh is not seated, also while her session opens or closes', () => {
  const run = mkdtempSync(join(tmpdir(), 'farm-people-'));
  onTestFinished(() => rmSync(run, { recursive: true }));
  const sessions = join(run, 'user');
  for (const uid of ['1001', '1002', '1003', '1004']) mkdirSync(join(sessions, uid), { recursive: true });
  writeFileSync(join(run, '1001'), 'STATE=active\nSESSIONS=4 2\nSEATS=seat0\nACTIVE_SESSIONS=4 2\n');
  writeFileSync(join(run, '1002'), 'STATE=active\nSESSIONS=7\nSEATS=\nACTIVE_SESSIONS=7\n');
  writeFileSync(join(run, '1003'), 'STATE=closing\n');
  expect(seatedUids(run, sessions, run)).toEqual([1001, 1004]);
});
