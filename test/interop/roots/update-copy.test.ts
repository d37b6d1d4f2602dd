// Restores one backup over another, as a standby does, and compares the result with the original.
import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { systemClock } from '../../../src/base/clock.ts';
import { removeTree } from '../../../src/base/files/remove-tree.ts';
import { type BackupReport, backUp } from '../../../src/features/backup/back-up.ts';
import { chooseBackup } from '../../../src/features/backup/choose.ts';
import { backupSchema } from '../../../src/features/backup/settings.ts';
import { removeCopy, updateCopy } from '../../../src/features/backup/update-copy.ts';
import { fillAwkwardly } from '../../support/awkward-home.ts';
import { recentRestic } from '../features/standby/standby-machines.ts';
import { useQuickRestic } from '../support/quick-restic.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-copy-'));
const directory = join(top, 'lab');
const copy = join(top, 'copy');
const repository = { location: `local:${top}/repository`, passwordFile: `${top}/password`, cache: `${top}/cache` };
afterAll(() => removeTree(top));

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

async function update(from = directory, to = copy): Promise<BackupReport> {
  const common = { repository, onProgress: () => {} };
  const farm = { directory: from, name: 'lab', profiles: [], backup: backupSchema.parse({}), nfs: { processes: 1 } };
  const report = await backUp({ ...common, farm, init: true, forgetDisks: false, clock: systemClock });
  expect(await updateCopy({ ...common, backup: await chooseBackup(repository, 'lab', undefined) }, to)).toEqual([]);
  return report;
}

it('an updated copy equals the original, also after a power failure', { timeout: 240_000 }, async () => {
  useQuickRestic(recentRestic());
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

it.each([
  ["the system's", () => '/usr/bin'],
  ['a recent', recentRestic],
])('a copy has all that a home can hold, with %s restic', { timeout: 240_000 }, async (_, resticDirectory) => {
  useQuickRestic(resticDirectory());
  const real = mkdtempSync(join(top, 'awkward-'));
  const from = `${real}-link`;
  const to = `${real}-copy`;
  symlinkSync(real, from);
  for (const path of ['shared/home', 'state/swap-areas']) mkdirSync(join(from, path), { recursive: true });
  writeFileSync(repository.passwordFile, 'x');
  fillAwkwardly(join(from, 'shared/home'));
  const disk = /* sh */ `setfacl -d -m u:1234:rwx .; ln giant twin; setfacl -m u:1235:r giant; ln -s "$(printf '\\377')" raw
    echo end | dd of=giant bs=1G seek=1000 conv=notrunc status=none; chown 1500:1501 giant`;
  inHome(from, disk);
  writeFileSync(`${real}.yaml`, 'linked');
  symlinkSync(`${real}.yaml`, join(from, 'farm.yaml'));
  const everything = /* sh */ `find . ! -type s -printf '%d %f %y %m %U %G %n %T@ %l\\n' | LC_ALL=C sort; getfacl -n giant*
    find . -name f -execdir cat {} +; stat -c %s giant*; head -c 4 giant; dd if=twin bs=4 skip=250G count=1 status=none`;
  // The second update finds the files of the first.
  for (const change of ['', 'printf next | dd of=giant conv=notrunc status=none']) {
    inHome(from, change);
    expect(await update(from, to)).toMatchObject({ unread: [], changed: [] });
    expect(inHome(to, everything)).toBe(inHome(from, everything));
    expect(lstatSync(join(to, 'farm.yaml')).isFile()).toBe(true);
  }
  expect(existsSync(join(to, 'state/swap-areas'))).toBe(false);
  removeCopy(to);
});
