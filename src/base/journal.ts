// Keeps state across crashes, in an append-only file of JSON lines that is synced and compacted.

import { close, closeSync, fdatasync, fstatSync, fsync, fsyncSync, ftruncateSync, open, openSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { FarmError, sentence } from './errors.ts';
import { type Damaged, lineOf, linesOf, parse, replayAll, type Successor, slices, write, writeAll, writeLater } from './journal-lines.ts';
import { readPieces } from './journal-pieces.ts';
import { giveToOwner } from './owner.ts';
import { atOnce, inTurns, type Steps } from './steps.ts';

const dataToDisk = promisify(fdatasync);
const toDisk = promisify(fsync);
const openLater = promisify(open);
const closeLater = promisify(close);

/**
 * A file of entries. Each `append` is one write(2): after a crash, all lines up to some line are there; a torn last line is cut off at the next opening.
 * `append` returns at once; `stable()` settles when everything that was appended before the call is on disk. After a failed sync, `stable()` fails until the
 * file is replaced (`compact`).
 */
export class Journal<Entry> {
  private readonly path: string;
  private fd: number;
  /** Bytes in the file. */
  size: number;
  private dirty = false;
  private syncing: Promise<void> | undefined;
  private queued: Promise<void> | undefined;
  private closed = false;
  /** True after a failed sync: the kernel may have thrown the bytes away, and a second fdatasync(2) would not say so. Only a new file has them again. */
  private lost = false;
  private compacting: Promise<boolean> | undefined;
  private successor: Successor | undefined;
  /** Settles when the successor has taken over. While it is set, everything that is promised has to be on disk in the successor. */
  private takeover: Promise<void> | undefined;
  /** True if a crash may still undo the name of the file: it is new, or was renamed, perhaps by an earlier process. */
  private isRenamed = true;

  private constructor(path: string, fd: number, size: number) {
    this.path = path;
    this.fd = fd;
    this.size = size;
  }

  /**
   * Opens or creates the file and gives every whole entry to `replay`, oldest first. Throws `journal.damaged`, unless `damaged` takes the errors: then the
   * damaged lines are left out, also those for which `replay` throws `journal.damaged`.
   */
  static open<Entry>(path: string, replay: (entry: Entry) => void, damaged?: Damaged): Journal<Entry> {
    return atOnce(Journal.opening(path, replay, damaged));
  }

  /** Does the work of `open` in steps. */
  static *opening<Entry>(path: string, replay: (entry: Entry) => void, damaged?: Damaged): Steps<Journal<Entry>> {
    let whole = 0;
    for (const { text, line } of readPieces(path)) {
      replayAll(parse<Entry>(path, text, line, damaged), replay, damaged);
      whole += text.length;
      yield;
    }
    const fd = openFile(path);
    if (whole < fstatSync(fd).size) ftruncateSync(fd, whole);
    return new Journal<Entry>(path, fd, whole);
  }

  /** Returns false if somebody has removed or replaced the file. */
  isInPlace(): boolean {
    return statSync(this.path, { throwIfNoEntry: false })?.ino === fstatSync(this.fd).ino;
  }

  /** True if a sync has failed. Nothing can be promised until the owner has replaced the file from its memory. */
  get isLost(): boolean {
    return this.lost;
  }

  append(entry: Entry): void {
    this.appendAll([entry]);
  }

  /** Appends all entries in one write(2). If this throws, none of them is in the file; the file that `compactInTurns` is writing has them. */
  appendAll(entries: readonly Entry[]): void {
    const lines = entries.map(lineOf).join('');
    this.successor?.later.push(lines);
    const bytes = Buffer.from(lines);
    try {
      writeAll(this.fd, bytes);
    } catch (error) {
      ftruncateSync(this.fd, this.size); // a disk that fills up takes part of a line, and the next one would be joined to it
      throw error;
    }
    this.size += bytes.length;
    this.dirty = true;
  }

  /** Settles when everything appended so far is on disk. Calls that come while a sync runs share the next one. */
  stable(): Promise<void> {
    const { takeover } = this;
    if (takeover !== undefined) return takeover.then(() => this.stable());
    if (this.lost && this.syncing === undefined)
      return Promise.reject(new FarmError('journal.sync', `${this.path} has lost lines that could not be written to disk`, 'check the disk'));
    if (!this.dirty && this.syncing === undefined) return Promise.resolve();
    if (this.syncing === undefined) return this.sync();
    this.queued ??= this.syncing.then(
      () => this.sync(),
      () => this.sync(),
    );
    return this.queued;
  }

  private sync(): Promise<void> {
    this.queued = undefined;
    if (this.closed) return Promise.resolve();
    if (this.lost) return this.stable();
    this.dirty = false;
    this.syncing = this.syncNow(this.isRenamed);
    return this.syncing;
  }

  private async syncNow(isRenamed: boolean): Promise<void> {
    const { fd } = this;
    try {
      await dataToDisk(fd);
      if (isRenamed) {
        if (this.isInPlace()) await directoryToDisk(dirname(this.path));
        if (fd === this.fd) this.isRenamed = false;
      }
    } catch (error) {
      this.dirty = true; // bytes that were not synced are not on disk, whoever asks next
      if (fd === this.fd) this.lost = true;
      throw new FarmError('journal.sync', `${this.path} could not be written to disk: ${sentence(error)}`, 'check the disk', error);
    } finally {
      this.syncing = undefined;
    }
  }

  /**
   * Replaces the whole file by `entries`: writes a new file, syncs it, and renames it over the old one. Waits for the disk. If this throws, the old file
   * stays; or the new one is used already, and `stable` syncs its name. Ends a `compactInTurns` that is under way.
   */
  compact(entries: Iterable<Entry>): void {
    this.stopCompacting();
    const beside = `${this.path}.new`;
    rmSync(beside, { force: true });
    const fd = openFile(beside);
    const successor: Successor = { fd, size: 0, later: [] };
    try {
      for (const slice of slices(linesOf(entries))) write(successor, slice);
      fsyncSync(fd);
      renameSync(beside, this.path);
    } catch (error) {
      closeSync(fd);
      rmSync(beside, { force: true });
      throw error;
    }
    this.goOnWith(fd, successor.size); // the old file has no name any more, and entries that were appended to it would be lost
    try {
      syncDirectory(dirname(this.path));
    } catch (error) {
      this.dirty = true;
      this.isRenamed = true;
      throw error;
    }
  }

  private goOnWith(fd: number, size: number): void {
    const old = this.fd;
    this.fd = fd;
    this.size = size;
    this.lost = false;
    const release = () => close(old, () => {}); // an error does not matter, because the bytes of the old file are not needed any more
    if (this.syncing === undefined) release();
    else void this.syncing.then(release, release);
  }

  /**
   * Does the work of `compact` in slices, between which other work of this process gets its turn; only calls of `stable` at the very end wait for the disk.
   * `entries` are taken one by one while the journal goes on: everything that is appended meanwhile follows them, also if the entries include it already. If
   * this rejects, or returns false because `stopCompacting` ended it, the old file stays.
   */
  compactInTurns(entries: Iterable<Entry>): Promise<boolean> {
    this.compacting ??= this.replace(entries).finally(() => {
      this.compacting = undefined;
    });
    return this.compacting;
  }

  /** Ends a `compactInTurns` that is under way. Its file has also the entries for which `append` threw. */
  stopCompacting(): void {
    if (this.successor === undefined) return;
    this.successor = undefined;
    rmSync(`${this.path}.new`, { force: true });
  }

  private async replace(entries: Iterable<Entry>): Promise<boolean> {
    const beside = `${this.path}.new`;
    rmSync(beside, { force: true });
    const successor: Successor = { fd: openFile(beside), size: 0, later: [] };
    this.successor = successor;
    let begin: () => void = () => {};
    const turn = async (wait: Promise<unknown>) => {
      await wait;
      if (this.successor !== successor) throw new Error(`${beside} is not needed any more`);
    };
    const writeInTurns = (lines: Iterable<string>) => turn(inTurns(this.writing(successor, lines)));
    try {
      await writeInTurns(linesOf(entries));
      await writeInTurns(successor.later.splice(0));
      await writeInTurns(successor.later.splice(0)); // each round leaves fewer lines for the last one, which has to be one turn
      await turn(toDisk(successor.fd)); // most of the bytes, while nobody waits yet
      this.takeover = new Promise((resolve) => {
        begin = resolve;
      });
      writeLater(successor);
      await turn(toDisk(successor.fd)); // everything that was promised by the old file
      writeLater(successor);
      renameSync(beside, this.path);
      this.goOnWith(successor.fd, successor.size);
      this.dirty = true;
      this.isRenamed = true;
      return true;
    } catch (error) {
      closeSync(successor.fd);
      if (this.successor !== successor) return false; // stopped, and another file may have the name already
      rmSync(beside, { force: true });
      throw error;
    } finally {
      this.successor = undefined;
      this.takeover = undefined;
      begin();
    }
  }

  private *writing(successor: Successor, lines: Iterable<string>): Steps {
    for (const slice of slices(lines)) {
      if (this.successor !== successor) return;
      write(successor, slice);
      yield;
    }
  }

  async close(): Promise<void> {
    if (this.closed) return;
    await this.compacting?.catch(() => {}); // the caller of `compactInTurns` gets the error
    try {
      await this.stable();
    } catch (error) {
      // Lines whose sync has failed can still be read. The next process would append after them, behind a hole on the disk.
      if (this.isInPlace()) this.compact(readJournal<Entry>(this.path));
      throw error;
    } finally {
      this.closed = true;
      closeSync(this.fd);
    }
  }
}

/** Opens a file for appending. It belongs to the owner of its directory, also if root is the first to write. */
function openFile(path: string): number {
  const fd = openSync(path, 'a', 0o600);
  giveToOwner(path, dirname(path));
  return fd;
}

/** Gives every whole entry of a journal that another process may be writing to `replay`, and leaves out the damaged lines. */
export function replayUndamaged<Entry>(path: string, replay: (entry: Entry) => void, damaged: Damaged): void {
  for (const { text, line } of readPieces(path)) replayAll(parse<Entry>(path, text, line, damaged), replay, damaged);
}

/** Reads every whole entry of a journal that another process may be writing; none if there is no such file. */
export function* readJournal<Entry>(path: string): Iterable<Entry> {
  for (const { text, line } of readPieces(path)) yield* parse<Entry>(path, text, line);
}

/** Makes a rename or a new name in the directory `path` durable. */
export function syncDirectory(path: string): void {
  const fd = openSync(path, 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Like `syncDirectory`, without keeping this process waiting. */
export async function directoryToDisk(path: string): Promise<void> {
  const fd = await openLater(path, 'r');
  try {
    await toDisk(fd);
  } finally {
    await closeLater(fd);
  }
}
