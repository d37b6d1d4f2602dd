// Compares docs/reference/commands.md with the program. `npm run golden` writes synopses and options there.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command, Option } from 'commander';
import { describe, expect, it } from 'vitest';
import { commands } from '../support/commands.ts';
import { expectParts } from './generated.ts';
import { top } from './logged.ts';

const page = 'docs/reference/commands.md';

interface Documented {
  /** `farm lab up` */
  readonly path: string;
  readonly command: Command;
}

function documented(command: Command, above: string): readonly Documented[] {
  const path = `${above} ${command.name()}`;
  return [{ path, command }, ...command.commands.flatMap((part) => documented(part, path))];
}

interface Term {
  readonly term: string;
  readonly meaning: string;
}

function termsOf(command: Command): readonly Term[] {
  const help = command.createHelp();
  return [
    ...help
      .visibleArguments(command)
      .map((argument) => ({ term: argument.name(), meaning: help.argumentDescription(argument) })),
    ...visibleOptions(command).map((option) => ({
      term: help.optionTerm(option),
      meaning: help.optionDescription(option),
    })),
  ];
}

function visibleOptions(command: Command): readonly Option[] {
  return command
    .createHelp()
    .visibleOptions(command)
    .filter(({ long }) => long !== '--help');
}

const item = ({ term, meaning }: Term): string => `- \`${term}\`: ${meaning}`;

/**
 * Markdown of a command's help: a sentence, the synopsis, and a list of arguments and options. Lines in `shared` are
 * replaced by one that names them.
 */
function synopsis({ path, command }: Documented, shared: ReadonlySet<string>): string {
  const description = command.description();
  const values = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
    return argument.required ? `<${name}>` : `[${name}]`;
  });
  const usage = [path, ...(visibleOptions(command).length > 0 ? ['[options]'] : []), ...values].join(' ');
  const terms = termsOf(command);
  const named = terms.filter((term) => shared.has(item(term))).map(({ term }) => `\`${term}\``);
  const listed = [
    ...terms.map(item).filter((line) => !shared.has(line)),
    ...(named.length > 0 ? [`- ${named.join(', ')}: [as everywhere](#arguments-and-options-of-many-commands)`] : []),
  ];
  return [
    `${description.slice(0, 1).toUpperCase()}${description.slice(1)}.`,
    `    ${usage}`,
    ...(listed.length > 0 ? [listed.join('\n')] : []),
  ].join('\n\n');
}

/** The lines about arguments and options that are the same for at least four commands. */
function sharedItems(all: readonly Documented[]): ReadonlySet<string> {
  const lines = all.flatMap(({ command }) => termsOf(command).map(item));
  return new Set(lines.filter((line) => lines.filter((other) => other === line).length >= 4));
}

describe(page, async () => {
  const all = (await commands()).flatMap((command) => documented(command, 'farm'));
  const headings = [...readFileSync(join(top, page), 'utf8').matchAll(/^##+ (farm .*)$/gm)].map(
    ([, heading = '']) => heading,
  );

  it('has a section for every command, and for no other', () => {
    expect(headings.sort()).toEqual(all.map(({ path }) => path).sort());
    expect(all.length).toBeGreaterThan(10);
  });

  it('has the synopsis, arguments and options of every command', () => {
    const single = all.filter(({ command }) => command.commands.length === 0 || visibleOptions(command).length > 0);
    const shared = sharedItems(single);
    expectParts(
      page,
      new Map([
        ['many commands', [...shared].sort().join('\n')],
        ...single.map((each) => [each.path, synopsis(each, shared)] as const),
      ]),
    );
  });

  it('documents the global options', () => {
    const flags = [...readFileSync(join(top, 'src/cli/main.ts'), 'utf8').matchAll(/'(-\w), (--[\w-]+)/g)].flatMap(
      ([, short = '', long = '']) => [short, long],
    );
    expect(flags.length).toBeGreaterThan(0);
    const [, general = ''] = /^## Finding the farm$([\s\S]*?)^## /m.exec(readFileSync(join(top, page), 'utf8')) ?? [];
    expect(flags.filter((flag) => !general.includes(flag))).toEqual([]);
  });
});
