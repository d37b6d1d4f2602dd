// Completes a tree of format 1, which has neither origins nor overrides, from the stored versions of its image.
import { forEach, type Steps } from '../../base/steps.ts';
import { type Base, type BaseObject, basePath, firstOverlayId, firstPrivateId, resolveBasePath } from '../base.ts';
import { absent, baseDigest, type Digest, isDirectoryDigest, unknown, unknownDirectory } from '../digest.ts';
import { type Edit, findEdits, isInPlace } from './edits.ts';
import { originOf } from './origins.ts';
import { baseAt, isShadowed, objectOf, plainName, type Root } from './root.ts';
import { type Origin, type PrivateObject, permissionKeys, unknownValue } from './rows.ts';

export interface StoredBase {
  /** When the version was built or imported, in milliseconds since the epoch. */
  readonly builtMs: number;
  readonly load: () => Base | undefined;
}

/** Lists the stored versions of an image: the given one first, unless it is gone, and then the others, newest first. */
export type ImageHistory = (version: string) => readonly StoredBase[];

/** Changes a rebased state that is not being served. Returns true if it has added anything. */
export function* inferOrigins(root: Root, history: readonly StoredBase[], journalMadeMs: number): Steps<boolean> {
  const { state } = root;
  let hasChanged = [yield* addWhiteouts(root), yield* inferOverrides(root, history)].includes(true);
  for (const edit of yield* findEdits(root, (each) => mayHide(root, each))) {
    const origin = yield* inferredOrigin(root, edit, history, journalMadeMs);
    if (origin === undefined) continue;
    const copy = isInPlace(edit) ? state.objects.get(edit.id) : undefined;
    if (copy === undefined) state.names.get(edit.directory)?.setOrigin(edit.name, origin);
    else state.set({ ...copy, origin: origin.digest });
    hasChanged = true;
  }
  return hasChanged;
}

/** Format 1 has no whiteout for a file that was replaced and then removed. */
function* addWhiteouts(root: Root): Steps<boolean> {
  const { state, base } = root;
  let hasChanged = false;
  yield* forEach(state.dropped, (id) => {
    const object = base.object(id);
    if (object === undefined || !state.objects.has(object.parent) || isShadowed(root, object)) return;
    if (state.names.get(object.parent)?.has(plainName(object))) return;
    state.apply({ whiteout: [object.parent, plainName(object)] });
    hasChanged = true;
  });
  return hasChanged;
}

function mayHide({ state }: Root, edit: Edit): boolean {
  if (!isInPlace(edit))
    return edit.directory < firstPrivateId && !state.names.get(edit.directory)?.origins?.has(edit.name);
  const copy = state.objects.get(edit.id);
  return typeof copy?.content === 'number' && copy.origin === undefined && !edit.name.endsWith('$$');
}

function milliseconds({ ctime }: Pick<PrivateObject, 'ctime'>): number {
  return ctime.seconds * 1000 + ctime.nanoseconds / 1e6;
}

/**
 * Returns the versions that the node may have had at `timeMs`. A boot into another version makes a new journal, so since
 * `journalMadeMs` it is the recorded one. Before that, the node need not have booted the newest yet.
 */
function versionsAt(history: readonly StoredBase[], timeMs: number, journalMadeMs: number): readonly StoredBase[] {
  return timeMs >= journalMadeMs ? history.slice(0, 1) : history.filter(({ builtMs }) => builtMs <= timeMs).slice(0, 2);
}

/** Returns the version that the node most likely had at its last change of an object. */
export function versionOf(
  history: readonly StoredBase[],
  object: PrivateObject,
  journalMadeMs: number,
): StoredBase | undefined {
  return versionsAt(history, milliseconds(object), journalMadeMs)[0] ?? history[0];
}

/** Takes the origin from the version that the node had at its last change of the path. */
function* inferredOrigin(
  root: Root,
  edit: Edit,
  history: readonly StoredBase[],
  journalMadeMs: number,
): Steps<Origin | undefined> {
  const { state, client } = root;
  const { id, below, path } = edit;
  const own = id === undefined ? undefined : objectOf(root, id);
  const isMadeDirectory = own?.kind === 'directory' && own.id >= firstPrivateId;
  const hasReplaced = below !== undefined && (state.dropped.has(below.id) || state.objects.has(below.id));
  if (isMadeDirectory && !hasReplaced) return undefined;
  // Earlier overlays are not stored.
  if (below?.kind !== 'directory' && below !== undefined && below.id >= firstOverlayId) return originOf(unknown, below);
  // A removal has no time of its own.
  const versions = own === undefined ? history.slice(0, 2) : versionsAt(history, milliseconds(own), journalMadeMs);
  const [base, older] = versions.map(({ load }) => load());
  const earlier = base && baseAt({ base, client }, path);
  if (below?.kind === 'directory' && isMadeDirectory && earlier?.kind !== 'directory')
    return originOf(unknownDirectory, below);
  if (base === undefined) return below && originOf(unknown, below);
  if (earlier === undefined) return isInPlace(edit) ? { digest: absent } : undefined;
  return originOf(yield* commonDigest({ base, client }, older, path), earlier);
}

function* commonDigest(
  { base, client }: Pick<Root, 'base' | 'client'>,
  other: Base | undefined,
  path: string,
): Steps<Digest> {
  const digest = yield* baseDigest(base, client, baseAt({ base, client }, path));
  if (other === undefined || digest === (yield* baseDigest(other, client, baseAt({ base: other, client }, path))))
    return digest;
  return isDirectoryDigest(digest) ? unknownDirectory : unknown;
}

/**
 * A value that a stored version has was copied from it. Any other is the node's. If the tree is older than all those
 * versions, an owner may also stem from one that is gone, and is reported as a conflict.
 */
function* inferOverrides({ state, base }: Root, history: readonly StoredBase[]): Steps<boolean> {
  const firstBuiltMs = Math.min(...history.map(({ builtMs }) => builtMs));
  let isOlder = false;
  yield* forEach(state.objects.values(), (object) => {
    // An unchanged copy has the base's ctime.
    isOlder ||= object.id >= firstPrivateId && milliseconds(object) < firstBuiltMs;
  });
  const inVersion = (stored: StoredBase | undefined, below: BaseObject) => {
    const earlier = stored?.load();
    return earlier && resolveBasePath(earlier, basePath(base, below));
  };
  let hasChanged = false;
  yield* forEach(state.objects.others.values(), (object) => {
    const below = object.id < firstPrivateId && object.overrides === undefined ? base.object(object.id) : undefined;
    if (below === undefined) return;
    const set = permissionKeys.filter(
      (key) => object[key] !== below[key] && !history.some((stored) => inVersion(stored, below)?.[key] === object[key]),
    );
    if (set.length === 0) return;
    const last = inVersion(history[0], below) ?? below;
    const overrides = set.map((key) => [key, isOlder && key !== 'mode' ? unknownValue : last[key]]);
    state.set({ ...object, overrides: Object.fromEntries(overrides) });
    hasChanged = true;
  });
  return hasChanged;
}
