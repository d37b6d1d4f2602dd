// farm man: writes the manual pages of all commands, for a package or for man(1) on this machine.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { rootCommand } from '../options.ts';
import { version } from '../package.ts';
import { manPages } from './man-page.ts';

export function manCommand(): Command {
  return new Command('man')
    .description('generate man pages for all commands')
    .requiredOption('--out <dir>', 'output directory, e.g. /usr/local/share/man/man1')
    .action(({ out }: { out: string }, command: Command) => {
      const pages = manPages(rootCommand(command), version());
      mkdirSync(out, { recursive: true });
      for (const { file, text } of pages) writeFileSync(join(out, file), text);
      console.log(`${pages.length} pages in ${out}; read one with: man -l ${join(out, 'farm.1')}`);
    });
}
