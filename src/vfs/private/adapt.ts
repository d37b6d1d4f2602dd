// Adapts a private state to another image version or to other overlays.
//
// A private tree refers to the base's objects by id, but another base numbers its objects differently, and may have
// changed or removed them. `adaptStored` handles that when a tree is opened. For another image version, it takes these
// steps:
// 1. Over the version that the node had, it drops caches that equal the image's (keeping/rebuilt-caches.ts), and copies
//    what the node has moved, linked or changed and the new base would take away (keeping/detach.ts).
// 2. It matches the node's changes with the new base by path (rebase.ts).
// 3. It gives the node's files the new ids of their system accounts (renumber.ts).
// 4. It merges the node's directories with those that the base has gained (merge-directories.ts).
// 5. It corrects link counts and copied attributes (reconcile.ts).
//
// If the former version has been deleted, steps 1 and 3 have nothing to compare with. The `doubt` functions then mark
// the affected origins as unknown, which makes them conflicts.
//
// `adaptServed` is the shorter form for new overlays under a running node, whose state is being read meanwhile.

import { FarmError } from '../../base/errors.ts';
import { forEach, type Steps } from '../../base/steps.ts';
import { type Base, firstPrivateId } from '../base.ts';
import { unknown } from '../digest.ts';
import { type Change, journalFormat } from './changes.ts';
import { findEdits, isInPlace } from './edits.ts';
import { type Copier, detach, filesToDetach, withoutData } from './keeping/detach.ts';
import { dropRebuiltCaches } from './keeping/rebuilt-caches.ts';
import { mergeable, mergeDirectories } from './merge-directories.ts';
import { lostOrigin } from './origins.ts';
import type { PrivateState } from './private-state.ts';
import { rebase, withPath } from './rebase.ts';
import { reconcile } from './reconcile.ts';
import { doubtOwners, renumber } from './renumber.ts';
import type { Root } from './root.ts';
import { unknownValue } from './rows.ts';
import { isSillyName } from './silly-renames.ts';
import { copyOf } from './snapshot.ts';

export interface Adapted {
  readonly state: PrivateState;
  /** True if the state differs from its journal in more than the corrections. */
  readonly isRewritten: boolean;
  /** Changes that the caller must still apply. */
  readonly corrections: readonly Change[];
}

/** Loads a stored version of an image; undefined if it is gone. */
export type ImageHistory = (version: string) => Base | undefined;

export const noHistory: ImageHistory = () => undefined;

/**
 * Adapts a state that was just read from its journal, and may change it. A state that will be served needs `copy`.
 * Throws `private.unconverted`.
 */
export function* adaptStored(root: Root, history: ImageHistory, copy: Copier = withoutData): Steps<Adapted> {
  const { start, objects } = root.state;
  if (start !== undefined && start.format !== journalFormat) throw unconvertedError(root.client.host);
  const isOtherVersion = start !== undefined && start.version !== root.base.version;
  const booted = isOtherVersion && objects.size > 0 ? history(start.version) : undefined;
  // The overlays may have changed since the tree was open, so even the booted version needs a rebase.
  const overBooted = { ...root, base: booted ?? root.base };
  const before = { ...overBooted, state: yield* rebase(overBooted) };
  const after = isOtherVersion ? yield* onOtherVersion(before, root.base, copy) : before;
  if (start !== undefined) after.state.start = { ...(after.state.start ?? start), version: root.base.version };
  return yield* mergedAndReconciled(after, after.state !== root.state || isOtherVersion);
}

function unconvertedError(node: string): FarmError {
  return new FarmError(
    'private.unconverted',
    `the private tree of ${node} has another format, which the server converts when it starts`,
    'restart the server; if the tree stays as it is, farm log says why',
  );
}

/** Takes steps 4 and 5 on a rebased state that is not being served. */
export function* mergedAndReconciled(root: Root, isRewritten: boolean): Steps<Adapted> {
  const merges = (yield* mergeable(root)).length > 0;
  if (merges) yield* mergeDirectories(root);
  return yield* reconciled(root, isRewritten || merges);
}

/** If the version that the node had is gone, `before` is over `next` already. */
function* onOtherVersion(before: Root, next: Base, copy: Copier): Steps<Root> {
  if (before.base === next) {
    yield* doubtOwners(before);
    yield* doubtMoved(before);
    yield* doubtLinked(before);
    return before;
  }
  yield* dropRebuiltCaches(before);
  yield* detach(before, yield* filesToDetach(before, next), copy);
  const after = { ...before, base: next, state: yield* rebase({ ...before, base: next }, before.base) };
  yield* renumber(before, after);
  return after;
}

/** Makes conflicts of the base's objects that the node has moved or linked, since they may have been different. */
function* doubtMoved(root: Root): Steps {
  const { state } = root;
  const moved = yield* findEdits(root, (edit) => (edit.id ?? firstPrivateId) < firstPrivateId && !isInPlace(edit));
  yield* forEach(moved, ({ id, directory, name }) => {
    const object = id === undefined ? undefined : state.objects.get(id);
    const names = state.names.get(directory);
    if (object !== undefined && typeof object.content !== 'number' && !isSillyName(name))
      names?.setOrigin(name, lostOrigin(object, names.origins?.get(name)));
  });
}

/** Makes conflicts of the changed files that have or had several names, since they may have gained or lost one. */
function doubtLinked({ state, base }: Root): Steps {
  return forEach(state.paths.keys(), (id) => {
    const object = state.objects.get(id);
    if (object?.kind !== 'file' || Math.max(object.links, base.object(id)?.links ?? 1) === 1) return;
    if (typeof object.content === 'number') state.set({ ...object, origin: unknown });
    else if (object.overrides !== undefined) {
      const overrides = Object.fromEntries(Object.keys(object.overrides).map((key) => [key, unknownValue]));
      state.set({ ...object, overrides });
    }
  });
}

/** Adapts a state that is being served over `earlier` to other overlays, and leaves it unchanged. */
export function* adaptServed(root: Root, earlier: Base, copy: Copier): Steps<Adapted> {
  let { state } = root;
  const found = yield* filesToDetach({ ...root, base: earlier }, root.base);
  if (found.chosen.length > 0) {
    state = yield* copyOf(state);
    yield* detach({ ...root, state, base: earlier }, found, copy);
  }
  state = yield* rebase({ ...root, state }, earlier);
  if ((yield* mergeable({ ...root, state })).length > 0) {
    if (state === root.state) state = yield* copyOf(state);
    yield* mergeDirectories({ ...root, state });
  }
  return yield* reconciled({ ...root, state }, state !== root.state);
}

function* reconciled({ state, base, client }: Root, isRewritten: boolean): Steps<Adapted> {
  const corrections = yield* reconcile(state, base, client, isRewritten);
  return { state, isRewritten, corrections: corrections.map((change) => withPath(change, base)) };
}
