// farm user add.

import { join } from 'node:path';
import { Command, Option } from 'commander';
import { readInput } from '../../base/files/read-input.ts';
import { editableText, parseFarm } from '../../config/config.ts';
import { configFile } from '../../config/directory.ts';
import { editAccounts } from '../../config/edit/history/edit-accounts.ts';
import { GivenIds } from '../../config/edit/history/given-ids.ts';
import { reuseObstacle } from '../../config/edit/history/reuses.ts';
import { entrySpans } from '../../config/edit/map-text.ts';
import { insertUsers, type UserEntry } from '../../config/edit/users-text.ts';
import { entryMaker, requireValidUsers } from '../../users/new-users.ts';
import { takenAccounts } from '../../users/taken-accounts.ts';
import { dryRunOption, printConfigDiff } from '../dry-run.ts';
import { farmDirectory } from '../options.ts';
import { warnOfOverlayErrors } from '../overlay-warnings.ts';
import { report } from '../report.ts';
import { hashSecrets } from './hash-secrets.ts';
import { choosePassword, type PasswordOptions, withPasswordOptions } from './password-choice.ts';
import {
  failIfUnprinted,
  jsonOption,
  printNextSteps,
  printNotice,
  printSlips,
  userJson,
  userLines,
  usersNamed,
} from './user-output.ts';

interface AddOptions extends PasswordOptions {
  readonly json?: boolean;
  readonly fullName?: string;
  readonly uid?: string;
  readonly groups?: readonly string[];
}

export const groupsOption = (): Option =>
  new Option('--groups <names>', 'supplementary groups from farm.yaml or the image, e.g. video,audio').argParser(
    (text, earlier: readonly string[] = []) => [...earlier, ...text.split(',')],
  );

export function userAdd(): Command {
  const command = new Command('add')
    .description('add a user, prompting for the password')
    .argument('<login>', 'login name: lowercase letters, digits, dots, - and _')
    .option('--full-name <name>', "the user's full name")
    .option('--uid <number>', 'user ID (default: one above the highest so far)')
    .addOption(groupsOption());
  return withPasswordOptions(command)
    .option(...dryRunOption)
    .option(...jsonOption)
    .action((login: string, options: AddOptions) => addUser(farmDirectory(command), login, options));
}

/** `--json` has the keys of an import, in which no other user has changed. */
const noChanges = { known: [], moved: [], renamed: [], returned: [], left: [], renewed: [], absent: [], notes: [] };

async function addUser(directory: string, login: string, options: AddOptions): Promise<void> {
  const { fullName, uid, groups, dryRun = false, mustChange = false } = options;
  const person = { login, fullName, uid, groups };
  const entryFor = (text: string): UserEntry => {
    const taken = takenAccounts(parseFarm(text, directory));
    requireValidUsers([person], taken);
    return entryMaker([person], taken)(person, login);
  };
  // The user is checked before the prompt, and again if farm.yaml was edited meanwhile.
  const checkedText = editableText(readInput(join(directory, configFile)), directory);
  const checked = entryFor(checkedText);
  const { secret, made } = await choosePassword(login, options);
  const hashes = await hashSecrets([secret]);
  const change = (text: string): string =>
    insertUsers(text, entrySpans(text, 'users'), [text === checkedText ? checked : entryFor(text)], hashes, mustChange);
  const edited = await editAccounts(directory, change, dryRun);
  const users = usersNamed(edited.farm, [login]);
  if (made !== undefined) failIfUnprinted([login]);
  report(options, { added: users.map((user) => userJson(user, made)), ...noChanges, applied: !dryRun }, () => {
    if (dryRun) return printConfigDiff(edited);
    (made === undefined ? process.stdout : process.stderr).write(userLines(users));
    if (made !== undefined) printSlips(edited.farm, new Map([[login, made]]));
    printNextSteps(edited.farm, users);
  });
  if (dryRun) return;
  for (const reuse of new GivenIds(directory).reuses(edited.farm).filter(({ name }) => name === login)) {
    const { message, hint } = reuseObstacle(reuse);
    printNotice(`${message}; ${hint}`);
  }
  warnOfOverlayErrors(directory, edited);
}
