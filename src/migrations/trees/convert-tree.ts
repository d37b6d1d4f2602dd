// Converts the private trees of 0.4.0 and earlier. Their journals have format 1, which has no number.
// Only the journal is replaced, by one rename, and the old one stays beside it. No content file is touched.
import { linkSync, rmSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { syncDirectory } from '../../base/journal/journal.ts';
import { encodeEntry } from '../../base/journal/lines.ts';
import type { Log } from '../../base/log.ts';
import { runToCompletion, type Steps } from '../../base/steps.ts';
import { privateDirectory } from '../../config/directory.ts';
import { privateTrees } from '../../roots/private-directories.ts';
import { mergedAndReconciled } from '../../vfs/private/adapt.ts';
import { journalFormat, type Start } from '../../vfs/private/changes.ts';
import type { PrivateState } from '../../vfs/private/private-state.ts';
import { firstStart, readPrivate } from '../../vfs/private/read-private.ts';
import { rebase } from '../../vfs/private/rebase.ts';
import { snapshot } from '../../vfs/private/snapshot.ts';
import { inferOrigins } from './infer-origins.ts';
import { type Bases, type BuiltIn, type TreeBases, treeBases } from './tree-bases.ts';

const keptJournal = 'journal.format-1';

/** Returns the nodes whose trees need converting, including removed nodes. */
export function oldTrees(farm: string): readonly string[] {
  return privateTrees(farm).filter((node) => {
    try {
      return isOld(privateDirectory(farm, node));
    } catch (error) {
      // Whatever opens an unreadable tree reports that.
      if (systemCode(error) === undefined) throw error;
      return false;
    }
  });
}

function isOld(tree: string): boolean {
  const start = firstStart(tree);
  return start !== undefined && start.format === undefined;
}

/** Needs the server's lock. A tree that cannot be converted is logged and left as it is, so that other nodes can run. */
export function convertTrees(farm: string, builtIn: BuiltIn, log: Log): void {
  const bases = treeBases(farm, builtIn);
  for (const node of oldTrees(farm)) {
    try {
      convertTree(privateDirectory(farm, node), node, bases);
      log('info', 'private.converted', { node });
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      const cure = (error instanceof FarmError && error.hint) || 'make room on the disk of state/private, or repair it';
      log('error', 'private.unconverted', {
        node,
        error: errorMessage(error),
        hint: `${cure}; then restart the server`,
      });
    }
  }
}

/** Does nothing to a tree that has a number. Nobody may have the tree open. */
export function convertTree(tree: string, node: string, bases: TreeBases): void {
  if (!isOld(tree)) return;
  const journal = join(tree, 'journal');
  let { state } = readPrivate(tree);
  const { start } = state;
  // If 0.5.0 or 0.6.0 found nothing to add, it gave the number only to a later line.
  if (start !== undefined && start.format === undefined)
    state = runToCompletion(completed(tree, state, start, bases(node, start.version)));
  const { atimeMs, mtimeMs } = statSync(journal);
  rmSync(join(tree, keptJournal), { force: true });
  linkSync(journal, join(tree, keptJournal));
  syncDirectory(tree);
  replaceFile(journal, Buffer.concat(Array.from(snapshot(state), (changes) => Buffer.from(encodeEntry(changes)))));
  // `farm private list` shows this time as the node's last change.
  utimesSync(journal, atimeMs / 1000, mtimeMs / 1000);
}

function* completed(tree: string, stored: PrivateState, start: Start, bases: Bases): Steps<PrivateState> {
  const { base, client, versions } = bases;
  const layers = { base, client, contents: join(tree, 'content') };
  const root = { ...layers, state: yield* rebase({ ...layers, state: stored }) };
  const booted = base.version === start.version ? base : undefined;
  const journalMadeMs = statSync(join(tree, 'journal')).birthtimeMs || Number.POSITIVE_INFINITY;
  yield* inferOrigins(root, { versions, booted, journalMadeMs });
  root.state.start = { ...start, format: journalFormat };
  // Otherwise the tree's next opening is an update from a version that is gone, and needs the stored link counts.
  if (booted !== undefined) root.state.applyAll((yield* mergedAndReconciled(root, true)).corrections);
  return root.state;
}
