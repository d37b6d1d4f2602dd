// Prevents id reuse in a private tree restored from a backup.
import { join } from 'node:path';
import { lastPrivateNumber } from '../base.ts';
import { openCheckedJournal } from '../checked-journal.ts';
import { readChanges } from './changes.ts';
import { PrivateState } from './private-state.ts';

/** The ids that a restore skips, which are more than a node allocates between two backups. */
const restoreIdGap = 1 << 24;

/** The node may hold handles of objects created after the backup, which must not resolve to new objects. */
export async function skipIdsAfterRestore(directory: string): Promise<void> {
  const state = new PrivateState();
  const journal = openCheckedJournal(join(directory, 'journal'), readChanges, (changes) => state.applyAll(changes));
  try {
    if (state.start !== undefined)
      journal.append([
        { start: { ...state.start, next: Math.min(state.ids.unused + restoreIdGap, lastPrivateNumber) } },
      ]);
  } finally {
    await journal.close();
  }
}
