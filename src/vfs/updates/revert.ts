// Ends conflicts: returns paths to the base's version, undoes that, or accepts the node's version.
import { FarmError } from '../../base/errors.ts';
import type { Steps } from '../../base/steps.ts';
import { type Base, firstPrivateId } from '../base.ts';
import { isDirectoryDigest, unknown } from '../digest.ts';
import { adaptStored, type ImageHistory } from '../private/adapt.ts';
import { type Edit, findEdits, isInPlace } from '../private/edits.ts';
import { directoryOverrides } from '../private/origins.ts';
import type { PrivateStore } from '../private/private-store.ts';
import { baseAt, isAtOrBelow, type Root, realPath } from '../private/root.ts';
import { type Origin, permissionKeys } from '../private/rows.ts';
import { copyOf } from '../private/snapshot.ts';
import { compareWithBase, type TreeConflict } from './conflicts.ts';
import { changeTreeIf, type Draft } from './draft.ts';
import { isRegister } from './packages.ts';
import {
  emptySelection,
  filesOf,
  isRelated,
  type Plan,
  planRevert,
  refuseLockout,
  type Selection,
  selectConflicts,
  shownPath,
} from './revert-plan.ts';
import { lastTaken, storeLastTaken, storeWaiting, waitingRecord } from './revert-records.ts';
import { planUndo, putBack, takeBack } from './take-back.ts';
import { previewBoot, recordOf } from './waiting.ts';
import { isEndedBy } from './waiting-conflicts.ts';

export interface Reverted {
  /** The paths that change. A directory that the node made stands for its contents. */
  readonly paths: readonly string[];
  /** Where the node finds its versions; undefined if it had no data of its own there, or still has them in place. */
  readonly keptIn: string | undefined;
  /** Like `paths`, but with the contents of directories. */
  readonly files?: readonly string[];
  /** The paths that stay as they are, although the command may concern them. */
  readonly left?: readonly string[];
  /** The conflicts that stay, because only their owner is in doubt and the image has no version to return to. */
  readonly doubted?: readonly string[];
  /** True if nothing changes before the node's next boot. */
  readonly waiting?: boolean;
  /** The action that an undo has taken off the node's next boot. */
  readonly cancelled?: 'revert' | 'undo';
}

const nothing: Reverted = { paths: [], keptIn: undefined };

/** The base of the node's next boot. */
export interface NextBoot {
  readonly next: Base;
  readonly history: ImageHistory;
}

export interface RevertOptions extends NextBoot {
  readonly isDryRun?: boolean;
}

/** Selects among the conflicts with the base of the node's next boot. */
export interface ConflictChoice extends RevertOptions {
  readonly isChosen: (conflict: TreeConflict, root: Root) => boolean;
}

function* rootAtBoot(root: Root, { next, history }: NextBoot): Steps<Root> {
  if (next === root.base) return root;
  const copy = { ...root, base: next, state: yield* copyOf(root.state) };
  const { state, corrections } = yield* adaptStored(copy, history);
  state.applyAll(corrections);
  return { ...copy, state };
}

function* chosenConflicts(atBoot: Root, { isChosen }: ConflictChoice): Steps<readonly TreeConflict[]> {
  return (yield* compareWithBase(atBoot)).conflicts.filter((conflict) => isChosen(conflict, atBoot));
}

/**
 * Returns all changes at or below `paths` to the base's version, atomically. If a package database is among them, so are
 * its packages. Throws `private.hidden` for a path of the base whose directory the node has removed or replaced.
 */
export function revertPaths(
  store: PrivateStore,
  paths: readonly string[],
  nowMs: number,
  options: RevertOptions & Partial<Pick<Selection, 'mountPoints'>>,
): Promise<Reverted> {
  return revert(store, nowMs, options, function* (root) {
    const tops = paths.map((path) => realPath(root, path));
    const edits = yield* findEdits(root, ({ path }) => tops.some((top) => isRelated(path, top)));
    for (const top of tops) refuseHidden(root, edits, top);
    return { ...emptySelection, paths: tops, mountPoints: options.mountPoints ?? [] };
  });
}

function refuseHidden(root: Root, edits: readonly Edit[], top: string): void {
  const hiding = edits.find((edit) => edit.path !== top && isAtOrBelow(top, edit.path) && !isInPlace(edit));
  if (hiding === undefined || baseAt(root, top) === undefined) return;
  const [path, directory] = [top, hiding.path].map(shownPath);
  throw new FarmError(
    'private.hidden',
    `the node has removed or replaced all of ${directory}, so ${path} cannot return alone`,
    `revert ${directory}`,
  );
}

/** Reverts only what is in conflict. Of a directory whose owner is, the contents stay. */
export async function revertConflicts(store: PrivateStore, choice: ConflictChoice, nowMs: number): Promise<Reverted> {
  let doubted: readonly string[] = [];
  const reverted = await revert(store, nowMs, choice, function* (_root, atBoot) {
    const conflicts = yield* chosenConflicts(atBoot, choice);
    doubted = conflicts.filter(isOnlyDoubt).map(({ path }) => path);
    return selectConflicts(
      atBoot,
      conflicts.filter((conflict) => !isOnlyDoubt(conflict)),
    );
  });
  return { ...reverted, ...(doubted.length > 0 && { doubted }) };
}

function isOnlyDoubt({ node, parts }: TreeConflict): boolean {
  return node === 'owner' && parts.every(({ edit }) => edit.below === undefined);
}

