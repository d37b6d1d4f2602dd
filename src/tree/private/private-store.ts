// Stores what one node has written: names and attributes in a journal, and a file for each content.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { forEach, inTurns, type Steps } from '../../base/steps.ts';
import { type Base, type Content, lastPrivateNumber } from '../base.ts';
import { ioError, type OpenFiles } from '../open-files.ts';
import type { TagClient } from '../tags/tags.ts';
import type { ObjectId } from '../tree.ts';
import type { Change } from './changes.ts';
import { Contents } from './contents.ts';
import type { LeftOpen } from './left-open.ts';
import type { PrivateNames } from './private-names.ts';
import { inBlocks, PrivateState, type Usage } from './private-state.ts';
import { rebase, withPath } from './rebase.ts';
import { reconcile } from './reconcile.ts';
import { Recovery, sparse } from './recovery.ts';
import type { PrivateObject } from './rows.ts';
import { writtenAtOnce, writtenFiles } from './snapshot.ts';
import { StateJournal } from './state-journal.ts';
import { UnusedContents } from './unused-contents.ts';

export class PrivateStore {
  private currentBase: Base;
  /** Random number made with the store, which tells it from an earlier store of the same node that was wiped. */
  readonly epoch: number;
  private readonly client: TagClient;
  private readonly journal: StateJournal;
  private readonly contents: Contents;
  private readonly recovery: Recovery;
  /** The store is being adapted to another base, and must not be changed. */
  isAdapting = false;
  readonly unused = new UnusedContents();
  /** The start of this opening's series, until it is in the journal. It goes with the first change, so that reading writes nothing. */
  private unrecorded: readonly Change[] = [];

  private constructor(base: Base, client: TagClient, journal: StateJournal, contents: Contents) {
    this.currentBase = base;
    this.client = client;
    this.journal = journal;
    this.contents = contents;
    this.recovery = new Recovery(contents);
    const { start } = this.state;
    this.epoch = start?.epoch ?? randomBytes(4).readUInt32BE(0);
    this.state.start = { version: base.version, epoch: this.epoch };
    if (start === undefined) journal.record([{ start: { ...this.state.start, next: this.state.ids.unused } }]);
    else if (start.version !== base.version) journal.fallBehind();
    if (start !== undefined) this.unrecorded = [{ start: { ...this.state.start, ...this.state.series.begin(this.state.ids.unused) } }];
  }

  /**
   * Opens the store in `directory` over `base`, as `client` sees it. Changes that were made over another version of the image are carried over by path;
   * `catchUp` stores the result. `files` keeps the contents open, for several stores together.
   */
  static *opening(directory: string, base: Base, client: TagClient, files?: OpenFiles): Steps<PrivateStore> {
    const contents = new Contents(join(directory, 'content'), 'owner', files);
    const store = new PrivateStore(base, client, yield* StateJournal.opening(join(directory, 'journal'), new PrivateState()), contents);
    try {
      yield* store.recovery.begin(store.state, store.unused);
      yield* store.adapt(base);
      return store;
    } catch (error) {
      void Promise.allSettled([store.abandon()]); // frees the descriptor; nothing was promised, and the caller gets the first error
      throw error;
    }
  }

  private get state(): PrivateState {
    return this.journal.state;
  }

  /** Leaves the files of all contents as they are until `unused.letGo`, so that a backup has them as of one moment. */
  hold(): void {
    this.unused.hold(this.state.nextContent);
  }

  get base(): Base {
    return this.currentBase;
  }

  /** Replaces the base by the same version of the image with other overlays; `catchUp` stores the result. */
  *replacingBase(base: Base): Steps {
    this.isAdapting = true;
    let isSame = true;
    yield* forEach(this.state.paths.keys(), (id) => {
      isSame &&= this.currentBase.object(id) === base.object(id);
    });
    if (!isSame) yield* this.adapt(base);
    this.currentBase = base;
    this.isAdapting = false;
  }

  /** Adapts the state to a base. If the disk is full, the result is in memory only, so that nodes can go on reading. */
  private *adapt(base: Base): Steps {
    const state = yield* rebase(this.state, base);
    const isMoved = state !== this.state;
    const unused: (number | undefined)[] = [];
    yield* forEach(yield* reconcile(state, base, this.client, isMoved), (correction) => {
      const change = withPath(correction, base);
      if (!isMoved) this.journal.record([change]);
      unused.push(state.apply(change));
    });
    if (isMoved) this.journal.fallBehind(state);
    yield* forEach(unused, (content) => this.release(content));
  }

  /** Rewrites the journal in turns if it describes the tree over another base. Begins to shorten a long one. */
  async catchUp(): Promise<void> {
    await this.journal.catchUp();
    this.journal.shorten();
  }

  object(id: ObjectId): PrivateObject | undefined {
    return this.recovery.object(this.state, id);
  }

  isDropped(id: ObjectId): boolean {
    return this.state.dropped.has(id);
  }

  /** Returns the node's names in a directory, with whiteouts, in the order of their cookies. Undefined if the node changed no name there. */
  entries(directory: ObjectId): PrivateNames | undefined {
    return this.state.names.get(directory);
  }

  /** Returns false if somebody has removed or replaced the files of the store. */
  isInPlace(): boolean {
    return this.journal.isInPlace();
  }

