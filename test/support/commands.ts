// Collects every command of farm from the files of src/cli.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { top } from '../reference/logged.ts';

/** Calls every function `xCommand(): Command` of src/cli and returns the commands. */
export async function commands(): Promise<readonly Command[]> {
  const found: Command[] = [];
  for (const file of readdirSync(join(top, 'src/cli'), { recursive: true, encoding: 'utf8' })) {
    if (file === 'main.ts' || !file.endsWith('.ts')) continue; // main.ts runs the program
    const module: Readonly<Record<string, unknown>> = await import(join(top, 'src/cli', file));
    for (const [name, make] of Object.entries(module)) {
      if (!name.endsWith('Command') || typeof make !== 'function' || make.length > 0) continue;
      found.push(...[make()].flat().filter((made) => made instanceof Command));
    }
  }
  return found;
}
