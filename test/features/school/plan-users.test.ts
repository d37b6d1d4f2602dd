// Tests imports of lists that have namesakes and no logins.
import { expect, it } from 'vitest';
import type { AccountStatus } from '../../../src/config/users/account-status.ts';
import type { UserAccount } from '../../../src/config/users/accounts.ts';
import { planUsers } from '../../../src/features/school/import/plan-users.ts';

const fullName = 'Anna Meier';
const archived = { locked: true } as const;

function plan(existing: AccountStatus, ...rows: readonly AccountStatus[]) {
  const parts = { given: 'Anna', family: 'Meier' };
  const people = rows.map((status, index) => ({ place: `class.csv:${index + 2}`, fullName, parts, status }));
  const users = [{ name: 'anna', uid: 2000, fullName, ...existing } as UserAccount];
  const taken = {
    users,
    groups: [],
    namedGroups: [],
    imageNames: new Set<string>(),
    imageGroups: undefined,
    classes: [],
    folders: { rosters: new Map(), writers: new Map() },
    given: new Map(),
    left: new Map(),
    archived: new Map(),
    mirrored: new Set<number>(),
    serverRange: undefined,
    highest: 2000,
  };
  return planUsers(people, taken, new Set(['anna']));
}

it.each([
  [archived, {}],
  [{}, archived],
])('an archived namesake does not lock the active user: %j, %j', (first, second) => {
  const { changes, added, notes } = plan({}, first, second);
  expect([changes.size, added.map(({ entry }) => entry.locked)]).toEqual([0, [true]]);
  expect(notes.join()).toContain('namesake of anna');
});

it('the active namesake of a locked user gets an account', () => {
  expect(plan(archived, {}, archived).added.map(({ person }) => person.place)).toEqual(['class.csv:2']);
});

it('only an unambiguous row closes an account', () => {
  expect(plan({}, { expires: '2090-01-01' }, { expires: '2091-01-01' }).changes.size).toBe(0);
  expect([...plan({}, archived).changes]).toMatchObject([[{ name: 'anna' }, archived]]);
});
