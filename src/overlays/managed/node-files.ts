// Reads and replaces files in a node's root on the server's behalf, regardless of its quota and the disk's reserve.
// Paths have no leading slash, as in overlays; texts are byte strings.
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { runCooperatively, type Steps } from '../../base/steps.ts';
import type { BaseObject, Content } from '../../vfs/base.ts';
import { type Edit, isInPlace } from '../../vfs/private/edits.ts';
import type { PrivateStore } from '../../vfs/private/private-store.ts';
import { copiedUp } from '../../vfs/private/reconcile.ts';
import { baseAt, entriesOf, idAt, isAtOrBelow, objectOf, type Root, realPath } from '../../vfs/private/root.ts';
import type { PrivateObject } from '../../vfs/private/rows.ts';
import type { TagClient } from '../../vfs/tags/tags.ts';
import { readingText } from '../../vfs/text-content.ts';
import { fromMilliseconds, isLater, nextTime } from '../../vfs/timestamp.ts';
import { type Timestamp, TreeError } from '../../vfs/tree.ts';
import { changeTree, type Draft } from '../../vfs/updates/draft.ts';
import { type Restored, restore, type Treatment } from '../../vfs/updates/restore.ts';
import { creating, freeDirectory, listing } from './kept-versions.ts';

/** What the node and the base have at a path. */
export interface Place {
  readonly path: string;
  readonly seen: PrivateObject | BaseObject | undefined;
  readonly below: BaseObject | undefined;
}

/** A regular file with content of the node's own. */
export interface OwnText {
  readonly object: PrivateObject & { readonly content: number };
  readonly text: string;
}

/** The largest file that is read: more than ten times the longest list that farm makes for 2,000 nodes. */
const maxTextBytes = 4 << 20;

/** Returns true if the node sees the base's content at this place, or nothing where the base has nothing. */
export function isUntouched({ seen, below }: Place): boolean {
  return seen?.id === below?.id && typeof seen?.content !== 'number';
}

/** Returns undefined for a file of the image, and for one that is too large to be held in memory. */
export function overlayText(below: BaseObject | undefined): string | undefined {
  return below?.origin !== undefined && below.content?.kind === 'bytes'
    ? below.content.bytes.toString('latin1')
    : undefined;
}

/** All nodes share one reading of a file of the image. */
const imageTexts = new WeakMap<Content, string>();

export class NodeFiles {
  private readonly store: PrivateStore;
  private readonly clock: Clock;

  constructor(store: PrivateStore, clock: Clock) {
    this.store = store;
    this.clock = clock;
  }

  /** Runs a write to a file beside the tree's journal, after earlier ones, and as a job of that disk. */
  besideTree(write: () => Promise<void>): Promise<void> {
    return this.store.copying(write);
  }

  get root(): Root {
    return this.store.root;
  }

  get client(): TagClient {
    return this.store.root.client;
  }

  /** Follows the image's symlinks to directories, as overlays do, but not the node's. */
  at(written: string): Place {
    const { root } = this.store;
    const real = realPath(root, written).slice(1);
    const path = real !== written && this.hasImageSymlink(posix.dirname(written)) ? real : written;
    const id = idAt(root, path);
    const seen = id === undefined ? undefined : (this.store.object(id) ?? root.base.object(id));
    return { path, seen, below: baseAt(root, path) };
  }

  private hasImageSymlink(path: string): boolean {
    if (path === '.') return false;
    return baseAt(this.store.root, path)?.kind === 'symlink' || this.hasImageSymlink(posix.dirname(path));
  }

  /** Returns the names in a directory that the node may have changed, without listing those of the base. */
  changedNames({ path, seen }: Place): ReadonlySet<string> {
    if (seen?.kind !== 'directory') return new Set();
    const names = new Set([...(this.store.entries(seen.id) ?? [])].map(([name]) => name));
    const prefix = `${path}/`;
    for (const changed of this.store.root.state.paths.values())
      if (changed.startsWith(prefix)) names.add(changed.slice(prefix.length).split(/\/|\$\$/)[0] ?? '');
    return names;
  }

  /** Returns the paths of all that the node or the base has in a directory. */
  pathsIn(path: string): readonly string[] {
    const { seen, below } = this.at(path);
    const ofNode = seen?.kind === 'directory' ? [...entriesOf(this.root, seen.id)].map(([name]) => name) : [];
    const ofBase = [...(below?.directory?.visible(this.client, 0) ?? [])].map(({ name }) => name);
    return [...new Set([...ofNode, ...ofBase])].map((name) => `${path}/${name}`);
  }

