// Ends conflicts: returns paths to the base's version, or accepts the node's.
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import type { Steps } from '../../base/steps.ts';
import { type Base, firstPrivateId } from '../base.ts';
import { isDirectoryDigest, unknown } from '../digest.ts';
import { adaptStored } from '../private/adapt.ts';
import { type Edit, findEdits, isInPlace } from '../private/edits.ts';
import type { ImageHistory } from '../private/infer-origins.ts';
import { directoryOverrides, overridesAfter } from '../private/origins.ts';
import type { PrivateStore } from '../private/private-store.ts';
import { baseAt, isAtOrBelow, objectOf, type Root, realPath } from '../private/root.ts';
import { type Origin, permissionKeys } from '../private/rows.ts';
import { copyOf } from '../private/snapshot.ts';
import type { ObjectId } from '../tree.ts';
import { compareWithBase, type TreeConflict } from './conflicts.ts';
import { changeTreeIf, type Draft } from './draft.ts';
import { changedPackages, type Packages } from './packages.ts';
import { type Fate, isDiscardedPath, type Restored, restore } from './restore.ts';

const nothing: Restored = { paths: [], keptIn: undefined };

/**
 * Returns all changes at or below `paths` to the base's version, atomically. If a package database is among them, so are
 * its packages. Throws `private.hidden` for a path of the base whose directory the node has removed or replaced.
 * The `mountPoints` stay, because Linux unmounts what is on a directory that disappears.
 */
export async function revertPaths(
  store: PrivateStore,
  paths: readonly string[],
  nowMs: number,
  mountPoints: readonly string[] = [],
): Promise<Restored> {
  const restored = await changeTreeIf(store, nowMs, function* (root) {
    const tops = paths.map((path) => realPath(root, path));
    const edits = yield* findEdits(root, ({ path }) => tops.some((top) => isRelated(path, top)));
    for (const top of tops) refuseHidden(root, edits, top);
    const isChanged = (edit: Edit) => !isInPlace(edit) || root.state.objects.has(edit.id);
    if (!edits.some((edit) => isChanged(edit) && tops.some((top) => isAtOrBelow(edit.path, top)))) return undefined;
    return (draft: Draft) => reverting(draft, tops, new Set(), mountPoints);
  });
  return restored ?? nothing;
}

function isRelated(one: string, other: string): boolean {
  return isAtOrBelow(one, other) || isAtOrBelow(other, one);
}

function refuseHidden(root: Root, edits: readonly Edit[], top: string): void {
  const hiding = edits.find((edit) => edit.path !== top && isAtOrBelow(top, edit.path) && !isInPlace(edit));
  if (hiding === undefined || baseAt(root, top) === undefined) return;
  const [path, directory] = [top, hiding.path].map((each) => printable(Buffer.from(each, 'latin1').toString()));
  throw new FarmError(
    'private.hidden',
    `the node has removed or replaced all of ${directory}, so ${path} cannot return alone`,
    `revert ${directory}`,
  );
}

/** Of the paths in `permissions`, only owner and mode return, unless the node has written the file. */
function* reverting(
  draft: Draft,
  tops: readonly string[],
  permissions: ReadonlySet<string>,
  mountPoints: readonly string[] = [],
): Steps<Restored> {
  const changed = yield* changedPackages(draft);
  const packages = changed !== undefined && tops.some((top) => isRelated(top, changed.path)) ? changed : undefined;
  const chosen = new Set(tops);
  return yield* restore(draft, (edit): Fate => {
    const { path } = edit;
    if (isDiscardedPath(path)) return 'skip';
    if (chosen.has(path) || isBelowAny(path, chosen)) return isMadeFor(draft, edit, mountPoints) ? 'inside' : 'discard';
    if (permissions.has(path)) return permissionsFate(draft, edit);
    return packages === undefined ? 'inside' : packageFate(draft, packages, edit);
  });
}

/** Returns true for a directory of the node's own that is one of `mountPoints`, or leads to one. */
function isMadeFor(root: Root, { id, below, path }: Edit, mountPoints: readonly string[]): boolean {
  const isMade = below === undefined && id !== undefined && objectOf(root, id)?.kind === 'directory';
  return isMade && mountPoints.some((point) => isAtOrBelow(point, path));
}

/** The base's owner and mode could disclose what the node has written to a file, or make it setuid. */
function permissionsFate(root: Root, edit: Edit): Fate {
  const own = edit.id === undefined ? undefined : objectOf(root, edit.id);
  const isUnwritten = isInPlace(edit) && typeof own?.content !== 'number';
  return own?.kind === 'directory' || isUnwritten ? 'permissions' : 'discard';
}

function isBelowAny(path: string, tops: ReadonlySet<string>): boolean {
  for (let slash = path.indexOf('/'); slash >= 0; slash = path.indexOf('/', slash + 1))
    if (tops.has(path.slice(0, slash))) return true;
  return false;
}

/** Like dpkg, this leaves a package's directory in place while it has other files, such as a daemon's data. */
function packageFate(root: Root, packages: Packages, edit: Edit): Fate {
  if (!packages.has(edit)) return 'inside';
  const isDirectory = edit.id !== undefined && objectOf(root, edit.id)?.kind === 'directory';
  if (!isDirectory || packages.isDatabase(edit.path)) return 'discard';
  if (isInPlace(edit)) return 'inside';
  return edit.below === undefined ? 'prune' : 'open';
}

