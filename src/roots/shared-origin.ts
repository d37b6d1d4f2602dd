// Seeds a new shared path from the image, so that mounting it hides no files.
import {
  chmodSync,
  existsSync,
  fsyncSync,
  lchownSync,
  linkSync,
  lutimesSync,
  mkdirSync,
  readSync,
  renameSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { openDescriptor } from '../base/files/descriptor.ts';
import { removeTree } from '../base/files/remove-tree.ts';
import { writeAll } from '../base/journal/lines.ts';
import { allSharedDirectory, sharedDirectory, stateDirectory } from '../config/directory.ts';
import { underLock } from '../config/edit/config-lock.ts';
import { type Base, type BaseObject, type Content, resolveBasePath } from '../vfs/base.ts';
import type { ObjectId, Timestamp } from '../vfs/tree.ts';

/** Mode of the shared directory if the image has no such directory. */
const plainMode = 0o755;

const chunkBytes = 1024 * 1024;

/**
 * Creates a shared path's directory and returns the skipped image paths; undefined if it existed. Locks, as an NFS
 * process may race with home creation.
 */
export async function makeShared(
  farm: string,
  path: string,
  image: Base | undefined,
): Promise<readonly string[] | undefined> {
  const directory = sharedDirectory(farm, path);
  if (existsSync(directory)) return undefined;
  // Root only: server users must not reach set-uid programs written by a node.
  mkdirSync(allSharedDirectory(farm), { recursive: true, mode: 0o700 });
  const make = () => (existsSync(directory) ? undefined : makeFromImage(directory, path, image));
  return await underLock(join(stateDirectory(farm), 'shared.lock'), make, 'making a shared path');
}

/**
 * Atomically creates `directory` as a copy of the image's `path`, if any. Returns the skipped devices, FIFOs and
 * sockets. On a file system error, throws without creating it.
 */
function makeFromImage(directory: string, path: string, image: Base | undefined): readonly string[] {
  const parent = dirname(directory);
  // Stage on the same file system. The parent may have users' files, so the name is unmistakably farm's.
  const staging = join(parent, `.farm-new-shared-${basename(directory)}`);
  mkdirSync(parent, { recursive: true });
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(staging);
  const origin = image === undefined ? undefined : resolveBasePath(image, path);
  const leftOut: string[] = [];
  if (image === undefined || origin?.kind !== 'directory') makeDirectory(Buffer.from(staging), plainMode);
  else copy(image, origin, Buffer.from(staging), '', { leftOut, links: new Map() });
  renameSync(staging, directory);
  sync(parent);
  return leftOut;
}

interface Copying {
  readonly leftOut: string[];
  /** First copy of each hard-linked object. */
  readonly links: Map<ObjectId, Buffer>;
}

function copy(image: Base, object: BaseObject, to: Buffer, path: string, copying: Copying): void {
  const first = copying.links.get(object.id);
  if (first !== undefined) {
    linkSync(first, to);
    return;
  }
  if (object.kind !== 'directory' && object.links > 1) copying.links.set(object.id, to);
  switch (object.kind) {
    case 'directory':
      mkdirSync(to, { mode: 0o700 });
      for (const { name, id } of object.directory?.raw.values() ?? []) {
        const child = image.object(id);
        if (child !== undefined)
          copy(image, child, Buffer.concat([to, Buffer.from(`/${name}`, 'latin1')]), `${path}/${name}`, copying);
      }
      break;
    case 'file':
      writeFile(to, object.content);
      break;
    case 'symlink':
      symlinkSync(Buffer.from(object.target ?? '', 'latin1'), to);
      break;
    default:
      copying.leftOut.push(path);
      return;
  }
  lchownSync(to, object.uid, object.gid);
  if (object.kind !== 'symlink') chmodSync(to, object.mode);
  lutimesSync(to, seconds(object.atime), seconds(object.mtime));
  if (object.kind !== 'symlink') sync(to);
}

function writeFile(to: Buffer, content: Content | undefined): void {
  using target = openDescriptor(to, 'wx', 0o600);
  writeContent(target.fd, content);
}

/** Writes the bytes of a file of the image or the overlays to a descriptor. */
export function writeContent(target: number, content: Content | undefined): void {
  if (content?.kind === 'bytes') writeAll(target, content.bytes);
  else if (content?.kind === 'file') copyBytes(content.path, target);
}

function copyBytes(from: Buffer, target: number): void {
  using source = openDescriptor(from, 'r');
  const chunk = Buffer.allocUnsafe(chunkBytes);
  for (let got = readSync(source.fd, chunk); got > 0; got = readSync(source.fd, chunk))
    writeAll(target, chunk.subarray(0, got));
}

function makeDirectory(path: Buffer, mode: number): void {
  mkdirSync(path);
  chmodSync(path, mode);
  sync(path);
}

/** Calls fsync(2) on a file or directory. */
function sync(path: Buffer | string): void {
  using opened = openDescriptor(path, 'r');
  fsyncSync(opened.fd);
}

function seconds({ seconds: whole, nanoseconds }: Timestamp): number {
  return whole + nanoseconds / 1e9;
}
