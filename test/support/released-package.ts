// Builds and installs released versions of farm from git, for the upgrade tests.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { whileLocked } from './build-once.ts';
import { registryCertificates } from './certificates.ts';
import { top } from './farm-under-test.ts';

export const run = (cwd: string, command: string, ...args: readonly string[]): string =>
  execFileSync(command, args, {
    cwd,
    env: { ...process.env, ...registryCertificates },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });

/** Returns the directory that keeps a released package and its image from run to run. */
const cacheOf = (commit: string): string => join(top, '.farm', `released-${commit}`);

export function pack(source: string, destination: string): string {
  const name = run(source, 'npm', 'pack', '--ignore-scripts', '--silent', '--pack-destination', destination);
  return join(destination, name.trim());
}

/** Returns a checkout in which that release is built. */
export function releasedSource(commit: string): string {
  const source = join(cacheOf(commit), 'source');
  whileLocked(source, () => {
    if (existsSync(join(source, 'dist/licences.txt'))) return;
    mkdirSync(source, { recursive: true });
    run(top, 'sh', '-c', /* sh */ 'git archive "$1" | tar -x -C "$2"', 'sh', commit, source);
    run(source, 'npm', 'ci', '--no-audit', '--no-fund');
  });
  return source;
}

export function releasedPackage(commit: string): string {
  const cache = cacheOf(commit);
  mkdirSync(cache, { recursive: true });
  return whileLocked(cache, () => {
    const packed = readdirSync(cache).find((name) => name.endsWith('.tgz'));
    return packed === undefined ? pack(releasedSource(commit), cache) : join(cache, packed);
  });
}

/** The program becomes `scratch/prefix/bin/farm`. */
export function install(scratch: string, tarball: string): void {
  run(scratch, 'npm', 'install', '--global', '--prefix', join(scratch, 'prefix'), '--no-audit', '--no-fund', tarball);
}

/** Returns a directory `images` with the default image, as `program` of that release builds it. */
export function releasedImages(commit: string, program: string): string {
  const directory = join(cacheOf(commit), 'lab');
  whileLocked(directory, () => {
    if (!existsSync(directory))
      run(top, program, 'init', directory, '--interface', 'farm0', '--address', '10.11.0.1/24');
    if (!existsSync(join(directory, 'images/debian-13/current'))) run(directory, program, 'image', 'build');
  });
  return join(directory, 'images');
}
