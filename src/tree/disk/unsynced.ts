// Brings changes of a disk tree to disk by fsync(2) of the changed directories and objects.

import { close, closeSync, fsync } from 'node:fs';
import { promisify } from 'node:util';
import { systemCode } from '../../base/errors.ts';
import type { ObjectId } from '../tree.ts';
import { diskError } from './object.ts';

const toDisk = promisify(fsync);
const closeLater = promisify(close);

/** Most objects that wait for the next sync. If more objects have changed, the whole file system is synced. */
const waitingMax = 256;

export class Unsynced {
  private waiting = new Map<ObjectId, number>();
  private everything = false;
  /** Objects have changed that have no fsync(2), such as symlinks. */
  private others = false;
  private running: Promise<void> | undefined;
  private queued: Promise<void> | undefined;
  private readonly openLatest: () => number | undefined;
  private readonly syncEverything: () => Promise<void>;

  /** `openLatest` is that of descriptors.ts. `syncEverything` syncs the whole file system (syncfs(2)). */
  constructor(openLatest: () => number | undefined, syncEverything: () => Promise<void>) {
    this.openLatest = openLatest;
    this.syncEverything = syncEverything;
  }

  /** Notes that an object has changed. `open` returns a descriptor for fsync(2); it is undefined for kinds of objects that cannot be synced alone. */
  add(id: ObjectId, open: (() => number) | undefined): void {
    if (this.waiting.has(id)) return;
    if (open === undefined) this.others = true;
    else if (this.waiting.size >= waitingMax) this.everything = true;
    else this.waiting.set(id, open());
  }

  /** Drops a changed object that was removed. */
  forget(id: ObjectId): void {
    const fd = this.waiting.get(id);
    if (fd === undefined) return;
    this.waiting.delete(id);
    closeSync(fd);
  }

  /** Settles when all changes made before the call are on disk. Calls that come while a sync runs share the next one. */
  stable(): Promise<void> {
    if (this.waiting.size === 0 && !this.everything && !this.others) return this.running ?? Promise.resolve();
    if (this.running === undefined) return this.start();
    this.queued ??= this.running.then(
      () => this.start(),
      () => this.start(),
    );
    return this.queued;
  }

  private start(): Promise<void> {
    this.queued = undefined;
    this.running = this.run().finally(() => {
      this.running = undefined;
    });
    return this.running;
  }

  private async run(): Promise<void> {
    const latest = this.others && !this.everything ? this.openLatest() : undefined;
    const { waiting } = this;
    const everything = this.everything || (this.others && latest === undefined);
    this.waiting = new Map();
    this.everything = false;
    this.others = false;
    const results = await Promise.allSettled([
      ...[...waiting].map(([id, fd]) => this.sync(id, fd)),
      ...(latest === undefined ? [] : [toDisk(latest).finally(() => closeLater(latest))]),
      ...(everything ? [this.syncEverything()] : []),
    ]);
    for (const result of results) if (result.status === 'rejected') throw diskError(result.reason);
  }

  /** Syncs an object. If that fails, it waits for the next sync: a client that repeats its CREATE finds the name, and changes nothing. */
  private async sync(id: ObjectId, fd: number): Promise<void> {
    try {
      await toDisk(fd);
    } catch (error) {
      if (!this.waiting.has(id) && systemCode(error) !== 'EINVAL') this.waiting.set(id, fd); // EINVAL: this object can never be synced
      throw error;
    } finally {
      if (this.waiting.get(id) !== fd) await closeLater(fd);
    }
  }
}
