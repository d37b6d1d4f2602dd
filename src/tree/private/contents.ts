// Stores the bytes of files that a node has written. Each content is a file in one directory, named by its number.

import { closeSync, existsSync, fstatSync, fsync, fsyncSync, ftruncateSync, opendirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { systemCode } from '../../base/errors.ts';
import { directoryToDisk } from '../../base/journal.ts';
import { giveToOwner, makeOwnedDirectory } from '../../base/owner.ts';
import { atOnce, forEach, type Steps } from '../../base/steps.ts';
import type { Content } from '../base.ts';
import { NumberMap } from '../large-maps.ts';
import { ioError, OpenFiles, readFully, writeFully } from '../open-files.ts';
import { fromNanoseconds } from '../timestamp.ts';
import type { Timestamp } from '../tree.ts';
import { copyContent, sectorBytes } from './sparse-copy.ts';

const toDisk = promisify(fsync);

/** Size, bytes on disk and time of a content, from its inode. */
export interface Found {
  readonly size: number;
  readonly allocated: number;
  readonly mtime: Timestamp;
}

export class Contents {
  private readonly directory: string;
  private readonly files: OpenFiles;
  /** Contents that may not be on disk yet: written since the last sync, or by an earlier process. */
  private readonly unsynced = new NumberMap<true>();
  /** Contents that must be on disk before the journal is: they were copied or truncated, and the journal already says so. A subset of `unsynced`. */
  private readonly promised = new Set<number>();
  /** Promised contents whose sync is running. */
  private readonly syncingPromised = new Set<number>();
  /** Files were added or renamed, perhaps by an earlier process, and the directory is not on disk yet. */
  private namesUnsynced = true;
  /** The last sync of the directory that was begun. */
  private syncingNames: Promise<void> = Promise.resolve();
  private isClosed = false;
  private readonly syncing = new Map<number, { readonly running: Promise<void>; queued: Promise<void> | undefined }>();

  /** `reader` creates nothing and may call only `found`. `files` may be shared with other private trees. */
  constructor(directory: string, as: 'owner' | 'reader' = 'owner', files = new OpenFiles()) {
    this.directory = directory;
    this.files = files;
    if (as === 'owner') makeOwnedDirectory(directory, 0o700);
  }

  private path(content: number): string {
    return `${this.directory}/${content.toString(16)}`;
  }

  private open(content: number): number {
    const path = this.path(content);
    try {
      return this.files.get(path, path, 'r+');
    } catch (error) {
      if (systemCode(error) !== 'ENOENT') throw ioError(error);
    }
    this.namesUnsynced = true;
    try {
      const fd = this.files.get(path, path, 'w+');
      giveToOwner(path, this.directory);
      return fd;
    } catch (error) {
      throw ioError(error);
    }
  }

  /** Reads from a content. One that was never written has no file yet and is empty. */
  read(content: number, target: Buffer, offset: number): number {
    const path = this.path(content);
    try {
      return readFully(this.files.get(path, path, 'r+'), target, offset);
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return 0;
      throw ioError(error);
    }
  }

  /** Writes all of `bytes`. If it throws, the content has at most its former `size`. */
  write(content: number, bytes: Buffer, offset: number, size: number): void {
    const fd = this.open(content);
    this.unsynced.set(content, true);
    try {
      writeFully(fd, bytes, offset);
    } catch (error) {
      // Bytes that were written before the disk was full must not appear when the file grows again.
      if (offset + bytes.length > size) ftruncateSync(fd, size);
      throw ioError(error);
    }
  }

  resize(content: number, size: number): void {
    const fd = this.open(content);
    this.unsynced.set(content, true);
    this.promised.add(content);
    try {
      ftruncateSync(fd, size);
    } catch (error) {
      throw ioError(error);
    }
  }

  /** Returns the bytes of a content on disk, without holes. */
  allocated(content: number): number {
    return fstatSync(this.open(content)).blocks * sectorBytes;
  }

  /**
   * Creates a content from the first `size` bytes of `source`. It has its name only when all bytes are on disk, so after a power failure it exists completely
   * or not at all. Holes stay holes. Waits for the disk; `copy` does not.
   */
  adopt(content: number, source: Content, size: number): void {
    const beside = this.beside(content);
    try {
      syncAndClose(atOnce(copyContent(beside, source, size)));
      this.begin(content, beside);
    } catch (error) {
      rmSync(beside, { force: true });
      throw ioError(error);
    }
  }

  /** Does the work of `adopt` while other work of this process goes on. Returns false if the contents were closed meanwhile. */
  async copy(content: number, source: Content, size: number): Promise<boolean> {
    const beside = this.beside(content);
    try {
      const steps = copyContent(beside, source, size);
      let step = steps.next();
      for (; step.done !== true; step = steps.next()) await nextTurn();
      const fd = step.value;
      await toDisk(fd).finally(() => closeSync(fd));
      if (!this.isClosed) this.begin(content, beside);
    } catch (error) {
      if (this.isClosed) return false;
      rmSync(beside, { force: true });
      throw ioError(error);
    }
    return !this.isClosed;
  }

  /** Returns a content as a source of copies. One that was never written has no file yet and is empty. */
  source(content: number): Content {
    const path = this.path(content);
    return existsSync(path) ? { kind: 'file', path: Buffer.from(path) } : { kind: 'bytes', bytes: Buffer.alloc(0) };
  }

  private beside(content: number): string {
    return `${this.path(content)}.new`;
  }

  private begin(content: number, beside: string): void {
    giveToOwner(beside, this.directory);
    renameSync(beside, this.path(content));
    this.unsynced.set(content, true);
    this.promised.add(content);
    this.namesUnsynced = true;
  }

  /** Closes a content that is not used any more and need not be synced. Its file stays until `remove`. */
  forget(content: number): void {
    this.files.forget(this.path(content));
    this.unsynced.delete(content);
    this.promised.delete(content);
  }

  remove(content: number): void {
    this.forget(content);
    rmSync(this.path(content), { force: true });
  }

  /** Removes contents until they are closed. The next opening finds the rest. */
  *removing(contents: readonly number[]): Steps {
    for (const content of contents) {
      if (this.isClosed) return;
      this.remove(content);
      yield;
    }
  }

  /**
   * Settles when all bytes written to a content so far are on disk, and the name of its file. Rejects with IO also if the sync of another call failed: the
   * kernel reports a failure only once, and the bytes are lost (fsync(2)).
   */
  sync(content: number): Promise<void> {
    const known = this.syncing.get(content);
    if (known !== undefined) {
      // The running sync may have begun before the last write, so another one follows. If the first fails, the bytes of this call may be lost too.
      known.queued ??= known.running.then(() => this.sync(content));
      return known.queued;
    }
    if (!this.unsynced.has(content)) return Promise.resolve();
    const running = this.syncNow(content).finally(() => this.syncing.delete(content));
    this.syncing.set(content, { running, queued: undefined });
    return running;
  }

  private async syncNow(content: number): Promise<void> {
    const fd = this.open(content);
    const isPromised = this.promised.delete(content);
    if (isPromised) this.syncingPromised.add(content);
    this.unsynced.delete(content);
    try {
      await this.files.using(fd, toDisk);
      this.files.check(this.path(content));
      await this.syncNames();
    } catch (error) {
      this.unsynced.set(content, true);
      if (isPromised) this.promised.add(content);
      throw ioError(error);
    } finally {
      this.syncingPromised.delete(content);
    }
  }

  /** Settles when the names of all files are on disk. Calls that come while the directory is synced get the result of that sync, too. */
  private syncNames(): Promise<void> {
    if (this.namesUnsynced) {
      this.namesUnsynced = false;
      this.syncingNames = directoryToDisk(this.directory).catch((error: unknown) => {
        this.namesUnsynced = true;
        throw error;
      });
    }
    return this.syncingNames;
  }

  /** Settles when all contents that must be on disk before the journal are there. */
  async syncPromised(): Promise<void> {
    if (this.promised.size + this.syncingPromised.size === 0) return;
    await Promise.all([...new Set([...this.promised, ...this.syncingPromised])].map((content) => this.sync(content)));
  }

  /** Makes the next `sync` ask the disk, because an earlier process may have written the content. */
  doubt(content: number): void {
    this.unsynced.set(content, true);
  }

  /** Removes half copies when the store is opened, and gives the number of each content to `found`. */
  tidy(found: (content: number) => void): Steps {
    return forEach(filesIn(this.directory), (file) => {
      if (/^[0-9a-f]{1,13}$/.test(file)) found(Number.parseInt(file, 16));
      else rmSync(join(this.directory, file), { force: true });
    });
  }

  /** Reads size, bytes on disk and time of a content; undefined if it has no file. */
  found(content: number): Found | undefined {
    try {
      const stat = statSync(this.path(content), { bigint: true, throwIfNoEntry: false });
      return stat && { size: Number(stat.size), mtime: fromNanoseconds(stat.mtimeNs), allocated: Number(stat.blocks) * sectorBytes };
    } catch (error) {
      throw ioError(error);
    }
  }

  /** Closes all files. Another program may use the directory from now on. */
  close(): void {
    this.isClosed = true;
    this.files.close(`${this.directory}/`);
  }
}

function syncAndClose(fd: number): void {
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Yields the names in a directory of contents one by one, because there can be millions. */
export function* filesIn(path: string): Iterable<string> {
  const directory = opendirSync(path, { bufferSize: 256 });
  try {
    for (let entry = directory.readSync(); entry !== null; entry = directory.readSync()) yield entry.name;
  } finally {
    directory.closeSync();
  }
}