  /** Anything but a regular file counts as empty. */
  async baseText({ below }: Pick<Place, 'below'>): Promise<string> {
    const content = below?.content;
    if (content === undefined) return '';
    const text = imageTexts.get(content) ?? (await runCooperatively(readingText(content, below?.size)));
    imageTexts.set(content, text);
    return text;
  }

  /** Returns the text that the node reads. Anything but a regular file counts as empty. */
  async seenText(place: Place): Promise<string> {
    const own = await this.ownText(place);
    if (own !== undefined || place.seen === undefined || typeof place.seen.content === 'number') return own?.text ?? '';
    return this.baseText({ below: this.root.base.object(place.seen.id) });
  }

  /** Returns undefined unless the node has a regular file of its own there, of at most `maxTextBytes`. */
  async ownText({ seen }: Place): Promise<OwnText | undefined> {
    const object = seen && this.store.object(seen.id);
    if (typeof object?.content !== 'number' || object.size > maxTextBytes) return undefined;
    const bytes = Buffer.alloc(object.size);
    const length = await this.store.read(object.content, bytes, 0);
    return { object: { ...object, content: object.content }, text: bytes.toString('latin1', 0, length) };
  }

  /**
   * Replaces a regular file's content in one journal entry. It keeps its handle and its hard links, as when an overlay
   * changes. Throws AGAIN if the node has changed it since `place` was looked up.
   */
  async rewrite({ seen }: Place, text: string): Promise<void> {
    if (seen?.kind !== 'file') throw new TreeError('INVAL', 'it is not a regular file');
    const bytes = Buffer.from(text, 'latin1');
    await this.store.exclusively(async () => {
      this.assertUnchanged(seen);
      const object = 'directory' in seen ? copiedUp(seen) : seen;
      const copy = await this.store.copy({ kind: 'bytes', bytes }, bytes.length);
      const times = this.timesAfter(object);
      await this.store.commit([{ put: { ...object, ...copy, size: bytes.length, ...times, atime: times.mtime } }]);
    });
    await this.store.stable();
  }

  /** Writes a text of the same length over the content, which needs no free space. */
  async overwrite({ object }: OwnText, text: string): Promise<void> {
    await this.store.exclusively(async () => {
      this.assertUnchanged(object);
      await this.store.write(object, Buffer.from(text, 'latin1'), 0);
      this.store.touch({ ...object, ...this.timesAfter(object) });
    });
  }

  private assertUnchanged(object: PrivateObject | BaseObject): void {
    if (!isDeepStrictEqual(objectOf(this.store.root, object.id), object))
      throw new TreeError('AGAIN', 'the node keeps writing to it');
  }

  private timesAfter({ ctime }: PrivateObject): { readonly mtime: Timestamp; readonly ctime: Timestamp } {
    const now = fromMilliseconds(this.clock.now());
    const time = isLater(now, ctime) ? now : nextTime(ctime);
    return { mtime: time, ctime: time };
  }

  /** Keeps a copy of a text that is about to be rewritten. With `isReported`, doctor names it. */
  keep(place: Place, text: string, isReported: boolean): Promise<void> {
    return this.change(function* (draft) {
      const directory = freeDirectory(draft);
      yield* creating(draft, `${directory}/${place.path}`, text);
      if (isReported) yield* listing(draft, directory, [place]);
    });
  }

  /**
   * Returns paths to the base's version, and keeps what the node had there. So it does with what hides their
   * directories; one that the node has made again keeps its files, and shows the base's too. With `isReported`,
   * doctor names them.
   */
  setAside(paths: readonly string[], isReported: boolean): Promise<Restored> {
    const tops = paths.map((path) => `/${path}`);
    const places = paths.map((path) => this.at(path));
    return this.change(function* (draft) {
      const inBase = tops.filter((top) => baseAt(draft, top) !== undefined);
      const restored = yield* restore(draft, (edit) => treatmentOf(draft, edit, tops, inBase));
      if (!isReported || restored.paths.length === 0) return restored;
      const keptIn = restored.keptIn ?? freeDirectory(draft);
      yield* listing(draft, keptIn, places);
      return { ...restored, keptIn };
    });
  }

  private async change<Result>(act: (draft: Draft) => Steps<Result>): Promise<Result> {
    const result = await changeTree(this.store, this.clock.now(), act);
    await this.store.save();
    return result;
  }
}

function treatmentOf(draft: Draft, edit: Edit, tops: readonly string[], inBase: readonly string[]): Treatment {
  const { path, id } = edit;
  if (tops.some((top) => isAtOrBelow(path, top))) return 'discard';
  if (!tops.some((top) => isAtOrBelow(top, path))) return 'skip';
  if (isInPlace(edit) || !inBase.some((top) => isAtOrBelow(top, path))) return 'inside';
  return id !== undefined && objectOf(draft, id)?.kind === 'directory' ? 'open' : 'discard';
}
