// Completes a tree of format 1, which has neither origins nor overrides, from the stored versions of its image.
// The conversion changes no file, owner or mode. Where the versions leave a doubt, it records an unknown origin, which is
// a conflict.
import { forEach, type Steps } from '../../base/steps.ts';
import { type Base, basePath, firstOverlayId, firstPrivateId, resolveBasePath } from '../../vfs/base.ts';
import { absent, baseDigest, type Digest, isDirectoryDigest, unknown, unknownDirectory } from '../../vfs/digest.ts';
import { type Edit, findEdits, isInPlace } from '../../vfs/private/edits.ts';
import { originOf } from '../../vfs/private/origins.ts';
import { PrivateState } from '../../vfs/private/private-state.ts';
import {
  type Accounts,
  accountsOf,
  changedIds,
  changeOwners,
  hasOwnAccounts,
  idKeys,
} from '../../vfs/private/renumber.ts';
import { baseAt, isShadowed, objectOf, plainName, type Root } from '../../vfs/private/root.ts';
import { type Origin, type PrivateObject, permissionKeys, unknownValue } from '../../vfs/private/rows.ts';

export interface StoredBase {
  /** When the version was built or imported, in milliseconds since the epoch. */
  readonly builtMs: number;
  readonly load: () => Base | undefined;
}

export interface Past {
  /** The stored versions of the image: the recorded one first, unless it is gone, and then the others, newest first. */
  readonly versions: readonly StoredBase[];
  /** The version that the tree records; undefined if it is gone. */
  readonly booted: Base | undefined;
  /** When the journal's file was created; infinity if the file system does not tell. */
  readonly journalMadeMs: number;
}

/** Changes a rebased state that is not being served. */
export function* inferOrigins(root: Root, past: Past): Steps {
  const { state } = root;
  const { versions: history, journalMadeMs } = past;
  yield* addWhiteouts(root);
  yield* inferOverrides(root, past);
  for (const edit of yield* findEdits(root, (each) => mayHide(root, each))) {
    const origin = yield* inferredOrigin(root, edit, history, journalMadeMs);
    if (origin === undefined) continue;
    const copy = isInPlace(edit) ? state.objects.get(edit.id) : undefined;
    if (copy === undefined) state.names.get(edit.directory)?.setOrigin(edit.name, origin);
    else state.set({ ...copy, origin: origin.digest });
  }
  yield* doubtEarlierIds(root, past);
}

/** Format 1 never renumbered, so a file may have the id that its account had in an earlier version. */
function* doubtEarlierIds(root: Root, { versions, journalMadeMs }: Past): Steps {
  for (const key of idKeys) {
    if (hasOwnAccounts(root, key)) continue;
    const now = yield* accountsOf(root, key);
    const changes: { readonly builtMs: number; readonly ids: ReadonlyMap<number, number> }[] = [];
    for (const { builtMs, load } of now.size === 0 ? [] : versions) {
      const base = load();
      const earlier: Accounts = base ? yield* accountsOf({ ...root, base, state: new PrivateState() }, key) : now;
      const ids = changedIds(earlier, now);
      const used = new Set(earlier.values());
      if (ids.size > 0) changes.push({ builtMs, ids: new Map([...ids].filter(([id]) => used.has(id))) });
    }
    const isDoubtful = (object: PrivateObject) =>
      milliseconds(object) < journalMadeMs &&
      changes.some(({ builtMs, ids }) => builtMs <= milliseconds(object) && ids.has(object[key]));
    const newId = (object: PrivateObject) => (isDoubtful(object) ? unknownValue : undefined);
    if (changes.length > 0) yield* changeOwners(root, key, newId);
  }
}

/** Format 1 has no whiteout for a file that was replaced and then removed. */
function* addWhiteouts(root: Root): Steps {
  const { state, base } = root;
  yield* forEach(state.dropped, (id) => {
    const object = base.object(id);
    if (object === undefined || !state.objects.has(object.parent) || isShadowed(root, object)) return;
    if (state.names.get(object.parent)?.has(plainName(object))) return;
    state.apply({ whiteout: [object.parent, plainName(object)] });
  });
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
 * An owner or mode follows the base only if each version that the node may have had agrees with it. Any other is the
 * node's. That is a conflict if it differs from the booted version's and may have been copied from another.
 */
function* inferOverrides({ state, base }: Root, { versions, booted }: Past): Steps {
  const firstBuiltMs = Math.min(...versions.map(({ builtMs }) => builtMs));
  let isOlder = false;
  yield* forEach(state.objects.values(), (object) => {
    // An unchanged copy has the base's ctime.
    isOlder ||= object.id >= firstPrivateId && milliseconds(object) < firstBuiltMs;
  });
  yield* forEach(state.objects.others.values(), (object) => {
    const below = object.id < firstPrivateId && object.overrides === undefined ? base.object(object.id) : undefined;
    if (below === undefined) return;
    const earlier = versions.flatMap(({ builtMs, load }) => {
      const version = builtMs <= milliseconds(object) ? load() : undefined;
      return (version && resolveBasePath(version, basePath(base, below))) ?? [];
    });
    const set = permissionKeys.filter((key) => [below, ...earlier].some((each) => each[key] !== object[key]));
    if (set.length === 0) return;
    const mayBeCopied = (key: (typeof permissionKeys)[number]) =>
      booted === undefined || (isOlder && key !== 'mode') || earlier.some((each) => each[key] === object[key]);
    const overrides = set.map((key) => [
      key,
      object[key] !== below[key] && mayBeCopied(key) ? unknownValue : below[key],
    ]);
    state.set({ ...object, overrides: Object.fromEntries(overrides) });
  });
}
