// Shows what a command would change in farm.yaml, for the commands that have --dry-run.
import { createTwoFilesPatch } from 'diff';
import { encodeLossless } from '../base/lossless-text.ts';
import { configFile } from '../farm/config/directory.ts';
import type { EditedConfig } from '../farm/edit/edit-config.ts';

export const dryRunOption = ['--dry-run', 'show the changes to farm.yaml without writing them'] as const;

/** Prints a unified diff of farm.yaml, or nothing if nothing changes. */
export function printConfigDiff({ before, after }: EditedConfig): void {
  if (before === after) return;
  const patch = createTwoFilesPatch(configFile, configFile, before, after, 'now', 'then', { context: 1 });
  process.stdout.write(encodeLossless(patch.slice(patch.indexOf('---'))));
}
