// Gives numbers to the objects of a disk tree, and remembers where each object was last seen.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';
import type { Journal } from '../../base/journal.ts';
import { makeOwnedDirectory } from '../../base/owner.ts';
import type { Steps } from '../../base/steps.ts';
import { openingCheckedJournal } from '../checked-journal.ts';
import { type Kind, type ObjectId, TreeError } from '../tree.ts';
import { type Entry, readEntry, timesTexts } from './journal-entry.ts';
import { NumberedObjects, rootId } from './numbered-objects.ts';
import type { ExactTimes, Identity } from './object.ts';
import type { KnownObject, Place } from './object-table.ts';

const lastId: ObjectId = 0xffff_ffff;

/** Most places that are remembered for one object with several names. A search finds the object at any other place. */
const placesMax = 8;

/**
 * Numbers that are skipped after a crash. A crash of the machine can lose the entries that were written last, and their numbers must not be given to other
 * objects. `syncEvery` keeps the number of lost entries far below this.
 */
const crashGap = 1 << 20;
/** Number of entries after which the journal is synced to disk. */
const syncEvery = 4096;

/** The journal is rewritten when it is this many times longer than after the last time. */
const compactFactor = 4;
/** Size up to which the journal is never rewritten, in bytes. */
const compactFloor = 1 << 20;

/** Most entries that are written at once. Entries wait in memory until the call ends, or until there are so many. */
const pendingMax = 256;

/** Most entries that wait in memory while the disk is full. A crash must not lose more numbers than `crashGap` skips. */
const waitingMax = crashGap / 4;

/** Returns the journal of the numbers that are kept in the directory `state`. */
export function journalOf(state: string): string {
  return join(state, 'ids');
}

export class ObjectNumbers {
  private state: NumberedObjects;
  private readonly journal: Journal<Entry>;
  private pending: Entry[] = [];
  /** The disk was full when `pending` was to be written. */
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

  /** Opens the numbers in `directory` for a tree with this root. If they belong to another root, calls `replaced` and begins anew. */
  static *opening(
    directory: string,
    root: Identity,
    options: { readonly replaced: () => void; readonly failed: (error: unknown) => void },
  ): Steps<ObjectNumbers> {
    makeOwnedDirectory(directory, 0o700);
    const state = new NumberedObjects();
    let inOrder = true;
    const journal = yield* openingCheckedJournal(journalOf(directory), readEntry, (entry) => {
      inOrder = 'closed' in entry && entry.closed;
      state.replay(entry);
    });
    if (!inOrder) state.next = Math.min(state.next + crashGap, lastId + 1);
    const numbers = new ObjectNumbers(state, journal, options.failed);
    const known = numbers.known(rootId);
    if (known?.identity !== root) {
      if (known !== undefined) options.replaced();
      numbers.begin(root);
    } else {
      journal.append({ closed: false, ...state.series.begin(state.next) });
    }
    return numbers;
  }

  private begin(root: Identity): void {
    this.state = new NumberedObjects();
    this.state.replay({ start: { generation: randomBytes(4).readUInt32BE(0), root } });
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

  /** Gives a number to an object that has none. */
  add(identity: Identity, kind: Kind, place: Place): KnownObject {
    if (this.state.next > lastId) throw new TreeError('NOSPC', 'this tree has used up its 2^32 object numbers');
    if (this.pending.length >= waitingMax) throw new TreeError('NOSPC', 'too many object numbers wait for room on the disk');
    const object: KnownObject = { id: this.state.next, identity, kind, places: [place], times: undefined };
    this.state.next += 1;
    this.state.objects.put(object);
    this.record({ object: [object.id, identity, kind, place.parent, place.name] });
    return object;
  }

  /** Notes that the object was seen at `place`. The other places are dropped if it has only one name. */
  seen(object: KnownObject, place: Place, links: number): void {
    const [first] = object.places;
    if (first !== undefined && samePlace(first, place)) return;
    const several = links > 1 && object.kind !== 'directory';
    if (several && object.places.some((known) => samePlace(known, place))) return;
    this.setPlaces(object, several ? [place, ...object.places].slice(0, placesMax) : [place]);
  }

  /** Notes that the object is not at `place` any more. */
  left(object: KnownObject, place: Place): void {
    const places = object.places.filter((known) => !samePlace(known, place));
    if (places.length < object.places.length) this.setPlaces(object, places);
  }

  private setPlaces(object: KnownObject, places: readonly Place[]): void {
    object.places = places;
    this.state.update(object.id, { places });
    this.record({ places: [object.id, places.map(({ parent, name }) => [parent, name])] });
  }

  setTimes(object: KnownObject, times: ExactTimes | undefined): void {
    if (times === undefined && object.times === undefined) return;
    object.times = times;
    this.state.update(object.id, { times });
    this.record({ times: [object.id, ...timesTexts(times)] });
  }

  /** Gives an object another identity, after an overlay file system has copied it up. */
  becomes(object: KnownObject, identity: Identity): KnownObject {
    const successor = { ...object, identity };
    this.state.objects.put(successor);
    if (object.id === rootId) {
      this.record({ root: identity });
      return successor;
    }
    const [place] = object.places;
    this.record({ object: [object.id, identity, object.kind, place?.parent ?? rootId, place?.name ?? ''] });
    if (object.places.length !== 1) this.setPlaces(successor, object.places);
    if (object.times !== undefined) this.record({ times: [object.id, ...timesTexts(object.times)] });
    return successor;
  }

  /** Notes that the object has no name any more. */
  gone(id: ObjectId): void {
    if (this.state.objects.get(id) === undefined) return;
    this.state.objects.drop(id);
    this.record({ gone: id });
  }

  private record(entry: Entry): void {
    const isHint = 'places' in entry || 'times' in entry || 'gone' in entry;
    if (isHint && this.pending.length >= waitingMax) return;
    if (this.pending.push(entry) >= pendingMax) this.flush();
  }

  /** Writes the recorded entries, so that they survive the end of this process. On a full disk, they wait for `retry` and no call fails. */
  flush(): void {
    if (!this.isFull) this.write();
  }

  /** Tries again to write entries after the disk was full. Separate from `flush`, so that not each call tries it. */
  retry(): void {
    if (this.isFull) this.write();
  }

  private write(): void {
    if (this.pending.length === 0) return;
    let done = 0;
    try {
      for (; done < this.pending.length; done += pendingMax) this.journal.appendAll(this.pending.slice(done, done + pendingMax));
      this.isFull = false;
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      if (!this.isFull) this.failed(error);
      this.isFull = true;
    }
    this.unsynced += this.pending.splice(0, done).length;
    if (this.unsynced >= syncEvery) {
      this.sync().catch(this.failed);
    }
    if (this.journal.size > compactFloor && this.journal.size > compactFactor * this.compactedSize) this.compact();
  }

  /** Settles when the entries are on disk. Only on a full disk some may still wait in memory, because removing files must work there. */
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
      .compactInTurns(this.state.snapshot())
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

function samePlace(one: Place, other: Place): boolean {
  return one.parent === other.parent && one.name === other.name;
}
