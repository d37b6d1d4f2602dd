// Writes the archive. Users may change their files meanwhile, and no depth or size must stop it.
import { type BigIntStats, closeSync, fstatSync, openSync, readdirSync, readlinkSync, readSync } from 'node:fs';
import { seekSync } from '../../../base/disk/system-calls.ts';
import { errorMessage, FarmError, hasCode, systemCode } from '../../../base/errors.ts';
import { identityOf } from '../../../vfs/disk/object.ts';
import { missingCodes } from '../file-inventory.ts';
import type { Frozen } from '../frozen-paths.ts';
import { encodeRecord } from './format.ts';
import { closing, entryOf, openDirectory, openEntry, pathOf, readAttributes } from './objects.ts';

export interface PackOptions {
  /** The farm's `shared`. */
  readonly top: string;
  /** Directories that are read from another place. */
  readonly views: readonly Frozen[];
  /** The files and directories to store, with their contents. The paths are relative to `top`, with one character per byte. */
  readonly paths: Iterable<string>;
  /** The most zeros to read from a file whose file system does not tell where the holes are. */
  readonly maxZeroBytes: number;
}

/** The entries of a directory that lead to wanted objects. An entry without entries of its own is wanted whole. */
type Selection = Map<string, Selection>;

interface Level {
  readonly path: string;
  readonly inode: string;
  /** The entries that are still to be stored, the next one last. */
  readonly names: string[];
  readonly selection: Selection | undefined;
  /** Undefined while the walk is deeper, unless the directory has a `selection`. */
  fd: number | undefined;
}

const chunkBytes = 1024 * 1024;
const zeros = Buffer.alloc(chunkBytes);
/** The most bytes of a path that a message shows. */
const maxShownBytes = 500;

export class Packer {
  /** The farm-relative paths that changed while they were read. */
  readonly changed = new Set<string>();
  /** A message for each object that could not be read. */
  readonly unread = new Set<string>();
  /** The number of objects stored, without their parents. */
  files = 0;
  private readonly options: PackOptions;
  private readonly selection: Selection = new Map();
  private readonly views: ReadonlyMap<string, string>;

  constructor(options: PackOptions) {
    const { top, views, paths } = options;
    this.options = options;
    const inFarm = (directory: string) => Buffer.from(`shared${directory.slice(top.length)}`).toString('latin1');
    this.views = new Map([['shared', top], ...views.map(({ directory, view }) => [inFarm(directory), view] as const)]);
    for (const path of paths) {
      let at = this.selection;
      for (const name of path.split('/')) at = at.getOrInsertComputed(name, () => new Map());
    }
  }

