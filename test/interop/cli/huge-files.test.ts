// Names a disk image where commands expect a small file.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readInput } from '../../../src/base/files/read-input.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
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
])('%s ends with a message', { timeout: 60_000 }, (line) => {
  initFarm(cwd, {}, []);
  const script = `farm() { '${process.execPath}' '${command}' "$@"; }; truncate -s 3G huge; ${line}`;
  expect(spawnSync('sh', ['-c', script], { cwd, encoding: 'utf8' })).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/^farm: .* is (larger than 64 MB|too long)/),
  });
});

it('a file of exactly 64 MB is read', () => {
  const path = join(cwd, 'list');
  writeFileSync(path, '');
  truncateSync(path, 64 * 2 ** 20);
  expect(readInput(path).length).toBe(64 * 2 ** 20);
});
