// Which commands a superseded server still runs.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, it } from 'vitest';
import { FarmError } from '../../src/base/errors.ts';
import { commandEntries } from '../../src/cli/commands.ts';
import { checkPreconditions } from '../../src/cli/preconditions.ts';
import { supersededFile } from '../../src/features/standby/records.ts';
import { commands } from '../support/commands.ts';
import { features } from '../support/features.ts';
import { temporaryDirectory } from '../vfs/fixtures.ts';

const groups = await commands();

it('a superseded server refuses every command that edits the farm', async () => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'farm.yaml'), '');
  supersededFile(directory).write({ term: 2 });
  const program = new Command('farm').setOptionValue('directory', directory);
  const isAllowed = (command: Command) =>
    checkPreconditions(command, commandEntries(features), features).then(
      () => true,
      (error: unknown) => {
        if (error instanceof FarmError && error.code === 'standby.superseded') return false;
        throw error;
      },
    );
  const allowed: string[] = [];
  for (const group of groups) {
    program.addCommand(group);
    if (await isAllowed(group)) allowed.push(group.name());
    else
      for (const command of group.commands)
        if (await isAllowed(command)) allowed.push(`${group.name()}:${command.name()}`);
  }
  // These only read the farm, need a running server, or check for themselves.
  const expected = `backup:list boot completion console cp ctl demo dhcp docs doctor exam:list explain image:diff
    image:list image:verify init job lab leases log man map media nfsd nginx node:export node:list node:show
    overlay:diff overlay:list overlay:show page:open power private:conflicts private:diff private:list
    render report rollout:status rollout:watch room serve ssh sssd standby status top unit
    user:classes user:handouts user:imports user:list user:usage verify`;
  expect(allowed.sort()).toEqual(expected.split(/\s+/));
});
