// Assigns persistent ids to a disk tree's objects and records their last known locations.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';
import { makeOwnedDirectory } from '../../base/files/owner.ts';
import type { Journal } from '../../base/journal/journal.ts';
import type { Steps } from '../../base/steps.ts';
import { openingCheckedJournal, readCheckedJournal } from '../checked-journal.ts';
import { type Kind, type ObjectId, TreeError } from '../tree.ts';
import { type Entry, readEntry, serializeTimes } from './journal-entry.ts';
import { NumberedObjects, rootId } from './numbered-objects.ts';
import type { ExactTimes, Identity } from './object.ts';
import type { EntryLocation, KnownObject } from './object-table.ts';

const lastId: ObjectId = 0xffff_ffff;

/** Hard links tracked per object. Others are found by searching. */
const maxLocations = 8;

/**
 * Ids skipped after a crash, so that those in lost journal entries are not reused. `entriesPerSync` keeps losses far
 * below this.
 */
const crashGap = 1 << 20;
const entriesPerSync = 4096;

/** Compact once the journal has grown by this factor. */
const compactFactor = 4;
const minCompactBytes = 1 << 20;

/** Entries are buffered until the operation ends or this many accumulate. */
const maxBatchEntries = 256;

/** Buffer limit while the disk is full. A crash must not lose more ids than `crashGap` skips. */
const maxPendingEntries = crashGap / 4;

export function idJournalPath(state: string): string {
  return join(state, 'ids');
}

/** Returns the generation of the tree whose journal is in `state`, without replaying it; undefined if there is none. */
export function storedGeneration(state: string): number | undefined {
  const [first] = readCheckedJournal(idJournalPath(state), readEntry);
  return first !== undefined && 'start' in first ? first.start.generation : undefined;
}

export class ObjectNumbers {
  private state: NumberedObjects;
  private readonly journal: Journal<Entry>;
  private pending: Entry[] = [];
  /** The last write failed on a full disk. */
  private isFull = false;
  private unsynced = 0;
  private compactedSize: number;
  private rewriting: Promise<unknown> | undefined;
  private readonly failed: (error: unknown) => void;

  private constructor(state: NumberedObjects, journal: Journal<Entry>, failed: (error: unknown) => void) {
    this.state = state;
    this.journal = journal;
    this.failed = failed;
    this.compactedSize = journal.size;
  }

  /**
   * Opens the id journal in `directory`. If it belongs to a different root, calls `replaced` and starts a new
   * generation.
   */
  static *opening(
    directory: string,
    root: Identity,
    options: {
      readonly replaced: () => void;
      readonly failed: (error: unknown) => void;
      readonly firstGeneration?: number | undefined;
    },
  ): Steps<ObjectNumbers> {
    makeOwnedDirectory(directory, 0o700);
    const state = new NumberedObjects();
    let closedCleanly = true;
    const journal = yield* openingCheckedJournal(idJournalPath(directory), readEntry, (entry) => {
      closedCleanly = 'closed' in entry && entry.closed;
      state.replay(entry);
    });
    if (!closedCleanly) state.next = Math.min(state.next + crashGap, lastId + 1);
    const numbers = new ObjectNumbers(state, journal, options.failed);
    const known = numbers.known(rootId);
    if (known?.identity !== root) {
      if (known !== undefined) options.replaced();
      numbers.reset(root, known === undefined ? options.firstGeneration : undefined);
    } else {
      journal.append({ closed: false, ...state.series.begin(state.next) });
    }
    return numbers;
  }

  private reset(root: Identity, generation = randomBytes(4).readUInt32BE(0)): void {
    this.state = new NumberedObjects();
    this.state.replay({ start: { generation, root } });
    this.journal.compact(this.state.snapshot());
    this.compactedSize = this.journal.size;
  }

  get generation(): number {
    return this.state.generation;
  }

  seriesOf(id: ObjectId): number {
    return this.state.series.of(id);
  }

  get count(): number {
    return this.state.objects.count;
  }

  get(id: ObjectId): KnownObject {
    return this.state.get(id);
  }

  /** Returns an object, or undefined if it does not exist any more. */
  known(id: ObjectId): KnownObject | undefined {
    return this.state.objects.get(id);
  }

  find(identity: Identity): KnownObject | undefined {
    return this.state.objects.find(identity);
  }

