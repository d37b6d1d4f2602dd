// Stores files that remotes send, such as logs: whole or not at all, and within a limit for each directory.
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { type FileHandle, link, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { FarmError, systemCode } from './errors.ts';
import { directoryToDisk } from './journal.ts';
import { makeOwnedDirectory } from './owner.ts';

/** The directory that a client's files go to. */
export interface UploadPlace {
  /** Path of the directory; made if it is missing, readable by this user alone. */
  readonly directory: string;
  /** Bytes on disk that all files in the directory may take together: see `onDisk`. */
  readonly limit: number;
  /** False if files in the directory are never replaced. */
  readonly replace?: boolean;
}

export interface UploadName extends UploadPlace {
  /** Name of the file, without slashes and with no dot at its beginning. */
  readonly name: string;
  /** True if a file of this name is replaced; otherwise the upload is refused. */
  readonly replace: boolean;
}

export interface UploadFile {
  /** Bytes that this file may have, as far as is known at the beginning. */
  readonly limit: number;
  /** Writes the next bytes. Rejects with `upload.full` or the system's error; the caller must not write more then. */
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the file safe on the disk and gives it its name. Rejects with `upload.exists` or the system's error; the partial file is removed then. */
  commit(): Promise<void>;
  /** Removes the partial file, unless it has its name already. */
  discard(): Promise<void>;
}

/** A directory into which something is being sent. Uploads into one directory share one `Area`, so that each counts with all others. */
interface Area {
  /** Number of uploads that go on or are about to. */
  uploads: number;
  /** Bytes that are written or announced, by the name of the partial file. */
  readonly under: Map<string, number>;
  /** Bytes of complete files, by name. */
  readonly whole: Map<string, number>;
  readonly surveyed: Promise<void>;
}

const areas = new Map<string, Area>();

/** Block size of the disk, to which sizes are rounded up. Each file takes one block more, so empty files are not free either. */
const blockBytes = 4096;
/** Files in one directory: all of them are listed when an upload begins. */
const mostFiles = 1000;
/** Bytes of a file name: most file systems allow 255, and this leaves room for whoever copies the files. */
const longestName = 200;
const partial = '.upload-';

/**
 * Begins an upload. `announced` is the number of bytes that the client says it will send; they are kept free for it. Throws `upload.name`, `upload.exists`,
 * `upload.full`, and the system's errors.
 */
export async function openUpload({ directory, limit, name, replace }: UploadName, announced = 0): Promise<UploadFile> {
  if (name === '' || name.startsWith('.') || /[/\0]/.test(name) || Buffer.byteLength(name) > longestName) {
    throw new FarmError('upload.name', 'A file name without directories is needed', 'only the last part of the path may be given');
  }
  const area = enter(directory);
  const own = `${partial}${randomBytes(8).toString('hex')}`;
  const beside = `${directory}/${own}`;
  let handle: FileHandle;
  let room: number;
  try {
    await area.surveyed;
    if (!replace && area.whole.has(name)) throw taken(name);
    const files = area.whole.size + area.under.size;
    if (files >= mostFiles && !area.whole.has(name)) throw new FarmError('upload.full', `${basename(directory)} has sent ${files} files`, remedy(directory));
    room = roomIn(limit - used(area, name));
    if (room < announced) throw full(directory, limit);
    area.under.set(own, announced);
    handle = await open(beside, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW, 0o600);
  } catch (error) {
    leave(directory, area, own);
    throw error;
  }
  let size = 0;
  let isOver = false;

  async function discard(): Promise<void> {
    if (isOver) return;
    isOver = true;
    await handle.close().catch(() => {}); // closed already, or the last write failed: the file is removed either way
    try {
      await rm(beside, { force: true });
    } finally {
      leave(directory, area, own);
    }
  }

  return {
    limit: room,
    async write(bytes) {
      size += bytes.length;
      area.under.set(own, Math.max(size, announced));
      if (used(area, name) > limit) throw full(directory, limit);
      for (let at = 0; at < bytes.length; ) at += (await handle.write(bytes, at, bytes.length - at)).bytesWritten;
    },
    async commit() {
      const place = `${directory}/${name}`;
      try {
        await handle.datasync();
        await handle.close();
        if (replace) await rename(beside, place);
        else await link(beside, place); // link(2) refuses to replace a file, unlike rename(2)
        area.whole.set(name, size);
        await directoryToDisk(directory);
      } catch (error) {
        throw systemCode(error) === 'EEXIST' ? taken(name) : error;
      } finally {
        await discard();
      }
    },
    discard,
  };
}

/** Counts the upload before anything is awaited, so that a client who comes meanwhile shares this area. */
function enter(directory: string): Area {
  const known = areas.get(directory);
  if (known !== undefined) {
    known.uploads += 1;
    return known;
  }
  const whole = new Map<string, number>();
  const area: Area = { uploads: 1, under: new Map(), whole, surveyed: survey(directory, whole) };
  areas.set(directory, area);
  return area;
}

/** Forgets the area after its last upload: people may take files away, so the directory is listed again for the next one. */
function leave(directory: string, area: Area, own: string): void {
  area.under.delete(own);
  area.uploads -= 1;
  if (area.uploads === 0) areas.delete(directory);
}

/** Lists the directory, and removes the partial files of a killed server: nobody is sending now. */
async function survey(directory: string, whole: Map<string, number>): Promise<void> {
  makeOwnedDirectory(directory, 0o700);
  for (const name of await readdir(directory)) {
    const path = `${directory}/${name}`;
    if (name.startsWith(partial)) await rm(path, { force: true });
    else whole.set(name, await sizeOf(path));
  }
}

/** Returns 0 for a file that somebody has just taken away, and for a link to nowhere. */
async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return 0;
    throw error;
  }
}

/** Returns the bytes on disk that files and uploads take, without the file that `name` replaces. */
function used({ under, whole }: Area, name: string): number {
  let sum = 0;
  for (const bytes of under.values()) sum += onDisk(bytes);
  for (const [other, bytes] of whole) if (other !== name) sum += onDisk(bytes);
  return sum;
}

function onDisk(bytes: number): number {
  return blockBytes + Math.ceil(bytes / blockBytes) * blockBytes;
}

/** Returns the size of the largest file that fits; less than 0 if not even an empty file does. */
function roomIn(free: number): number {
  return (Math.floor(free / blockBytes) - 1) * blockBytes;
}

function full(directory: string, limit: number): FarmError {
  return new FarmError('upload.full', `All files of ${basename(directory)} may have ${limit} bytes on disk together`, remedy(directory));
}

function remedy(directory: string): string {
  return `remove files from ${directory}`;
}

function taken(name: string): FarmError {
  return new FarmError('upload.exists', `${name} is there already`, 'choose another name');
}
