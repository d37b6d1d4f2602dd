// Formats the commands for `farm --help`: in groups, first steps first, a line each.
import { Help, type HelpConfiguration } from 'commander';

const groups = ['FIRST STEPS', 'NODES AND USERS', 'FILES OF NODES', 'JOBS', 'SERVER', 'OTHER'] as const;

export interface HelpLine {
  /** The heading under which `farm --help` lists the command. It leaves out one that only a unit runs. */
  readonly group: (typeof groups)[number] | 'UNLISTED';
  readonly summary: string;
}

const helpItself: HelpLine = { group: 'OTHER', summary: 'show the arguments and options of a command' };
const nameWidth = 14;

/** Headings stand in the summaries' column, so scripts find only commands in the first. */
function commandList(commands: ReadonlyMap<string, HelpLine>): string[] {
  const all = [...commands, ['help', helpItself] as const];
  return groups.flatMap((heading) => [
    `  ${''.padEnd(nameWidth)}${heading}`,
    ...all.flatMap(([name, { group, summary }]) => (group === heading ? `  ${name.padEnd(nameWidth)}${summary}` : [])),
    '',
  ]);
}

export function groupedHelp(commands: ReadonlyMap<string, HelpLine>): HelpConfiguration {
  return {
    subcommandTerm: (command) => command.name(),
    formatItemList: (heading, items, helper) =>
      heading === 'Commands:'
        ? [heading, ...commandList(commands)]
        : Help.prototype.formatItemList(heading, items, helper),
  };
}