/** Selects among the conflicts with the base of the node's next boot. */
export interface ConflictChoice {
  readonly next: Base;
  readonly history: ImageHistory;
  readonly isChosen: (conflict: TreeConflict, root: Root) => boolean;
}

function* chosenConflicts(root: Root, { next, history, isChosen }: ConflictChoice): Steps<readonly TreeConflict[]> {
  const copy = { ...root, base: next, state: yield* copyOf(root.state) };
  const { state, corrections } = yield* adaptStored(copy, history);
  state.applyAll(corrections);
  const adapted = { ...copy, state };
  return (yield* compareWithBase(adapted)).conflicts.filter((conflict) => isChosen(conflict, adapted));
}

export interface Reverted extends Restored {
  /** The directories whose conflict remains, because they take an owner only from the image that the node has booted. */
  readonly postponed?: readonly string[];
}

/** Reverts only what is in conflict. Of a directory whose owner is, the contents stay. */
export async function revertConflicts(store: PrivateStore, choice: ConflictChoice, nowMs: number): Promise<Reverted> {
  const restored = await changeTreeIf(store, nowMs, function* (root) {
    const conflicts = yield* chosenConflicts(root, choice);
    return conflicts.length === 0 ? undefined : (draft: Draft) => revertingConflicts(draft, conflicts, choice.next);
  });
  return restored ?? nothing;
}

function* revertingConflicts(draft: Draft, conflicts: readonly TreeConflict[], next: Base): Steps<Reverted> {
  const ofPermissions = conflicts.flatMap(({ node, parts }) => (node === 'owner' || node === 'mode' ? parts : []));
  const inPlace = new Set(ofPermissions.filter(({ edit }) => isInPlace(edit)).map(({ edit }) => edit.path));
  const hidden = new Map(ofPermissions.filter(({ edit }) => !isInPlace(edit)).map(({ edit, now }) => [edit.path, now]));
  // The next image may give its accounts other ids, and the boot would translate an owner of that image once more.
  const isBooted = next.version === draft.base.version;
  const replaced = new Set<string>();
  for (const edit of yield* findEdits(draft, ({ path }) => hidden.has(path))) {
    const now = hidden.get(edit.path);
    const own = edit.id === undefined ? undefined : objectOf(draft, edit.id);
    if (now === undefined || !isDirectoryDigest(now.digest) || own?.kind !== 'directory') continue;
    replaced.add(edit.path);
    if (isBooted) takePermissions(draft, own.id, edit, now);
  }
  const tops = conflicts
    .map(({ path }) => path.replace(/^\/$/, ''))
    .filter((path) => !inPlace.has(path) && !replaced.has(path));
  const { paths, keptIn } = yield* reverting(draft, tops, inPlace);
  if (isBooted || replaced.size === 0) return { paths: [...paths, ...replaced].sort(), keptIn };
  return { paths, keptIn, postponed: [...replaced].sort() };
}

/** Copies owner and mode from a directory of the base to the one that hides it. */
function takePermissions(draft: Draft, id: ObjectId, { directory, name }: Edit, now: Origin): void {
  const own = draft.object(id);
  const { mode = own.mode, uid = own.uid, gid = own.gid } = now;
  const wanted = { mode, uid, gid };
  draft.put({ ...own, ...wanted, overrides: overridesAfter(own, wanted, draft.base.object(id)) });
  draft.state.names.get(directory)?.setOrigin(name, now);
}

/** Accepts the node's versions, until the base changes them again. Returns the paths of the conflicts. */
export async function keepConflicts(
  store: PrivateStore,
  choice: ConflictChoice,
  nowMs: number,
): Promise<readonly string[]> {
  const kept = await changeTreeIf(store, nowMs, function* (root) {
    const conflicts = yield* chosenConflicts(root, choice);
    if (conflicts.length === 0) return undefined;
    const accepted = new Map(conflicts.flatMap(({ parts }) => parts.map(({ edit, now }) => [edit.path, now] as const)));
    return function* (draft: Draft) {
      for (const edit of yield* findEdits(draft, ({ path }) => accepted.has(path))) {
        const now = accepted.get(edit.path);
        if (now !== undefined) accept(draft, edit, now);
      }
      return conflicts.map(({ path }) => path);
    };
  });
  return kept ?? [];
}

function accept({ state }: Draft, edit: Edit, now: Origin): void {
  const own = edit.id === undefined ? undefined : state.objects.get(edit.id);
  const names = state.names.get(edit.directory);
  const isMade = own?.kind === 'directory' && own.id >= firstPrivateId;
  // The conflict of a directory that merges at the next boot is about its permissions, which need no digest.
  const willMerge = isMade && !isDirectoryDigest(names?.origins?.get(edit.name)?.digest) && now.digest === unknown;
  const isReplaced = !isInPlace(edit) && !willMerge;
  if (isReplaced) names?.setOrigin(edit.name, now);
  if (isReplaced || own === undefined) return;
  const earlier = willMerge ? directoryOverrides(own) : own.overrides;
  const overrides = Object.fromEntries(
    permissionKeys.flatMap((key) => (earlier?.[key] === undefined ? [] : [[key, now[key] ?? earlier[key]]])),
  );
  state.set({ ...own, overrides, origin: own.kind === 'file' ? now.digest : undefined });
}
