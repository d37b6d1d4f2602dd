// Tests which identities NFS accepts from a node of a sealed farm.
import { describe, expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import type { NodeLogins } from '../../../src/config/node-trust.ts';
import { LoginChecks } from '../../../src/features/sealed/file-access.ts';
import { permits, type User } from '../../../src/protocols/nfs/access.ts';
import type { Attributes } from '../../../src/vfs/tree.ts';

const farm = parseFarm(
  `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
groups: { choir: { gid: 2001 }, chess: { gid: 2002 } }
users: { ann: { uid: 1001, groups: [choir] }, bob: { uid: 1002, groups: [chess] } }
`,
  '/farm',
);
const access = { anonuid: 65_534, anongid: 65_534 };
const callers = {
  ann: { uid: 1001, gid: 1001, gids: [2001] },
  'ann, with the groups of bob': { uid: 1001, gid: 1002, gids: [2002] },
  bob: { uid: 1002, gid: 1002, gids: [2002] },
  'a removed user': { uid: 1003, gid: 1003, gids: [] },
  root: { uid: 0, gid: 0, gids: [] },
  'a daemon, with all groups': { uid: 33, gid: 33, gids: [1002, 2001, 2002] },
  'the agent': { uid: 65_534, gid: 65_534, gids: [], isAnyone: true },
} satisfies Record<string, User>;
type Caller = keyof typeof callers;

/** Returns who can read an object on a node where only ann is logged in. */
function readers(
  sharedPath: string | undefined,
  uid: number,
  gid: number,
  mode: number,
  node = 'n1',
): readonly string[] {
  const check = new LoginChecks(farm, new Map([['n1', { uids: [1001] }]])).of(node, sharedPath, access);
  const object = { kind: 'file', uid, gid, mode } as Attributes;
  return (Object.keys(callers) as Caller[]).filter((name) => {
    const user = check(callers[name], object);
    return user !== undefined && permits(object, user, 'read');
  });
}

const anns = ['ann', 'ann, with the groups of bob'];

describe('in a shared path', () => {
  it.each([
    ['a private file of the logged-in user', 1001, 1001, 0o600, [...anns, 'root', 'the agent']],
    ['a private file of an absent user', 1002, 1002, 0o660, []],
    ['a public file of an absent user', 1002, 1002, 0o644, anns],
    ['a private file of a removed user', 1003, 1003, 0o600, []],
    [
      'the folder of a group with a logged-in member',
      0,
      2001,
      0o070,
      ['ann', 'root', 'a daemon, with all groups', 'the agent'],
    ],
    ['the folder of another group', 0, 2002, 0o070, ['root']],
  ])('%s has exactly these readers', (_, uid, gid, mode, expected) => {
    expect(readers('/home', uid, gid, mode)).toEqual(expected);
  });

  it('a login counts only on its own node', () => {
    expect(readers('/home', 1001, 1001, 0o644, 'n2')).toEqual([]);
  });
});

describe('in a node’s root', () => {
  it('everybody reads system files, also before a login is complete', () => {
    expect(readers(undefined, 0, 0, 0o644)).toEqual(Object.keys(callers));
  });

  it('not even root reads what an absent user has left', () => {
    expect(readers(undefined, 1002, 1002, 0o600)).toEqual([]);
  });

  it('an account of the image keeps its files', () => {
    expect(readers(undefined, 1003, 1003, 0o600)).toContain('a removed user');
  });
});

describe('a user of a directory', () => {
  const carol = { uid: 31_001, gid: 31_000, gids: [31_002, 2001] };
  const file = { kind: 'file', uid: carol.uid, gid: carol.gid, mode: 0o644 } as Attributes;
  const rootOf = (logins: NodeLogins) => new LoginChecks(farm, new Map([['n1', logins]])).of('n1', undefined, access);

  it("has her files in a node's root closed when she has left", () => {
    expect(rootOf({ uids: [], otherUids: [carol.uid] })(callers.root, file)).toBeUndefined();
  });

  it('loses a uid or gid that farm.yaml has got since her login', () => {
    const check = rootOf({ uids: [], others: [carol, callers.bob].map((each) => ({ ...each, groups: each.gids })) });
    expect(check(carol, file)).toEqual({ ...carol, gids: [31_002] });
    expect(check(callers.bob, { ...file, uid: 1002 })).toBeUndefined();
  });
});
