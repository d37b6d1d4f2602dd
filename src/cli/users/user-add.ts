// farm user add and import.
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { Command, Option } from 'commander';
import { listText } from '../../farm/import/list-text.ts';
import { addUsers } from '../../farm/users/add-users.ts';
import { readUserList, type UserListFormat, userListFormats } from '../../farm/users/lists.ts';
import type { NamedText } from '../../farm/users/passwd-list.ts';
import type { Person } from '../../farm/users/person.ts';
import { dryRunOption, printConfigDiff } from '../dry-run.ts';
import { farmDirectory } from '../options.ts';
import { warnOfOverlayErrors } from '../overlay-warnings.ts';
import { choosePassword, type PasswordOptions, withPasswordOptions } from './password-choice.ts';
import {
  jsonOption,
  printJson,
  printNextSteps,
  printNotice,
  printSlips,
  userJson,
  userLines,
  usersNamed,
} from './user-output.ts';

interface CommonOptions extends PasswordOptions {
  readonly groups?: readonly string[];
  readonly json?: boolean;
}

interface AddOptions extends CommonOptions {
  readonly fullName?: string;
  readonly uid?: string;
}

interface ImportOptions extends CommonOptions {
  readonly format?: UserListFormat;
  readonly shadow?: string;
}

const groupsOption = (): Option =>
  new Option('--groups <names>', 'supplementary groups from farm.yaml or the image, e.g. video,audio').argParser(
    (text, earlier: readonly string[] = []) => [...earlier, ...text.split(',')],
  );

export function userAdd(): Command {
  const command = new Command('add')
    .description('add a user, prompting for the password')
    .argument('<login>', 'login name: lowercase letters, digits, dots, - and _')
    .option('--full-name <name>', "the user's full name")
    .option('--uid <number>', 'user ID (default: one above the highest in use)')
    .addOption(groupsOption());
  return withPasswordOptions(command)
    .option(...dryRunOption)
    .option(...jsonOption)
    .action(async (login: string, options: AddOptions) => {
      const { fullName, uid, groups } = options;
      await add(farmDirectory(command), [{ login, fullName, uid, groups }], options);
    });
}

export function userImport(): Command {
  return new Command('import')
    .description('import users from a CSV class list, passwd file or LDIF, and print password slips')
    .argument('<file>', 'file to import, or - for standard input')
    .addOption(new Option('--format <format>', 'input format (default: autodetect)').choices(userListFormats))
    .option('--shadow <file>', 'keep existing passwords from this shadow file')
    .addOption(groupsOption())
    .option('--no-password', 'do not generate passwords for users who have none')
    .option(...dryRunOption)
    .option(...jsonOption)
    .action(async (file: string, options: ImportOptions, command: Command) => {
      const { format, shadow, groups = [] } = options;
      const directory = farmDirectory(command);
      const { people, notes } = readUserList(
        namedText(file),
        format,
        shadow === undefined ? undefined : namedText(shadow),
      );
      const grouped = people.map((person) => ({ ...person, groups: [...(person.groups ?? []), ...groups] }));
      await add(directory, grouped, { ...options, makePassword: true }, notes);
    });
}

function namedText(file: string): NamedText {
  const source = file === '-' ? 'standard input' : basename(file);
  return { source, text: listText(readFileSync(file === '-' ? 0 : file), source) };
}

async function add(
  directory: string,
  people: readonly Person[],
  options: CommonOptions,
  listNotes: readonly string[] = [],
): Promise<void> {
  const { dryRun = false, json = false } = options;
  const passwords = new Map<Person, string>();
  const secretOf = async (person: Person) => {
    const { secret, made } = await choosePassword(person.login ?? '', options);
    if (made !== undefined) passwords.set(person, made);
    return secret;
  };
  const edited = await addUsers(directory, people, secretOf, dryRun);
  const { farm, added, known } = edited;
  const made = new Map<string, string>();
  for (const { person, entry } of added) {
    const password = passwords.get(person);
    if (password !== undefined) made.set(entry.name, password);
  }
  const users = usersNamed(
    farm,
    added.map(({ entry }) => entry.name),
  );
  const notes = [...listNotes, ...edited.notes];
  if (json) printJson({ added: users.map((user) => userJson(user, made.get(user.name))), known, notes });
  else {
    for (const note of notes) printNotice(note);
    const unchanged = known.filter((name) => !edited.closed.has(name));
    if (unchanged.length > 0) printNotice(`users already, and unchanged: ${unchanged.join(', ')}`);
    if (dryRun) return printConfigDiff(edited);
    (made.size > 0 ? process.stderr : process.stdout).write(userLines(users));
    printSlips(farm, made);
    printNextSteps(farm, users);
  }
  if (!dryRun) warnOfOverlayErrors(directory, edited);
}
