// The password of the backups outlives the farm. Runs the real restic, and script(1) as the terminal.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import { loadFarm } from '../../../../src/config/config.ts';
import { initFarm } from '../../../../src/config/edit/init-farm.ts';
import { backupFindings } from '../../../../src/features/backup/last-backup.ts';
import { command } from '../../../support/farm-under-test.ts';
import { temporaryDirectory } from '../../../vfs/fixtures.ts';
import { useQuickRestic } from '../../support/quick-restic.ts';

vi.setConfig({ testTimeout: 240_000 });

useQuickRestic();

let top = '';

beforeEach(() => {
  top = temporaryDirectory();
  initFarm(join(top, 'lab'), { interface: 'eth1', address: '10.11.0.1/24' }, []);
  writeFileSync(join(top, 'mine'), 'correct horse\n');
});

function farm(line: string): string {
  const { stdout, stderr, status } = spawnSync(command, ['-C', 'lab', ...line.split(' ')], { cwd: top });
  return `${stdout}${stderr}status ${status}`;
}

/** Types the password at each prompt, and returns the exit status. */
async function atTerminal(line: string): Promise<unknown> {
  const child = spawn('script', ['-qec', `${command} -C lab ${line}`, '/dev/null'], { cwd: top });
  child.stdout.on(
    'data',
    (text: Buffer) => /(backups|more): $/.test(`${text}`) && child.stdin.write('correct horse\r'),
  );
  return (await once(child, 'close'))[0];
}

it('the first backup asks for a password, which is all that a restore needs', async () => {
  expect(farm('backup --to usb')).toMatch(/needs a password that you choose.*status 2$/s);
  expect(farm('backup --to usb --password-file lab/farm.yaml')).toMatch(/would be lost with the farm.*status 2$/s);
  expect(existsSync(join(top, 'usb'))).toBe(false);
  expect(await atTerminal('backup --to usb')).toBe(0);
  rmSync(join(top, 'lab'), { recursive: true });
  expect(await atTerminal('restore --from usb --to lab')).toBe(0);

  rmSync(join(top, 'lab/state/backup-password'));
  writeFileSync(join(top, 'other'), 'wrong');
  expect(farm('backup --to usb')).toMatch(/their password file .* is missing.*status 2$/s);
  expect(farm('backup --to usb --password-file other')).toMatch(/does not open.*status 2$/s);
  expect(farm('backup --to usb --password-file mine')).toMatch(/status 0$/);
});

it('backups whose only password is in the farm go on, fail, and get the chosen one on every disk', () => {
  const warnings = () => backupFindings(loadFarm(join(top, 'lab')), Date.now()).filter(({ state }) => state !== 'ok');
  writeFileSync(join(top, 'lab/state/backup-password'), 'made up\n');
  expect(farm('backup --to usb')).toMatch(/the backup is stored, but its only password.*status 2$/s);
  expect(warnings()).toMatchObject([{ message: expect.stringContaining('only backup password') }]);

  renameSync(join(top, 'usb'), join(top, 'in-the-safe'));
  expect(farm('backup --to usb --init --password-file mine')).toMatch(/status 0$/);
  expect(farm('backup --to in-the-safe')).toMatch(/status 0$/);
  expect(warnings()).toEqual([]);
  for (const place of ['usb', 'in-the-safe'])
    expect(farm(`restore --from ${place} --password-file mine --to from-${place}`)).toMatch(/status 0$/);
});
