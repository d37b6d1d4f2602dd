// Atomically changes, renames and removes nodes in farm.yaml: `farm node set`, `rename` and `remove`.
import { existsSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { InvalidConfigError } from '../config.ts';
import { backupHolder, privateDirectory, uploadDirectory } from '../directory.ts';
import type { Farm, Node } from '../farm.ts';
import { planName, readPlanText, withNewNames } from '../floor-plan.ts';
import { expandNames, foldNames } from '../host-range.ts';
import { ambiguousName } from '../warnings.ts';
import { lockHolder } from './config-lock.ts';
import { isServed } from './control-client.ts';
import { type Approve, type Commit, type EditedFarm, editFarm } from './edit-config.ts';
import { changeNodes, type NodeChange, removeNodes, renameNodes } from './nodes-text.ts';

/** A node update: new values by key (undefined removes the key), and tags to add or remove. */
export interface WantedChange {
  readonly values: NodeChange;
  readonly tag: readonly string[];
  readonly untag: readonly string[];
}

/** Updates the nodes that `chosen` selects. Throws `node.value` if the result is invalid. */
export function setNodes(
  directory: string,
  chosen: (farm: Farm) => readonly Node[],
  change: WantedChange,
  dryRun: boolean,
  approve: Approve,
): Promise<EditedFarm> {
  return edit(directory, dryRun, approve, (text, farm) =>
    changeNodes(
      text,
      new Map(
        chosen(farm).map((node): [string, NodeChange] => {
          const set = change.values['tags'];
          const own = Array.isArray(set)
            ? set.map(String)
            : 'tags' in change.values
              ? []
              : node.tags.filter((tag) => !node.profile.tags.includes(tag));
          const tags = [...new Set([...own, ...change.tag])].filter((tag) => !change.untag.includes(tag));
          const tagged =
            change.tag.length + change.untag.length === 0 ? {} : { tags: tags.length === 0 ? undefined : tags };
          return [node.name, { ...change.values, ...tagged }];
        }),
      ),
    ),
  );
}

export async function deleteNodes(
  directory: string,
  chosen: (farm: Farm) => readonly Node[],
  dryRun: boolean,
  approve: Approve,
): Promise<EditedFarm & { readonly removed: readonly Node[] }> {
  let removed: readonly Node[] = [];
  const edited = await edit(directory, dryRun, approve, (text, farm) => {
    removed = chosen(farm);
    return removeNodes(
      text,
      removed.map(({ name }) => name),
    );
  });
  return { ...edited, removed };
}

/**
 * Renames nodes to `to` (`rack1n[1-20]`) and moves their data and seats. Throws `node.names` on a count mismatch, `node.serving`
 * if the data is in use, and `node.kept` if the target exists.
 */
export async function nameNodes(
  directory: string,
  chosen: (farm: Farm) => readonly Node[],
  to: string,
  dryRun: boolean,
  approve: Approve,
): Promise<EditedFarm & { readonly names: ReadonlyMap<string, string> }> {
  const served = await isServed(directory);
  let names: ReadonlyMap<string, string> = new Map();
  const rename = (text: string, farm: Farm): string => {
    const nodes = chosen(farm);
    const wanted = expandNames(to);
    if (wanted.length !== nodes.length) {
      throw new FarmError(
        'node.names',
        `${nodes.length} nodes (${foldNames(nodes.map(({ name }) => name))}) cannot have ${wanted.length} names (${to})`,
        'give as many names as nodes',
      );
    }
    const ambiguous = wanted.map(ambiguousName).find((reason) => reason !== undefined);
    if (ambiguous !== undefined) throw new FarmError('node.name', ambiguous);
    names = new Map(nodes.map(({ name }, index) => [name, wanted[index] ?? name]));
    assertDataMovable(directory, names, served);
    return renameNodes(text, names);
  };
  const edited = await edit(directory, dryRun, approve, rename, (write) => renameSeats(directory, names, write));
  if (!dryRun) moveNodeData(directory, names);
  return { ...edited, names };
}

/** Calls `write`, which replaces farm.yaml, and puts the new names into room.txt. Throws `plan.unreadable` before that. */
export function renameSeats(directory: string, names: ReadonlyMap<string, string>, write: () => void): void {
  const before = names.size === 0 ? '' : readPlanText(directory);
  write();
  const after = withNewNames(before, names);
  if (after !== before) replaceFile(join(directory, planName), after);
}

/** A node's private tree and upload directories. */
function nodeDataPaths(directory: string, name: string): readonly string[] {
  return [privateDirectory(directory, name), join(uploadDirectory(directory), name)];
}

/**
 * Throws if the data of the nodes in `names` cannot be moved to their new names. `all` lists every rename in the batch.
 */
export function assertDataMovable(
  directory: string,
  names: ReadonlyMap<string, string>,
  served: boolean,
  all = names,
): void {
  const hasData = (name: string): boolean => nodeDataPaths(directory, name).some(existsSync);
  const held = [...names.keys()].filter(hasData);
  if (held.length > 0 && served) {
    throw new FarmError(
      'node.serving',
      `the running server is using the private files of ${foldNames(held)}, which are stored under the old name`,
      'shut those nodes down, stop farm serve, rename, and start it again',
    );
  }
  const reader = lockHolder(backupHolder(directory));
  if (held.length > 0 && reader !== undefined) {
    throw new FarmError(
      'node.serving',
      `${reader.name} is backing up the private files of ${foldNames(held)}`,
      'try again when the backup has ended',
    );
  }
  const left = [...names.values()].filter((name) => !all.has(name) && hasData(name));
  if (left.length > 0) throw leftoverDataError(left);
}

/** A renamed node must not inherit data left under its new name. */
function leftoverDataError(names: readonly string[]): FarmError {
  return new FarmError(
    'node.kept',
    `the private files of a removed node are still stored under the name ${foldNames(names)}`,
    `delete them first: farm private wipe ${names.join(' ')}`,
  );
}

/** Moves in two steps, because nodes may swap names. */
export function moveNodeData(directory: string, names: ReadonlyMap<string, string>): void {
  const moves = [...names].flatMap(([from, to]) => {
    const targets = nodeDataPaths(directory, to);
    return nodeDataPaths(directory, from).flatMap((path, index) =>
      existsSync(path) ? [{ path, beside: `${path}.renamed`, target: targets[index] ?? path }] : [],
    );
  });
  for (const { path, beside } of moves) renameSync(path, beside);
  for (const { beside, target } of moves) renameSync(beside, target);
}

async function edit(
  directory: string,
  dryRun: boolean,
  approve: Approve,
  change: (text: string, farm: Farm) => string,
  commit?: Commit,
): Promise<EditedFarm> {
  try {
    return await editFarm(directory, change, dryRun, approve, commit);
  } catch (error) {
    if (!(error instanceof InvalidConfigError)) throw error;
    // Strip positions: they refer to text that was never written.
    throw new FarmError(
      'node.value',
      error.withoutPositions,
      'nothing was changed; for every key, see: farm docs reference/farm.yaml',
      error,
    );
  }
}
