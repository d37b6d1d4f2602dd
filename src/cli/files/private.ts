// farm private: lists, compares and wipes the files that nodes have written.

import { Command } from 'commander';
import { systemClock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { refuseMounts } from '../../base/files/remove-tree.ts';
import { silentLog } from '../../base/log.ts';
import { printable } from '../../base/printable.ts';
import { loadFarm } from '../../config/config.ts';
import { privateDirectory } from '../../config/directory.ts';
import { type Farm, orphanTagClient, tagClient } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { conflictCommands } from '../../conflicts/commands/private.ts';
import { imageHistory } from '../../image-store/image-history.ts';
import { Images } from '../../image-store/images.ts';
import { selectNodes } from '../../nodes/select-nodes.ts';
import { LiveFarm } from '../../overlays/live.ts';
import { type PrivateTree, privateTree, privateTrees, requirePrivateTree } from '../../roots/private-directories.ts';
import { wipePrivate } from '../../roots/wipe-private.ts';
import { type Difference, differences } from '../../vfs/private/difference.ts';
import type { Quota } from '../../vfs/private/quota.ts';
import { lastVersion, readPrivateOver } from '../../vfs/private/read-private.ts';
import { convertTreesFirst } from '../conversions.ts';
import { type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlays } from '../package.ts';
import { programFiles } from '../program-files.ts';
import { promptYesNo } from '../prompt.ts';
import { type JsonOption, report } from '../report.ts';
import { assertNotRunning } from '../running-nodes.ts';
import { decodedPath, sizeText, table } from '../text.ts';

export function privateCommand(): Command {
  const list = withExclude(new Command('list').description("show the size and base image of each node's private tree"))
    .argument('[nodes...]', `${treesArgument} (default: all)`)
    .option('--json', 'output as JSON')
    .action((nodes: readonly string[], { json, exclude }: ExcludeOption & { json?: boolean }, command: Command) =>
      showList(farmDirectory(command), nodes, exclude, json === true),
    );
  const diff = new Command('diff')
    .description("show how a node's root differs from its image and overlays")
    .argument('<node>', 'node name')
    .argument('[path]', 'limit the output to this file or directory')
    .option('--json', 'output as JSON')
    .action((node: string, path: string | undefined, options: JsonOption, command: Command) =>
      showDifferences(farmDirectory(command), node, path, options.json === true),
    );
  const wipe = withExclude(new Command('wipe').description('delete all files that the nodes have written'))
    .argument('<nodes...>', treesArgument)
    .option('--yes', 'do not prompt for confirmation')
    .option('--force', 'also wipe running nodes; they lose their root file system and must be rebooted')
    .action((nodes: readonly string[], options: WipeOptions, command: Command) =>
      wipeTrees(farmDirectory(command), nodes, options),
    );
  const command = new Command('private').description('manage private trees: files written by nodes');
  const comparing = [diff, ...conflictCommands()].map((each) => each.hook('preAction', convertTreesFirst));
  for (const each of [list, ...comparing, wipe]) command.addCommand(each);
  return command;
}

interface WipeOptions extends ExcludeOption {
  readonly yes?: boolean;
  readonly force?: boolean;
}

const treesArgument = `${nodesArgument}; also removed nodes that left files`;

/** Resolves node sets, also accepting removed nodes that still have a private tree. */
function chosenTrees(
  farm: Farm,
  existing: readonly string[],
  args: readonly string[],
  exclude: readonly string[],
): readonly string[] {
  const nodes = new Set(farm.nodes.map(({ name }) => name));
  const orphans = new Set(existing.filter((name) => !nodes.has(name)));
  const others = (all: readonly string[]): readonly string[] => all.filter((word) => !orphans.has(word));
  const left = args.filter((word) => orphans.has(word) && !exclude.includes(word));
  return [...selectNodes(farm, others(args), others(exclude)).map(({ name }) => name), ...new Set(left)];
}

interface TreeRow extends Omit<PrivateTree, 'version' | 'changed'> {
  /** True if farm.yaml has no such node. */
  readonly orphan: boolean;
  readonly image: string | undefined;
  /** True if the tree's image version still exists on the server. */
  readonly imageThere: boolean;
  readonly quota: { readonly bytes?: number; readonly objects?: number } | undefined;
  readonly changed: string | undefined;
}

function showList(directory: string, wanted: readonly string[], exclude: readonly string[], json: boolean): void {
  const farm = loadFarm(directory);
  const byName = new Map(farm.nodes.map((node) => [node.name, node]));
  const existing = privateTrees(directory);
  const without = new Set(chosenTrees(farm, existing, exclude, []));
  const names =
    wanted.length === 0 ? existing.filter((name) => !without.has(name)) : chosenTrees(farm, existing, wanted, exclude);
  const images = new Images(directory, []);
  const rows = names.map((name): TreeRow => {
    const { version, changed, ...tree } = privateTree(directory, name);
    const node = byName.get(name);
    const imageThere = version !== undefined && images.base(version) !== undefined;
    const when = changed === 0 ? undefined : new Date(changed).toISOString();
    return {
      ...tree,
      orphan: node === undefined,
      image: version,
      imageThere,
      quota: node && finiteLimits(node.profile.quota),
      changed: when,
    };
  });
  report({ json }, rows, () =>
    rows.length === 0
      ? 'No node has written anything yet.\n'
      : table([['NODE', 'BYTES', 'OBJECTS', 'QUOTA', 'IMAGE', 'LAST CHANGE'], ...rows.map(row)]),
  );
}

function row({ node, bytes, objects, quota, image, imageThere, orphan, changed }: TreeRow): readonly string[] {
  const limits = [
    ...(quota?.bytes === undefined ? [] : [sizeText(quota.bytes)]),
    ...(quota?.objects === undefined ? [] : [`${quota.objects} objects`]),
  ];
  return [
    node,
    sizeText(bytes),
    String(objects),
    orphan ? 'not in farm.yaml' : limits.join(', ') || 'none',
    image === undefined ? '' : imageThere ? image : `${image} (gone)`,
    changed === undefined ? '' : `${changed.slice(0, 10)} ${changed.slice(11, 19)} UTC`,
  ];
}

function finiteLimits({ bytes, objects }: Quota): { readonly bytes?: number; readonly objects?: number } {
  return { ...(Number.isFinite(bytes) ? { bytes } : {}), ...(Number.isFinite(objects) ? { objects } : {}) };
}

function showDifferences(directory: string, name: string, path: string | undefined, json: boolean): void {
  const live = new LiveFarm({ directory, builtinOverlays, programFiles: programFiles(), log: silentLog });
  const { farm, overlay, byName } = live.published;
  assertKnownNodes([name], [...privateTrees(directory), ...byName.keys()]);
  const tree = privateDirectory(directory, name);
  const node = byName.get(name);
  const version = lastVersion(tree);
  const images = new Images(directory, overlay);
  const base = version === undefined ? undefined : images.base(version);
  if (version !== undefined && base === undefined) {
    const hint = `restart ${name}, which carries its private files over to the current image; or put images/${version} back; or delete its files: farm private wipe ${name}`;
    throw new FarmError('private.version-gone', `the image ${version} that ${name} has booted is gone`, hint);
  }
  const client = node === undefined ? orphanTagClient(name) : tagClient(farm, node);
  const root = base && readPrivateOver(tree, base, client, imageHistory(images));
  const all = root === undefined ? [] : differences(root.state, root.base, client);
  const top =
    path === undefined
      ? ''
      : `/${path
          .split('/')
          .filter((part) => part !== '')
          .join('/')}`.replace(/^\/$/, '');
  const found = all.filter((one) => decodedPath(one.path) === top || decodedPath(one.path).startsWith(`${top}/`));
  report({ json }, found.map(record), () =>
    found.length === 0 ? `${name} has changed nothing${top === '' ? '' : ` in ${top}`}.\n` : table(found.map(line)),
  );
}

function record(difference: Difference): Difference {
  return {
    ...difference,
    path: decodedPath(difference.path),
    ...(difference.from === undefined ? {} : { from: decodedPath(difference.from) }),
  };
}

function line({ path, change, kind, from, size, sizeBelow, what = [] }: Difference): readonly string[] {
  const sizes =
    size === undefined
      ? ''
      : sizeBelow === undefined || sizeBelow === size
        ? sizeText(size)
        : `${sizeText(sizeBelow)} -> ${sizeText(size)}`;
  return [
    change,
    kind,
    printable(decodedPath(path)),
    [
      ...(from === undefined ? [] : [`from ${printable(decodedPath(from))}`]),
      ...what,
      ...(sizes === '' ? [] : [sizes]),
    ].join(', '),
  ];
}

async function wipeTrees(
  directory: string,
  args: readonly string[],
  { yes = false, force = false, exclude }: WipeOptions,
): Promise<void> {
  const farm = loadFarm(directory);
  const nodes = chosenTrees(farm, privateTrees(directory), args, exclude);
  if (nodes.length === 0)
    throw new FarmError(
      'nodes.none',
      'the selection contains no node',
      'list the private trees with: farm private list',
    );
  const known = new Set(farm.nodes.map(({ name }) => name));
  for (const node of nodes) {
    refuseMounts(privateDirectory(directory, node));
    if (!known.has(node)) requirePrivateTree(directory, node);
  }
  await assertNotRunning(directory, nodes, force);
  if (!yes) {
    if (!process.stdin.isTTY)
      throw new FarmError(
        'private.unconfirmed',
        "wiping deletes the nodes' private files, and cannot be undone",
        'confirm with --yes',
      );
    const question = `Delete everything that ${foldNames(nodes)} ${nodes.length === 1 ? 'has' : 'have'} written? It cannot be undone.`;
    if (!(await promptYesNo(question, process.stdout))) throw new FarmError('private.unconfirmed', 'nothing was wiped');
  }
  for (const node of nodes) {
    await wipePrivate(directory, node, systemClock);
    console.log(`${node} starts with a clean root at its next boot`);
  }
}

function assertKnownNodes(wanted: readonly string[], known: readonly string[]): void {
  const unknown = wanted.filter((name) => !known.includes(name));
  if (unknown.length > 0)
    throw new FarmError(
      'node.missing',
      `unknown node: ${unknown.join(', ')}`,
      'list the private trees with: farm private list',
    );
}
