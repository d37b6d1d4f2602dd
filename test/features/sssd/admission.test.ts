// Which entries of a directory exist in a sealed farm.
import { expect, it } from 'vitest';
import {
  groupForNodes,
  type Taken,
  userForNodes,
  userProblem,
} from '../../../src/features/sssd/on-server/admission.ts';

const taken: Taken = {
  present: [
    {
      source: 'the farm',
      user: new Map([['ann', 2001]]),
      group: new Map([
        ['ann', 2001],
        ['staff', 3000],
      ]),
    },
  ],
  reserved: new Map([
    [2002, 'bob'],
    [2003, undefined],
  ]),
  formerGroups: new Map([[3001, ['choir']]]),
};
const carol = { name: 'carol', uid: 31_001, gid: 31_000, gecos: '', home: '/people/carol', shell: '/bin/sh' };

it.each([{}, { gid: 100 }, { name: 'jörg müller' }, { name: 'bob', uid: 2002, gid: 2002 }])(
  'admits a user with %j',
  (change) => {
    expect(userProblem({ ...carol, ...change }, taken)).toBeUndefined();
  },
);

it.each([
  ...[0, 999, 2001, 2002, 2003, 60_706, 65_534, 2 ** 31].flatMap((id) => [{ uid: id }, { gid: id }]),
  { gid: 3000 },
  { gid: 3001 },
  ...['ann', '', '1234', '..', '-x', 'a:b', 'a/b', 'a\nb', 'a"b', 'a '].map((name) => ({ name })),
])('refuses a user with %j', (change) => {
  expect(userProblem({ ...carol, ...change }, taken)).toBeTypeOf('string');
});

it('gives nodes only fields that passwd can hold', () => {
  expect(userForNodes(carol)).toEqual(carol);
  expect(userForNodes({ ...carol, gecos: 'C:\n"x"', home: '/home/../etc', shell: 'sh' })).toEqual({
    ...carol,
    gecos: 'Cx',
    home: '/home/carol',
    shell: '/bin/false',
  });
});

it("leaves out a group with the farm's or the system's gid, and renames one with their name", () => {
  const groups = [
    { name: 'a', gid: 27 },
    { name: 'b', gid: 3000 },
    { name: 'staff', gid: 5000 },
    { name: 'choir', gid: 3001 },
    { name: 'chess', gid: 3001 },
  ];
  expect(groups.map((group) => groupForNodes(group, taken)?.name)).toEqual([
    undefined,
    undefined,
    'staff@directory',
    'choir',
    undefined,
  ]);
});
