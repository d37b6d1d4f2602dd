// Carries the changes of a private tree over to another version of the image, where the same files have other ids.
import { forEach, type Steps } from '../../base/steps.ts';
import { type Base, basePath, firstPrivateId, lastPrivateNumber, resolveBasePath } from '../base.ts';
import { parseTaggedName } from '../tags/tags.ts';
import type { Name, ObjectId } from '../tree.ts';
import type { Change } from './changes.ts';
import { PrivateState } from './private-state.ts';
import { copiedUp } from './reconcile.ts';

/**
 * Finds each changed object of the base by the path that was recorded with it. If the new base does not have the object, it becomes a private object at the
 * same path, provided that the node wrote its bytes or names in it. Otherwise its changes are dropped, because nothing is left to change or to hide.
 * Returns a new state, or `state` itself if all ids stay the same.
 */
export function* rebase(state: PrivateState, base: Base): Steps<PrivateState> {
  const move = new Move(state, base);
  if (!(yield* move.findIds())) return state;
  yield* move.copyObjects();
  yield* move.copyNames();
  yield* move.placeObjects();
  if (move.to.nextCookie > lastPrivateNumber) move.to.renewCookies();
  return move.to;
}

/** Adds the path of an object of the base to its change. */
export function withPath(change: Change, base: Base): Change {
  const id = 'put' in change ? change.put.id : 'drop' in change ? change.drop : firstPrivateId;
  const object = id < firstPrivateId ? base.object(id) : undefined;
  return object === undefined ? change : { ...change, path: basePath(base, object) };
}

class Move {
  readonly to = new PrivateState();
  private readonly from: PrivateState;
  private readonly base: Base;
  /** New id by old id: one of the new base, or a private one. Undefined for an object whose changes are dropped. */
  private readonly ids = new Map<ObjectId, ObjectId | undefined>();
  /** Objects that become private because the new base does not have them, by their old path. */
  private readonly orphans = new Map<string, ObjectId>();
  /** New ids of the base's objects that have a name from the node. */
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

  /** Returns true if any object gets another id. */
  *findIds(): Steps<boolean> {
    let isMoved = false;
    yield* forEach(this.from.paths, ([id, path]) => {
      const found = this.find(id, path);
      this.ids.set(id, found);
      isMoved ||= found !== id;
    });
    return isMoved;
  }

  private find(id: ObjectId, path: string): ObjectId | undefined {
    const object = this.from.objects.get(id);
    const there = resolveBasePath(this.base, path);
    if (object === undefined || there?.kind === object.kind) return there?.id;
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

  /** Applies a change of an object under its new id, if it has one. */
  private carry(old: ObjectId, change: (id: ObjectId) => Change): void {
    const id = this.newId(old);
    if (id !== undefined) this.to.apply(withPath(change(id), this.base));
  }

  *copyObjects(): Steps {
    // Removals come first: a removed file and a written one may be two names of one file in the new base.
    yield* forEach(this.from.dropped, (old) => this.carry(old, (drop) => ({ drop })));
    yield* forEach(this.from.objects.values(), (object) => {
      const parent = this.newId(object.parent) ?? object.parent;
      this.carry(object.id, (id) => ({ put: id === object.id && parent === object.parent ? object : { ...object, id, parent } }));
    });
    yield* forEach(this.from.written.keys(), (old) => this.carry(old, (written) => ({ written })));
  }

  *copyNames(): Steps {
    for (const [old, entries] of this.from.names) {
      yield* forEach(entries, ([name, entry]) => {
        if (entry === 'whiteout') this.carry(old, (directory) => ({ whiteout: [directory, name] }));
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

  /** Gives objects that the node did not move their parent from the new base, or parent and name from their old path. */
  placeObjects(): Steps {
    return forEach(this.from.paths, ([old, path]) => {
      const id = this.newId(old);
      const object = id === undefined || this.named.has(id) ? undefined : this.to.objects.get(id);
      if (object !== undefined) this.to.set({ ...object, parent: this.base.object(object.id)?.parent ?? this.giveName(path, object.id) });
    });
  }

  /** Enters an object at a stored path, under the name that clients see. Returns its directory. */
  private giveName(path: string, id: ObjectId): ObjectId {
    const slash = path.lastIndexOf('/');
    const directory = this.directoryAt(path.slice(0, Math.max(0, slash)));
    const stored = path.slice(slash + 1);
    this.to.setName(directory, parseTaggedName(stored)?.plain ?? stored, id, this.to.nextCookie);
    return directory;
  }

  /** Returns the directory at a stored path, and makes it if the new base has none there. */
  private directoryAt(path: string): ObjectId {
    const orphan = this.orphans.get(path);
    if (orphan !== undefined) return orphan;
    const there = resolveBasePath(this.base, path);
    if (there?.kind === 'directory') {
      // The directory gets a name from the private tree, so the next version of the image must find it by its path.
      if (!this.to.objects.has(there.id) && !this.to.dropped.has(there.id))
        this.to.apply(withPath({ put: { ...copiedUp(there), below: undefined } }, this.base));
      return there.id;
    }
    const id = this.newOrphan(path);
    const time = this.base.object(this.base.root)?.mtime ?? { seconds: 0, nanoseconds: 0 };
    const common = { mode: 0o755, links: 2, uid: 0, gid: 0, size: 4096, device: undefined, atime: time, mtime: time, ctime: time };
    this.to.apply({ put: { ...common, id, kind: 'directory', parent: this.giveName(path, id), target: undefined, content: undefined } });
    return id;
  }
}
