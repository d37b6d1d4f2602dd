// Makes Debian roots with the traits of EL9 and EL8, and a server root without apt. Only the downloads are kept for
// later runs.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { removeTree } from '../../../src/base/files/remove-tree.ts';
import { hostMirror } from '../../../src/image/apt/host-mirror.ts';
import { command, top } from '../../support/farm-under-test.ts';

export const standIns: string = join(top, '.farm', 'stand-ins');

const script = (name: string): string[] => ['--mount', 'sh', join(import.meta.dirname, name)];

function runScript(name: string, ...args: readonly string[]): void {
  execFileSync('unshare', [...script(name), ...args], { stdio: ['ignore', 'ignore', 'inherit'] });
}

function debian(suite: string): string {
  const root = join(standIns, suite);
  if (existsSync(root)) return root;
  mkdirSync(standIns, { recursive: true });
  removeTree(`${root}.new`);
  runScript('packages.sh', suite, `${root}.new`, hostMirror('debian'));
  renameSync(`${root}.new`, root);
  return root;
}

function slurm(): string {
  const installed = join(standIns, 'slurm');
  if (!existsSync(installed)) runScript('slurm.sh', debian('bookworm'), installed, hostMirror('debian'));
  return installed;
}

/** Debian 12 has EL9's systemd. Debian 11 has one before 249, as EL8 does, and EL9's mksquashfs. */
export function makeStandIn(kind: 'el9' | 'el8' | 'server'): string {
  const root = join(standIns, kind);
  removeTree(root);
  runScript('layout.sh', kind, ...(kind === 'el9' ? [debian('bookworm'), root, slurm()] : [debian('bullseye'), root]));
  return root;
}

/** Returns the call that runs farm in the server's root. */
export function farmOnServer(directory: string, ...args: readonly string[]): { command: string; args: string[] } {
  const inServer = [...script('in-server.sh'), join(standIns, 'server'), top, realpathSync(process.execPath)];
  return { command: 'unshare', args: [...inServer, command, '-C', directory, ...args] };
}
