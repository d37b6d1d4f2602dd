// Keeps state across crashes, in an append-only file of JSON lines that is synced and compacted.

import {
  close,
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  fdatasyncAsync,
  fsyncAsync,
  ftruncateAsync,
  openAsync,
  preloadFile,
  withOpenFile,
  writeFullyAsync,
} from '../disk/async-fs.ts';
import { SharedRun } from '../disk/shared-run.ts';
import { hasWriteFailures } from '../disk/write-failures.ts';
import { errorMessage, FarmError, withPath } from '../errors.ts';
import { openDescriptor } from '../files/descriptor.ts';
import { chownToDirectoryOwner, chownToDirectoryOwnerAsync } from '../files/owner.ts';
import { SerialQueue } from '../serial-queue.ts';
import { onDisk, preloading, runCooperatively, runToCompletion, type Steps } from '../steps.ts';
import { readJournalChunks } from './chunks.ts';
import {
  type DamageHandler,
  encodeEntries,
  encodeEntry,
  parse,
  type ReplacementFile,
  replayAll,
  slices,
  withinLimit,
  write,
  writeAll,
  writeAsync,
  writePending,
} from './lines.ts';
import { isPrefilled, Prefill } from './prefill.ts';
import { findTail, Indentation, indented, renewTail, rewriteTail, type Tail, warnOfHole } from './tail.ts';

interface JournalOptions {
  /** Receives the errors of damaged lines, which are then skipped. */
  readonly damaged?: DamageHandler | undefined;
  /** `appendAsync` keeps zeros behind the lines, for quicker syncs. The size of the file is then not theirs. */
  readonly prefills?: boolean;
}

/**
 * Each `append` is one write(2), so a crash leaves a prefix of the lines; a torn tail (tail.ts) is cut off on open.
 * `append` does not sync: `stable()` resolves when all earlier entries are on disk. After a failed sync, `stable()`
 * rejects until `compact` replaces the file.
 */
export class Journal<Entry> {
  private readonly path: string;
  private fd: number;
  private knownDevice: bigint | undefined;
  /** The bytes of the lines in the file. */
  size: number;
  private prefill: Prefill | undefined;
  private dirty = false;
  /** Syncs run one at a time, since a failure is reported to only one of two concurrent ones. */
  private readonly syncs = new SharedRun(() => this.sync());
  private indentation: Indentation;
  /** An earlier process's lines that this one has not synced yet. */
  private inherited: Tail | undefined;
  /** The file's cached pages may be from a failed write of an earlier process. */
  private hasOldPages = true;
  /** A failed append may have left part of a line, which would corrupt the next one. */
  private isTorn = false;
  private closed = false;
  /** Keeps a compaction from switching files under `appendAsync`. */
  private readonly appends = new SerialQueue();
  /**
   * Set after a failed sync. The kernel may have dropped the dirty pages, which a second fdatasync(2) would not report,
   * so the file must be rewritten.
   */
  private lost = false;
  private compacting: Promise<boolean> | undefined;
  private successor: ReplacementFile | undefined;
  /** Resolves when the replacement file is in use. While set, `stable()` must wait and sync that file. */
  private takeover: Promise<void> | undefined;
  /** The directory entry may not be durable yet: the file was created or renamed, possibly by an earlier process. */
  private needsDirectorySync = true;

  private constructor(path: string, fd: number, size: number, prefill: Prefill | undefined) {
    this.prefill = prefill;
    this.path = path;
    this.fd = fd;
    this.size = size;
    this.indentation = new Indentation(size);
    if (size > 0) this.inherited = findTail(fd);
  }

  /**
   * Opens or creates the file and replays its entries, oldest first. Throws `journal.damaged` unless a `damaged`
   * handler is given; then damaged lines are skipped, including those `replay` rejects with that code.
   */
  static open<Entry>(path: string, replay: (entry: Entry) => void, damaged?: DamageHandler): Journal<Entry> {
    return runToCompletion(Journal.opening(path, replay, { damaged }));
  }

