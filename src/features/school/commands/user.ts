// Adds the school's subcommands to farm user.

import { farmDirectory } from '../../../cli/options.ts';
import type { Extension } from '../../../feature.ts';
import { moveYearRecord } from '../../../migrations/3-year-record.ts';
import { userClasses, userTeach } from './classes.ts';
import { userErase } from './erase.ts';
import { userCollect, userHandOut, userHandouts } from './handouts.ts';
import { userImports, userUndo, userUndoYear } from './history.ts';
import { userImport } from './import.ts';

export const extendUser: Extension = (command, features) => {
  for (const make of [userImport, userClasses, userTeach, userHandOut, userHandouts, userCollect, userUndoYear])
    command.addCommand(make());
  for (const added of [userUndo(), userImports(), userErase(features)]) command.addCommand(added);
  // The history must be whole even before the first start of a new server, or an erasure would miss a part.
  command.hook('preAction', (_user, action) => moveYearRecord(farmDirectory(action)));
};
