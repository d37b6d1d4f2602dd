// Gives the objects of a restored directory the numbers that they had before, so that the file handles of clients stay valid.
import { join } from 'node:path';
import { openCheckedJournal, readCheckedJournal } from '../checked-journal.ts';
import type { ObjectId } from '../tree.ts';
import { type Entry, readEntry } from './journal-entry.ts';
import type { Identity } from './object.ts';

/** Numbers that are skipped, because clients may have handles of objects that were created after the backup and are lost: more than a farm creates in that time. */
const lostMax = 1 << 24;
const lastId: ObjectId = 0xffff_ffff;

/** Rewrites the numbers in `state` (`DiskTreeOptions.state`). `identities` has the present identity of each object by the one that it had. Other objects are gone. */
export async function renumber(state: string, identities: ReadonlyMap<Identity, Identity>): Promise<void> {
  const path = join(state, 'ids');
  const journal = openCheckedJournal(path, readEntry, () => {});
  try {
    journal.compact(renumbered(readCheckedJournal(path, readEntry), identities));
  } finally {
    await journal.close();
  }
}

function* renumbered(entries: Iterable<Entry>, identities: ReadonlyMap<Identity, Identity>): Iterable<Entry> {
  let next: ObjectId = 0;
  for (const entry of entries) {
    if ('object' in entry) {
      const [id, before, ...others] = entry.object;
      next = Math.max(next, id + 1);
      const identity = identities.get(before);
      if (identity !== undefined) yield { object: [id, identity, ...others] };
    } else if ('start' in entry) {
      const { generation, root } = entry.start;
      yield { start: { generation, root: identities.get(root) ?? root } };
    } else if ('root' in entry) yield { root: identities.get(entry.root) ?? entry.root };
    else if ('closed' in entry) {
      next = Math.max(next, entry.next);
      if ('series' in entry) yield entry;
    } else yield entry;
  }
  yield { closed: false, next: Math.min(next + lostMax, lastId + 1) };
}