  /** Incremental version of `open`. */
  static *opening<Entry>(
    path: string,
    replay: (entry: Entry) => void,
    { damaged, prefills = false }: JournalOptions = {},
  ): Steps<Journal<Entry>> {
    yield* preloading(() => preloadFile(path));
    let intactBytes = 0;
    const skip = damaged && withinLimit(path, damaged);
    for (const { text, line } of readJournalChunks(path, damaged !== undefined)) {
      replayAll(parse<Entry>(path, text, line, skip), replay, skip);
      intactBytes += text.length;
      yield;
    }
    const fd = yield* onDisk(
      () => openFile(path, prefills),
      () => openFileAsync(path, prefills),
    );
    if (intactBytes < fstatSync(fd).size && !(prefills && isPrefilled(fd, intactBytes))) {
      warnOfHole(path, fd, intactBytes);
      ftruncateSync(fd, intactBytes);
      // After another power cut, new lines must not be followed by the rest of the old ones.
      yield* onDisk(
        () => fsyncSync(fd),
        () => fsyncAsync(fd),
      );
    }
    return new Journal<Entry>(
      path,
      fd,
      intactBytes,
      prefills ? new Prefill(intactBytes, fstatSync(fd).size) : undefined,
    );
  }

  /** Returns false if the file was removed or replaced. */
  isInPlace(): boolean {
    return statSync(this.path, { throwIfNoEntry: false })?.ino === fstatSync(this.fd).ino;
  }

  /** The file system of the file. A compaction changes it if a disk was mounted over the path. */
  get device(): bigint {
    this.knownDevice ??= fstatSync(this.fd, { bigint: true }).dev;
    return this.knownDevice;
  }

  /** True after a failed sync. Nothing is durable until the owner rewrites the file from memory. */
  get isLost(): boolean {
    return this.lost;
  }

  append(entry: Entry): void {
    this.appendAll([entry]);
  }

  /**
   * Appends all entries in one write(2). On error none is in the file, but a running `compactIncrementally` still
   * includes them.
   */
  appendAll(entries: readonly Entry[]): void {
    const lines = indented(entries.map(encodeEntry));
    this.successor?.later.push(lines);
    const bytes = this.indentation.at(this.size, lines);
    try {
      if (this.needsNewPages()) runToCompletion(this.renewPages());
      if (this.isTorn) ftruncateSync(this.fd, this.size);
      writeAll(this.fd, bytes, this.size);
      this.isTorn = false;
    } catch (error) {
      this.isTorn = true;
      ftruncateSync(this.fd, this.size);
      throw withPath(error, this.path);
    }
    this.size += bytes.length;
    this.dirty = true;
  }

  /**
   * Like `appendAll`, without blocking; returns the number of bytes. On error no file has the entries. Until it
   * settles, the caller must not use `append`, `appendAll` or `compact`.
   */
  appendAsync(entries: readonly Entry[]): Promise<number> {
    const lines = indented(entries.map(encodeEntry));
    return this.appends.run(async () => {
      if (this.closed) throw new Error(`${this.path} is closed`);
      const bytes = this.indentation.at(this.size, lines);
      try {
        if (this.needsNewPages()) await runCooperatively(this.renewPages());
        if (this.isTorn) await ftruncateAsync(this.fd, this.size);
        await writeFullyAsync(this.fd, bytes, this.size);
        this.isTorn = false;
      } catch (error) {
        this.isTorn = true;
        await ftruncateAsync(this.fd, this.size);
        throw withPath(error, this.path);
      }
      await this.prefill?.after(this.fd, this.size + bytes.length);
      // No wait may follow: a compaction that began during it would find the entries neither here nor with the caller.
      this.successor?.later.push(lines);
      this.size += bytes.length;
      this.dirty = true;
      return bytes.length;
    });
  }

  private needsNewPages(): boolean {
    if (!this.hasOldPages) return false;
    const { dev, size } = fstatSync(this.fd, { bigint: true });
    this.hasOldPages = size > 0n && hasWriteFailures(dev);
    return this.hasOldPages;
  }

  private *renewPages(): Steps {
    yield* renewTail(this.fd, { start: this.inherited?.start ?? 0, end: this.size });
    this.hasOldPages = false;
  }

  /** Resolves when everything appended so far is on disk. Calls made during a sync share the next one. */
  stable(): Promise<void> {
    const { takeover } = this;
    if (takeover !== undefined) return takeover.then(() => this.stable());
    return this.dirty ? this.syncs.run() : (this.syncs.pending ?? Promise.resolve());
  }

