// Builds the manual as a site, with Debian's mkdocs and its Material theme.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../ready.mjs';

/**
 * Needs `manualPackages` and the npm packages. Returns false if mkdocs has reported a mistake, such as a broken link.
 * @param {string} directory a new or empty directory, since mkdocs deletes what is in it
 */
export function buildManual(directory) {
  const { version } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
  const env = { ...process.env, FARM_MANUAL_FOOTER: `farm ${version}`, PYTHONDONTWRITEBYTECODE: '1' };
  const args = ['build', '--config-file', join(top, 'scripts/manual/mkdocs.yml'), '--site-dir', directory];
  // An mkdocs from pip might come first in PATH, and lack Debian's modules.
  const { status, error } = spawnSync('/usr/bin/mkdocs', args, { env, stdio: ['ignore', 2, 2] });
  if (error) throw error;
  return status === 0;
}
