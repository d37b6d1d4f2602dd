// Persists a node's changes: metadata in a journal, and file data in content files.
//
//   state/private/n1/journal     JSON lines; each is a list of changes (changes.ts) that apply together
//   state/private/n1/content/    a file for the data of each file that the node has written, named by a number
//
// All metadata is in memory, in a `PrivateState`. Opening the store replays the journal into it, corrects it from the
// content files (recovery.ts), and adapts it to the base that the node runs (adapt.ts). layered-tree.ts decides what an
// operation changes; this class makes those changes atomic and durable.
//
// A change passes three stages:
// 1. `exclusively` runs it after the earlier changes. Readers do not queue, and see the old state meanwhile.
// 2. `commit` appends one line to the journal, and only then applies it to the state. If the append fails, nothing has
//    changed. The line now survives the end of the process, but not a power cut.
// 3. `stable` or `sync` brings it to the disk. Calls that wait together share one sync of the journal.
//
// The order within `stable` keeps the journal from referring to data that a power cut has lost:
//
//   sync the contents that were copied or truncated  ->  sync the journal  ->  delete the contents that are unused
//
// Writes to a file's data are not journaled. Instead, `writing` records once that the file is being written, and after
// a crash such a file takes its size and times from its content file. A later commit journals those values in a batch.
//
// Some changes cannot be expressed as a line: a new image version, or a revert. They are made on a copy of the state,
// which then takes its place. The journal is `behind` until it has been rewritten from memory (state-journal.ts). On a
// full disk it stays behind, and the node can still read.
//
// While a backup runs, `hold` freezes the content files: a write goes to a new copy, and no file is deleted.
//
// src/vfs/private/README.md gives the reasons for this design.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { DiskQueue } from '../../base/disk/disk-queue.ts';
import { SharedRun } from '../../base/disk/shared-run.ts';
import { makeOwnedDirectory, makeOwnedDirectoryAsync } from '../../base/files/owner.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { forEach, onDisk, runCooperatively, type Steps } from '../../base/steps.ts';
import { type Base, type Content, isSameBaseObject, lastPrivateNumber } from '../base.ts';
import { NumberMap } from '../large-maps.ts';
import type { SeriesStart } from '../number-series.ts';
import { allDone, ioError, type OpenFiles } from '../open-files.ts';
import type { TagClient } from '../tags/tags.ts';
import type { ObjectId } from '../tree.ts';
import { type Adapted, adaptServed, adaptStored, type ImageHistory, noHistory } from './adapt.ts';
import { type Change, journalFormat } from './changes.ts';
import { Contents, reopenedTree } from './contents.ts';
import { copierInto } from './keeping/copier.ts';
import { type Copier, isMovedDirectory } from './keeping/detach.ts';
import { hidesBase, withOrigins } from './origins.ts';
import type { PrivateNames } from './private-names.ts';
import { PrivateState, roundUpToBlocks, type Usage } from './private-state.ts';
import { withPath } from './rebase.ts';
import { allocatedIfSparse, Recovery } from './recovery.ts';
import type { Root } from './root.ts';
import type { PrivateObject } from './rows.ts';
import type { SillyRenames } from './silly-renames.ts';
import { writtenBatchSize, writtenFiles } from './snapshot.ts';
import { StateJournal } from './state-journal.ts';
import { UnusedContents } from './unused-contents.ts';

export class PrivateStore {
  private currentBase: Base;
  /** Random; distinguishes this store from an earlier, wiped one of the same node. */
  readonly epoch: number;
  private readonly client: TagClient;
  private readonly journal: StateJournal;
  private readonly contents: Contents;
  private readonly recovery: Recovery;
  private readonly changes = new SerialQueue();
  /** Copy-ups run beside the changes, since they can take long. */
  private readonly copies = new SerialQueue();
  private readonly journalSync = new SharedRun(() => this.contents.job('sync', () => this.journal.stable()));
  private isClosed = false;
  readonly unused = new UnusedContents();
  /** This session's series start. Journaled with the first change, so that reading writes nothing. */
  private unrecordedSeries: SeriesStart | undefined;

