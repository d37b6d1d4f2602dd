// farm overlay show and diff: print overlay files as source or rendered for a node.
import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import { createTwoFilesPatch } from 'diff';
import { FarmError } from '../../base/errors.ts';
import { shellWord } from '../../base/shell.ts';
import { loadFarm } from '../../config/config.ts';
import { overlayDirectory } from '../../config/directory.ts';
import { readKey } from '../../config/edit/key-file.ts';
import { type Node, tagClient } from '../../config/farm.ts';
import { withAccounts } from '../../config/users/server-account-files.ts';
import { selectNodes } from '../../nodes/select-nodes.ts';
import { isOwnFile } from '../../overlays/farm-overlay.ts';
import { hostKeys } from '../../overlays/host-keys.ts';
import { nodesNeedingHomeKeys } from '../../overlays/managed/key-readers.ts';
import { placeRootKeys } from '../../overlays/managed/root-keys.ts';
import {
  effectiveSource,
  findTemplate,
  type OverlayTemplate,
  overlayTemplates,
  plainPath,
} from '../../overlays/overlay-templates.ts';
import { effectiveMap } from '../../overlays/own-map.ts';
import { combineOverlays } from '../../overlays/site-precedence.ts';
import { templateValues } from '../../overlays/values.ts';
import { filesOfClient } from '../../templating/for-unfs3.ts';
import { type OverlaySource, renderOverlay, sortedFiles } from '../../templating/render.ts';
import { readOverlaySources } from '../../templating/sources.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlays } from '../package.ts';

const fileArgument = 'name from farm overlay list, or path on the nodes';

export function overlayShow(): Command {
  return new Command('show')
    .description('print an overlay file, as source or rendered for a node')
    .argument('<file>', fileArgument)
    .option('--node <node>', 'render the file for this node')
    .action((file: string, { node: name }: { node?: string }, command: Command) => {
      const directory = farmDirectory(command);
      const own = overlayDirectory(directory);
      if (name === undefined) {
        process.stdout.write(sourceBytes(effectiveSource(findTemplate(overlayTemplates(builtinOverlays, own), file))));
        return;
      }
      const { node, seen } = nodeRenderer(directory, name);
      const path = plainPath(file.replace(/^\/+/, '').replace(/\.hbs$/, ''));
      const found = seen([...builtinOverlays, own]).get(path);
      if (found === undefined) {
        throw new FarmError(
          'overlay.missing',
          `no overlay gives ${node.name} the file ${path}`,
          `the node uses the image's file, if any: farm explain ${node.name} ${shellWord(`/${path}`)}`,
        );
      }
      process.stdout.write(fileBytes(found));
    });
}

export function overlayDiff(): Command {
  return new Command('diff')
    .description("compare the farm's overlays with the built-in ones")
    .argument('<file>', `${fileArgument}; "all" for every file`)
    .option('--node <node>', "compare this node's files with and without the farm's overlays")
    .action((file: string, { node: name }: { node?: string }, command: Command) => {
      const directory = farmDirectory(command);
      const own = overlayDirectory(directory);
      const templates = overlayTemplates(builtinOverlays, own);
      const chosen =
        file === 'all' ? templates.filter((template) => template.own !== undefined) : [findTemplate(templates, file)];
      process.stdout.write(name === undefined ? chosen.map(sourceDiff).join('') : nodeDiff(directory, name, chosen));
    });
}

/** Renders overlays for one node. `seen` returns its files from the given directories; later ones take precedence. */
function nodeRenderer(
  directory: string,
  name: string,
): { node: Node; seen: (directories: readonly string[]) => ReadonlyMap<string, OverlayFile> } {
  const farm = withAccounts(loadFarm(directory));
  const [node, ...more] = selectNodes(farm, [name], []);
  if (node === undefined || more.length > 0)
    throw new FarmError('nodes.one', `${name} does not select exactly one node`, 'name a single node');
  const key = readKey(directory);
  const context = templateValues(farm, key, effectiveMap(farm, directory).text, hostKeys(directory, key).of);
  return {
    node,
    seen: (directories) => {
      const sources = readOverlaySources(directories);
      const render = (isOwn: boolean) =>
        renderOverlay(
          sources.filter((source) => isOwnFile(directory, source) === isOwn),
          context,
        );
      const { files } = combineOverlays(farm, render(false), render(true));
      placeRootKeys(
        files,
        farm,
        (file) => isOwnFile(directory, file),
        nodesNeedingHomeKeys(directory, farm).length > 0,
      );
      return filesOfClient(sortedFiles(files), tagClient(farm, node));
    },
  };
}

function sourceDiff({ path, own, builtin }: OverlayTemplate): string {
  if (own === undefined) return '';
  return unifiedDiff(
    path,
    builtin === undefined ? undefined : sourceBytes(builtin),
    sourceBytes(own),
    'built-in',
    'farm',
  );
}

function nodeDiff(directory: string, name: string, chosen: readonly OverlayTemplate[]): string {
  const { seen } = nodeRenderer(directory, name);
  const before = seen(builtinOverlays);
  const after = seen([...builtinOverlays, overlayDirectory(directory)]);
  const origins = new Set(chosen.flatMap(({ own, builtin }) => [own?.origin, builtin?.origin]));
  const paths = new Set([...before, ...after].filter(([, { origin }]) => origins.has(origin)).map(([path]) => path));
  return [...paths]
    .sort()
    .map((path) => {
      const was = before.get(path);
      const is = after.get(path);
      const modes =
        was !== undefined && is !== undefined && was.mode !== is.mode
          ? `mode of ${path}: ${was.mode.toString(8)}, now ${is.mode.toString(8)}\n`
          : '';
      return `${modes}${unifiedDiff(path, was === undefined ? undefined : fileBytes(was), is === undefined ? undefined : fileBytes(is), 'without', 'with')}`;
    })
    .join('');
}

/** Returns a unified diff, or an empty text if nothing differs. */
export function unifiedDiff(
  path: string,
  before: Buffer | undefined,
  after: Buffer | undefined,
  was: string,
  is: string,
): string {
  if (before === after || (before !== undefined && after?.equals(before) === true)) return '';
  if ([before, after].some((bytes) => bytes?.includes(0) === true)) return `${path}: binary files differ\n`;
  const name = (bytes: Buffer | undefined): string => (bytes === undefined ? '/dev/null' : path);
  const patch = createTwoFilesPatch(
    name(before),
    name(after),
    before?.toString() ?? '',
    after?.toString() ?? '',
    was,
    is,
    { context: 3 },
  );
  return patch.slice(patch.indexOf('---'));
}

function sourceBytes({ body }: OverlaySource): Buffer {
  return body.kind === 'template' ? body.bytes : bodyBytes(body);
}

function fileBytes({ body }: OverlayFile): Buffer {
  return bodyBytes(body);
}

function bodyBytes(body: OverlayFile['body']): Buffer {
  if (body.kind === 'symlink') return Buffer.from(`-> ${body.target}\n`);
  return body.kind === 'bytes' ? body.bytes : readFileSync(body.path);
}
