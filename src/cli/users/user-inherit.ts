// farm user inherit.
import { utimesSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { configFile } from '../../config/directory.ts';
import { editConfig } from '../../config/edit/edit-config.ts';
import { GivenIds } from '../../config/edit/history/given-ids.ts';
import type { AccountReuse } from '../../config/edit/history/reuses.ts';
import type { Farm } from '../../config/farm.ts';
import { withAccounts } from '../../config/users/server-account-files.ts';
import { farmDirectory } from '../options.ts';
import { report } from '../report.ts';
import { jsonOption, printNotice } from './user-output.ts';

export function userInherit(): Command {
  return new Command('inherit')
    .description('let users or groups keep the number or home of a former account')
    .argument('<names...>', 'logins or group names')
    .option(...jsonOption)
    .action(async (names: readonly string[], { json }: { readonly json?: boolean }, command: Command) => {
      let reuses: readonly AccountReuse[] = [];
      await editConfig(
        farmDirectory(command),
        (text) => text,
        false,
        (write, { farm }) => {
          reuses = acceptReuses(withAccounts(farm), names);
          write();
        },
      );
      report({ json }, reuses, () => {
        for (const { name, former = 'a former account' } of reuses) console.log(`${name}: gets the files of ${former}`);
        if (reuses.length === 0) printNotice('none of these has the number or home of a former account');
      });
    });
}

function acceptReuses(farm: Farm, names: readonly string[]): readonly AccountReuse[] {
  const ids = new GivenIds(farm.directory);
  const isNamed = ({ name }: AccountReuse): boolean => names.includes(name);
  const reuses = ids.reuses(farm).filter(isNamed);
  const known = new Set([...farm.users, ...farm.groups].map(({ name }) => name));
  const others = names.filter((name) => !known.has(name));
  if (others.length > 0)
    throw new FarmError(
      'users.missing',
      `there is no user or group ${printable(others.join(', '))}`,
      'nothing was changed; farm doctor names those that nodes do not get',
    );
  ids.observe(farm, isNamed);
  ids.save();
  // The server watches farm.yaml, and not the history.
  const now = new Date();
  utimesSync(join(farm.directory, configFile), now, now);
  return reuses;
}
