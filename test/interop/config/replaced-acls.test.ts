// A copy of a directory without its ACLs is not complete, for the running server and for the next one.
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { removeTree } from '../../../src/base/files/remove-tree.ts';
import { silentLog } from '../../../src/base/log.ts';
import { HeldDirectory } from '../../../src/config/disks/replaced/held-directory.ts';
import { outdatedCopies } from '../../../src/config/disks/replaced/outdated.ts';
import { OutdatedRecorder } from '../../../src/config/disks/replaced/outdated-recorder.ts';
import { surveyDisks } from '../../../src/features/backup/disks.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-acls-'));
afterAll(() => removeTree(top));

it.each([
  ['a file', 'setfacl -m u:1234:rw class/essay', 'class/essay'],
  ['a name that is not UTF-8', 'setfacl -m u:1234:rw caf*', 'caf\uFFFD'],
  ['the new files of a directory', 'setfacl -d -m u:1234:rwx class', 'class'],
  ['the top', 'setfacl -m u:1234:rwx .', '.'],
])('a copy needs the ACL of %s', async (_, setAcl, path) => {
  const farm = mkdtempSync(join(top, 'lab-'));
  const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: farm });
  sh(/* sh */ `mkdir -p state shared/home/class; touch state/key; cd shared/home || exit
    touch class/essay "$(printf 'caf\\351')"; ln -s nowhere link; ${setAcl}`);
  const directory = new HeldDirectory(join(farm, 'shared/home'));
  const isAdopted = () => directory.isSuperseded({ signal: new AbortController().signal });
  try {
    // tar keeps the modes, and so the masks, but no ACLs.
    sh('mv shared/home former; mkdir shared/home; tar -cC former . | tar -xpC shared/home');
    await new OutdatedRecorder({ farm, directory, log: silentLog }).update();
    expect([await isAdopted(), outdatedCopies(farm).flatMap(({ lacking }) => lacking)]).toEqual([false, [path]]);
    expect(surveyDisks({ directory: farm, profiles: [] }, [], false).unmounted).toEqual([
      expect.stringContaining('run farm accept-loss shared/home'),
    ]);
    sh('cp -a --remove-destination former/. shared/home');
    expect([await isAdopted(), outdatedCopies(farm)]).toEqual([true, []]);
  } finally {
    await directory.close();
  }
});
