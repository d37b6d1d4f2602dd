// Gives a node objects of its own before a new base would take away or change what the node has made of the old one's.
//
// A node that moves a directory of the image, links a file, or sets a file's mode copies no data, and so still depends
// on the image. That costs nothing while the next base has the same objects. Where it has not, they are copied here.
import { forEach, type Steps } from '../../../base/steps.ts';
import { type Base, type BaseObject, basePath, type Content, firstPrivateId, resolveBasePath } from '../../base.ts';
import { baseDigest, isSameDigest, unknown } from '../../digest.ts';
import { nextTime } from '../../timestamp.ts';
import type { Name, ObjectId } from '../../tree.ts';
import { type Edit, findEdits, isInPlace } from '../edits.ts';
import { lostOrigin, originOf } from '../origins.ts';
import { withPath } from '../rebase.ts';
import { copiedUp } from '../reconcile.ts';
import { baseEntry, entriesOf, isShadowed, plainName, type Root } from '../root.ts';
import type { Origin, PrivateObject } from '../rows.ts';
import { isSillyName } from '../silly-renames.ts';

export interface Source {
  readonly content: Content;
  readonly size: number;
}

export type Copy = Pick<PrivateObject, 'content' | 'allocated'>;

/** Makes content files. The copy of a source that cannot be read is undefined. */
export type Copier = (sources: readonly Source[]) => Steps<readonly (Copy | undefined)[]>;

/** For a state that is only compared with its base, and never served. Its new files have no data. */
export const withoutData: Copier = function* (sources) {
  yield;
  return sources.map(() => ({ content: 'base' }));
};

export interface FilesToDetach {
  /** The names that must lead to an object of the node's own. */
  readonly chosen: readonly Edit[];
  /** The names that go with a file, by its id: those that the node has given it, and all if it has changed the file. */
  readonly names: ReadonlyMap<ObjectId, readonly Edit[]>;
}

function isChanged(object: PrivateObject | undefined): boolean {
  return typeof object?.content === 'number' || object?.overrides !== undefined;
}

/** Returns true if the node has moved a directory of the base, or moved it and back. */
export function isMovedDirectory({ state, base }: Root, id: ObjectId): boolean {
  const below = base.object(id);
  if (below?.kind !== 'directory' || !state.objects.has(id)) return false;
  return state.dropped.has(below.parent) || state.names.get(below.parent)?.has(plainName(below)) === true;
}

/** Finds what the node would lose if `next` took the place of its base. */
export function* filesToDetach(root: Root, next: Base): Steps<FilesToDetach> {
  const { state, base } = root;
  const differing = new Set<ObjectId>();
  const suspects = new Set<ObjectId>();
  for (const id of state.paths.keys()) {
    yield;
    const below = state.objects.has(id) ? base.object(id) : undefined;
    if (below === undefined || (below.kind === 'directory' && !isMovedDirectory(root, id))) continue;
    const after = counterpart(root, next, below);
    if (!(yield* isSameTree(root, below, next, after))) differing.add(id);
    if (differing.has(id) || (below.kind !== 'directory' && (below.links > 1 || after?.links !== 1))) suspects.add(id);
  }
  const names = new Map<ObjectId, Edit[]>();
  if (suspects.size === 0) return { chosen: [], names };
  const edits = yield* findEdits(root, ({ id }) => id !== undefined && id < firstPrivateId && state.objects.has(id));
  const chosen: Edit[] = [];
  yield* forEach(edits, (edit) => {
    const { id = firstPrivateId } = edit;
    const isChangedFile = state.objects.kind(id) !== 'directory' && isChanged(state.objects.get(id));
    if (isChangedFile || (state.objects.kind(id) !== 'directory' && !isInPlace(edit)))
      names.getOrInsert(id, []).push(edit);
    if (!suspects.has(id) || isSillyName(edit.name)) return;
    const isWritten = typeof state.objects.get(id)?.content === 'number';
    const wouldChange = !isInPlace(edit) && !isWritten && differing.has(id);
    if (wouldChange || (isChangedFile && !keepsName(root, next, edit))) chosen.push(edit);
  });
  return { chosen, names };
}

/** Returns the object that takes this one's place in `next`. */
function counterpart(root: Root, next: Base, object: BaseObject): BaseObject | undefined {
  if (object.kind === 'directory' || isShadowed(root, object))
    return resolveBasePath(next, basePath(root.base, object));
  return entryInNext(root, next, object.parent, plainName(object));
}

function entryInNext(root: Root, next: Base, directory: ObjectId, name: Name): BaseObject | undefined {
  const before = root.base.object(directory);
  const after = before && counterpart(root, next, before);
  return after && baseEntry({ base: next, client: root.client }, after.id, name);
}

/** Returns true if `next` still has a changed file under this name, as the same kind and with as many hard links. */
function keepsName(root: Root, next: Base, edit: Edit): boolean {
  const below = edit.id === undefined ? undefined : root.base.object(edit.id);
  // A version that tags hide has no name to lose.
  if (below === undefined || isShadowed(root, below)) return true;
  const after = counterpart(root, next, below);
  if (after?.kind !== below.kind || after.links !== below.links) return false;
  return !isInPlace(edit) || entryInNext(root, next, edit.directory, edit.name)?.id === after.id;
}

