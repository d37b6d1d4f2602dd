// farm user: parent of the user commands.
import { Command } from 'commander';
import { userAdd } from './user-add.ts';
import { userList, userPasswd, userRemove } from './user-change.ts';
import { userInherit } from './user-inherit.ts';
import { userUsage } from './user-usage.ts';

export function userCommand(): Command {
  const command = new Command('user').description('manage user accounts and passwords for the nodes');
  for (const part of [userAdd(), userPasswd(), userList(), userUsage(), userRemove(), userInherit()])
    command.addCommand(part);
  return command;
}