  /**
   * Like `stable`, but writes nothing to a file that was only read, whose disk may be frozen. So it does not cover the
   * lines of an earlier process whose sync has failed.
   */
  async stableForReading(): Promise<void> {
    if (this.inherited?.end !== this.size) return this.stable();
    // With a descriptor of its own, this leaves a failure for `stable` to see too.
    await withOpenFile(`/proc/self/fd/${this.fd}`, 'r', fdatasyncAsync);
    if (this.isInPlace()) await syncDirectoryAsync(dirname(this.path));
  }

  private async sync(): Promise<void> {
    if (this.lost)
      throw new FarmError(
        'journal.sync',
        `${this.path} has lost lines that could not be written to disk`,
        'check that the disk is not full (df) or failing (dmesg)',
      );
    if (this.closed) return;
    const { fd, size, indentation, inherited, needsDirectorySync } = this;
    this.dirty = false;
    this.inherited = undefined;
    try {
      const coversAll = inherited === undefined || (await rewriteTail(fd, inherited));
      await fdatasyncAsync(fd);
      if (coversAll) indentation.syncedSize = size;
      else if (fd === this.fd) this.inherited = inherited;
      if (needsDirectorySync) {
        if (this.isInPlace()) await syncDirectoryAsync(dirname(this.path));
        if (fd === this.fd) this.needsDirectorySync = false;
      }
    } catch (error) {
      this.dirty = true; // later callers must not assume the data is on disk
      if (fd === this.fd) this.lost = true;
      throw new FarmError(
        'journal.sync',
        `${this.path} could not be written to disk: ${errorMessage(error)}`,
        'check that the disk is not full (df) or failing (dmesg)',
        error,
      );
    }
  }

  /**
   * Synchronously replaces the file with `entries` (write, sync, rename). On error either the old file remains, or the
   * new one is in use and `stable` syncs its directory entry. Cancels a running `compactIncrementally`.
   */
  compact(entries: Iterable<Entry>): void {
    this.stopCompacting();
    const tempPath = `${this.path}.new`;
    rmSync(tempPath, { force: true });
    const fd = openFile(tempPath, this.prefill !== undefined);
    const successor: ReplacementFile = { fd, size: 0, later: [] };
    try {
      for (const slice of slices(encodeEntries(entries))) write(successor, slice);
      fsyncSync(fd);
      renameSync(tempPath, this.path);
    } catch (error) {
      closeSync(fd);
      rmSync(tempPath, { force: true });
      throw withPath(error, this.path);
    }
    this.switchToFile(fd, successor.size); // the old file is unlinked, so appends to it would be lost
    this.indentation.syncedSize = successor.size;
    try {
      syncDirectory(dirname(this.path));
    } catch (error) {
      this.dirty = true;
      this.needsDirectorySync = true;
      throw error;
    }
  }

  private switchToFile(fd: number, size: number): void {
    const old = this.fd;
    this.fd = fd;
    this.knownDevice = undefined;
    this.size = size;
    this.lost = false;
    this.hasOldPages = false;
    this.prefill &&= new Prefill(size);
    this.indentation = new Indentation(size);
    this.inherited = undefined;
    const release = () => close(old, () => {}); // ignore errors: the old file is obsolete
    if (this.syncs.pending === undefined) release();
    else void this.syncs.pending.then(release, release);
  }

  /**
   * Like `compact`, but yields to the event loop between slices and delays `stable` only at the very end. `entries` is
   * consumed lazily; concurrent appends follow it, even if it already includes them. The old file remains on error, or
   * if `stopCompacting` cancels this (returns false).
   */
  compactIncrementally(entries: Iterable<Entry>): Promise<boolean> {
    this.compacting ??= this.replace(entries).finally(() => {
      this.compacting = undefined;
    });
    return this.compacting;
  }

  /** Cancels `compactIncrementally`, whose file also contains entries for which `append` threw. */
  stopCompacting(): void {
    if (this.successor === undefined) return;
    this.successor = undefined;
    rmSync(`${this.path}.new`, { force: true });
  }