function* isSameTree(root: Root, one: BaseObject, next: Base, other: BaseObject | undefined): Steps<boolean> {
  const { base, client } = root;
  if (one.kind !== other?.kind || one.mode !== other.mode || one.uid !== other.uid || one.gid !== other.gid)
    return false;
  if (one.directory === undefined)
    return one === other || isSameDigest(yield* baseDigest(base, client, one), yield* baseDigest(next, client, other));
  const entries = [...one.directory.visible(client, 0)];
  if (entries.length !== [...(other.directory?.visible(client, 0) ?? [])].length) return false;
  for (const { name, id } of entries) {
    const child = base.object(id);
    const after = baseEntry({ base: next, client }, other.id, name);
    if (child === undefined || !(yield* isSameTree(root, child, next, after))) return false;
    yield;
  }
  return true;
}

/** Changes a state that is not being served. `reconcile` must follow. */
export function* detach(root: Root, { chosen, names }: FilesToDetach, copy: Copier): Steps {
  const detacher = new Detacher(root);
  for (const edit of chosen) yield* detacher.replace(edit);
  for (const [id, edits] of names) {
    if (edits.some(({ directory }) => detacher.has(directory)) || detacher.has(id))
      for (const edit of edits) yield* detacher.replace(edit);
  }
  yield* detacher.copyData(copy);
}

type Place = readonly [directory: ObjectId, name: Name];

class Detacher {
  private readonly root: Root;
  /** The private objects that take the place of the base's, by the ids of those. */
  private readonly successors = new Map<ObjectId, ObjectId>();
  /** The node's copies of those objects, as they were. */
  private readonly replaced = new Map<ObjectId, PrivateObject>();
  /** The successors that still lack their data. */
  private readonly pending = new Map<ObjectId, Source & { readonly places: Place[] }>();

  constructor(root: Root) {
    this.root = root;
  }

  has(id: ObjectId): boolean {
    return this.successors.has(id);
  }

  *replace(edit: Edit): Steps {
    const { id, directory, name } = edit;
    if (id === undefined) return;
    const newDirectory = this.successors.get(directory);
    if (newDirectory !== undefined) {
      // A version that tags hide is in no listing, and tags mean nothing in a directory of the node's.
      const isListed = this.root.state.names.get(newDirectory)?.has(name);
      if (!isListed) this.link([newDirectory, name.replaceAll('$$', '_')], yield* this.successor(id));
      return;
    }
    const own = yield* this.successor(id);
    this.link([directory, name], own, isInPlace(edit) ? yield* this.originAt(edit.below) : undefined);
    this.touch(directory);
  }

  private *originAt(below: BaseObject): Steps<Origin> {
    const { origin = unknown, overrides } = this.replaced.get(below.id) ?? {};
    const digest = origin === unknown ? yield* baseDigest(this.root.base, this.root.client, below) : origin;
    return originOf(digest, below, overrides);
  }

  private *successor(id: ObjectId): Steps<ObjectId> {
    const { state, base } = this.root;
    const below = id < firstPrivateId ? base.object(id) : undefined;
    if (below === undefined || this.has(id)) return this.successors.get(id) ?? id;
    const object = state.objects.get(id) ?? copiedUp(below);
    const entries = object.kind === 'directory' ? entriesOf(this.root, id) : [];
    const isWritten = state.written.has(id);
    if (object.kind === 'directory') state.apply(withPath({ drop: id }, base));
    else state.reset(id);
    const own = object.madeAs ?? state.ids.next(state.objects);
    this.successors.set(id, own);
    this.replaced.set(id, object);
    const ofBase = { below: undefined, origin: undefined, overrides: undefined, madeAs: undefined };
    state.apply({ put: { ...object, ...ofBase, id: own } });
    if (isWritten) state.apply({ written: own });
    if (object.content === 'base' && below.content !== undefined)
      this.pending.set(own, { content: below.content, size: below.size, places: [] });
    for (const [name, child] of entries) {
      this.link([own, name], yield* this.successor(child));
      yield;
    }
    return own;
  }

  private link([directory, name]: Place, id: ObjectId, origin?: Origin): void {
    const { state } = this.root;
    const object = state.objects.get(id);
    if (object !== undefined) state.set({ ...object, parent: directory });
    state.apply({ name: [directory, name, id, state.nextCookie], origin });
    this.pending.get(id)?.places.push([directory, name]);
  }

  /** A running node then looks up the names in the directory again. */
  private touch(id: ObjectId): void {
    const { state, base } = this.root;
    const below = base.object(id);
    const object = state.objects.get(id) ?? (below && copiedUp(below));
    if (object === undefined) return;
    state.apply(withPath({ put: { ...object, mtime: nextTime(object.mtime), ctime: nextTime(object.ctime) } }, base));
  }

  *copyData(copy: Copier): Steps {
    const { state } = this.root;
    const pending = [...this.pending];
    const copies = yield* copy(pending.map(([, source]) => source));
    yield* forEach(pending.entries(), ([index, [id, { size, places }]]) => {
      const object = state.objects.get(id);
      const data = copies[index];
      if (object === undefined) return;
      if (data !== undefined) return void state.apply({ put: { ...object, ...data, size } });
      state.apply({ drop: id });
      for (const whiteout of places) state.apply({ whiteout, origin: lostOrigin(object) });
    });
  }
}
