// Adapts a private state to another image version or to other overlays.
import { systemCode } from '../../base/errors.ts';
import { forEach, type Steps } from '../../base/steps.ts';
import type { Base } from '../base.ts';
import type { Change } from './changes.ts';
import { journalFormat } from './changes.ts';
import { type ImageHistory, inferOrigins, type StoredBase, versionOf } from './infer-origins.ts';
import { mergeable, mergeDirectories } from './merge-directories.ts';
import type { PrivateState } from './private-state.ts';
import { rebase, withPath } from './rebase.ts';
import { reconcile } from './reconcile.ts';
import { renumber } from './renumber.ts';
import type { Root } from './root.ts';
import type { PrivateObject } from './rows.ts';
import { copyOf } from './snapshot.ts';

export interface Adapted {
  readonly state: PrivateState;
  /** True if the state differs from its journal in more than the corrections. */
  readonly isRewritten: boolean;
  /** Changes that the caller must still apply. */
  readonly corrections: readonly Change[];
}

export const noHistory: ImageHistory = () => [];

/** A version whose files cannot be read counts as gone, since it must not keep a node from booting another. */
function readable(versions: readonly StoredBase[]): readonly StoredBase[] {
  return versions.map(({ builtMs, load }) => {
    let isUnreadable = false;
    const tryLoad = () => {
      try {
        return isUnreadable ? undefined : load();
      } catch (error) {
        if (systemCode(error) === undefined) throw error;
        isUnreadable = true;
        return undefined;
      }
    };
    return { builtMs, load: tryLoad };
  });
}

/** Adapts a state that was just read from its journal, and may change it. `journalMadeMs` is for `inferOrigins`. */
export function* adaptStored(
  root: Root,
  history: ImageHistory,
  journalMadeMs = Number.POSITIVE_INFINITY,
): Steps<Adapted> {
  const { start } = root.state;
  const isOtherVersion = start !== undefined && start.version !== root.base.version;
  const isOldFormat = start !== undefined && start.format === undefined;
  const versions =
    (isOtherVersion || isOldFormat) && root.state.objects.size > 0 ? readable(history(start.version)) : [];
  const last = isOtherVersion ? versions[0]?.load() : undefined;
  const earlier = last?.version === start?.version ? last : undefined;
  const state = yield* rebase(root, earlier);
  const rebased = { ...root, state };
  let isRewritten = state !== root.state || isOtherVersion;
  if (isOldFormat && (yield* inferOrigins(rebased, versions, journalMadeMs))) isRewritten = true;
  if (start !== undefined) state.start = { ...start, version: root.base.version, format: journalFormat };
  const renumberFrom = function* (base: Base | undefined, isChosen?: (object: PrivateObject) => boolean) {
    // With its own copy of a list of accounts, the node sees the same ids before and after.
    const before = base && { ...root, base, state: yield* rebase({ ...root, base }) };
    if (before !== undefined && (yield* renumber(before, rebased, isChosen))) isRewritten = true;
  };
  // Format 1 kept the ids of the version with which each file was written.
  const numbering = (object: PrivateObject) => versionOf(versions, object, journalMadeMs);
  if (!isOldFormat) yield* renumberFrom(earlier);
  else
    for (const version of yield* distinct(state, numbering))
      yield* renumberFrom(version.load(), (object) => numbering(object) === version);
  const merges = (yield* mergeable(rebased)).length > 0;
  if (merges) yield* mergeDirectories(rebased);
  return yield* reconciled(rebased, isRewritten || merges);
}

function* distinct<Value>(state: PrivateState, pick: (object: PrivateObject) => Value | undefined): Steps<Set<Value>> {
  const found = new Set<Value>();
  yield* forEach(state.objects.values(), (object) => {
    const value = pick(object);
    if (value !== undefined) found.add(value);
  });
  return found;
}

/** Adapts a state that is being served over `earlier` to other overlays, and leaves it unchanged. */
export function* adaptServed(root: Root, earlier: Base): Steps<Adapted> {
  let state = yield* rebase(root, earlier);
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
