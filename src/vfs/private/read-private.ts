// Read-only access to a private tree, safe while a server is using it.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { runToCompletion } from '../../base/steps.ts';
import type { Base } from '../base.ts';
import { readCheckedJournal } from '../checked-journal.ts';
import type { TagClient } from '../tags/tags.ts';
import { adaptStored, type ImageHistory } from './adapt.ts';
import { readChanges, type Start } from './changes.ts';
import { Contents } from './contents.ts';
import { PrivateState } from './private-state.ts';
import { recoverFromContent } from './recovery.ts';
import type { Root } from './root.ts';

/** Returns the state as the journal has it. A file's size and times may be older than those of its content. */
export function readJournaled(directory: string): PrivateState {
  const state = new PrivateState();
  for (const changes of readCheckedJournal(join(directory, 'journal'), readChanges)) state.applyAll(changes);
  return state;
}

/** Returns the state and its last modification time, in milliseconds since the epoch. */
export function readPrivate(directory: string): { readonly state: PrivateState; readonly changed: number } {
  const state = readJournaled(directory);
  let changed = statSync(join(directory, 'journal'), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const contents = new Contents(join(directory, 'content'));
  for (const object of state.objects.values()) {
    const content = typeof object.content === 'number' ? contents.stat(object.content) : undefined;
    if (content === undefined) continue;
    state.set(recoverFromContent(object, content, state.written.has(object.id)));
    changed = Math.max(changed, content.mtime.seconds * 1000 + content.mtime.nanoseconds / 1e6);
  }
  return { state, changed };
}

/** Returns the base version that the tree was last opened with; undefined if there is no tree. */
export function lastVersion(directory: string): string | undefined {
  return firstStart(directory)?.version;
}

/** Reads only the first line of the journal. */
export function firstStart(directory: string): Start | undefined {
  const [first] = readCheckedJournal(join(directory, 'journal'), readChanges);
  return first?.find((change) => 'start' in change)?.start;
}

/** Reads the tree as the server would serve it over `base`. */
export function readPrivateOver(directory: string, base: Base, client: TagClient, history: ImageHistory): Root {
  const root = { state: readPrivate(directory).state, base, client, contents: join(directory, 'content') };
  const { state, corrections } = runToCompletion(adaptStored(root, history));
  state.applyAll(corrections);
  return { ...root, state };
}
