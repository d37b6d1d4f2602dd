// The section "Automatic failover" of docs/server/second-server.md, as data.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { documentedCommands } from './documented.ts';
import { top } from './farm-under-test.ts';

const page = readFileSync(join(top, 'docs/server/second-server.md'), 'utf8');
const section = /^## Automatic failover$(.*?)^## /ms.exec(page)?.[1] ?? '';
const commands = documentedCommands(section, /^(?!ha:)\w/);
const isInstall = (command: string): boolean => command.startsWith('apt-get install ');

/** The key `ha` of farm.yaml. */
export const haSetting: string = (/^ {4}ha:\n(?: {6}.*\n)+/m.exec(section)?.[0] ?? '').replace(/^ {4}/gm, '');

export const packages: readonly string[] = commands.flatMap(({ command }) =>
  isInstall(command) ? command.split(' ').slice(2) : [],
);

/** The other commands, and whether the paragraph above them says to run them on both servers. */
export const steps: readonly { readonly command: string; readonly isForBoth: boolean }[] = commands
  .filter(({ command }) => !isInstall(command))
  .map(({ command, line }) => {
    const above = section.split('\n').slice(0, line);
    return { command, isForBoth: above.findLast((each) => /^\S/.test(each))?.includes('On both') === true };
  });