  private async replace(entries: Iterable<Entry>): Promise<boolean> {
    const tempPath = `${this.path}.new`;
    rmSync(tempPath, { force: true });
    const successor: ReplacementFile = { fd: openFile(tempPath, this.prefill !== undefined), size: 0, later: [] };
    this.successor = successor;
    let finishTakeover: () => void = () => {};
    const requireWanted = () => {
      if (this.successor !== successor) throw new Error(`${tempPath} is not needed any more`);
    };
    const turn = (wait: Promise<unknown>) => wait.then(requireWanted);
    const writeInTurns = async (lines: Iterable<string>) => {
      for (const slice of slices(lines)) await turn(writeAsync(successor, slice));
    };
    try {
      await turn(nextTurn()); // the caller may still be changing what `entries` describes
      await writeInTurns(encodeEntries(entries));
      await writeInTurns(successor.later.splice(0));
      // Each pass leaves fewer lines for the last one, which cannot yield.
      await writeInTurns(successor.later.splice(0));
      await turn(fsyncAsync(successor.fd)); // sync the bulk before blocking `stable`
      this.takeover = new Promise((resolve) => {
        finishTakeover = resolve;
      });
      await writeInTurns(successor.later.splice(0));
      await turn(fsyncAsync(successor.fd)); // covers everything that was durable in the old file
      await this.appends.run(() => {
        requireWanted();
        writePending(successor);
        renameSync(tempPath, this.path);
        this.switchToFile(successor.fd, successor.size);
        this.successor = undefined;
        this.dirty = true;
        this.needsDirectorySync = true;
      });
      return true;
    } catch (error) {
      closeSync(successor.fd);
      if (this.successor !== successor) return false; // cancelled; the path may already be reused
      rmSync(tempPath, { force: true });
      throw error;
    } finally {
      this.successor = undefined;
      this.takeover = undefined;
      finishTakeover();
    }
  }

  async close(): Promise<void> {
    if (this.closed) return;
    await this.appends.drained();
    await this.compacting?.catch(() => {}); // reported to the caller of `compactIncrementally`
    try {
      if (this.dirty && this.syncs.pending === undefined) await this.stableForReading();
      else await this.stable();
      // A journal at rest is plain text. Zeros that an earlier process has left stay, since its disk may be frozen.
      if (this.prefill?.hasWritten === true && isPrefilled(this.fd, this.size))
        await ftruncateAsync(this.fd, this.size);
    } catch (error) {
      // Lines that failed to sync are still readable. Rewrite them, or the next process would append after a hole on
      // disk.
      if (this.isInPlace()) this.compact(readJournal<Entry>(this.path));
      throw error;
    } finally {
      this.closed = true;
      await this.appends.drained(); // a late write must not reach the next file with this descriptor
      closeSync(this.fd);
    }
  }
}

/** With O_APPEND, Linux ignores the offset of a write. */
function flagsOf(prefills: boolean): number {
  return constants.O_RDWR | constants.O_CREAT | (prefills ? 0 : constants.O_APPEND);
}

/** Opens a file for appending. It is owned by the directory's owner, even if root creates it. */
function openFile(path: string, prefills: boolean): number {
  const fd = openSync(path, flagsOf(prefills), 0o600);
  chownToDirectoryOwner(path, dirname(path));
  return fd;
}

async function openFileAsync(path: string, prefills: boolean): Promise<number> {
  const fd = await openAsync(path, flagsOf(prefills), 0o600);
  await chownToDirectoryOwnerAsync(fd, dirname(path));
  return fd;
}

/** Replays a journal that another process may be writing, skipping damaged lines. */
export function replayUndamaged<Entry>(path: string, replay: (entry: Entry) => void, damaged: DamageHandler): void {
  const skip = withinLimit(path, damaged);
  for (const { text, line } of readJournalChunks(path, true))
    replayAll(parse<Entry>(path, text, line, skip), replay, skip);
}

/** Yields the complete entries of a journal that another process may be writing. A missing file counts as empty. */
export function* readJournal<Entry>(path: string): Iterable<Entry> {
  for (const { text, line } of readJournalChunks(path)) yield* parse<Entry>(path, text, line);
}

/** Makes a rename or a new name in the directory `path` durable. */
export function syncDirectory(path: string): void {
  using file = openDescriptor(path, 'r');
  fsyncSync(file.fd);
}

export function syncDirectoryAsync(path: string): Promise<void> {
  return withOpenFile(path, 'r', fsyncAsync);
}
