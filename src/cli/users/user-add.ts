// farm user add.
import { Command, Option } from 'commander';
import { UserImport } from '../../farm/users/user-import.ts';
import { dryRunOption } from '../dry-run.ts';
import { farmDirectory } from '../options.ts';
import { withPasswordOptions } from './password-choice.ts';
import { jsonOption } from './user-output.ts';
import { type WriteOptions, writeUsers } from './write-users.ts';

interface AddOptions extends WriteOptions {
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
    .option('--uid <number>', 'user ID (default: one above the highest in use)')
    .addOption(groupsOption());
  return withPasswordOptions(command)
    .option(...dryRunOption)
    .option(...jsonOption)
    .action(async (login: string, options: AddOptions) => {
      const { fullName, uid, groups } = options;
      const directory = farmDirectory(command);
      await writeUsers(directory, new UserImport(directory, [{ login, fullName, uid, groups }]), options);
    });
}
