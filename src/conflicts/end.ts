// Carries out `farm private revert`, `undo` and `keep`: in the NFS process that has the tree, or in the command if none runs.

import * as z from 'zod/mini';
import { errorMessage, FarmError } from '../base/errors.ts';
import { anyList, anyText, flag, objectParser, optional } from '../base/json/schemas.ts';
import { runCooperatively } from '../base/steps.ts';
import { privateDirectory } from '../config/directory.ts';
import { type Farm, type Node, tagClient } from '../config/farm.ts';
import { imageHistory } from '../image-store/image-history.ts';
import { isHeld } from '../roots/backup-hold.ts';
import type { OpenViews, TreeContext } from '../roots/open-views.ts';
import { outlastsBoot } from '../roots/settle-tree.ts';
import { currentBase, nextBase, versionOfTree } from '../roots/tree-version.ts';
import { PrivateStore } from '../vfs/private/private-store.ts';
import { isAtOrBelow, type Root, realPath } from '../vfs/private/root.ts';
import { TreeError } from '../vfs/tree.ts';
import type { TreeConflict } from '../vfs/updates/conflicts.ts';
import { type ConflictChoice, keepConflicts, revertConflicts, revertPaths, undoRevert } from '../vfs/updates/revert.ts';

/** Path on the control socket: a POST of a `TreeRequest`, which is answered with a `TreeOutcome`. */
export const treeRequestPath = '/private/change';

/** Paths are byte strings. */
export const readTreeRequest = objectParser(() => ({
  node: anyText,
  action: z.enum(['revert', 'dry-run', 'undo', 'keep']),
  paths: anyList(anyText),
  onlyConflicts: flag,
}));
export type TreeRequest = ReturnType<typeof readTreeRequest>;

export const readTreeOutcome = objectParser(() => ({
  paths: anyList(anyText),
  /** The directory in the node's root that has what was discarded. */
  keptIn: optional(anyText),
  // `Reverted` explains these.
  files: optional(anyList(anyText)),
  left: optional(anyList(anyText)),
  doubted: optional(anyList(anyText)),
  waiting: optional(flag),
  cancelled: optional(z.enum(['revert', 'undo'])),
  /** Why nothing was done. */
  refusal: optional(anyText),
  hint: optional(anyText),
}));
export type TreeOutcome = ReturnType<typeof readTreeOutcome>;

/** Returns true if a conflict, or one of its parts, is at or below one of `paths`. */
export function isAmong(
  paths: readonly string[],
  { path, parts }: Pick<TreeConflict, 'path' | 'parts'>,
  root: Root,
): boolean {
  const tops = paths.map((each) => realPath(root, each));
  return tops.some((top) => isAtOrBelow(path, top) || parts.some(({ edit }) => isAtOrBelow(edit.path, top)));
}

function requireNode({ nodes }: Farm, name: string): Node {
  const node = nodes.find((each) => each.name === name);
  if (node === undefined)
    throw new FarmError('node.unknown', `there is no node ${name}`, 'farm status lists the nodes');
  return node;
}

/** Turns a `FarmError` into an outcome, so that its hint reaches the command from another process. */
export async function withRefusal(work: () => Promise<TreeOutcome>): Promise<TreeOutcome> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return { paths: [], refusal: error.message, hint: error.hint };
  }
}

/** Resolves once the result is on disk. Throws a `FarmError` if it refuses, or cannot save. */
async function changeOpenTree(context: TreeContext, store: PrivateStore, request: TreeRequest): Promise<TreeOutcome> {
  const unsaved = (error: unknown): never => {
    throw new FarmError(
      'private.unsaved',
      `the private tree of ${request.node} could not be saved: ${errorMessage(error)}`,
      'make room on the disk of state/private, or repair it, and repeat the command',
      error,
    );
  };
  const outcome = await carryOut(context, store, request).catch((error: unknown) =>
    error instanceof TreeError ? unsaved(error) : Promise.reject(error),
  );
  await store.save().catch(unsaved);
  return outcome;
}

async function carryOut(
  { farm, images, clock }: TreeContext,
  store: PrivateStore,
  request: TreeRequest,
): Promise<TreeOutcome> {
  const { action, paths, onlyConflicts } = request;
  const node = requireNode(farm, request.node);
  if (action === 'undo') return undoRevert(store, clock.now());
  const options = { history: imageHistory(images), isDryRun: action === 'dry-run' };
  if (action !== 'keep' && !onlyConflicts) {
    const next = currentBase(images, node) ?? store.base;
    return revertPaths(store, paths, clock.now(), { ...options, next, mountPoints: mountPoints(node) });
  }
  const choice: ConflictChoice = {
    ...options,
    next: nextBase(images, node),
    isChosen: (conflict, root) => isAmong(paths, conflict, root) && outlastsBoot(conflict, root, { farm, node }),
  };
  return action === 'keep'
    ? { paths: await keepConflicts(store, choice, clock.now()) }
    : revertConflicts(store, choice, clock.now());
}

function mountPoints({ profile: { shared, mounts, disks } }: Node): readonly string[] {
  const paths = [
    ...shared.map(({ path }) => path),
    ...mounts.map(({ name }) => name),
    ...disks.flatMap(({ scratch }) => scratch ?? []),
  ];
  return ['/mfs', ...paths].map((path) => Buffer.from(path).toString('latin1'));
}

/** For the NFS process that has the tree. */
export function changeServedTree(trees: OpenViews, request: TreeRequest): Promise<TreeOutcome> {
  return withRefusal(() =>
    trees.withStore(request.node, async (store, context) => {
      requireNode(context.farm, request.node);
      return store === undefined ? { paths: [] } : changeOpenTree(context, store, request);
    }),
  );
}

/** The caller must make sure that no NFS process runs. */
export async function changeClosedTree(context: TreeContext, request: TreeRequest): Promise<TreeOutcome> {
  const { farm, images } = context;
  const node = requireNode(farm, request.node);
  const version = versionOfTree(farm, images, node);
  const base = version === undefined ? undefined : images.base(version);
  if (base === undefined) return { paths: [] };
  if (isHeld(farm.directory))
    throw new FarmError('private.refused', 'a backup is reading the private trees', 'try again when it has ended');
  const directory = privateDirectory(farm.directory, node.name);
  const history = imageHistory(images);
  const store = await runCooperatively(
    PrivateStore.opening(directory, base, tagClient(farm, node), undefined, history),
  );
  return changeOpenTree(context, store, request).finally(() => store.close());
}
