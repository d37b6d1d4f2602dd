// Tests the overview that `farm --help` prints.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { top } from '../../reference/logged.ts';
import { commandNames } from '../../support/commands.ts';

const help = (...words: readonly string[]): string =>
  execFileSync(process.execPath, [join(top, 'bin/farm'), ...words, '--help'], { encoding: 'utf8' });

it('lists every command for people once, in at most 66 lines of 80 columns', () => {
  const lines = help().trimEnd().split('\n');
  const listed = lines.flatMap((line) => /^ {2}([a-z-]+) {2,}\S/.exec(line)?.[1] ?? []);
  expect(listed.sort()).toEqual([...commandNames.filter((name) => name !== 'nfsd' && name !== 'sssd'), 'help'].sort());
  expect(lines.length).toBeLessThanOrEqual(66);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

it('leaves the help of a command its own subcommands', () => {
  expect(help('node')).toMatch(/^Commands:\n {2}list \[options\]/m);
});
