// Installs another major version of Node.js from conda-forge into .farm/, for running the unit tests on it.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { top } from './ready.mjs';

/** Returns the directory that holds `node`. Exits with status 2 if the installation fails. @param {number} major */
export function installNode(major) {
  const prefix = join(top, '.farm', `node${major}`);
  const bin = join(prefix, 'bin');
  if (existsSync(join(bin, 'node'))) return bin;
  const args = ['create', '--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge', `nodejs=${major}`];
  const { status, error } = spawnSync('micromamba', args, { stdio: 'inherit' });
  if (status === 0) return bin;
  console.error(`Cannot install Node.js ${major} with micromamba: ${error?.message ?? `exit status ${status}`}`);
  console.error(`Install micromamba, or unpack that version of Node.js into ${prefix}.`);
  process.exit(2);
}
