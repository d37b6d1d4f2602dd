// Lists the differences between a private tree and its base, path by path, for `farm private`.

import { type Base, firstPrivateId } from '../base.ts';
import type { TagClient } from '../tags/tags.ts';
import { parseTaggedName } from '../tags/tags.ts';
import type { Kind, Name, ObjectId } from '../tree.ts';
import type { PrivateState } from './private-state.ts';
import type { PrivateObject } from './rows.ts';

export interface Difference {
  /** Absolute path as a byte string, such as `/etc/hosts`. */
  readonly path: string;
  readonly change: 'added' | 'changed' | 'deleted' | 'renamed' | 'linked' | 'replaced';
  readonly kind: Kind;
  /** Path in the base, for a renamed or hard-linked object. */
  readonly from?: string;
  /** Size of the node's file, in bytes. */
  readonly size?: number;
  /** Size of the base's file, in bytes. */
  readonly sizeBelow?: number;
  /** The parts of the object that differ from the base. */
  readonly what?: readonly ('mode' | 'owner' | 'content' | 'target')[];
}

/** Sorted by path. Omits the contents of deleted directories and ignores timestamps. */
export function differences(state: PrivateState, base: Base, client: TagClient): readonly Difference[] {
  const tree = new PathResolver(state, base, client);
  const found = new Map<string, Difference>();
  for (const difference of nameDifferences(state, base, tree)) found.set(difference.path, difference);
  for (const object of state.objects.others.values()) {
    const what = changesOf(object, base);
    if (what.length === 0 || !tree.isReachable(object.id)) continue;
    const path = tree.path(object.id);
    found.set(path, {
      ...(found.get(path) ?? { path, change: 'changed', kind: object.kind }),
      what,
      ...sizes(object, base),
    });
  }
  return [...found.values()].sort((one, other) => (one.path < other.path ? -1 : one.path > other.path ? 1 : 0));
}

function* nameDifferences(state: PrivateState, base: Base, tree: PathResolver): Iterable<Difference> {
  for (const [directory, entries] of state.names) {
    if (!tree.isReachable(directory)) continue;
    const above = tree.path(directory);
    for (const [name, entry] of entries) {
      const path = `${above}/${name}`;
      const hidden = tree.below(directory, name);
      if (entry !== 'whiteout') yield entryDifference(state, base, tree, path, entry.id, hidden);
      else if (hidden !== undefined && !tree.isNamed(hidden))
        yield { path, change: 'deleted', kind: tree.kind(hidden), ...sizeBelow(base, hidden) };
    }
  }
}

function entryDifference(
  state: PrivateState,
  base: Base,
  tree: PathResolver,
  path: string,
  id: ObjectId,
  hidden: ObjectId | undefined,
): Difference {
  const object = state.objects.get(id);
  const kind = tree.kind(id);
  const size = object?.kind === 'file' ? { size: object.size } : {};
  if (id < firstPrivateId) {
    const from = `/${tree.originalPath(id)}`;
    return { path, change: tree.isVisibleInBase(id) ? 'linked' : 'renamed', kind, from, ...size };
  }
  return hidden === undefined
    ? { path, change: 'added', kind, ...size }
    : { path, change: 'replaced', kind, ...size, ...sizeBelow(base, hidden) };
}

function changesOf(object: PrivateObject, base: Base): NonNullable<Difference['what']> {
  const below = object.id < firstPrivateId ? base.object(object.id) : undefined;
  if (below === undefined) return [];
  return [
    ...(object.mode === below.mode ? [] : (['mode'] as const)),
    ...(object.uid === below.uid && object.gid === below.gid ? [] : (['owner'] as const)),
    ...(typeof object.content === 'number' ? (['content'] as const) : []),
  ];
}

function sizes(object: PrivateObject, base: Base): Pick<Difference, 'size' | 'sizeBelow'> {
  return object.kind === 'file' ? { size: object.size, ...sizeBelow(base, object.id) } : {};
}

function sizeBelow(base: Base, id: ObjectId): Pick<Difference, 'sizeBelow'> {
  const below = base.object(id);
  return below?.kind === 'file' ? { sizeBelow: below.size } : {};
}

/** Finds the paths of objects as the node sees them. */
class PathResolver {
  private readonly state: PrivateState;
  private readonly base: Base;
  private readonly client: TagClient;
  /** First private entry of each directory or base object. */
  private readonly locations = new Map<ObjectId, readonly [directory: ObjectId, name: Name]>();

  constructor(state: PrivateState, base: Base, client: TagClient) {
    this.state = state;
    this.base = base;
    this.client = client;
    const isWanted = (id: ObjectId) => (id < firstPrivateId || state.objects.others.has(id)) && !this.locations.has(id);
    for (const [directory, entries] of state.names) {
      for (const [name, entry] of entries)
        if (entry !== 'whiteout' && isWanted(entry.id)) this.locations.set(entry.id, [directory, name]);
    }
  }

  kind(id: ObjectId): Kind {
    return this.state.objects.kind(id) ?? this.base.object(id)?.kind ?? 'file';
  }

  isNamed(id: ObjectId): boolean {
    return this.locations.has(id);
  }

  below(directory: ObjectId, name: Name): ObjectId | undefined {
    return directory < firstPrivateId
      ? this.base.object(directory)?.directory?.resolve(name, this.client)?.id
      : undefined;
  }

  private original(id: ObjectId): readonly [directory: ObjectId, name: Name] | undefined {
    const object = this.base.object(id);
    return object === undefined || id === this.base.root
      ? undefined
      : [object.parent, parseTaggedName(object.name)?.plain ?? object.name];
  }

  /** Returns true if the object is still visible under its name in the base. */
  isVisibleInBase(id: ObjectId): boolean {
    const original = this.original(id);
    return (
      original !== undefined &&
      !this.state.dropped.has(original[0]) &&
      !this.state.names.get(original[0])?.has(original[1])
    );
  }

  private place(id: ObjectId): readonly [directory: ObjectId, name: Name] | undefined {
    return this.isVisibleInBase(id) ? this.original(id) : this.locations.get(id);
  }

  isReachable(id: ObjectId): boolean {
    for (let at = id; at !== this.base.root;) {
      const place = this.place(at);
      if (place === undefined) return false;
      [at] = place;
    }
    return true;
  }

  path(id: ObjectId): string {
    const place = id === this.base.root ? undefined : this.place(id);
    return place === undefined ? '' : `${this.path(place[0])}/${place[1]}`;
  }

  originalPath(id: ObjectId): string {
    const original = this.original(id);
    if (original === undefined) return '';
    const above = this.originalPath(original[0]);
    return above === '' ? original[1] : `${above}/${original[1]}`;
  }
}
