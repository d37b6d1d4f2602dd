// Names a disk image where commands expect a small file.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readInput } from '../../../src/base/files/read-input.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { readUserList } from '../../../src/features/school/lists/read-list.ts';
import { command } from '../../support/farm-under-test.ts';

let cwd: string;
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'farm-huge-'));
});
afterEach(() => rmSync(cwd, { recursive: true }));

it.each([
  'farm user import huge',
  'cat huge | farm user import -',
  'farm user add ann <huge',
  'farm node import /dev/zero',
  `echo 'include "huge";' >dhcpd.conf; farm node import dhcpd.conf`,
  'farm map --import huge',
  'farm restore --from ../none --password-file huge --to new',
  'mv huge farm.yaml; farm node list',
  'mv huge huge.yaml; farm image build ./huge.yaml',
])('%s ends with a message', { timeout: 60_000 }, (line) => {
  initFarm(cwd, {}, []);
  const script = `farm() { '${process.execPath}' '${command}' "$@"; }; truncate -s 3G huge; ${line}`;
  expect(spawnSync('sh', ['-c', script], { cwd, encoding: 'utf8' })).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/^farm: .* is (larger than \d+ MB|too long)/),
  });
});

it.each([
  ['more than 1000000 lines', '\n'.repeat(1_000_001)],
  ['more than 1000 lines that are no LDIF', `dn: a\n${'x\n'.repeat(1001)}`],
  ['more than 60000 lines', 'Ann,Lee\n'.repeat(60_001)],
  ['more than 2000000 cells', `${','.repeat(999)}\n`.repeat(2100)],
  ['a line of more than 1000000 characters', 'a'.repeat(1_000_001)],
])('a list of users with %s is refused', (what, text) => {
  const file = { source: 'list', bytes: Buffer.from(text) };
  expect(() => readUserList(file, { today: '2027-01-04' })).toThrow(`list has ${what}`);
});

it.each([
  ['settings', 1],
  ['configuration', 16],
  ['data', 64],
] as const)('a file of the kind %s may have exactly %d MB', (kind, megabytes) => {
  const path = join(cwd, 'list');
  writeFileSync(path, '');
  truncateSync(path, megabytes * 2 ** 20);
  expect(readInput(path, kind).length).toBe(megabytes * 2 ** 20);
  truncateSync(path, megabytes * 2 ** 20 + 1);
  expect(() => readInput(path, kind)).toThrow(`is larger than ${megabytes} MB`);
});
