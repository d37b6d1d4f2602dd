import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { encodeLossless } from '../../base/lossless-text.ts';
import { editableText, parseFarm } from '../config.ts';
import { configFile } from '../directory.ts';
import type { Farm } from '../farm.ts';
import { underLock } from './config-lock.ts';
import { editedFarms, editor } from './own-edits.ts';

/** The most attempts at an edit while somebody saves the file by hand. */
const maxAttempts = 5;

export interface EditedConfig {
  readonly farm: Farm;
  /** The text of farm.yaml before and after the change. */
  readonly before: string;
  readonly after: string;
}

/** Calls `write`, which replaces farm.yaml, and stores whatever must change with it. It runs under the lock. */
export type Commit = (write: () => void, edited: EditedConfig) => void;

/**
 * Applies `edit` to farm.yaml; `dryRun` skips the write. Throws `edit`'s errors, or `config.*` for an invalid result,
 * leaving the file unchanged.
 */
export async function editConfig(
  directory: string,
  edit: (text: string) => string,
  dryRun = false,
  commit?: Commit,
): Promise<EditedConfig> {
  const change = (): EditedConfig => editLockedConfig(directory, edit, dryRun, commit);
  return dryRun ? change() : underConfigLock(directory, change);
}

/** An edit with the farm of `before`, since parsing thousands of nodes again would take seconds. */
export interface EditedFarm extends EditedConfig {
  readonly previous: Farm;
}

/** Sees an edit before it is written, and throws to refuse it. */
export type Approve = (planned: EditedFarm) => Promise<void>;

/** Like `editConfig`, but waits for `approve` first. That may be slow, so it runs outside the lock. */
export async function editFarm(
  directory: string,
  edit: (text: string, farm: Farm) => string,
  dryRun: boolean,
  approve?: Approve,
  commit?: Commit,
): Promise<EditedFarm> {
  const plan = (before: string): EditedFarm => {
    const previous = parseFarm(before, directory);
    const after = edit(before, previous);
    return { farm: parseFarm(after, directory), before, after, previous };
  };
  const planned = approve && applyPlan(directory, plan, true);
  if (planned !== undefined) await approve?.(planned);
  const change = (): EditedFarm =>
    applyPlan(directory, (text) => (text === planned?.before ? planned : plan(text)), dryRun, commit);
  return dryRun ? change() : underConfigLock(directory, change);
}

/** Runs `change` while nothing else edits farm.yaml. Throws `config.locked`. */
export function underConfigLock<Result>(directory: string, change: () => Result | Promise<Result>): Promise<Result> {
  return underLock(join(directory, `${configFile}.lock`), change);
}

/** Like `editConfig`, for a caller who holds the lock. */
export function editLockedConfig(
  directory: string,
  edit: (text: string) => string,
  dryRun = false,
  commit?: Commit,
): EditedConfig {
  const plan = (before: string): EditedConfig => {
    const after = edit(before);
    return { farm: parseFarm(after, directory), before, after };
  };
  return applyPlan(directory, plan, dryRun, commit);
}

function applyPlan<Edited extends EditedConfig>(
  directory: string,
  plan: (text: string) => Edited,
  dryRun: boolean,
  commit: Commit = (write) => write(),
): Edited {
  const path = join(directory, configFile);
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const bytes = readInput(path);
    const edited = plan(editableText(bytes, directory));
    const { before, after, farm } = edited;
    if (editor.isCommand && farm.undecided !== undefined)
      throw new FarmError('config.undecided', farm.undecided.message, farm.undecided.hint);
    if (dryRun) return edited;
    if (after !== before && !readInput(path).equals(bytes)) continue;
    const write = (): void => {
      if (after !== before) replaceFile(path, encodeLossless(after));
      editedFarms.add(directory);
    };
    commit(write, edited);
    return edited;
  }
  throw new FarmError('config.busy', `${path} keeps changing`, 'another process is editing it; try again');
}
