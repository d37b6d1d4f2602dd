// Checks for `farm doctor` that the nodes' images have the programs that `printer` and `veyon` need, and that
// no edit by hand has overwritten an import, or given a class the folder of other pupils.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { printable } from '../../base/printable.ts';
import { imagesDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { DoctorContext } from '../../feature.ts';
import { imagesOf } from '../../overlays/file-owners.ts';
import { checkHistory } from '../../users/history-findings.ts';
import { strangersTo } from './history/folder-rules.ts';
import { ImportLog } from './history/import-log.ts';
import { pupilUids, readFolders } from './history/rosters.ts';
import { allPrinters } from './printers.ts';
import { veyonTeachers } from './veyon.ts';

const needs = [
  { check: 'printer', program: 'usr/sbin/cupsd', packages: 'cups' },
  { check: 'veyon', program: 'usr/bin/veyon-master', packages: 'veyon-service, veyon-master and lightdm' },
] as const;

/** Not every image needs the programs: some nodes have no desktop. */
export function doctor({ farm }: Pick<DoctorContext, 'farm'>): readonly Finding[] {
  const roots = imagesOf(farm.nodes)
    .map((image) => join(imagesDirectory(farm.directory), image, 'current', 'root'))
    .filter((root) => existsSync(root));
  const findings = needs
    .filter(({ check }) => (check === 'printer' ? allPrinters(farm).length > 0 : farm.veyon))
    .filter(({ program }) => roots.length > 0 && !roots.some((root) => existsSync(join(root, program))))
    .map(
      ({ check, program, packages }): Finding => ({
        check,
        state: 'warn',
        message: `\`${check}\` is set in farm.yaml, but no image of the nodes has /${program}`,
        hint: `add ${packages} to the nodes' recipe, and build it again; or run farm image build classroom, and write \`image: classroom\` in their profile`,
      }),
    );
  if (farm.veyon && veyonTeachers(farm).length === 0) {
    findings.push({
      check: 'veyon',
      state: 'warn',
      message: 'nobody teaches a class, so nobody can see the screens',
      hint: 'give a class its teacher: farm user teach LOGIN CLASS',
    });
  }
  if (farm.classes.length === 0) return findings;
  return [...findings, ...checkHistory(() => [...importFindings(farm), ...folderFindings(farm)])];
}

function importFindings(farm: Farm): readonly Finding[] {
  const record = new ImportLog(farm).overwritten();
  if (record === undefined) return [];
  const message = `farm.yaml lacks the changes from the import of ${printable(record.source)}; an older file may have been saved over it`;
  const hint =
    'delete no home, and put the newer file back or see: farm docs reference/commands/user; ' +
    'if this is intended, run farm user undo';
  return [{ check: 'accounts', state: 'warn', message, hint }];
}

/** This check opens no folder, because doctor must answer while the disk of the homes is frozen. */
function folderFindings(farm: Farm): readonly Finding[] {
  const { rosters } = readFolders(farm, new Map());
  const pupilsOf = pupilUids(farm);
  return farm.classes.flatMap(({ name, gid }) => {
    const roster = rosters.get(gid);
    if (roster === undefined || strangersTo(roster, pupilsOf(name)).length === 0) return [];
    const message = `class ${name} has a folder that belongs to other pupils`;
    const hint = `import its list, which gives it the right folder; if this one is right, add --keep-folder ${name}`;
    return [{ check: 'classes', state: 'warn', message, hint }];
  });
}
