// Stores files uploaded by clients, such as logs, atomically and within a per-directory quota.
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { type FileHandle, link, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { FarmError, systemCode } from './errors.ts';
import { syncDirectoryAsync } from './journal/journal.ts';
import { makeOwnedDirectory } from './owner.ts';

export interface UploadDirectory {
  /** Created with mode 0700 if missing. */
  readonly directory: string;
  /** Quota in bytes, as counted by `onDisk`. */
  readonly limit: number;
  /** False if files in the directory are never replaced. */
  readonly replace?: boolean;
}

export interface UploadTarget extends UploadDirectory {
  /** File name, without slashes or a leading dot. */
  readonly name: string;
  /** Whether to overwrite an existing file rather than reject the upload. */
  readonly replace: boolean;
}

export interface UploadFile {
  /** Maximum size in bytes, estimated when the upload starts. */
  readonly limit: number;
  /** Writes the next chunk. Rejects with `upload.full` or a system error, after which the caller must stop writing. */
  write(bytes: Uint8Array): Promise<void>;
  /** Syncs the file and moves it into place. On `upload.exists` or a system error, removes the partial file. */
  commit(): Promise<void>;
  /** Removes the partial file unless committed. */
  discard(): Promise<void>;
}

/** Quota accounting shared by concurrent uploads to one directory. */
interface DirectoryUsage {
  /** Uploads running or starting. */
  uploads: number;
  /** Bytes written or announced for each partial file, by name. */
  readonly partialSizes: Map<string, number>;
  /** Bytes of complete files, by name. */
  readonly whole: Map<string, number>;
  readonly scanned: Promise<void>;
}

const usageByDirectory = new Map<string, DirectoryUsage>();

/** Sizes are rounded up to this. Each file is charged one extra block, so empty files count too. */
const blockBytes = 4096;
/** Limited because the directory is scanned when an upload starts. */
const maxFiles = 1000;
/** Below the usual limit of 255, so that tools copying the files can extend the name. */
const maxNameBytes = 200;
const partialPrefix = '.upload-';

/**
 * Starts an upload, reserving the `announced` bytes. Throws `upload.name`, `upload.exists`, `upload.full` or a system
 * error.
 */
export async function openUpload(
  { directory, limit, name, replace }: UploadTarget,
  announced = 0,
): Promise<UploadFile> {
  if (name === '' || name.startsWith('.') || /[/\0]/.test(name) || Buffer.byteLength(name) > maxNameBytes) {
    throw new FarmError(
      'upload.name',
      'A file name without directories is needed',
      'only the last part of the path may be given',
    );
  }
  const usage = acquireUsage(directory);
  const tempName = `${partialPrefix}${randomBytes(8).toString('hex')}`;
  const tempPath = `${directory}/${tempName}`;
  let handle: FileHandle;
  let maxBytes: number;
  try {
    await usage.scanned;
    if (!replace && usage.whole.has(name)) throw existsError(name);
    const files = usage.whole.size + usage.partialSizes.size;
    if (files >= maxFiles && !usage.whole.has(name))
      throw new FarmError('upload.full', `${basename(directory)} has sent ${files} files`, cleanupHint(directory));
    maxBytes = maxFileSize(limit - usedBytes(usage, name));
    if (maxBytes < announced) throw quotaError(directory, limit);
    usage.partialSizes.set(tempName, announced);
    handle = await open(
      tempPath,
      constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW,
      0o600,
    );
  } catch (error) {
    releaseUsage(directory, usage, tempName);
    throw error;
  }
  let size = 0;
  let isFinished = false;

  async function discard(): Promise<void> {
    if (isFinished) return;
    isFinished = true;
    await handle.close().catch(() => {}); // closed already, or the last write failed: the file is removed either way
    try {
      await rm(tempPath, { force: true });
    } finally {
      releaseUsage(directory, usage, tempName);
    }
  }

  return {
    limit: maxBytes,
    async write(bytes) {
      size += bytes.length;
      usage.partialSizes.set(tempName, Math.max(size, announced));
      if (usedBytes(usage, name) > limit) throw quotaError(directory, limit);
      for (let at = 0; at < bytes.length; ) at += (await handle.write(bytes, at, bytes.length - at)).bytesWritten;
    },
    async commit() {
      const place = `${directory}/${name}`;
      try {
        await handle.datasync();
        await handle.close();
        if (replace) await rename(tempPath, place);
        else await link(tempPath, place); // link(2) refuses to replace a file, unlike rename(2)
        usage.whole.set(name, size);
        await syncDirectoryAsync(directory);
      } catch (error) {
        throw systemCode(error) === 'EEXIST' ? existsError(name) : error;
      } finally {
        await discard();
      }
    },
    discard,
  };
}

/** Registers the upload synchronously, so that concurrent uploads share one record. */
function acquireUsage(directory: string): DirectoryUsage {
  const known = usageByDirectory.get(directory);
  if (known !== undefined) {
    known.uploads += 1;
    return known;
  }
  const whole = new Map<string, number>();
  const usage: DirectoryUsage = {
    uploads: 1,
    partialSizes: new Map(),
    whole,
    scanned: scanDirectory(directory, whole),
  };
  usageByDirectory.set(directory, usage);
  return usage;
}

/** Drops the record after the last upload, since users may delete files before the next. */
function releaseUsage(directory: string, usage: DirectoryUsage, tempName: string): void {
  usage.partialSizes.delete(tempName);
  usage.uploads -= 1;
  if (usage.uploads === 0) usageByDirectory.delete(directory);
}

/** Records file sizes and removes partial files left by a crash. No upload is active at this point. */
async function scanDirectory(directory: string, whole: Map<string, number>): Promise<void> {
  makeOwnedDirectory(directory, 0o700);
  for (const name of await readdir(directory)) {
    const path = `${directory}/${name}`;
    if (name.startsWith(partialPrefix)) await rm(path, { force: true });
    else whole.set(name, await sizeOf(path));
  }
}

/** Returns 0 for a deleted file or dangling symlink. */
async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return 0;
    throw error;
  }
}

/** Disk usage of files and uploads, excluding the file that `name` replaces. */
function usedBytes({ partialSizes, whole }: DirectoryUsage, name: string): number {
  let sum = 0;
  for (const bytes of partialSizes.values()) sum += onDisk(bytes);
  for (const [other, bytes] of whole) if (other !== name) sum += onDisk(bytes);
  return sum;
}

function onDisk(bytes: number): number {
  return blockBytes + Math.ceil(bytes / blockBytes) * blockBytes;
}

/** Returns the size of the largest file that fits; less than 0 if not even an empty file does. */
function maxFileSize(free: number): number {
  return (Math.floor(free / blockBytes) - 1) * blockBytes;
}

function quotaError(directory: string, limit: number): FarmError {
  return new FarmError(
    'upload.full',
    `All files of ${basename(directory)} may have ${limit} bytes on disk together`,
    cleanupHint(directory),
  );
}

function cleanupHint(directory: string): string {
  return `remove files from ${directory}`;
}

function existsError(name: string): FarmError {
  return new FarmError('upload.exists', `${name} already exists`, 'choose another name');
}
