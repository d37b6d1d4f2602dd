// Reads a flat directory of texts, and makes one hold exactly the given texts.
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Files } from './slurm-conf.ts';

/** Returns the files of a directory, without those of editors; none if the directory is missing. */
export function readFiles(directory: string): Files {
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => !/^[.#]|~$/.test(name)) : [];
  const files = names.sort().filter((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.isFile() === true);
  return new Map(files.map((name) => [name, readFileSync(join(directory, name), 'utf8')]));
}

/** Writes the files that differ, each whole or not at all, and removes the others; files that are not ours stay. Returns true if anything has changed. */
export function keepFiles(directory: string, files: Files, isOurs: (text: string) => boolean = () => true): boolean {
  makeOpenDirectory(directory);
  const before = readFiles(directory);
  const isFree = (old: string | undefined): boolean => old === undefined || isOurs(old);
  const changed = [...files].filter(([name, text]) => before.get(name) !== text && isFree(before.get(name)));
  const gone = [...before].filter(([name, text]) => !files.has(name) && isOurs(text));
  for (const [name, text] of changed) {
    const beside = join(directory, `.${name}`);
    writeFileSync(beside, text);
    chmodSync(beside, text.startsWith('#!') ? 0o755 : 0o644);
    renameSync(beside, join(directory, name));
  }
  for (const [name] of gone) rmSync(join(directory, name));
  return changed.length + gone.length > 0;
}

/** Makes a directory, and those above it, so that every user can read them whatever the umask is. */
export function makeOpenDirectory(directory: string): void {
  if (existsSync(directory)) return;
  makeOpenDirectory(join(directory, '..'));
  mkdirSync(directory);
  chmodSync(directory, 0o755);
}
