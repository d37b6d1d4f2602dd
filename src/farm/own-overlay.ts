// Makes files of the farm's own overlay, for all nodes, one node or one profile, with the owner and mode that a node sees.
import { chmodSync, lstatSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { nearest } from '../base/complaints.ts';
import { FarmError } from '../base/errors.ts';
import { giveToOwner, makeOwnedDirectory } from '../base/owner.ts';
import { templateSuffix } from '../overlay/render.ts';
import { pathFault } from '../tree/tags/overlay-path.ts';
import type { Farm } from './config/farm.ts';
import type { SeenFile } from './explain/seen-file.ts';
import type { OwnerWords } from './published/file-owners.ts';

/** The nodes that get a file: the one called `node`, those of `profile`, or all. */
export interface WhoGets {
  readonly node?: string;
  readonly profile?: string;
}

/** Returns the path in the overlay for a path on nodes: `etc/motd$$HOST=n1$$`. Throws `overlay.path`, `node.unknown` and `node.profile`. */
export function overlayPath(farm: Farm, path: string, { node, profile }: WhoGets): string {
  if (node !== undefined && profile !== undefined) throw new FarmError('usage', 'a file is for one node or for one profile', 'leave out --node or --profile');
  const names = farm.nodes.map(({ name }) => name);
  if (node !== undefined && !names.includes(node))
    throw new FarmError('node.unknown', `there is no node ${node}${nearest(node, names)}`, 'farm node list has them');
  const profiles = farm.profiles.map(({ name }) => name);
  if (profile !== undefined && !profiles.includes(profile)) {
    throw new FarmError('node.profile', `there is no profile ${profile}${nearest(profile, profiles)}`, `profiles of farm.yaml: ${profiles.join(', ')}`);
  }
  const tag = node !== undefined ? `$$HOST=${node}$$` : profile !== undefined ? `$$GROUP=${profile}$$` : '';
  const parts = path.split('/').filter((part) => part !== '');
  const tagged = `${parts.join('/')}${tag}`;
  const fault = pathFault(tagged);
  if (fault !== undefined) throw new FarmError('overlay.path', `${JSON.stringify(path)} ${fault}`, 'name the file as nodes see it: /etc/motd');
  return tagged;
}

export interface NewFile extends Pick<SeenFile, 'kind' | 'mode' | 'target' | 'bytes'> {
  readonly owner: OwnerWords;
  /** True if the bytes are a template, and false if they are to stay as they are. */
  readonly isTemplate: boolean;
}

/**
 * Writes a file or symlink into the directory `overlays`, and returns its place. A file that does not belong to root, or is set-uid, gets a first line that says so, and
 * `.hbs` behind its name; so does one whose name on the nodes ends in `.hbs`. The file is there whole or not at all.
 */
export function writeOverlayFile(overlays: string, path: string, { kind, mode, target, bytes, owner: { owner, group }, isTemplate }: NewFile): string {
  // A set-uid program of a node must be none for users of the server.
  const isOrdinary = owner === 'root' && group === 'root' && (mode & 0o6000) === 0 && (isTemplate || !path.endsWith(templateSuffix));
  const hasHeader = kind === 'file' && !isOrdinary;
  if (hasHeader && path.includes('{{')) throw new FarmError('overlay.path', `${path} would be taken for a template`, 'rename the file on the node');
  const to = join(overlays, hasHeader || isTemplate ? `${path}${templateSuffix}` : path);
  makeOwnedDirectory(dirname(to), 0o755);
  if (lstatSync(to, { throwIfNoEntry: false })?.isDirectory() === true) throw new FarmError('overlay.path', `${to} is a directory`, 'name a file in it');
  // Nodes would see a file that is made inside the overlay.
  const outside = mkdtempSync(`${overlays}.new-`);
  const made = join(outside, 'file');
  try {
    if (kind === 'symlink') symlinkSync(Buffer.from(target ?? '', 'latin1'), made);
    else {
      const words = `mode=${mode.toString(8).padStart(4, '0')} owner=${owner} group=${group}${isTemplate ? '' : ' plain'}`;
      writeFileSync(made, Buffer.concat([Buffer.from(hasHeader ? `{{!-- ${words} --}}\n` : ''), bytes()]), { mode: 0o600 });
      chmodSync(made, mode & 0o1777);
    }
    giveToOwner(made, dirname(to));
    renameSync(made, to);
  } finally {
    rmSync(outside, { recursive: true });
  }
  return to;
}
