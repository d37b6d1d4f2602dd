// Journals whose entries are checked when they are read, because an editor or a faulty disk may have changed them.

import { FarmError, WireError } from '../base/errors.ts';
import { Journal, readJournal } from '../base/journal.ts';
import type { Steps } from '../base/steps.ts';

/**
 * Opens a journal as `Journal.open` does. `read` checks each entry and throws `WireError` for a damaged one, which becomes `FarmError` `journal.damaged`. The
 * error is thrown, or given to `damaged`, and the line left out.
 */
export function openCheckedJournal<Entry>(
  path: string,
  read: (value: unknown) => Entry,
  replay: (entry: Entry) => void,
  damaged?: (error: FarmError) => void,
): Journal<Entry> {
  const check = checker(path, read);
  return Journal.open<unknown>(path, (value) => replay(check(value)), damaged);
}

/** Does the work of `openCheckedJournal` in steps. */
export function openingCheckedJournal<Entry>(path: string, read: (value: unknown) => Entry, replay: (entry: Entry) => void): Steps<Journal<Entry>> {
  const check = checker(path, read);
  return Journal.opening<unknown>(path, (value) => replay(check(value)));
}

/** Reads the entries of a journal that another process may be writing. Throws as `openCheckedJournal` does. */
export function* readCheckedJournal<Entry>(path: string, read: (value: unknown) => Entry): Iterable<Entry> {
  const check = checker(path, read);
  for (const value of readJournal<unknown>(path)) yield check(value);
}

function checker<Entry>(path: string, read: (value: unknown) => Entry): (value: unknown) => Entry {
  let line = 0;
  return (value) => {
    line += 1;
    try {
      return read(value);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const remedy = 'the disk or an editor damaged it; restore the file, or delete the line to lose that change only';
      throw new FarmError('journal.damaged', `${path} line ${line} is not an entry of this journal: ${error.message}`, remedy, error);
    }
  };
}
