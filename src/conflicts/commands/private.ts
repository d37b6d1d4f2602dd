// farm private conflicts, revert, undo and keep: shows and ends the conflicts between nodes' own files and updates.

import { Command } from 'commander';
import { systemClock } from '../../base/clock.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { silentLog } from '../../base/log.ts';
import { printable } from '../../base/printable.ts';
import { shellWord } from '../../base/shell.ts';
import { type ExcludeOption, nodesArgument, withExclude } from '../../cli/node-sets.ts';
import { farmDirectory } from '../../cli/options.ts';
import { builtinOverlays } from '../../cli/package.ts';
import { programFiles } from '../../cli/program-files.ts';
import { type JsonOption, report } from '../../cli/report.ts';
import { decodedPath, table } from '../../cli/text.ts';
import { loadFarm } from '../../config/config.ts';
import { privateDirectory } from '../../config/directory.ts';
import { parseControlResponse } from '../../config/edit/control-client.ts';
import type { Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { Images } from '../../image-store/images.ts';
import { selectNodes } from '../../nodes/select-nodes.ts';
import { LiveFarm } from '../../overlays/live.ts';
import type { TreeContext } from '../../roots/open-views.ts';
import { runOnServerOrLocally } from '../../roots/server-lock.ts';
import { lastVersion } from '../../vfs/private/read-private.ts';
import { isDiscardedPath } from '../../vfs/updates/restore.ts';
import {
  changeClosedTree,
  isAmong,
  readTreeOutcome,
  type TreeOutcome,
  type TreeRequest,
  treeRequestPath,
  withRefusal,
} from '../end.ts';
import { type ConflictsByNode, unfoldConflicts } from '../scan/fold.ts';
import { type Conflict, conflictsInRoot } from '../scan/tree-conflicts.ts';
import { conflictDiff } from './diff.ts';
import { findConflicts } from './find.ts';
import { type NodeOutcome, outcomesText } from './revert-text.ts';
import { nodeWords } from './summary-text.ts';

const wordsArgument = `${nodesArgument}; and paths on them, which begin with a slash`;

interface ListOptions extends ExcludeOption, JsonOption {
  readonly diff?: boolean;
}

interface EndOptions extends ExcludeOption, JsonOption {
  readonly conflicts?: boolean;
  readonly dryRun?: boolean;
}

export function conflictCommands(): readonly Command[] {
  const conflicts = withExclude(
    new Command('conflicts').description("list the nodes' own files that hide a later change of the image or overlays"),
  )
    .argument('[nodes-and-paths...]', `${wordsArgument} (default: all)`)
    .option('--diff', "show how the nodes' versions differ from the image's")
    .option('--json', 'output as JSON')
    .action((words: readonly string[], options: ListOptions, command: Command) =>
      showConflicts(farmDirectory(command), words, options),
    );
  const ending = (action: 'revert' | 'keep', description: string, ofConflicts: string) =>
    withExclude(new Command(action).description(description))
      .argument('<nodes-and-paths...>', wordsArgument)
      .option('--conflicts', ofConflicts)
      .option('--json', 'output as JSON')
      .action((words: readonly string[], options: EndOptions, command: Command) =>
        endConflicts(openFarm(farmDirectory(command)), action, words, options),
      );
  const undo = withExclude(
    new Command('undo').description('cancel a revert that waits for a boot, or put back what the last one took'),
  )
    .argument('<nodes...>', nodesArgument)
    .option('--json', 'output as JSON')
    .action((nodes: readonly string[], options: EndOptions, command: Command) =>
      changeTrees(
        openFarm(farmDirectory(command)),
        nodes,
        { action: 'undo', paths: [], onlyConflicts: false },
        options,
      ),
    );
  return [
    conflicts,
    ending(
      'revert',
      "return paths to the image's version; the nodes keep theirs in /.farm-discarded",
      'revert only what is in conflict, at the given paths or anywhere',
    ).option('--dry-run', 'list every file that would be taken back, and change nothing'),
    undo,
    ending(
      'keep',
      "end conflicts in favour of the nodes' versions, until the image changes them again",
      'keep all that is in conflict, if no path is given',
    ),
  ];
}

function openFarm(directory: string): TreeContext {
  const live = new LiveFarm({ directory, builtinOverlays, programFiles: programFiles(), log: silentLog });
  const { farm, overlay } = live.published;
  return { farm, images: new Images(directory, overlay), clock: systemClock };
}

function splitWords(words: readonly string[]): Readonly<Record<'names' | 'paths', readonly string[]>> {
  const path = words.find((word) => word.includes('/') && !word.startsWith('/'));
  if (path !== undefined)
    throw new FarmError(
      'private.usage',
      `${printable(path)} is neither a node nor an absolute path`,
      'begin a path with a slash',
    );
  return {
    names: words.filter((word) => !word.startsWith('/')),
    paths: words.filter((word) => word.startsWith('/')).map((word) => Buffer.from(word).toString('latin1')),
  };
}

/** Names a node that fails, and lets the command go on with the others. */
function reportFailure(node: Node, message: string, hint: string | undefined): void {
  process.stderr.write(`farm: ${node.name}: ${message}\n${hint === undefined ? '' : `  ${hint}\n`}`);
  process.exitCode = 2;
}

interface ConflictRow extends Conflict {
  readonly nodes: string[];
  readonly diff?: string;
}

type ShownConflict = Omit<ConflictRow, 'nodes'>;

/** Reads a node's tree, which alone tells its differences, and where its symlinks lead. */
function conflictsFromTree(
  { farm, images }: TreeContext,
  node: Node,
  paths: readonly string[],
  withDiff: boolean,
): readonly ShownConflict[] {
  const found = conflictsInRoot(farm, node, images);
  if (found === undefined) return [];
  return found.conflicts
    .filter((conflict) => paths.length === 0 || isAmong(paths, conflict, found.root))
    .map((conflict) => (withDiff ? { ...conflict, diff: conflictDiff(found.root, conflict) } : conflict));
}

async function showConflicts(directory: string, words: readonly string[], options: ListOptions): Promise<void> {
  const { names, paths } = splitWords(words);
  const nodes = selectNodes(loadFarm(directory), names.length === 0 ? ['all'] : names, options.exclude);
  const checked = await checkedConflicts(directory, nodes);
  const withDiff = options.diff === true;
  let context: TreeContext | undefined;
  const conflictsOf = (node: Node): readonly ShownConflict[] => {
    const known = checked.get(node.name);
    if (known !== undefined && (known.length === 0 || (!withDiff && paths.length === 0))) return known;
    context ??= openFarm(directory);
    return conflictsFromTree(context, node, paths, withDiff);
  };
  const rows = new Map<string, ConflictRow>();
  for (const node of nodes) {
    try {
      for (const { path, node: onNode, image, diff } of conflictsOf(node)) {
        const row = { path: decodedPath(path), node: onNode, image, ...(diff !== undefined && { diff }) };
        const key = JSON.stringify(row);
        const known = rows.getOrInsertComputed(key, () => ({ ...row, nodes: [] }));
        known.nodes.push(node.name);
      }
    } catch (error) {
      reportFailure(
        node,
        errorMessage(error),
        error instanceof FarmError ? error.hint : 'check the disk, and run farm as root',
      );
    }
  }
  const sorted = [...rows.values()].sort((one, other) => (one.path < other.path ? -1 : one.path > other.path ? 1 : 0));
  report(options, sorted, conflictsText);
}

function conflictsText(rows: readonly ConflictRow[]): string {
  if (rows.length === 0) return process.exitCode === 2 ? '' : 'No conflicts.\n';
  const cells = rows.map(({ nodes, path, node, image }) => [foldNames(nodes), printable(path), nodeWords[node], image]);
  const diffs = rows.flatMap(({ nodes, path, diff }) =>
    diff === undefined ? [] : [`\n${foldNames(nodes)}: ${printable(path)}\n${diff}`],
  );
  return [table([['NODES', 'PATH', 'ON THE NODE', 'IN THE IMAGE'], ...cells]), ...diffs].join('');
}

async function endConflicts(
  context: TreeContext,
  action: 'revert' | 'keep',
  words: readonly string[],
  options: EndOptions,
): Promise<void> {
  const { names, paths } = splitWords(words);
  const onlyConflicts = options.conflicts === true;
  if (names.length === 0 || (paths.length === 0 && !onlyConflicts))
    throw new FarmError(
      'private.usage',
      names.length === 0 ? 'no node is given' : 'no path is given',
      `for example: farm private ${action} n1 /etc/motd, or: farm private ${action} all --conflicts`,
    );
  const request = { paths: paths.length === 0 ? ['/'] : paths, onlyConflicts };
  await changeTrees(context, names, { ...request, action: options.dryRun === true ? 'dry-run' : action }, options);
  if (action === 'revert' && paths.some(isDiscardedPath))
    process.stderr.write('note: a revert leaves /.farm-discarded alone; to free its space, delete it on the node\n');
}

async function changeTrees(
  context: TreeContext,
  names: readonly string[],
  request: Omit<TreeRequest, 'node'>,
  options: EndOptions,
): Promise<void> {
  const { action } = request;
  const results: NodeOutcome[] = [];
  const outdated: string[] = [];
  for (const node of selectNodes(context.farm, names, options.exclude)) {
    const { refusal, hint, ...outcome } = await withRefusal(() => submit(context, { ...request, node: node.name }));
    const isReverted = action === 'revert' && outcome.paths.length > 0 && outcome.waiting !== true;
    if (isReverted && hasBootedOldImage(context, node)) outdated.push(node.name);
    if (refusal !== undefined) reportFailure(node, refusal, hint);
    else
      results.push({
        node: node.name,
        ...outcome,
        paths: outcome.paths.map(decodedPath),
        files: outcome.files?.map(decodedPath),
        left: outcome.left?.map(decodedPath),
        doubted: outcome.doubted?.map(decodedPath),
      });
  }
  report(options, results, () => outcomesText(action, results));
  if (outdated.length > 0)
    process.stderr.write(`note: ${foldNames(outdated)}: the new image's files take effect at the next boot\n`);
  const waiting = results.filter((result) => result.waiting === true).map(({ node }) => node);
  if (action === 'dry-run' || waiting.length === 0) return;
  const nodes = foldNames(waiting);
  process.stderr.write(
    `note: nothing changes until you restart ${nodes}; to cancel, run: farm private undo ${shellWord(nodes)}\n`,
  );
  // The status rereads only trees that have conflicts, and these may have had none.
  await findConflicts(context.farm.directory, { rescan: 'written' });
}

function hasBootedOldImage({ farm, images }: TreeContext, { name, profile }: Node): boolean {
  return lastVersion(privateDirectory(farm.directory, name)) !== images.current(profile.image);
}

async function submit(context: TreeContext, request: TreeRequest): Promise<TreeOutcome> {
  const answer = await runOnServerOrLocally(
    context.farm.directory,
    {
      path: treeRequestPath,
      body: JSON.stringify(request),
      runLocally: async () => JSON.stringify(await changeClosedTree(context, request)),
      busyMessage: 'a private tree is being changed',
    },
    context.clock,
  );
  return parseControlResponse({ status: 200, text: answer }, readTreeOutcome);
}

/**
 * Returns the nodes' conflicts from the record, which is first brought up to date with all that they have written.
 * Leaves out the nodes that could not be checked. The caller learns why by opening their trees.
 */
async function checkedConflicts(directory: string, nodes: readonly Node[]): Promise<ConflictsByNode> {
  const names = nodes.map(({ name }) => name);
  const scan = await findConflicts(directory, { rescan: 'written', only: names });
  const details = typeof scan === 'string' ? undefined : scan.details();
  if (details === undefined) return new Map();
  const byNode = unfoldConflicts(details.conflicts);
  const unchecked = new Set(details.unchecked.map(({ node }) => node));
  return new Map(names.filter((name) => !unchecked.has(name)).map((name) => [name, byNode.get(name) ?? []]));
}