  private constructor(base: Base, client: TagClient, journal: StateJournal, contents: Contents) {
    this.currentBase = base;
    this.client = client;
    this.journal = journal;
    this.contents = contents;
    this.recovery = new Recovery(contents);
    const { start } = this.state;
    this.epoch = start?.epoch ?? randomBytes(4).readUInt32BE(0);
    if (start === undefined) {
      this.state.start = { version: base.version, epoch: this.epoch, format: journalFormat };
      journal.record([{ start: { ...this.state.start, next: this.state.ids.unused } }]);
    } else this.unrecordedSeries = this.state.series.begin(this.state.ids.unused);
  }

  /**
   * Opens the store over `base`. Changes made over another image version are rebased by path; `catchUp` persists the
   * result. `files` is a descriptor cache shared between stores.
   */
  static *opening(
    directory: string,
    base: Base,
    client: TagClient,
    files?: OpenFiles,
    history: ImageHistory = noHistory,
  ): Steps<PrivateStore> {
    const path = join(directory, 'content');
    yield* onDisk(
      () => makeOwnedDirectory(path, 0o700),
      () => makeOwnedDirectoryAsync(path, 0o700),
    );
    const contents = new Contents(path, files, { client: client.address, uid: 0 });
    const store = new PrivateStore(
      base,
      client,
      yield* StateJournal.opening(join(directory, 'journal'), new PrivateState()),
      contents,
    );
    try {
      yield* store.recovery.begin(store.state, store.unused);
      yield* store.adopt(yield* adaptStored(store.root, history, store.copier));
      return store;
    } catch (error) {
      void Promise.allSettled([store.abandon()]); // only releases the descriptor; the caller gets the original error
      throw error;
    }
  }

  private get state(): PrivateState {
    return this.journal.state;
  }

  /** The layers as they are now. They may be read in steps only within `exclusively`. */
  get root(): Root {
    return { state: this.state, base: this.currentBase, client: this.client, contents: this.contents.directory };
  }

  get queue(): DiskQueue {
    return this.contents.disk;
  }

  /** Runs a change after the earlier ones, as a job of the disk. Readers see it when it commits. */
  exclusively<Result>(change: () => Promise<Result>): Promise<Result> {
    return this.enqueue(this.changes, change);
  }

  /** Runs a job that only copies contents. */
  copying<Result>(copy: () => Promise<Result>): Promise<Result> {
    return this.enqueue(this.copies, copy);
  }

  private enqueue<Result>(queue: SerialQueue, job: () => Promise<Result>): Promise<Result> {
    return this.isClosed ? Promise.reject(reopenedTree()) : queue.run(() => this.contents.job('change', job));
  }

  /** Freezes all content files until `unused.release`, for a consistent backup. */
  hold(): void {
    this.unused.hold(this.state.nextContent);
  }

  get base(): Base {
    return this.currentBase;
  }

  /** Switches to the same image version with different overlays, within `exclusively`. `catchUp` persists that. */
  *replacingBase(base: Base): Steps {
    const { root, base: earlier } = this;
    const isSameObject = (id: ObjectId) => isSameBaseObject(earlier.object(id), base.object(id));
    let isSame = true;
    yield* forEach(this.state.paths.keys(), (id) => {
      isSame &&= isSameObject(id) && isSameObject(base.object(id)?.parent ?? id) && !isMovedDirectory(root, id);
    });
    if (!isSame) yield* this.adopt(yield* adaptServed({ ...root, base }, earlier, this.copier), base);
    this.currentBase = base;
  }

  private get copier(): Copier {
    const target = {
      copy: (source: Content, size: number) => this.copy(source, size),
      dispose: (content: number) => this.dispose(content),
      sync: () => this.contents.syncPromised(),
    };
    return copierInto(target, this.client.host);
  }

