// Reads and synchronizes flat directories of text files.

import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readInput } from '../../base/files/read-input.ts';

/** File contents by name. */
export type Files = ReadonlyMap<string, string>;

/** Skips hidden and editor backup files. A missing directory counts as empty. */
export function readFiles(directory: string): Files {
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => !/^[.#]|~$/.test(name)) : [];
  const files = names
    .sort()
    .filter((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.isFile() === true);
  return new Map(files.map((name) => [name, readInput(join(directory, name)).toString()]));
}

/**
 * Atomically writes changed files and removes obsolete ones, leaving those that fail `isOurs`. Returns true if anything
 * changed.
 */
export function syncFiles(directory: string, files: Files, isOurs: (text: string) => boolean = () => true): boolean {
  createPublicDirectory(directory);
  const before = readFiles(directory);
  const isFree = (old: string | undefined): boolean => old === undefined || isOurs(old);
  const changed = [...files].filter(([name, text]) => before.get(name) !== text && isFree(before.get(name)));
  const gone = [...before].filter(([name, text]) => !files.has(name) && isOurs(text));
  for (const [name, text] of changed) {
    const temporaryPath = join(directory, `.${name}`);
    writeFileSync(temporaryPath, text);
    chmodSync(temporaryPath, text.startsWith('#!') ? 0o755 : 0o644);
    renameSync(temporaryPath, join(directory, name));
  }
  for (const [name] of gone) rmSync(join(directory, name));
  return changed.length + gone.length > 0;
}

/** Creates a directory and its parents, world-readable regardless of umask. */
export function createPublicDirectory(directory: string): void {
  if (existsSync(directory)) return;
  createPublicDirectory(join(directory, '..'));
  mkdirSync(directory);
  chmodSync(directory, 0o755);
}
