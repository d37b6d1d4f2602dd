// farm overlay edit: opens an overlay file in an editor, creating it if needed.
import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, lstatSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { overlayDirectory } from '../../config/directory.ts';
import { type Farm, tagClient } from '../../config/farm.ts';
import { explainNode, nodeRoot } from '../../doctor/files/explain-node.ts';
import { lookupProvisionedFile, type NodeFile } from '../../doctor/files/node-file.ts';
import { ineffectiveOverlayFindings } from '../../doctor/nodes/overlays.ts';
import { imageFaults } from '../../image-store/image-faults.ts';
import { trialOverlay } from '../../overlays/farm-overlay.ts';
import { imagesOf, type NamedOwner, namedOwnerOf } from '../../overlays/file-owners.ts';
import { LiveFarm, type Published } from '../../overlays/live.ts';
import { findTemplate, type OverlayTemplate, overlayTemplates } from '../../overlays/overlay-templates.ts';
import { type OverlayTarget, overlayPath, writeOverlayFile } from '../../roots/own-overlay.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlays } from '../package.ts';
import { printWarnings } from '../print-warnings.ts';
import { programFiles } from '../program-files.ts';

export const nodeOption = ['--node <node>', 'apply to this node only'] as const;
export const profileOption = ['--profile <profile>', 'apply to the nodes of this profile only'] as const;

export function overlayEdit(): Command {
  return new Command('edit')
    .description('edit or create an overlay file; a built-in file is copied into the farm first')
    .argument('<file>', 'name from farm overlay list, or path on the nodes')
    .option(...nodeOption)
    .option(...profileOption)
    .action((file: string, target: OverlayTarget, command: Command) => {
      const directory = farmDirectory(command);
      const overlays = overlayDirectory(directory);
      const template = findExistingTemplate(overlays, file, target, directory);
      const created = template === undefined ? newFile(directory, file, target) : undefined;
      const path = created ?? template?.own?.origin ?? copyBuiltin(template, overlays);
      const editor = process.env['VISUAL'] ?? process.env['EDITOR'];
      if (process.stdin.isTTY !== true || process.stdout.isTTY !== true || editor === undefined || editor === '') {
        console.log(path);
        return;
      }
      const before = created === undefined ? undefined : readFileSync(path);
      // The editor may be a command with arguments, as with git.
      const { status, error } = spawnSync('sh', ['-c', `${editor} "$@"`, editor, path], { stdio: 'inherit' });
      if (
        before !== undefined &&
        lstatSync(path, { throwIfNoEntry: false })?.isFile() === true &&
        readFileSync(path).equals(before)
      ) {
        rmSync(path);
        console.log('nothing was written: there is no new file');
      }
      if (error !== undefined || status !== 0) {
        throw new FarmError(
          'editor.failed',
          `${editor} exited with ${error === undefined ? `status ${status}` : errorMessage(error)}`,
          'set EDITOR to another editor',
        );
      }
      // Report rendering errors now; a running server keeps serving the previous files.
      const live = openFarm(directory);
      assertOverlaysValid(live);
      warnIfIneffective(live.published.farm, path);
    });
}

/** Throws the first error that keeps an overlay file from reaching nodes. */
function assertOverlaysValid(live: LiveFarm): void {
  live.assertOverlaysValid();
  const { farm, overlay } = live.published;
  const [fault] = imageFaults({ directory: live.directory, names: imagesOf(farm.nodes), overlay }).misplaced;
  if (fault !== undefined) throw new FarmError('overlay.path', fault.error, fault.hint);
}

function warnIfIneffective(farm: Farm, path: string): void {
  const findings = ineffectiveOverlayFindings(farm, trialOverlay(farm, farm.directory, builtinOverlays));
  printWarnings(findings.filter(({ message }) => message.startsWith(`${path}:`)));
}

export function openFarm(directory: string): LiveFarm {
  return new LiveFarm({ directory, builtinOverlays, programFiles: programFiles(), log: () => {} });
}

function findExistingTemplate(
  overlays: string,
  file: string,
  target: OverlayTarget,
  directory: string,
): OverlayTemplate | undefined {
  const templates = overlayTemplates(builtinOverlays, overlays);
  if (target.node !== undefined || target.profile !== undefined) {
    const path = overlayPath(openFarm(directory).published.farm, file.replace(/\.hbs$/, ''), target);
    return templates.find((template) => template.path === path);
  }
  try {
    return findTemplate(templates, file);
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'overlay.missing') throw error;
    const isPath = file.split('/').every((part) => part !== '..' && part !== '.');
    if (!isPath) throw error;
    process.stderr.write(`new file: ${error.message}\n`);
    return undefined;
  }
}

/** Creates an overlay file from the nodes' current content, if any, and returns its path. */
function newFile(directory: string, file: string, target: OverlayTarget): string {
  const { published } = openFarm(directory);
  const plain = file.replace(/\.hbs$/, '');
  const path = overlayPath(published.farm, plain, target);
  const { seen, owner } = currentFile(published, plain, target);
  if (seen?.kind === 'directory')
    throw new FarmError('overlay.path', `${file} is a directory on the nodes`, 'name a file in it');
  const content =
    seen?.kind === 'file'
      ? seen
      : { kind: 'file' as const, mode: 0o644, target: undefined, bytes: () => Buffer.alloc(0) };
  return writeOverlayFile(overlayDirectory(directory), path, { ...content, owner, isTemplate: plain !== file });
}

const rootOwner: NamedOwner = { owner: 'root', group: 'root' };

/** Returns the file as the first target node sees it, or no file if the image is not built. */
function currentFile(
  published: Published,
  file: string,
  { node, profile }: OverlayTarget,
): { readonly seen: NodeFile | undefined; readonly owner: NamedOwner } {
  const { farm } = published;
  const sample = farm.nodes.find((each) =>
    node === undefined ? profile === undefined || tagClient(farm, each).groups.includes(profile) : each.name === node,
  );
  if (sample === undefined) return { seen: undefined, owner: rootOwner };
  try {
    const { layers, version } = nodeRoot(farm.directory, published, sample.name);
    const { leads = file } = explainNode(farm.directory, published, { node: sample.name, path: file });
    const seen = lookupProvisionedFile(layers, Buffer.from(leads).toString('latin1'));
    return { seen, owner: seen === undefined ? rootOwner : namedOwnerOf(farm.directory, version, seen) };
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'image.missing') throw error;
    return { seen: undefined, owner: rootOwner };
  }
}

/** Copies a built-in file into the farm and returns the path of the copy. */
function copyBuiltin(template: OverlayTemplate | undefined, overlays: string): string {
  const builtin = template?.builtin;
  if (builtin === undefined) throw new Error(`${template?.path} is in no overlay`);
  const to = join(overlays, builtin.path);
  mkdirSync(dirname(to), { recursive: true });
  if (builtin.body.kind === 'symlink') symlinkSync(builtin.body.target, to);
  else {
    copyFileSync(builtin.origin, to);
    chmodSync(to, builtin.mode | 0o200);
  }
  return to;
}
