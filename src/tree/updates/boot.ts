// Removes the copies that would hide an update although the node has not changed them.
import type { Steps } from '../../base/steps.ts';
import { isInPlace } from '../private/edits.ts';
import type { PrivateStore } from '../private/private-store.ts';
import { compareWithBase } from './conflicts.ts';
import type { Divergence } from './divergence.ts';
import { changeTreeIf, type Draft } from './draft.ts';
import { restore } from './restore.ts';

/** A running node could have such a copy open, so this is for boots only. */
export async function dropCopies(store: PrivateStore, nowMs: number): Promise<void> {
  await changeTreeIf(store, nowMs, function* (root) {
    const { copies } = yield* compareWithBase(root);
    return copies.length === 0 ? undefined : (draft: Draft) => dropping(draft, copies);
  });
}

function* dropping(draft: Draft, copies: readonly Divergence[]): Steps {
  const replaced = new Set<string>();
  for (const { edit } of copies) {
    if (!isInPlace(edit)) replaced.add(edit.path);
    else {
      const { size, mtime } = edit.below;
      draft.put({ ...draft.object(edit.id), content: 'base', origin: undefined, allocated: undefined, size, mtime });
    }
  }
  yield* restore(draft, ({ path }) => (replaced.has(path) ? 'delete' : 'inside'));
}
