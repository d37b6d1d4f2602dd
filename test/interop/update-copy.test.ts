// Restores one backup over another, as a standby does, and compares the result with the original.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { backUp } from '../../src/backup/back-up.ts';
import { chooseBackup } from '../../src/backup/choose.ts';
import { updateCopy } from '../../src/backup/update-copy.ts';
import { systemClock } from '../../src/base/clock.ts';
import { recentRestic } from './standby-machines.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-copy-'));
const [directory, copy] = [join(top, 'lab'), join(top, 'copy')];
const repository = { location: `local:${top}/repository`, passwordFile: `${top}/password`, cache: `${top}/cache` };
afterAll(() => rmSync(top, { recursive: true }));

function inHome(farm: string, script: string): string {
  return execFileSync('sh', ['-ec', script], { cwd: join(farm, 'shared/home'), encoding: 'latin1' });
}

function listing(farm: string): string {
  const script = /* sh */ `export LC_ALL=C
    find . -printf '%p %y %m %U %n %T@ %l\\n' | sort
    find . -type f -exec sha256sum {} + | sort
    find . ! -type l -print0 | sort -z | xargs -0 getfacl -n`;
  return inHome(farm, script);
}

async function update(): Promise<void> {
  const common = { repository, onProgress: () => {} };
  const farm = { directory, name: 'lab', profiles: [] };
  await backUp({ ...common, farm, init: true, forgetDisks: false, clock: systemClock });
  expect(await updateCopy({ ...common, backup: await chooseBackup(repository, 'lab', undefined) }, copy)).toEqual([]);
}

it('an updated copy equals the original, also after a power failure', { timeout: 240_000 }, async () => {
  vi.stubEnv('PATH', `${recentRestic()}:${process.env['PATH']}`);
  for (const path of ['lab/shared/home', 'lab/state', 'outside']) mkdirSync(join(top, path), { recursive: true });
  for (const path of ['password', 'lab/farm.yaml', 'lab/room.txt', 'outside/file']) writeFileSync(join(top, path), 'x');
  const before = /* sh */ `mkdir class directory; ln -s "${top}/outside" link
    for name in file kept linked had-acl directory/file "$(printf 'caf\\351')"; do echo "$name" >"$name"; done
    ln linked twin; setfacl -m u:1234:r had-acl; setfacl -d -m u:1234:rwx class`;
  inHome(directory, before);
  await update();

  const after = /* sh */ `rm -r link directory file twin caf*; mkdir link file; echo new >link/file
    ln -s "${top}/outside" directory; cp -p linked twin; setfacl -b had-acl
    echo plain >moved; mv moved class; echo later >later; ln later also-later; rm ../../room.txt`;
  inHome(directory, after);
  // The data of this file never reached the disk.
  inHome(copy, 'touch -r kept ../time; echo LOST >kept; touch -r ../time kept');
  writeFileSync(`${copy}.unfinished`, '');
  await update();
  expect(listing(copy)).toBe(listing(directory));
  expect(existsSync(join(copy, 'room.txt'))).toBe(false);
  expect(inHome(copy, `cat "${top}/outside/file"`)).toBe('x');
});