  /** On a full disk the result stays in memory only, so nodes can keep reading. */
  private *adopt({ state, isRewritten, corrections }: Adapted, base = this.currentBase): Steps {
    const unused: (number | undefined)[] = [];
    yield* forEach(corrections, (change) => {
      if (!isRewritten) this.journal.record([change]);
      unused.push(state.apply(change));
    });
    if (isRewritten) this.serve(state);
    this.currentBase = base;
    yield* forEach(unused, (content) => this.release(content));
  }

  /**
   * Switches to a changed copy of the state, within `exclusively`. The journal is replaced by a rename, so a crash leaves
   * one of the two. `save` persists the result.
   */
  async replaceState(state: PrivateState): Promise<void> {
    const old = this.state;
    await this.contents.syncPromised();
    const kept = new NumberMap<true>();
    await runCooperatively(forEach(state.objects.contents(), (content) => kept.set(content, true)));
    this.serve(state);
    await runCooperatively(forEach(old.objects.contents(), (each) => this.release(kept.has(each) ? undefined : each)));
    await this.catchUp();
  }

  /** Copy-ups and reads have gone on while the new state was made. */
  private serve(state: PrivateState): void {
    state.nextContent = Math.max(state.nextContent, this.state.nextContent);
    if (state !== this.state) this.recovery.compareAgain();
    this.journal.markBehind(state);
  }

  /** Resolves once the state is on disk. Rejects if the journal cannot be rewritten. */
  async save(): Promise<void> {
    if (this.journal.isBehind) await this.exclusively(() => this.commit([]));
    await this.stable();
  }

  /** Rewrites the journal incrementally after a rebase, and starts compacting a long one. */
  async catchUp(): Promise<void> {
    await this.journal.catchUp();
    this.journal.compactIfLong();
  }

  object(id: ObjectId): PrivateObject | undefined {
    return this.recovery.object(this.state, id);
  }

  /** Returns the id under which the state has an object that the node knows as `id`. */
  storedId(id: ObjectId): ObjectId {
    return this.state.merged.get(id) ?? id;
  }

  /** The inverse of `storedId`. */
  shownId(id: ObjectId): ObjectId {
    return this.state.merged.size === 0 ? id : (this.state.objects.others.get(id)?.madeAs ?? id);
  }

  isDropped(id: ObjectId): boolean {
    return this.state.dropped.has(id);
  }

  /** Returns a directory's private entries and whiteouts, if it has any. */
  entries(directory: ObjectId): PrivateNames | undefined {
    return this.state.names.get(directory);
  }

  /** Returns false if the store's files were removed or replaced. */
  isInPlace(): boolean {
    return this.journal.isInPlace();
  }

  /** Files that the node unlinked while open. */
  get leftOpen(): SillyRenames {
    return this.state.leftOpen;
  }

  get usage(): Usage {
    return this.state.usage;
  }

  newId(): ObjectId {
    return this.state.ids.next(this.state.objects);
  }

  seriesOf(id: ObjectId): number {
    return this.state.series.of(id);
  }

  newContent(): number {
    return this.state.nextContent++;
  }

  newCookie(): number {
    if (this.state.nextCookie > lastPrivateNumber) {
      this.state.renewCookies();
      this.journal.markBehind();
    }
    return this.state.nextCookie++;
  }

  /**
   * Journals `changes` as one entry and applies them. Prepends the sizes and times of written files once `maxWritten`
   * have accumulated.
   */
  async commit(changes: readonly Change[], maxWritten = writtenBatchSize): Promise<void> {
    const { root, unrecordedSeries } = this;
    const { start } = root.state;
    const complete = hidesBase(root, changes) ? await runCooperatively(withOrigins(root, changes)) : changes;
    const series =
      start === undefined || unrecordedSeries === undefined ? [] : [{ start: { ...start, ...unrecordedSeries } }];
    const settled = this.state.written.size >= maxWritten ? writtenFiles(this.state) : [];
    const recorded = [...series, ...settled, ...complete.map((change) => withPath(change, this.currentBase))];
    try {
      await this.journal.append(recorded);
    } catch (error) {
      await this.discard(changes);
      throw ioError(error);
    }
    this.unrecordedSeries = undefined;
    for (const change of recorded) this.release(this.state.apply(change));
    this.journal.compactIfLong();
  }

