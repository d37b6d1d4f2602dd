// Stores files uploaded by clients, such as logs, atomically and within a per-directory quota.
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { type FileHandle, link, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { FarmError, systemCode } from './errors.ts';
import { makeOwnedDirectory } from './files/owner.ts';
import { syncDirectoryAsync } from './journal/journal.ts';
import { SerialQueue } from './serial-queue.ts';

export interface UploadDirectory {
  /** Created with mode 0700 if missing. */
  readonly directory: string;
  /** Quota in bytes, as counted by `onDisk`. */
  readonly limit: number;
  /** False if files in the directory are never replaced. */
  readonly replace?: boolean;
  /** True if a file that is replaced stays, as NAME.1, NAME.2 and so on. */
  readonly keepsEarlier?: boolean;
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
  /** Two uploads of one name must not both take the same file for the earlier one. */
  readonly commits: SerialQueue;
}

const usageByDirectory = new Map<string, DirectoryUsage>();

/** Sizes are rounded up to this. Each file is charged one extra block, so empty files count too. */
const blockBytes = 4096;
/** Limited because the directory is scanned when an upload starts. */
const maxFiles = 1000;
/** The longest name of an upload. Below the usual limit of 255, so that tools copying the files can extend the name. */
const maxNameBytes = 200;
const partialPrefix = '.upload-';

/**
 * Starts an upload, reserving the `announced` bytes. Throws `upload.name`, `upload.exists`, `upload.full` or a system
 * error.
 */
export async function openUpload(target: UploadTarget, announced = 0): Promise<UploadFile> {
  const { directory, limit, name, replace } = target;
  if (name === '' || name.startsWith('.') || /[/\0]/.test(name) || Buffer.byteLength(name) > maxNameBytes) {
    throw new FarmError(
      'upload.name',
      'A file name without directories is needed',
      'only the last part of the path may be given',
    );
  }
  const usage = acquireUsage(directory);
  const tempName = `${partialPrefix}${randomBytes(8).toString('hex')}`;
  try {
    await usage.scanned;
    if (!replace && usage.whole.has(name)) throw existsError(name);
    const files = usage.whole.size + usage.partialSizes.size;
    if (files >= maxFiles && (target.keepsEarlier === true || !usage.whole.has(name)))
      throw new FarmError(
        'upload.full',
        `${basename(directory)} has sent ${files} files, and may send no more`,
        cleanupHint(directory),
      );
    const maxBytes = maxFileSize(limit - usedBytes(usage, target));
    if (maxBytes < announced) throw quotaError(directory, limit);
    usage.partialSizes.set(tempName, announced);
    const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
    const handle = await open(`${directory}/${tempName}`, flags, 0o600);
    return new Upload(target, { usage, tempName, handle, announced }, maxBytes);
  } catch (error) {
    releaseUsage(directory, usage, tempName);
    throw error;
  }
}

interface PartialFile {
  readonly usage: DirectoryUsage;
  readonly tempName: string;
  readonly handle: FileHandle;
  /** Bytes reserved in `usage` before any were written. */
  readonly announced: number;
}

class Upload implements UploadFile {
  readonly limit: number;
  private readonly target: UploadTarget;
  private readonly partial: PartialFile;
  private readonly tempPath: string;
  private phase: 'writing' | 'finished' = 'writing';
  private size = 0;

  constructor(target: UploadTarget, partial: PartialFile, maxBytes: number) {
    this.limit = maxBytes;
    this.target = target;
    this.partial = partial;
    this.tempPath = `${target.directory}/${partial.tempName}`;
  }

  async write(bytes: Uint8Array): Promise<void> {
    const { directory, limit } = this.target;
    const { usage, tempName, handle, announced } = this.partial;
    this.size += bytes.length;
    usage.partialSizes.set(tempName, Math.max(this.size, announced));
    if (usedBytes(usage, this.target) > limit) throw quotaError(directory, limit);
    for (let at = 0; at < bytes.length;) at += (await handle.write(bytes, at, bytes.length - at)).bytesWritten;
  }

  async commit(): Promise<void> {
    const { directory, name } = this.target;
    const { usage, handle } = this.partial;
    try {
      await handle.datasync();
      const written = await handle.stat();
      await handle.close();
      // A disk that was mounted meanwhile may have a copy of the partial file.
      const found = await stat(this.tempPath);
      if (found.dev !== written.dev || found.ino !== written.ino)
        throw Object.assign(new Error(`${directory} was replaced during the upload`), { code: 'ESTALE' });
      await usage.commits.run(() => this.putInPlace());
      await syncDirectoryAsync(directory);
    } catch (error) {
      throw systemCode(error) === 'EEXIST' ? existsError(name) : error;
    } finally {
      await this.discard();
    }
  }

  private async putInPlace(): Promise<void> {
    const { directory, name, replace, keepsEarlier } = this.target;
    const { whole } = this.partial.usage;
    const path = `${directory}/${name}`;
    if (replace && keepsEarlier === true) await linkNumbered(directory, name, whole);
    if (replace) await rename(this.tempPath, path);
    else await link(this.tempPath, path); // link(2) refuses to replace a file, unlike rename(2)
    whole.set(name, this.size);
  }

  async discard(): Promise<void> {
    if (this.phase === 'finished') return;
    this.phase = 'finished';
    const { usage, tempName, handle } = this.partial;
    await handle.close().catch(() => {}); // closed already, or the last write failed: the file is removed either way
    try {
      await rm(this.tempPath, { force: true });
    } finally {
      releaseUsage(this.target.directory, usage, tempName);
    }
  }
}

/** Gives the file `name`, if there is one, the first free name of NAME.1, NAME.2 and so on. */
async function linkNumbered(directory: string, name: string, whole: Map<string, number>): Promise<void> {
  const taken = new Set(await readdir(directory));
  if (!taken.has(name)) return;
  let number = 1;
  while (taken.has(`${name}.${number}`)) number += 1;
  await link(`${directory}/${name}`, `${directory}/${name}.${number}`);
  whole.set(`${name}.${number}`, await sizeOf(`${directory}/${name}`));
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
    commits: new SerialQueue(),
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

/** Disk usage of files and uploads, excluding the file that the target overwrites. */
function usedBytes({ partialSizes, whole }: DirectoryUsage, { name, keepsEarlier }: UploadTarget): number {
  let sum = 0;
  for (const bytes of partialSizes.values()) sum += onDisk(bytes);
  for (const [other, bytes] of whole) if (other !== name || keepsEarlier === true) sum += onDisk(bytes);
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
    `The uploads of ${basename(directory)} would exceed their limit of ${limit} bytes`,
    cleanupHint(directory),
  );
}

function cleanupHint(directory: string): string {
  return `remove files from ${directory}`;
}

function existsError(name: string): FarmError {
  return new FarmError('upload.exists', `${name} already exists`, 'choose another name');
}
