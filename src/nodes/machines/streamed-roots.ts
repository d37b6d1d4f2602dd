// Records the version from which each node with `root: stream` reads, so that no command removes it. The key is the
// node's address, which outlasts a rename. Persisted in state/streamed-roots.
import { join } from 'node:path';
import * as z from 'zod';
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage } from '../../base/errors.ts';
import { readJournal } from '../../base/journal/journal.ts';
import { JournaledMap } from '../../base/journal/journaled-map.ts';
import type { Log } from '../../base/log.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { ImageVersion } from '../../image-store/images.ts';
import { checkedEntry } from './journal-entry.ts';

/** `version` is absent once the node has booted again. `at` is in milliseconds since the epoch. */
const entrySchema = z.object({ address: z.string(), version: z.string().optional(), at: z.number() });
type Entry = z.infer<typeof entrySchema>;

function journalPath(farmDirectory: string): string {
  return join(stateDirectory(farmDirectory), 'streamed-roots');
}

export class StreamedRoots {
  private readonly entries: JournaledMap<Entry>;
  private readonly log: Log;

  constructor(farmDirectory: string, log: Log) {
    const path = journalPath(farmDirectory);
    this.log = log;
    this.entries = new JournaledMap<Entry>(
      path,
      (line) => checkedEntry(entrySchema, path, line),
      ({ address }) => address,
      (error) => this.logFailure(error),
    );
  }

  /** Records the version of a new boot, or none. A full or busy disk must not block booting, so nobody waits for it. */
  note(address: Ipv4, version: ImageVersion | undefined): void {
    if (version === undefined && this.entries.get(address)?.version === undefined) return;
    this.entries.set([{ address, version, at: Date.now() }]).catch((error: unknown) => this.logFailure(error));
  }

  close(): Promise<void> {
    return this.entries.close().catch((error: unknown) => this.logFailure(error));
  }

  private logFailure(error: unknown): void {
    this.log('error', 'node.session-lost', { error: errorMessage(error) });
  }
}

/** Returns the last entry of each address. Throws if the record is damaged, since a version might then be taken for unused. */
export function readStreamedRoots(farmDirectory: string): ReadonlyMap<string, Entry> {
  const path = journalPath(farmDirectory);
  const entries = Array.from(readJournal<unknown>(path), (line) => checkedEntry(entrySchema, path, line));
  return new Map(entries.map((entry) => [entry.address, entry]));
}
