// farm user: the command that all commands about the people in farm.yaml belong to.
import { Command } from 'commander';
import { userAdd, userImport } from './user-add.ts';
import { userList, userPasswd, userRemove } from './user-change.ts';
import { userUsage } from './user-usage.ts';

export function userCommand(): Command {
  const command = new Command('user').description('add, import, list and remove the people who may log in on nodes, and set their passwords');
  for (const part of [userAdd(), userImport(), userPasswd(), userList(), userUsage(), userRemove()]) command.addCommand(part);
  return command;
}