  /** Assigns the next id. */
  add(identity: Identity, kind: Kind, place: EntryLocation): KnownObject {
    if (this.state.next > lastId) throw new TreeError('NOSPC', 'this tree has used up its 2^32 object numbers');
    if (this.pending.length >= maxPendingEntries)
      throw new TreeError('NOSPC', 'too many object numbers wait for room on the disk');
    const object: KnownObject = { id: this.state.next, identity, kind, places: [place], times: undefined };
    this.state.next += 1;
    this.state.objects.put(object);
    this.record({ object: [object.id, identity, kind, place.parent, place.name] });
    return object;
  }

  /** Replaces the other locations unless the object is hard-linked. */
  addLocation(object: KnownObject, place: EntryLocation, links: number): void {
    const [first] = object.places;
    if (first !== undefined && samePlace(first, place)) return;
    const isHardLinked = links > 1 && object.kind !== 'directory';
    if (isHardLinked && object.places.some((known) => samePlace(known, place))) return;
    this.setPlaces(object, isHardLinked ? [place, ...object.places].slice(0, maxLocations) : [place]);
  }

  removeLocation(object: KnownObject, place: EntryLocation): void {
    const places = object.places.filter((known) => !samePlace(known, place));
    if (places.length < object.places.length) this.setPlaces(object, places);
  }

  private setPlaces(object: KnownObject, places: readonly EntryLocation[]): void {
    object.places = places;
    this.state.update(object.id, { places });
    this.record({ places: [object.id, places.map(({ parent, name }) => [parent, name])] });
  }

  setTimes(object: KnownObject, times: ExactTimes | undefined): void {
    if (times === undefined && object.times === undefined) return;
    object.times = times;
    this.state.update(object.id, { times });
    this.record({ times: [object.id, ...serializeTimes(times)] });
  }

  /** Call after an overlayfs copy-up. */
  changeIdentity(object: KnownObject, identity: Identity): KnownObject {
    const successor = { ...object, identity };
    this.state.objects.put(successor);
    if (object.id === rootId) {
      this.record({ root: identity });
      return successor;
    }
    const [place] = object.places;
    this.record({ object: [object.id, identity, object.kind, place?.parent ?? rootId, place?.name ?? ''] });
    if (object.places.length !== 1) this.setPlaces(successor, object.places);
    if (object.times !== undefined) this.record({ times: [object.id, ...serializeTimes(object.times)] });
    return successor;
  }

  /** Call when the last link is removed. */
  remove(id: ObjectId): void {
    if (this.state.objects.get(id) === undefined) return;
    this.state.objects.drop(id);
    this.record({ gone: id });
  }

  private record(entry: Entry): void {
    const isHint = 'places' in entry || 'times' in entry || 'gone' in entry;
    if (isHint && this.pending.length >= maxPendingEntries) return;
    if (this.pending.push(entry) >= maxBatchEntries) this.flush();
  }

  /**
   * Writes pending entries, so they survive a process exit. On a full disk they wait for `retry` instead of failing the
   * operation.
   */
  flush(): void {
    if (!this.isFull) this.write();
  }

  /** Retries after a full disk. Separate from `flush`, so that not every operation retries. */
  retry(): void {
    if (this.isFull) this.write();
  }

  private write(): void {
    if (this.pending.length === 0) return;
    let done = 0;
    try {
      for (; done < this.pending.length; done += maxBatchEntries)
        this.journal.appendAll(this.pending.slice(done, done + maxBatchEntries));
      this.isFull = false;
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      if (!this.isFull) this.failed(error);
      this.isFull = true;
    }
    this.unsynced += this.pending.splice(0, done).length;
    if (this.unsynced >= entriesPerSync) {
      this.sync().catch(this.failed);
    }
    if (this.journal.size > minCompactBytes && this.journal.size > compactFactor * this.compactedSize) this.compact();
  }

  /**
   * Resolves once the entries are on disk. On a full disk some may stay in memory, since removing files must still
   * work.
   */
  stable(): Promise<void> {
    this.write();
    return this.sync();
  }

  private async sync(): Promise<void> {
    this.unsynced = 0;
    if (this.journal.isLost) {
      this.compact();
      await this.rewriting;
    }
    await this.journal.stable();
  }

  private compact(): void {
    this.rewriting ??= this.journal
      .compactIncrementally(this.state.snapshot())
      .catch((error: unknown) => {
        if (systemCode(error) === undefined) throw error;
        this.failed(error);
      })
      .finally(() => {
        this.rewriting = undefined;
        this.compactedSize = this.journal.size;
      })
      .catch(this.failed);
  }

  async close(): Promise<void> {
    this.pending.push({ closed: true, next: this.state.next });
    this.write();
    await this.journal.close();
  }
}

function samePlace(one: EntryLocation, other: EntryLocation): boolean {
  return one.parent === other.parent && one.name === other.name;
}
