// Asks systemd whether it can order a boot with network swap. It breaks a cycle by leaving out a unit, such as a mount.
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { top } from '../../../support/farm-under-test.ts';

/** The only expression of these templates is the condition in front. */
const unitOf = (template: string): string => readFileSync(join(top, template), 'utf8').replace(/^\{\{.*\}\}/, '');

const swapInit = unitOf('src/features/swap/templates/etc/systemd/system/farm-swap-init.service.hbs');
const disks = unitOf('templates/root/etc/systemd/system/farm-disks.service$$HOST={{node.name}}$$.hbs');

/** Returns systemd's complaints about the order of a node with local disks, and a bind mount from a file server's. */
function complaints(swapUnit: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'farm-order-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const units = {
    'farm-swap-init.service': swapUnit,
    'farm-disks.service': disks.replace(/^ExecStart=.*/m, 'ExecStart=true'),
    'pupils.mount': '[Mount]\nWhat=files:/pupils\nWhere=/pupils\nType=nfs\n',
    'work.mount': '[Mount]\nWhat=/pupils/work\nWhere=/work\nType=none\nOptions=bind\n',
    'node.target': '[Unit]\nWants=farm-swap-init.service farm-disks.service local-fs.target pupils.mount work.mount\n',
  };
  for (const [name, text] of Object.entries(units)) writeFileSync(join(directory, name), text);
  // Of this machine's units, take only systemd's own targets, without the services that it has enabled.
  for (const name of ['local-fs-pre', 'local-fs', 'remote-fs-pre', 'network-online'])
    copyFileSync(`/lib/systemd/system/${name}.target`, join(directory, `${name}.target`));
  const env = { ...process.env, SYSTEMD_UNIT_PATH: directory };
  const { stderr, error } = spawnSync('systemd-analyze', ['verify', join(directory, 'node.target')], {
    encoding: 'utf8',
    env,
  });
  if (error) throw error;
  return stderr;
}

test('network swap puts no cycle into the boot', () => {
  expect(complaints(swapInit)).toBe('');
});

test('the check finds the cycle that remote-fs-pre.target would make', () => {
  expect(complaints(swapInit.replace('[Unit]\n', '[Unit]\nWants=remote-fs-pre.target\n'))).toContain('ordering cycle');
});
