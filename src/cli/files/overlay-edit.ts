// farm overlay edit: opens a file of the farm's overlay in an editor, and makes it first where there is none.
import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, lstatSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { FarmError, sentence } from '../../base/errors.ts';
import { overlayDirectory } from '../../farm/config/directory.ts';
import { tagClient } from '../../farm/config/farm.ts';
import { explainNode, nodeRoot } from '../../farm/explain/explain-node.ts';
import { givenFile, type SeenFile } from '../../farm/explain/seen-file.ts';
import { imageFaults } from '../../farm/images/image-faults.ts';
import { overlayPath, type WhoGets, writeOverlayFile } from '../../farm/own-overlay.ts';
import { imagesOf, type OwnerWords, ownerWords } from '../../farm/published/file-owners.ts';
import { LiveFarm, type Published } from '../../farm/published/live.ts';
import { findTemplate, type OverlayTemplate, overlayTemplates } from '../../farm/published/overlay-templates.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlay } from '../package.ts';
import { programFiles } from '../program-files.ts';

export const nodeOption = ['--node <node>', 'for this node alone'] as const;
export const profileOption = ['--profile <profile>', 'for the nodes of this profile'] as const;

export function overlayEdit(): Command {
  return new Command('edit')
    .description('edit a file of the overlays; a built-in one is copied into the farm first, and one that is missing is made')
    .argument('<file>', 'as farm overlay list has it, or as nodes see it')
    .option(...nodeOption)
    .option(...profileOption)
    .action((file: string, who: WhoGets, command: Command) => {
      const directory = farmDirectory(command);
      const overlays = overlayDirectory(directory);
      const template = existing(overlays, file, who, directory);
      const made = template === undefined ? newFile(directory, file, who) : undefined;
      const path = made ?? template?.own?.origin ?? copied(template, overlays);
      const editor = process.env['VISUAL'] ?? process.env['EDITOR'];
      if (process.stdin.isTTY !== true || process.stdout.isTTY !== true || editor === undefined || editor === '') {
        console.log(path);
        return;
      }
      const before = made === undefined ? undefined : readFileSync(path);
      // The editor may be a command with arguments, as with git.
      const { status, error } = spawnSync('sh', ['-c', `${editor} "$@"`, editor, path], { stdio: 'inherit' });
      if (before !== undefined && lstatSync(path, { throwIfNoEntry: false })?.isFile() === true && readFileSync(path).equals(before)) {
        rmSync(path);
        console.log('nothing was written: there is no new file');
      }
      if (error !== undefined || status !== 0) {
        throw new FarmError('editor.failed', `${editor} ended with ${error === undefined ? `status ${status}` : sentence(error)}`, 'set EDITOR to another');
      }
      // A file that cannot be rendered is reported now; a running server goes on with the files that it has.
      refuseUnusable(openFarm(directory));
    });
}

/** Throws the first reason why nodes do not get a file of the overlays. */
function refuseUnusable(live: LiveFarm): void {
  live.refuseFaults();
  const { farm, overlay } = live.published;
  const [fault] = imageFaults({ directory: live.directory, names: imagesOf(farm.nodes), overlay }).misplaced;
  if (fault !== undefined) throw new FarmError('overlay.path', fault.error, fault.hint);
}

export function openFarm(directory: string): LiveFarm {
  return new LiveFarm({ directory, builtinOverlay, programFiles: programFiles(), log: () => {} });
}

/** Returns the template that is asked for; undefined if it has to be made. */
function existing(overlays: string, file: string, who: WhoGets, directory: string): OverlayTemplate | undefined {
  const templates = overlayTemplates(builtinOverlay, overlays);
  if (who.node !== undefined || who.profile !== undefined) {
    const path = overlayPath(openFarm(directory).published.farm, file.replace(/\.hbs$/, ''), who);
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

/** Makes a file with what the nodes that get it have now, or an empty one, and returns its place. */
function newFile(directory: string, file: string, who: WhoGets): string {
  const { published } = openFarm(directory);
  const plain = file.replace(/\.hbs$/, '');
  const path = overlayPath(published.farm, plain, who);
  const { seen, owner } = presentFile(published, plain, who);
  if (seen?.kind === 'directory') throw new FarmError('overlay.path', `${file} is a directory on the nodes`, 'name a file in it');
  const content = seen?.kind === 'file' ? seen : { kind: 'file' as const, mode: 0o644, target: undefined, bytes: () => Buffer.alloc(0) };
  return writeOverlayFile(overlayDirectory(directory), path, { ...content, owner, isTemplate: plain !== file });
}

const roots: OwnerWords = { owner: 'root', group: 'root' };

/** Returns what image and overlays have at a path, for the first node that the new file is for. Without a built image nothing is known. */
function presentFile(published: Published, file: string, { node, profile }: WhoGets): { readonly seen: SeenFile | undefined; readonly owner: OwnerWords } {
  const { farm } = published;
  const sample = farm.nodes.find((each) => (node === undefined ? profile === undefined || tagClient(farm, each).groups.includes(profile) : each.name === node));
  if (sample === undefined) return { seen: undefined, owner: roots };
  try {
    const { layers, version } = nodeRoot(farm.directory, published, sample.name);
    const { leads = file } = explainNode(farm.directory, published, { node: sample.name, path: file });
    const seen = givenFile(layers, Buffer.from(leads).toString('latin1'));
    return { seen, owner: seen === undefined ? roots : ownerWords(farm.directory, version, seen) };
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'image.missing') throw error;
    return { seen: undefined, owner: roots };
  }
}

/** Copies a built-in file into the farm and returns the path of the copy. */
function copied(template: OverlayTemplate | undefined, overlays: string): string {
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
