// Reads a private tree without opening it, also while a server uses it.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { atOnce } from '../../base/steps.ts';
import type { Base } from '../base.ts';
import { readCheckedJournal } from '../checked-journal.ts';
import { readChanges } from './changes.ts';
import { Contents } from './contents.ts';
import { PrivateState } from './private-state.ts';
import { rebase } from './rebase.ts';
import { recovered } from './recovery.ts';

/**
 * Reads the state in `directory` and the time of its last change, in milliseconds since the epoch. Changes nothing there, so it can be called while a
 * server uses the store.
 */
export function readPrivate(directory: string): { readonly state: PrivateState; readonly changed: number } {
  const journal = join(directory, 'journal');
  const state = new PrivateState();
  for (const changes of readCheckedJournal(journal, readChanges)) state.applyAll(changes);
  let changed = statSync(journal, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const contents = new Contents(join(directory, 'content'), 'reader');
  for (const object of state.objects.values()) {
    const content = typeof object.content === 'number' ? contents.found(object.content) : undefined;
    if (content === undefined) continue;
    state.set(recovered(object, content, state.written.has(object.id)));
    changed = Math.max(changed, content.mtime.seconds * 1000 + content.mtime.nanoseconds / 1e6);
  }
  return { state, changed };
}

/** Returns the version of the base over which the private tree in `directory` was last opened; undefined if there is no tree. */
export function lastVersion(directory: string): string | undefined {
  const [first] = readCheckedJournal(join(directory, 'journal'), readChanges);
  return first?.find((change) => 'start' in change)?.start.version;
}

/** Reads the state in `directory` as it would be over `base`. */
export function readPrivateOver(directory: string, base: Base): PrivateState {
  return atOnce(rebase(readPrivate(directory).state, base));
}