  /** Yields the archive. It keeps a list of levels, since recursion would run out of stack and descriptors. */
  *pack(): Generator<Buffer> {
    this.files = 0;
    for (const notes of [this.changed, this.unread]) notes.clear();
    const selection = new Map([['shared', this.selection]]);
    const fd = openDirectory('/');
    const levels: Level[] = [{ path: '', inode: '', names: ['shared'], selection, fd }];
    try {
      for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
        const name = level.names.pop();
        if (name !== undefined && level.fd !== undefined) {
          const below = yield* this.packEntry(level, level.fd, name);
          if (below === undefined) continue;
          levels.push(below);
          if (level.selection === undefined) close(level);
        } else {
          levels.pop();
          this.leave(level, levels.at(-1));
          yield encodeRecord({ kind: levels.length === 0 ? 'end' : 'leave' });
        }
      }
    } finally {
      for (const level of levels) close(level);
    }
  }

  /** Opens `above` again. The rest of it is lost if a user has moved `level` elsewhere. */
  private leave(level: Level, above: Level | undefined): void {
    try {
      if (above === undefined || above.fd !== undefined) return;
      above.fd = level.fd === undefined ? undefined : openEntry(level.fd, '..');
      if (above.fd !== undefined && inodeOf(fstatSync(above.fd, { bigint: true })) === above.inode) return;
      close(above);
      this.changed.add(shown(above.path));
    } catch (error) {
      this.noteError(level.path, error);
    } finally {
      close(level);
    }
  }

  /** Returns the level of a directory, whose entries are to follow. */
  private *packEntry(parent: Level, directory: number, name: string): Generator<Buffer, Level | undefined> {
    const whole = parent.path === '' ? name : `${parent.path}/${name}`;
    const selected = parent.selection?.get(name);
    const selection = selected?.size === 0 ? undefined : selected;
    const path = selection === undefined ? whole.slice(0, maxShownBytes) : whole;
    try {
      const view = selection === undefined ? undefined : this.views.get(path);
      using object = closing(view === undefined ? openEntry(directory, name) : openDirectory(view));
      const stat = fstatSync(object.fd, { bigint: true });
      const isParent = selection !== undefined;
      if (isParent && !stat.isDirectory()) return void this.changed.add(shown(path));
      const entry = { name, attributes: readAttributes(object.fd, stat) };
      if (!isParent) this.files++;
      if (stat.isDirectory()) {
        const names = [...(selection?.keys() ?? readdirSync(pathOf(object.fd), 'latin1'))].sort().reverse();
        const fd = openDirectory(pathOf(object.fd));
        yield encodeRecord({ kind: 'directory', ...entry, isParent });
        return { path, inode: inodeOf(stat), names, selection, fd };
      }
      if (stat.isFile()) {
        const size = Number(stat.size);
        if (!Number.isSafeInteger(size)) throw new FarmError('backup.unread', 'it is larger than 8 PB');
        using file = closing(openSync(pathOf(object.fd), 'r'));
        yield encodeRecord({ kind: 'file', ...entry, size, inode: stat.nlink > 1n ? inodeOf(stat) : undefined });
        yield* this.packContents(path, file.fd, stat);
      } else if (stat.isSymbolicLink())
        yield encodeRecord({ kind: 'symlink', ...entry, target: readlinkSync(entryOf(directory, name), 'latin1') });
      else if (!stat.isSocket()) yield encodeRecord({ kind: 'special', ...entry, ...deviceOf(Number(stat.rdev)) });
    } catch (error) {
      this.noteError(path, error);
    }
    return undefined;
  }

  private *packContents(path: string, fd: number, stat: BigIntStats): Generator<Buffer> {
    try {
      yield* dataOf(fd, stat, this.options.maxZeroBytes);
      if (fstatSync(fd, { bigint: true }).ctimeNs !== stat.ctimeNs) this.changed.add(shown(path));
    } catch (error) {
      this.noteError(path, error);
      yield encodeRecord({ kind: 'leave', isBroken: true });
      return;
    }
    yield encodeRecord({ kind: 'leave' });
  }

  private noteError(path: string, error: unknown): void {
    if (systemCode(error) === undefined) throw error;
    if (hasCode(error, missingCodes)) this.changed.add(shown(path));
    else this.unread.add(`${shown(path)}: ${errorMessage(error)}`);
  }
}

function* dataOf(fd: number, stat: BigIntStats, maxZeroBytes: number): Generator<Buffer> {
  const size = Number(stat.size);
  let zeroBytesLeft = maxZeroBytes + Number(stat.blocks) * 512;
  for (let offset = seekSync(fd, 0, 'data'); offset !== undefined && offset < size;) {
    const end = Math.min(size, seekSync(fd, offset, 'hole') ?? size, offset + chunkBytes);
    const buffer = Buffer.allocUnsafe(end - offset);
    const data = buffer.subarray(0, readSync(fd, buffer, 0, buffer.length, offset));
    if (data.equals(zeros.subarray(0, data.length))) zeroBytesLeft -= buffer.length;
    else yield Buffer.concat([encodeRecord({ kind: 'data', offset, length: data.length }), data]);
    if (zeroBytesLeft < 0)
      throw new FarmError('backup.unread', 'its file system hides the holes, and they exceed backup.max_sparse');
    offset = seekSync(fd, offset + Math.max(1, data.length), 'data');
  }
}

function close(level: Level): void {
  if (level.fd !== undefined) closeSync(level.fd);
  level.fd = undefined;
}

function inodeOf(stat: BigIntStats): string {
  return `${stat.dev}.${identityOf(stat)}`;
}

/** makedev(3), for the 12 and 20 bits that Linux has. */
function deviceOf(device: number): { readonly major: number; readonly minor: number } {
  return { major: (device >>> 8) & 0xfff, minor: (device & 0xff) | ((device >>> 12) & 0xfff00) };
}

function shown(path: string): string {
  return `${Buffer.from(path.slice(0, maxShownBytes), 'latin1')}${path.length < maxShownBytes ? '' : '...'}`;
}
