// Chooses the files of an image that a boot reads, from the patterns of images/boot-pack.txt and the image's own.
import { readFileSync, readSync } from 'node:fs';
import { basename, dirname, join } from 'node:path/posix';
import { openDescriptor } from '../../base/files/descriptor.ts';
import { globMatches } from '../../vfs/tags/glob.ts';
import { neededLibraries } from '../formats/elf.ts';
import type { ManifestEntry } from '../formats/mtree.ts';
import { imagesSource } from '../recipe.ts';
import { closedPaths } from '../root/closed-files.ts';

/** More patterns, in the image. */
const ownListPath = 'etc/farm/boot-pack';

/** Preferred if several files have a library's name. Otherwise any will do, as it would be found by a RUNPATH. */
const libraryDirectories = ['usr/lib/x86_64-linux-gnu', 'usr/lib64', 'lib64', 'usr/lib', 'lib'];

/** Linux's MAXSYMLINKS. */
const maxSymlinks = 40;

/** Returns where a file of the root is stored. */
export function contentPath(rootDirectory: string, { path }: ManifestEntry): Buffer {
  return Buffer.concat([Buffer.from(rootDirectory), Buffer.from(`/${path}`, 'latin1')]);
}

/** Returns regular files in reading order. A pack is public, so none of them is closed. */
export function filesReadAtBoot(entries: readonly ManifestEntry[], rootDirectory: string): ManifestEntry[] {
  const byPath = new Map(entries.map((entry) => [entry.path, entry]));
  const byName = new Map(entries.map((entry) => [basename(entry.path), entry.path]));
  const ownList = resolveFile(byPath, ownListPath);
  const lists = [join(imagesSource, 'boot-pack.txt'), ...(ownList ? [contentPath(rootDirectory, ownList)] : [])];
  const lines = lists.flatMap((list) => readFileSync(list, 'latin1').split('\n')).map((line) => line.trim());
  const excluded = lines.filter((line) => line.startsWith('!/')).map((line) => line.slice(2));
  const closed = closedPaths(entries);
  const chosen = new Map<number | string, ManifestEntry>();
  const add = (path: string | undefined): void => {
    const file = path === undefined ? undefined : resolveFile(byPath, path);
    if (file === undefined || file.size === 0 || closed.has(file.path) || file.path.includes('\n')) return;
    if (chosen.has(file.inode ?? file.path) || excluded.some((pattern) => globMatches(pattern, file.path))) return;
    chosen.set(file.inode ?? file.path, file);
    for (const name of librariesOf(contentPath(rootDirectory, file))) {
      const usual = libraryDirectories.map((directory) => `${directory}/${name}`).find((each) => byPath.has(each));
      add(usual ?? byName.get(name));
    }
  };
  for (const pattern of lines.filter((line) => line.startsWith('/')).map((line) => line.slice(1))) {
    if (!/[*?]/.test(pattern)) add(pattern);
    else for (const { path } of entries) if (globMatches(pattern, path)) add(path);
  }
  return [...chosen.values()];
}

function librariesOf(path: Buffer): string[] {
  using file = openDescriptor(path, 'r');
  return neededLibraries((offset, length) => {
    const bytes = Buffer.alloc(length);
    return bytes.subarray(0, readSync(file.fd, bytes, 0, length, offset));
  });
}

/** Follows symlinks within the root. Returns undefined unless the path leads to a regular file. */
function resolveFile(byPath: ReadonlyMap<string, ManifestEntry>, path: string): ManifestEntry | undefined {
  const names = path.split('/');
  let current = '/';
  let symlinks = 0;
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    current = join(current, name);
    const target = byPath.get(current.slice(1))?.target;
    if (target === undefined) continue;
    if (++symlinks > maxSymlinks) return undefined;
    current = target.startsWith('/') ? '/' : dirname(current);
    names.unshift(...target.split('/'));
  }
  const found = byPath.get(current.slice(1));
  return found?.kind === 'file' ? found : undefined;
}
