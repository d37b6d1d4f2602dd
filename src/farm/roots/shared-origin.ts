// Fills a new shared path with the files that the image has there, so that none disappear from the nodes.
import {
  chmodSync,
  closeSync,
  existsSync,
  fsyncSync,
  lchownSync,
  linkSync,
  lutimesSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { writeAll } from '../../base/journal-lines.ts';
import { type Base, type BaseObject, type Content, resolveBasePath } from '../../tree/base.ts';
import type { ObjectId, Timestamp } from '../../tree/tree.ts';
import { allSharedDirectory, sharedDirectory, stateDirectory } from '../config/directory.ts';
import { underLock } from '../edit/config-lock.ts';

/** Mode of the shared directory if the image has no such directory. */
const plainMode = 0o755;

const pieceBytes = 1024 * 1024;

/**
 * Makes the directory of a shared path, and returns the paths of the image that were left out; undefined if the directory was there. It takes a lock: an NFS
 * process and the thread that makes homes may come at the same time.
 */
export async function makeShared(farm: string, path: string, image: Base | undefined): Promise<readonly string[] | undefined> {
  const directory = sharedDirectory(farm, path);
  if (existsSync(directory)) return undefined;
  // Only root may enter the directory: users of the server must not reach the set-uid programs that root of a node puts there.
  mkdirSync(allSharedDirectory(farm), { recursive: true, mode: 0o700 });
  const make = () => (existsSync(directory) ? undefined : makeFromImage(directory, path, image));
  return await underLock(join(stateDirectory(farm), 'shared.lock'), make, 'making a shared path');
}

/**
 * Makes `directory` for the shared `path`, as a copy of that directory in `image` if there is one. The copy appears at once, by a rename. Returns the paths
 * that were left out: devices, FIFOs and sockets, which belong to one machine. Throws errors of the file system; then `directory` does not exist.
 */
function makeFromImage(directory: string, path: string, image: Base | undefined): readonly string[] {
  const parent = dirname(directory);
  // The copy is made beside `directory`, in the same file system. An older copy there was left by a crash, because a farm has one server.
  const unfinished = join(parent, `.${basename(directory)}.new`);
  mkdirSync(parent, { recursive: true });
  rmSync(unfinished, { recursive: true, force: true });
  const origin = image === undefined ? undefined : resolveBasePath(image, path);
  const leftOut: string[] = [];
  if (image === undefined || origin?.kind !== 'directory') makeDirectory(Buffer.from(unfinished), plainMode);
  else copy(image, origin, Buffer.from(unfinished), '', { leftOut, links: new Map() });
  renameSync(unfinished, directory);
  sync(parent);
  return leftOut;
}

interface Copying {
  readonly leftOut: string[];
  /** Paths of copied objects that have further names, which become hard links. */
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
        if (child !== undefined) copy(image, child, Buffer.concat([to, Buffer.from(`/${name}`, 'latin1')]), `${path}/${name}`, copying);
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
  const target = openSync(to, 'wx', 0o600);
  try {
    writeContent(target, content);
  } finally {
    closeSync(target);
  }
}

/** Writes the bytes of a file of the image or the overlays to a descriptor. */
export function writeContent(target: number, content: Content | undefined): void {
  if (content?.kind === 'bytes') writeAll(target, content.bytes);
  else if (content?.kind === 'file') copyBytes(content.path, target);
}

function copyBytes(from: Buffer, target: number): void {
  const source = openSync(from, 'r');
  try {
    const piece = Buffer.allocUnsafe(pieceBytes);
    for (let got = readSync(source, piece); got > 0; got = readSync(source, piece)) writeAll(target, piece.subarray(0, got));
  } finally {
    closeSync(source);
  }
}

function makeDirectory(path: Buffer, mode: number): void {
  mkdirSync(path);
  chmodSync(path, mode);
  sync(path);
}

/** Writes a file or the names of a directory to the disk: fsync(2). */
function sync(path: Buffer | string): void {
  const opened = openSync(path, 'r');
  try {
    fsyncSync(opened);
  } finally {
    closeSync(opened);
  }
}

function seconds({ seconds: whole, nanoseconds }: Timestamp): number {
  return whole + nanoseconds / 1e9;
}