/** Throws `private.lockout` and `private.waiting`. */
async function revert(
  store: PrivateStore,
  nowMs: number,
  options: RevertOptions,
  select: (root: Root, atBoot: Root) => Steps<Selection>,
): Promise<Reverted> {
  let shown = nothing;
  const keptIn = await changeTreeIf(store, nowMs, function* (root) {
    const atBoot = yield* rootAtBoot(root, options);
    const selection = yield* select(root, atBoot);
    const later = yield* planRevert(atBoot, selection);
    // An owner of the next image means nothing among the accounts of the booted one.
    const takesOwners = selection.directories.length > 0 && atBoot.base.version !== root.base.version;
    const { outcome, change } =
      later.needsBoot || takesOwners
        ? yield* waitingRevert(atBoot, selection)
        : yield* immediateRevert(root, { ...selection, paths: [...selection.paths, ...later.forLogins] });
    if (outcome.waiting !== true) refuseLockout(later);
    shown = outcome;
    return options.isDryRun === true || outcome.paths.length === 0 ? undefined : change;
  });
  return { ...shown, keptIn };
}

interface Intent {
  readonly outcome: Reverted;
  /** Returns the directory that has the node's versions. */
  readonly change: (draft: Draft) => Steps<string | undefined>;
}

function* immediateRevert(root: Root, selection: Selection): Steps<Intent> {
  const plan = yield* planRevert(root, selection);
  refuseLockout(plan);
  return { outcome: outcomeOf(root, plan), change: (draft) => takeBack(draft, plan.steps) };
}

/** The revert joins one that waits already, and the outcome shows both. */
function* waitingRevert(atBoot: Root, asked: Selection): Steps<Intent> {
  const earlier = yield* waitingRecord(atBoot);
  if (earlier?.undo !== undefined && earlier.lapsed === undefined) throw waitingError(atBoot, 'an undo');
  const joined = (key: keyof Selection) => [...new Set([...(earlier?.revert?.selection[key] ?? []), ...asked[key]])];
  const selection = {
    paths: joined('paths'),
    permissions: joined('permissions'),
    directories: joined('directories'),
    mountPoints: joined('mountPoints'),
  };
  const plan = yield* planRevert(atBoot, selection);
  refuseLockout(plan);
  return {
    outcome: { ...outcomeOf(atBoot, plan), waiting: true },
    change: function* (draft) {
      yield* storeWaiting(draft, yield* recordOf(atBoot, selection, plan));
      return undefined;
    },
  };
}

function waitingError({ client }: Root, what: string): FarmError {
  return new FarmError(
    'private.waiting',
    `${what} waits for the node's next boot`,
    `restart the node first, or cancel that: farm private undo ${client.host}`,
  );
}

function outcomeOf(root: Root, plan: Plan): Reverted {
  const paths = [...plan.steps.keys()].map((path) => path || '/').sort();
  const files = filesOf(root, plan);
  return {
    paths,
    keptIn: undefined,
    ...(files.length > paths.length && { files }),
    ...(plan.left.length > 0 && { left: plan.left }),
  };
}

/**
 * Cancels what waits for the node's next boot, or else puts back what the last revert took. A path that the node has
 * changed since stays as it is. Throws `private.overtaken` if the packages or accounts are among those.
 */
export async function undoRevert(store: PrivateStore, nowMs: number): Promise<Reverted> {
  const undone = await changeTreeIf<Reverted>(store, nowMs, function* (root) {
    const waiting = yield* waitingRecord(root);
    if (waiting !== undefined)
      return function* (draft) {
        yield* storeWaiting(draft, undefined);
        const paths = (waiting.revert?.shown ?? waiting.undo ?? []).map(({ path }) => path || '/').sort();
        return { paths, keptIn: undefined, cancelled: waiting.undo === undefined ? 'revert' : 'undo' };
      };
    const taken = yield* lastTaken(root);
    if (taken === undefined) return undefined;
    const plan = yield* planUndo(root, taken);
    refuseOvertaken(plan.left.find(isRegister));
    const paths = plan.returning.map(({ path }) => path || '/');
    const outcome = { paths, keptIn: undefined, ...(plan.left.length > 0 && { left: plan.left }) };
    return function* (draft) {
      if (paths.some(isRegister)) {
        yield* storeWaiting(draft, { undo: taken });
        return { ...outcome, waiting: true };
      }
      yield* putBack(draft, plan);
      yield* storeLastTaken(draft, undefined);
      return outcome;
    };
  });
  return undone ?? nothing;
}

function refuseOvertaken(path: string | undefined): void {
  if (path === undefined) return;
  throw new FarmError(
    'private.overtaken',
    `the revert cannot be undone, because the node has changed ${path} since, or deleted its earlier version`,
    'on the node, copy the files that you need from /.farm-discarded',
  );
}

/**
 * Accepts the node's versions, until the base changes them again. Returns the paths of the conflicts.
 * Leaves out those that a waiting revert ends, and throws `private.waiting` if there are no others.
 */
export async function keepConflicts(
  store: PrivateStore,
  choice: ConflictChoice,
  nowMs: number,
): Promise<readonly string[]> {
  const kept = await changeTreeIf(store, nowMs, function* (root) {
    const atBoot = yield* rootAtBoot(root, choice);
    const chosen = yield* chosenConflicts(atBoot, choice);
    const preview = yield* previewBoot(atBoot);
    const conflicts = chosen.filter((conflict) => !isEndedBy(preview, conflict));
    if (conflicts.length === 0 && chosen.length > 0) throw waitingError(root, 'a revert of that');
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
