// farm user: parent of the user commands.
import { Command } from 'commander';
import { userAdd } from './user-add.ts';
import { userList, userPasswd, userRemove } from './user-change.ts';
import { userCollect, userHandOut, userHandouts } from './user-handouts.ts';
import { userImport } from './user-import.ts';
import { userClasses, userTeach, userUndoYear } from './user-school.ts';
import { userUsage } from './user-usage.ts';

export function userCommand(): Command {
  const command = new Command('user').description('manage user accounts and passwords for the nodes');
  for (const part of [
    userAdd(),
    userImport(),
    userPasswd(),
    userList(),
    userUsage(),
    userRemove(),
    userClasses(),
    userTeach(),
    userHandOut(),
    userHandouts(),
    userCollect(),
    userUndoYear(),
  ])
    command.addCommand(part);
  return command;
}
