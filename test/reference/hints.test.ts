// Checks what messages, help texts, templates and recipes tell users to read or type.
import { join } from 'node:path';
import { Command } from 'commander';
import { describe, expect, it } from 'vitest';
import { userTexts } from '../../scripts/user-texts.ts';
import { citedText, pageNames } from '../../src/cli/help/manual.ts';
import { farmSchemas } from '../../src/config/schema.ts';
import { commands } from '../support/commands.ts';
import { commandErrors } from '../support/hinted-commands.ts';
import { top } from './logged.ts';

const texts = userTexts();
const program = new Command('farm');
for (const command of await commands()) program.addCommand(command);

const matches = (pattern: RegExp): readonly { place: string; match: string }[] =>
  texts.flatMap(({ place, text }) => [...text.matchAll(pattern)].map(([match]) => ({ place, match })));

describe('citations of the manual', () => {
  it('name no file, whose place depends on the installation, but the command farm docs', () => {
    expect(matches(/(?<![\w/])docs\/[\w-]\S*|\S*\w\.md\b/g)).toEqual([]);
  });

  it('lead to a page by its full name, and to its section', () => {
    const directory = join(top, 'docs');
    const names = pageNames(directory);
    const citations = matches(/(?<=\bfarm docs )[a-z][\w/.#-]*\w/g);
    expect(citations.length).toBeGreaterThan(30);
    expect(citations.filter(({ match }) => !names.includes(match.replace(/#.*/, '')))).toEqual([]);
    for (const { place, match } of citations) expect(() => citedText(directory, match), place).not.toThrow();
  });
});

describe('commands in messages', () => {
  it('exist, with their options and the arguments that they need', () => {
    const errors = texts.flatMap(({ place, text }) =>
      commandErrors(program, text).map((error) => `${place}: ${error}`),
    );
    expect(errors).toEqual([]);
  });

  it.each([
    ['run: farm images list', 'there is no command images'],
    ['see: farm image show x', 'there is no command show'],
    ['farm unit --instal does that', 'there is no option --instal'],
    ['delete them first: farm private wipe; or go on', 'an argument is missing'],
    ['run farm -C /srv media dvd', 'dvd is none of its choices'],
    ['not built (run farm image build)', 'it names no image'],
    ['add one with: farm add-node <mac>', 'a shell takes <word>'],
  ])('are checked: %s', (text, error) => {
    expect(commandErrors(program, text)).toEqual([expect.stringContaining(error)]);
  });
});

it('messages about farm.yaml name only keys that it has', () => {
  const keys = new Set(Object.values(farmSchemas().byPath).flatMap((schema) => Object.keys(schema.shape)));
  const named = texts
    .filter(({ text }) => text.includes('farm.yaml') && !text.includes('recipe'))
    .flatMap(({ place, text }) => [...text.matchAll(/`([a-z_.]+)[`:]/g)].map(([, path = '']) => ({ place, path })));
  expect(named.length).toBeGreaterThan(50);
  expect(named.filter(({ path }) => !path.split('.').every((key) => keys.has(key)))).toEqual([]);
});
