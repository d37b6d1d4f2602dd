// Looks into an image's root as a node would, following its symlinks (path_resolution(7)).
import { closeSync, openSync, readFileSync, readSync } from 'node:fs';
import { unlessError } from '../../base/errors.ts';
import { type Base, type BaseObject, basePath } from '../../vfs/base.ts';
import { imageBase } from '../../vfs/image-base.ts';
import { globMatches } from '../../vfs/tags/glob.ts';
import type { ManifestEntry } from '../formats/mtree.ts';
import type { RootWriter } from '../root/root-writer.ts';

/** Linux's MAXSYMLINKS. */
const maxSymlinks = 40;

/** A file that is lost or closed to the server counts as absent. `farm image verify` reports it. */
const unreadable = ['ENOENT', 'EACCES'];

/** Paths are byte strings, with or without a leading slash. */
export class RootView {
  private readonly base: Base;

  constructor(base: Base) {
    this.base = base;
  }

  /** `directory` has the contents of the files. */
  static of(directory: string, entries: readonly ManifestEntry[]): RootView {
    return new RootView(imageBase('', directory, entries));
  }

  /** Shows what has been written so far. */
  static ofWriter(directory: string, writer: RootWriter): RootView {
    return RootView.of(
      directory,
      [...writer.paths()].flatMap((path) => writer.entry(path) ?? []),
    );
  }

  find(path: string): BaseObject | undefined {
    const { base } = this;
    const names = path.split('/');
    let at = base.object(base.root);
    for (let symlinks = 0; at !== undefined && names.length > 0;) {
      const name = names.shift() ?? '';
      if (name === '' || name === '.') continue;
      const id = name === '..' ? at.parent : at.directory?.raw.get(name)?.id;
      const next = id === undefined ? undefined : base.object(id);
      if (next?.target === undefined) at = next;
      else if (++symlinks > maxSymlinks) return undefined;
      else {
        if (next.target.startsWith('/')) at = base.object(base.root);
        names.unshift(...next.target.split('/'));
      }
    }
    return at;
  }

  /** Returns true for a regular file. */
  has(path: string): boolean {
    return this.find(path)?.kind === 'file';
  }

  /** Returns the first of these paths that is a regular file. */
  first(paths: readonly string[]): string | undefined {
    return paths.find((path) => this.has(path));
  }

  /** Returns the path without symlinks. */
  realPath(path: string): string | undefined {
    const found = this.find(path);
    return found && basePath(this.base, found);
  }

  /** Returns undefined unless the entry is a symlink. */
  linkTarget(directory: string, name: string): string | undefined {
    const id = this.find(directory)?.directory?.raw.get(name)?.id;
    return id === undefined ? undefined : this.base.object(id)?.target;
  }

  /** Returns the sorted names in a directory; none if there is no such directory. */
  names(directory: string): string[] {
    return [...(this.find(directory)?.directory?.raw.keys() ?? [])].sort();
  }

  /** Returns the paths that match shell patterns, in the order of the patterns. They include dangling symlinks. */
  glob(...patterns: readonly string[]): string[] {
    const matching = (directory: string, part: string): string[] =>
      part.includes('*')
        ? this.names(directory).filter((name) => globMatches(part, name))
        : [part].filter((name) => this.find(directory)?.directory?.raw.has(name));
    const descend = (directories: readonly string[], part: string): string[] =>
      directories.flatMap((directory) => matching(directory, part).map((name) => `${directory}/${name}`));
    return patterns.flatMap((pattern) => pattern.split('/').reduce(descend, [''])).map((path) => path.slice(1));
  }

  /** Returns a copy of a regular file's content. */
  read(path: string): Buffer | undefined {
    const content = this.find(path)?.content;
    if (content?.kind !== 'file') return content && Buffer.from(content.bytes);
    return unlessError(unreadable, () => readFileSync(content.path));
  }

  /** Returns the beginning of a regular file. */
  head(path: string, length: number): Buffer | undefined {
    const content = this.find(path)?.content;
    if (content?.kind !== 'file') return content?.bytes.subarray(0, length);
    const fd = unlessError(unreadable, () => openSync(content.path, 'r'));
    if (fd === undefined) return undefined;
    try {
      const bytes = Buffer.alloc(length);
      return bytes.subarray(0, readSync(fd, bytes));
    } finally {
      closeSync(fd);
    }
  }

  text(path: string): string | undefined {
    return this.read(path)?.toString('latin1');
  }
}
