// Tracks a disk tree's changed files and directories, and flushes them with fsync(2).

import { close, closeSync, fsync } from 'node:fs';
import { promisify } from 'node:util';
import { systemCode } from '../../base/errors.ts';
import type { ObjectId } from '../tree.ts';
import { diskError } from './object.ts';

const fsyncAsync = promisify(fsync);
const closeAsync = promisify(close);

/** Beyond this, the whole file system is synced. */
const maxDirtyObjects = 256;

export class DirtyObjects {
  private dirty = new Map<ObjectId, number>();
  private needsSyncfs = false;
  /** Set when objects that cannot be fsynced, such as symlinks, have changed. */
  private needsBarrier = false;
  private running: Promise<void> | undefined;
  private queued: Promise<void> | undefined;
  private readonly openSyncBarrier: () => number | undefined;
  private readonly syncEverything: () => Promise<void>;

  /** See descriptors.ts for `openSyncBarrier`. `syncEverything` performs syncfs(2). */
  constructor(openSyncBarrier: () => number | undefined, syncEverything: () => Promise<void>) {
    this.openSyncBarrier = openSyncBarrier;
    this.syncEverything = syncEverything;
  }

  /** Marks an object dirty. `open` returns a descriptor to fsync; pass undefined if the object cannot be fsynced. */
  add(id: ObjectId, open: (() => number) | undefined): void {
    if (this.dirty.has(id)) return;
    if (open === undefined) this.needsBarrier = true;
    else if (this.dirty.size >= maxDirtyObjects) this.needsSyncfs = true;
    else this.dirty.set(id, open());
  }

  /** Stops tracking a dirty object that was deleted. */
  forget(id: ObjectId): void {
    const fd = this.dirty.get(id);
    if (fd === undefined) return;
    this.dirty.delete(id);
    closeSync(fd);
  }

  /** Resolves once all earlier changes are on disk. Calls during a sync share the next one. */
  stable(): Promise<void> {
    if (this.dirty.size === 0 && !this.needsSyncfs && !this.needsBarrier) return this.running ?? Promise.resolve();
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
    const barrier = this.needsBarrier && !this.needsSyncfs ? this.openSyncBarrier() : undefined;
    const { dirty } = this;
    const needsSyncfs = this.needsSyncfs || (this.needsBarrier && barrier === undefined);
    this.dirty = new Map();
    this.needsSyncfs = false;
    this.needsBarrier = false;
    const results = await Promise.allSettled([
      ...[...dirty].map(([id, fd]) => this.sync(id, fd)),
      ...(barrier === undefined ? [] : [fsyncAsync(barrier).finally(() => closeAsync(barrier))]),
      ...(needsSyncfs ? [this.syncEverything()] : []),
    ]);
    for (const result of results) if (result.status === 'rejected') throw diskError(result.reason);
  }

  /** On failure the object stays dirty, since a retransmitted CREATE finds the name and would not mark it again. */
  private async sync(id: ObjectId, fd: number): Promise<void> {
    try {
      await fsyncAsync(fd);
    } catch (error) {
      // EINVAL: this object can never be synced.
      if (!this.dirty.has(id) && systemCode(error) !== 'EINVAL') this.dirty.set(id, fd);
      throw error;
    } finally {
      if (this.dirty.get(id) !== fd) await closeAsync(fd);
    }
  }
}