  private release(unused: number | undefined): void {
    if (unused === undefined) return;
    void this.contents.forget(unused);
    this.unused.add([unused]);
  }

  /** Removes the new contents of a failed commit right away, since the disk may be full. */
  private async discard(changes: readonly Change[]): Promise<void> {
    for (const change of changes) {
      if (!('put' in change)) continue;
      const { id, content } = change.put;
      if (typeof content === 'number' && content !== this.state.objects.get(id)?.content)
        await this.contents.remove(content);
    }
  }

  /**
   * Call before writing. Marks the content file's size and times as authoritative, so a crash does not restore old
   * ones.
   */
  async writing(id: ObjectId): Promise<void> {
    if (!this.state.written.has(id)) await this.commit([{ written: id }]);
  }

  /** Updates a file's size and times after a write, without journaling them; see `writing`. */
  touch(object: PrivateObject): void {
    this.state.set(object);
  }

  read(content: number, target: Buffer, offset: number): Promise<number> {
    return this.contents.read(content, target, offset);
  }

  /** Returns the allocated bytes if the file is sparse. */
  async write(
    object: PrivateObject & { readonly content: number },
    bytes: Buffer,
    offset: number,
  ): Promise<number | undefined> {
    const allocated = await this.contents.write(object.content, bytes, offset, object.size);
    const isDense = object.allocated === undefined && offset <= roundUpToBlocks(object.size);
    return isDense ? undefined : allocatedIfSparse(allocated, Math.max(object.size, offset + bytes.length));
  }

  async resize(content: number, size: number): Promise<number | undefined> {
    return allocatedIfSparse(await this.contents.resize(content, size), size);
  }

  /** Returns a content file as a source for `copy`. */
  source(content: number): Promise<Content> {
    return this.contents.source(content);
  }

  /** Creates a content file from the first `size` bytes of `source`. */
  async copy(
    source: Content,
    size: number,
  ): Promise<{ readonly content: number; readonly allocated: number | undefined }> {
    const content = this.newContent();
    return { content, allocated: allocatedIfSparse(await this.contents.copy(content, source, size), size) };
  }

  /** Removes an unneeded content file. */
  dispose(content: number): Promise<void> {
    return this.contents.remove(content);
  }

  /** Syncs the journal's epoch and version, on which handles depend. */
  syncStart(): Promise<void> {
    return this.contents.job('sync', () => this.journal.stableForReading());
  }

  /** Resolves once the journal, and the contents it records as copied or truncated, are on disk. */
  async stable(): Promise<void> {
    const unused = this.journal.isBehind ? [] : this.unused.take();
    try {
      await this.contents.syncPromised();
      await this.journalSync.run();
    } catch (error) {
      this.unused.add(unused);
      throw error;
    }
    if (unused.length > 0) await this.contents.removeAll(unused);
  }

  /** Resolves once an object's data and metadata are on disk. */
  async sync(id: ObjectId): Promise<void> {
    const object = this.object(id);
    if (typeof object?.content !== 'number') return await this.stable();
    if (object.size > 0 && this.recovery.isOld(object.content)) this.contents.markUnsynced(object.content);
    // Only a copy or a truncation must reach the disk before its line, and `stable` sees to that.
    await allDone([this.contents.sync(object.content), this.stable()]);
  }

  /** Journals the sizes and times of all written files before closing. */
  async close(): Promise<void> {
    await this.endChanges();
    try {
      while (this.state.written.size > 0) await this.commit([], 1);
    } finally {
      await this.contents.syncPromised().finally(() => this.abandon());
    }
  }

  /** Closes the store without recording anything, because its directory was removed. */
  async abandon(): Promise<void> {
    await this.endChanges();
    await this.contents.close();
    await this.journal.close();
  }

  private async endChanges(): Promise<void> {
    this.isClosed = true;
    this.journal.end();
    await Promise.all([this.changes.drained(), this.copies.drained()]);
  }
}