  /** The places of files that the node removed while they were open. */
  get leftOpen(): LeftOpen {
    return this.state.leftOpen;
  }

  get usage(): Usage {
    return this.state.usage;
  }

  /** Returns the number for a new object. */
  newId(): ObjectId {
    return this.state.ids.next(this.state.objects);
  }

  seriesOf(id: ObjectId): number {
    return this.state.series.of(id);
  }

  newContent(): number {
    return this.state.nextContent++;
  }

  /** Returns the cookie for a new name. */
  newCookie(): number {
    if (this.state.nextCookie > lastPrivateNumber) {
      this.state.renewCookies();
      this.journal.fallBehind();
    }
    return this.state.nextCookie++;
  }

  /** Writes `changes` to the journal as one entry and applies them. Sizes and times of written files go before, if `writtenMax` have gathered. */
  commit(changes: readonly Change[], writtenMax = writtenAtOnce): void {
    const settled = this.state.written.size >= writtenMax ? writtenFiles(this.state) : [];
    const recorded = [...this.unrecorded, ...settled, ...changes.map((change) => withPath(change, this.currentBase))];
    try {
      this.journal.append(recorded);
    } catch (error) {
      this.discard(changes);
      throw ioError(error);
    }
    this.unrecorded = [];
    for (const change of recorded) this.release(this.state.apply(change));
    this.journal.shorten();
  }

  private release(unused: number | undefined): void {
    if (unused === undefined) return;
    this.contents.forget(unused);
    this.unused.add([unused]);
  }

  /** Removes the new contents of changes that could not be recorded, because a full disk needs the room at once. */
  private discard(changes: readonly Change[]): void {
    for (const change of changes) {
      if (!('put' in change)) continue;
      const { id, content } = change.put;
      if (typeof content === 'number' && content !== this.state.objects.get(id)?.content) this.contents.remove(content);
    }
  }

  /**
   * Must be called before a file's bytes are written. Records that its inode has the right size and times from now on, so that a crash does not restore old
   * ones.
   */
  writing(id: ObjectId): void {
    if (!this.state.written.has(id)) this.commit([{ written: id }]);
  }

  /** Sets the new size and times of a written file. They are not in the journal; see `writing`. */
  touch(object: PrivateObject): void {
    this.state.set(object);
  }

  read(content: number, target: Buffer, offset: number): number {
    return this.contents.read(content, target, offset);
  }

  /** Writes to a file's content. Returns the content's bytes on disk if holes make them less than the file's size. */
  write(object: PrivateObject & { readonly content: number }, bytes: Buffer, offset: number): number | undefined {
    this.contents.write(object.content, bytes, offset, object.size);
    const isDense = object.allocated === undefined && offset <= inBlocks(object.size);
    return isDense ? undefined : this.allocated(object.content, Math.max(object.size, offset + bytes.length));
  }

  resize(content: number, size: number): number | undefined {
    this.contents.resize(content, size);
    return this.allocated(content, size);
  }

  private allocated(content: number, size: number): number | undefined {
    return sparse(this.contents.allocated(content), size);
  }

  /** Returns the bytes of a private content as a source for `adopt` and `copy`. */
  source(content: number): Content {
    return this.contents.source(content);
  }

  /** Creates a private content from the first `size` bytes of `source`. */
  adopt(source: Content, size: number): { readonly content: number; readonly allocated: number | undefined } {
    const content = this.newContent();
    this.contents.adopt(content, source, size);
    return { content, allocated: this.allocated(content, size) };
  }

  /** Does the work of `adopt` while other work goes on. Undefined if the store was closed meanwhile. */
  async copy(source: Content, size: number): Promise<{ readonly content: number; readonly allocated: number | undefined } | undefined> {
    const content = this.newContent();
    return (await this.contents.copy(content, source, size)) ? { content, allocated: this.allocated(content, size) } : undefined;
  }

  /** Removes a copy that is not needed. */
  dispose(content: number): void {
    this.contents.remove(content);
  }

  /** Settles when the journal is on disk, with all names and attributes, and so are the contents that it says were copied or truncated. */
  async stable(): Promise<void> {
    const unused = this.journal.isBehind ? [] : this.unused.take();
    try {
      await this.contents.syncPromised();
      await this.journal.stable();
    } catch (error) {
      this.unused.add(unused);
      throw error;
    }
    if (unused.length > 0) await inTurns(this.contents.removing(unused));
  }

  /** Settles when an object's bytes are on disk, with its attributes and names. */
  async sync(id: ObjectId): Promise<void> {
    const object = this.object(id);
    if (typeof object?.content === 'number') {
      if (object.size > 0 && this.recovery.isOld(object.content)) this.contents.doubt(object.content);
      await this.contents.sync(object.content);
    }
    await this.stable();
  }

  /** Closes the store. Before that, records the exact sizes and times of all written files. */
  async close(): Promise<void> {
    this.journal.end();
    try {
      while (this.state.written.size > 0) this.commit([], 1);
    } finally {
      await this.contents.syncPromised().finally(() => this.abandon());
    }
  }

  /** Closes the store without recording anything, because its directory was removed. */
  async abandon(): Promise<void> {
    this.journal.end();
    this.contents.close();
    await this.journal.close();
  }
}
