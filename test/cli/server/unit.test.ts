// Tests that farm unit refuses a service that its user could not start.

import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { firstInaccessible, type UserIds, unprivilegedUser } from '../../../src/cli/path-access.ts';
import { commandNamed } from '../../support/commands.ts';
import { runCommand } from '../../support/run-command.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-unit-'));
const directory = join(top, 'lab');
mkdirSync(directory);
writeFileSync(
  join(directory, 'farm.yaml'),
  'name: lab\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n',
);
afterAll(() => rmSync(top, { recursive: true }));

it.each([[['--user', 'nobody']], [['--sockets', '--user', 'nobody']]])(
  '%j names the directory that the user cannot access',
  async (options) => {
    chmodSync(top, 0o700);
    const { status, stderr, stdout } = await runCommand(await commandNamed('unit'), directory, ['unit', ...options]);
    expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
    expect(stderr).toContain(`nobody may not enter ${top}, and so cannot reach ${top}`);
  },
);

const { uid, gid } = statSync(top);
it.each<[string, UserIds, number, boolean]>([
  ['anybody', unprivilegedUser, 0o700, false],
  ['anybody', unprivilegedUser, 0o711, true],
  ['its owner', { uid, groups: [] }, 0o700, true],
  ['its group', { uid: uid + 1, groups: [gid] }, 0o710, true],
  ['its group', { uid: uid + 1, groups: [gid] }, 0o701, false],
])('%s: %o, mode %o', (_name, who, mode, isOpen) => {
  chmodSync(top, mode);
  expect(firstInaccessible(top, who)).toBe(isOpen ? undefined : top);
});

it('follows a link, such as /usr/local/bin/node, into a closed home', () => {
  const home = join(top, 'home');
  const link = join(top, 'node');
  mkdirSync(home);
  writeFileSync(join(home, 'node'), '');
  chmodSync(join(home, 'node'), 0o755);
  symlinkSync('home/node', link);
  chmodSync(top, 0o711);

  chmodSync(home, 0o700);
  expect(firstInaccessible(link, unprivilegedUser)).toBe(home);
  chmodSync(home, 0o711);
  expect(firstInaccessible(link, unprivilegedUser)).toBeUndefined();
});
