// Provides the prebuilt binaries of koffi, under the names that src/base/installed/koffi.ts looks for. Each architecture has an
// npm package of its own, and npm installs only that of its machine.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { top } from './ready.mjs';

const prefix = 'node_modules/@koromix/koffi-linux-';

/** @returns {Record<string, { version: string, integrity: string }>} */
function lockedPackages() {
  return JSON.parse(readFileSync(join(top, 'package-lock.json'), 'utf8')).packages;
}

/** Returns the values of `process.arch` for which koffi is built. */
export function koffiArchitectures() {
  return Object.keys(lockedPackages()).flatMap((path) => (path.startsWith(prefix) ? path.slice(prefix.length) : []));
}

/**
 * Writes the binaries for these architectures into `directory`.
 * @param {string} directory @param {readonly string[]} architectures
 */
export function addKoffi(directory, architectures) {
  mkdirSync(directory, { recursive: true });
  for (const architecture of architectures)
    withPackage(prefix + architecture, (from) => {
      writeFileSync(
        join(directory, `koffi-${architecture}-glibc.node`),
        readFileSync(join(from, glibcBuild(from), 'koffi.node')),
      );
    });
}

/** Returns the directory of a package that is named like linux_x64, and not musl_x64. @param {string} directory */
function glibcBuild(directory) {
  const name = readdirSync(directory).find((each) => each.startsWith('linux_'));
  if (name === undefined) throw new Error(`${directory} has no build for glibc`);
  return name;
}

/**
 * Calls `use` with the directory of a package of package-lock.json. npm fetches one that is not installed.
 * @param {string} path @param {(directory: string) => void} use
 */
function withPackage(path, use) {
  if (existsSync(join(top, path))) return use(join(top, path));
  const locked = lockedPackages()[path];
  const name = `${path.slice('node_modules/'.length)}@${locked?.version}`;
  const work = mkdtempSync(join(tmpdir(), 'farm-koffi-'));
  try {
    const words = [
      'pack',
      '--ignore-scripts',
      '--prefer-offline',
      '--loglevel=error',
      '--pack-destination',
      work,
      name,
    ];
    const tarball = join(work, execFileSync('npm', words, { cwd: top, encoding: 'utf8' }).trim());
    const integrity = `sha512-${createHash('sha512').update(readFileSync(tarball)).digest('base64')}`;
    if (integrity !== locked?.integrity) throw new Error(`${name} lacks the digest in package-lock.json`);
    execFileSync('tar', ['-xzf', tarball, '-C', work, '--no-same-owner']);
    return use(join(work, 'package'));
  } finally {
    // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
    rmSync(work, { recursive: true });
  }
}
