// A staging directory with a fixed name. Its lock tells the leftovers of a killed restore from the files of a running one.
import { mkdirSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import { takeLock } from '../../config/edit/config-lock.ts';

export function lockOf(stage: string): string {
  return `${stage}.lock`;
}

/** Runs `fill` with an empty `stage`, and removes that afterwards. Throws `restore.running` and `file.mounted`. */
export async function withLockedStage<Result>(stage: string, fill: () => Promise<Result>): Promise<Result> {
  using lock = takeLock(lockOf(stage));
  if (lock.holder !== undefined)
    throw new FarmError('restore.running', `${lock.holder.name} is restoring to the same place`, lock.holder.hint);
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(stage);
  mkdirSync(stage, { mode: 0o700 });
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  return await fill().finally(() => removeTree(stage));
}
