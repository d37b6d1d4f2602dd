// Rebases a private tree onto another image version, in which the same files have different ids.
import { forEach, type Steps } from '../../base/steps.ts';
import { type Base, basePath, firstPrivateId, lastPrivateNumber, resolveBasePath } from '../base.ts';
import { parseTaggedName } from '../tags/tags.ts';
import type { Name, ObjectId } from '../tree.ts';
import type { Change } from './changes.ts';
import { PrivateState } from './private-state.ts';
import { copiedUp } from './reconcile.ts';

/**
 * Matches changed base objects by their recorded paths. One missing from the new base becomes private if the node wrote
 * data or entries to it; otherwise its changes are dropped. Returns `state` itself if no id changes.
 */
export function* rebase(state: PrivateState, base: Base): Steps<PrivateState> {
  const rebaser = new Rebaser(state, base);
  if (!(yield* rebaser.findIds())) return state;
  yield* rebaser.copyObjects();
  yield* rebaser.copyNames();
  yield* rebaser.placeObjects();
  if (rebaser.to.nextCookie > lastPrivateNumber) rebaser.to.renewCookies();
  return rebaser.to;
}

/** Records the path in a change to a base object. */
export function withPath(change: Change, base: Base): Change {
  const id = 'put' in change ? change.put.id : 'drop' in change ? change.drop : firstPrivateId;
  const object = id < firstPrivateId ? base.object(id) : undefined;
  return object === undefined ? change : { ...change, path: basePath(base, object) };
}

class Rebaser {
  readonly to = new PrivateState();
  private readonly from: PrivateState;
  private readonly base: Base;
  /** Old id to new id; undefined if the object's changes are dropped. */
  private readonly ids = new Map<ObjectId, ObjectId | undefined>();
  /** Objects missing from the new base that become private, by old path. */
  private readonly orphans = new Map<string, ObjectId>();
  /** New ids of base objects that the node renamed or linked. */
  private readonly named = new Set<ObjectId>();

  constructor(from: PrivateState, base: Base) {
    this.from = from;
    this.base = base;
    this.to.start = from.start;
    this.to.series = from.series;
    this.to.nextContent = from.nextContent;
    this.to.nextCookie = from.nextCookie;
    this.to.ids.used(from.ids.unused - 1);
  }

  /** Returns true if any object's id changes. */
  *findIds(): Steps<boolean> {
    let idsChanged = false;
    yield* forEach(this.from.paths, ([id, path]) => {
      const found = this.find(id, path);
      this.ids.set(id, found);
      idsChanged ||= found !== id;
    });
    return idsChanged;
  }

  private find(id: ObjectId, path: string): ObjectId | undefined {
    const object = this.from.objects.get(id);
    const existing = resolveBasePath(this.base, path);
    if (object === undefined || existing?.kind === object.kind) return existing?.id;
    return object.content === 'base' ? undefined : this.newOrphan(path);
  }

  private newOrphan(path: string): ObjectId {
    const id = this.to.ids.next(this.from.objects);
    this.orphans.set(path, id);
    return id;
  }

  private newId(old: ObjectId): ObjectId | undefined {
    return old < firstPrivateId && this.ids.has(old) ? this.ids.get(old) : old;
  }

  /** Applies a change under the object's new id; skips objects that have none. */
  private applyRemapped(old: ObjectId, change: (id: ObjectId) => Change): void {
    const id = this.newId(old);
    if (id !== undefined) this.to.apply(withPath(change(id), this.base));
  }

  *copyObjects(): Steps {
    // Removals first: a removed and a written file may be hard links in the new base.
    yield* forEach(this.from.dropped, (old) => this.applyRemapped(old, (drop) => ({ drop })));
    yield* forEach(this.from.objects.values(), (object) => {
      const parent = this.newId(object.parent) ?? object.parent;
      this.applyRemapped(object.id, (id) => ({
        put: id === object.id && parent === object.parent ? object : { ...object, id, parent },
      }));
    });
    yield* forEach(this.from.written.keys(), (old) => this.applyRemapped(old, (written) => ({ written })));
  }

  *copyNames(): Steps {
    for (const [old, entries] of this.from.names) {
      yield* forEach(entries, ([name, entry]) => {
        if (entry === 'whiteout') this.applyRemapped(old, (directory) => ({ whiteout: [directory, name] }));
        else this.copyName(old, name, entry.id, entry.cookie);
      });
      yield;
    }
  }

  private copyName(oldDirectory: ObjectId, name: Name, old: ObjectId, cookie: number): void {
    const directory = this.newId(oldDirectory);
    const id = this.newId(old);
    if (directory === undefined || id === undefined) return;
    this.to.setName(directory, name, id, cookie);
    if (old < firstPrivateId) this.named.add(id);
  }

  /** Reparents objects that the node did not move, using the new base or their old path. */
  placeObjects(): Steps {
    return forEach(this.from.paths, ([old, path]) => {
      const id = this.newId(old);
      const object = id === undefined || this.named.has(id) ? undefined : this.to.objects.get(id);
      if (object !== undefined)
        this.to.set({ ...object, parent: this.base.object(object.id)?.parent ?? this.linkAtPath(path, object.id) });
    });
  }

  /** Links an object at a stored path, under its untagged name. Returns the parent directory. */
  private linkAtPath(path: string, id: ObjectId): ObjectId {
    const slash = path.lastIndexOf('/');
    const directory = this.directoryAt(path.slice(0, Math.max(0, slash)));
    const stored = path.slice(slash + 1);
    this.to.setName(directory, parseTaggedName(stored)?.plain ?? stored, id, this.to.nextCookie);
    return directory;
  }

  /** Creates the directory if the new base lacks it. */
  private directoryAt(path: string): ObjectId {
    const orphan = this.orphans.get(path);
    if (orphan !== undefined) return orphan;
    const existing = resolveBasePath(this.base, path);
    if (existing?.kind === 'directory') {
      // The directory gains a private entry, so record its path for the next rebase.
      if (!this.to.objects.has(existing.id) && !this.to.dropped.has(existing.id))
        this.to.apply(withPath({ put: { ...copiedUp(existing), below: undefined } }, this.base));
      return existing.id;
    }
    const id = this.newOrphan(path);
    const time = this.base.object(this.base.root)?.mtime ?? { seconds: 0, nanoseconds: 0 };
    const common = {
      mode: 0o755,
      links: 2,
      uid: 0,
      gid: 0,
      size: 4096,
      device: undefined,
      atime: time,
      mtime: time,
      ctime: time,
    };
    this.to.apply({
      put: {
        ...common,
        id,
        kind: 'directory',
        parent: this.linkAtPath(path, id),
        target: undefined,
        content: undefined,
      },
    });
    return id;
  }
}
