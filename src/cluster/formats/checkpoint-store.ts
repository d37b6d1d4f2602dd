// Stores checkpoints in a shared directory, one subdirectory per job. Each is written under a temporary name, synced
// and renamed. Before restoring a job, a node claims generation N by creating `life.N` with the new spec. Only one
// succeeds, because rename(2) onto a non-empty directory fails, even over NFS.

import { randomUUID } from 'node:crypto';
import { lstat, mkdir, open, readdir, readFile, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorMessage, FarmError, hasCode, ignoreGone, systemCode, WireError } from '../../base/errors.ts';
import { refuseMountsAsync, removeTreeAsync } from '../../base/files/remove-tree.ts';
import { readJson } from '../../base/json/read.ts';
import { integerIn, objectParser, optional } from '../../base/json/schemas.ts';
import { isJobId, type JobId } from '../job-id.ts';
import { type JobSpec, readSpec } from '../messages/job-spec.ts';
import { type Checkpoint, checkpointKeyOf, formatCheckpoint, readCheckpoint } from './checkpoint.ts';

const recordName = 'checkpoint.json';
/** The older one is a fallback if the newest is unreadable. */
const checkpointsPerJob = 2;
/** Free space to leave on the server's disk. */
const diskReserveBytes = 256 * 2 ** 20;
/** A record consists mostly of the job's arguments and environment. */
const maxRecordBytes = 4 * 2 ** 20;

export interface CheckpointDraft {
  readonly number: number;
  readonly directory: string;
  /** Publishes this draft as the newest checkpoint and removes all but the last two. */
  publish(checkpoint: Omit<Checkpoint, 'number' | 'bytes'>): Promise<Checkpoint>;
  drop(): Promise<void>;
}

export interface StoredCheckpoint extends Checkpoint {
  readonly directory: string;
}

export type CheckpointStore = ReturnType<typeof openCheckpointStore>;

export function noCheckpoint(id: JobId): FarmError {
  return new FarmError(
    'checkpoint.none',
    `there is no checkpoint of job ${id}`,
    'create one with farm job checkpoint ID, or periodically with mosrun -A MINUTES',
  );
}

/** `ready` returns the mounted directory. All methods propagate its errors and system errors. */
export function openCheckpointStore(ready: () => Promise<string>) {
  const jobDirectoryOf = async (key: string): Promise<string> => {
    if (!isJobId(key)) throw new FarmError('job.id', `"${key.slice(0, 80)}" is not a job id`);
    return join(await ready(), key);
  };

  /** Returns a job's complete checkpoints, newest first. */
  async function checkpoints(key: string): Promise<readonly StoredCheckpoint[]> {
    const jobDirectory = await jobDirectoryOf(key);
    const found: StoredCheckpoint[] = [];
    for (const number of [...numbersIn(await namesIn(jobDirectory))].reverse()) {
      const directory = join(jobDirectory, String(number));
      const checkpoint = await readRecord(directory);
      if (checkpoint !== undefined) found.push({ ...checkpoint, number, directory });
    }
    return found;
  }

  /** Returns the spec of the latest claimed generation, else that of the newest checkpoint, if any. */
  async function current(key: string): Promise<JobSpec | undefined> {
    const jobDirectory = await jobDirectoryOf(key);
    const generations = (await namesIn(jobDirectory)).map((name) => Number(/^life\.(\d{1,9})$/.exec(name)?.[1] ?? 0));
    const last = Math.max(0, ...generations);
    const text =
      last > 0 ? await readTextIfExists(join(jobDirectory, `${generationPrefix}${last}`, specName)) : undefined;
    return text === undefined ? (await checkpoints(key))[0]?.spec : readJson(text, readSpec);
  }

  /** Lists the keys of all stored jobs. */
  const keys = async (): Promise<readonly string[]> => (await namesIn(await ready())).filter(isJobId);

  return {
    keys,
    checkpoints,
    current,
    /** Returns the newest checkpoint of a job. Throws `FarmError` `checkpoint.none`. */
    async newest(spec: JobSpec): Promise<StoredCheckpoint> {
      const [newest] = await checkpoints(checkpointKeyOf(spec));
      if (newest === undefined) throw noCheckpoint(spec.id);
      return newest;
    },
    /**
     * Starts a checkpoint for a job of `memory` bytes and removes stale drafts. Throws `FarmError` `checkpoint.full`.
     */
    async begin(key: string, memory: number): Promise<CheckpointDraft> {
      const top = await ready();
      const { bavail, bsize } = await statfs(top);
      if (bavail * bsize < memory + diskReserveBytes) {
        const mebibytes = (bytes: number) => `${Math.round(bytes / 2 ** 20)} MiB`;
        throw new FarmError(
          'checkpoint.full',
          `the server's disk has ${mebibytes(bavail * bsize)} free, but the checkpoint needs ${mebibytes(memory)}, and ${mebibytes(diskReserveBytes)} must stay free`,
          "free space under the farm's shared/, or end jobs: farm job list",
        );
      }
      const jobDirectory = await jobDirectoryOf(key);
      await mkdir(jobDirectory, { recursive: true, mode: 0o700 });
      const names = await namesIn(jobDirectory);
      for (const name of names) if (name.endsWith(partialSuffix)) await remove(jobDirectory, name);
      const number = (numbersIn(names).at(-1) ?? 0) + 1;
      const directory = join(jobDirectory, `${number}${partialSuffix}`);
      await mkdir(directory, { mode: 0o700 });
      return {
        number,
        directory,
        async publish(checkpoint) {
          const bytes = await syncAll(directory);
          const whole: Checkpoint = { ...checkpoint, number, bytes };
          await writeFile(join(directory, recordName), formatCheckpoint(whole), { mode: 0o600 });
          await sync(join(directory, recordName));
          await sync(directory);
          await rename(directory, join(jobDirectory, String(number)));
          await sync(jobDirectory);
          const old = numbersIn(await namesIn(jobDirectory)).slice(0, -checkpointsPerJob);
          for (const each of old) await removeCheckpoint(jobDirectory, each);
          return whole;
        },
        drop: () => remove(directory),
      };
    },
    /** Atomically claims the generation in `spec`. Returns true if this node won and may restore the job. */
    async claim(key: string, spec: JobSpec): Promise<boolean> {
      const jobDirectory = await jobDirectoryOf(key);
      const ours = join(jobDirectory, `claim.${spec.id}.${randomUUID()}${partialSuffix}`);
      try {
        await mkdir(ours, { mode: 0o700 });
        await writeFile(join(ours, specName), JSON.stringify(spec), { mode: 0o600 });
        await rename(ours, join(jobDirectory, `${generationPrefix}${spec.life ?? 0}`));
        return true;
      } catch (error) {
        await remove(ours);
        if (hasCode(error, ['EEXIST', 'ENOTEMPTY', 'ENOENT'])) return false;
        throw error;
      }
    },
    /** Releases a claim after a failed restore, so that another node can try. */
    release: async (key: string, generation: number): Promise<void> =>
      remove(await jobDirectoryOf(key), `${generationPrefix}${generation}`),
    /** Finds a job by its current or original id. */
    async find(id: JobId): Promise<{ readonly key: string; readonly spec: JobSpec } | undefined> {
      for (const key of new Set([id, ...(await keys())])) {
        const spec = await current(key);
        if (spec !== undefined && (spec.id === id || key === id)) return { key, spec };
      }
      return undefined;
    },
    /** Returns true if a later generation than `spec` has been claimed. */
    isSuperseded: async (spec: JobSpec): Promise<boolean> =>
      ((await current(checkpointKeyOf(spec)))?.life ?? 0) > (spec.life ?? 0),
    /** Removes a finished job's checkpoints. A detached job's output and exit status are retained for its user. */
    async ended(key: string, status: number): Promise<void> {
      const jobDirectory = await jobDirectoryOf(key);
      const names = await namesIn(jobDirectory);
      if (!names.includes(outputName)) return await removeJob(jobDirectory);
      const spec = await current(key);
      // Write atomically, for readers such as farm job list.
      const temporaryPath = join(jobDirectory, `${statusName}${partialSuffix}`);
      await writeFile(temporaryPath, JSON.stringify({ status, spec }), { mode: 0o600 });
      await rename(temporaryPath, join(jobDirectory, statusName));
      for (const each of numbersIn(names)) await removeCheckpoint(jobDirectory, each);
      for (const name of names) if (name !== outputName && name !== statusName) await remove(jobDirectory, name);
    },
    remove: async (key: string): Promise<void> => removeJob(await jobDirectoryOf(key)),
    /**
     * Returns the milliseconds since the job's files last changed. Uses the server's clock, since a node's RTC may have
     * no battery.
     */
    async idle(key: string): Promise<number> {
      const jobDirectory = await jobDirectoryOf(key);
      const mtimes = await Promise.all(
        [jobDirectory, ...(await namesIn(jobDirectory)).map((name) => join(jobDirectory, name))].map(changedAt),
      );
      const clock = join(await ready(), clockName);
      await rm(clock, { force: true });
      await writeFile(clock, '', { mode: 0o600 }); // a new file gets the server's time
      return (await changedAt(clock)) - Math.max(...mtimes);
    },
    /** Resets the job's idle time. */
    async renew(key: string): Promise<void> {
      const mark = join(await jobDirectoryOf(key), `renewed${partialSuffix}`);
      await writeFile(mark, '', { mode: 0o600 }); // updates the directory's mtime by the server's clock
      await rm(mark, { force: true });
    },
    /** Removes an abandoned job, except for its detached output. */
    async forget(key: string): Promise<void> {
      const jobDirectory = await jobDirectoryOf(key);
      const names = await namesIn(jobDirectory);
      if (!names.includes(outputName)) return await removeJob(jobDirectory);
      for (const each of numbersIn(names)) await removeCheckpoint(jobDirectory, each);
      for (const name of names) if (name !== outputName) await remove(jobDirectory, name);
    },
    /** Returns the output path for a detached job. */
    async outputOf(key: string): Promise<string> {
      const jobDirectory = await jobDirectoryOf(key);
      await mkdir(jobDirectory, { recursive: true, mode: 0o700 });
      return join(jobDirectory, outputName);
    },
    /** Returns a detached job's output path and, once it has exited, its spec and status. */
    async endOf(
      key: string,
    ): Promise<
      { readonly output: string; readonly spec: JobSpec | undefined; readonly status: number | undefined } | undefined
    > {
      const jobDirectory = await jobDirectoryOf(key);
      const names = await namesIn(jobDirectory);
      if (!names.includes(outputName)) return undefined;
      const output = join(jobDirectory, outputName);
      if (!names.includes(statusName)) return { output, spec: undefined, status: undefined };
      const text = await readTextIfExists(join(jobDirectory, statusName));
      if (text === undefined) return undefined;
      return { output, spec: undefined, ...readJson(text, readExitRecord) };
    },
  };
}

const partialSuffix = '.partial';
/** Recreated to read the server's time. */
const clockName = 'clock';
const generationPrefix = 'life.';
const specName = 'spec.json';
/** A detached job's output since the restore, and its exit status. */
const outputName = 'output';
const statusName = 'status';

/** Parses a detached job's `status` file. */
const readExitRecord = objectParser(() => ({ spec: optional(readSpec.schema), status: integerIn(0, 255) }));

function numbersIn(names: readonly string[]): readonly number[] {
  return names
    .filter((name) => /^[1-9]\d{0,8}$/.test(name))
    .map(Number)
    .sort((one, other) => one - other);
}

async function changedAt(path: string): Promise<number> {
  return (await stat(path)).mtimeMs;
}

async function namesIn(directory: string): Promise<readonly string[]> {
  return (await readdir(directory).catch(ignoreGone)) ?? [];
}

/** Files may vanish as jobs exit and users clean up. */
function readTextIfExists(path: string): Promise<string | undefined> {
  return readFile(path, 'utf8').catch(ignoreGone);
}

function remove(...parts: readonly string[]): Promise<void> {
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  return removeTreeAsync(join(...parts));
}

/** The record goes first, so that a half-deleted checkpoint is not restored. A symlink is not followed. */
async function removeCheckpoint(jobDirectory: string, number: number): Promise<void> {
  const directory = join(jobDirectory, String(number));
  if (await isDirectory(directory)) await remove(directory, recordName);
  await remove(directory);
}

/** The claims outlast the checkpoints, so that no generation is restored twice. */
async function removeJob(jobDirectory: string): Promise<void> {
  await refuseMountsAsync(jobDirectory);
  if (await isDirectory(jobDirectory))
    for (const number of numbersIn(await namesIn(jobDirectory))) await removeCheckpoint(jobDirectory, number);
  await remove(jobDirectory);
}

async function isDirectory(path: string): Promise<boolean> {
  return (await lstat(path).catch(ignoreGone))?.isDirectory() === true;
}

/** Returns undefined for a missing or invalid record, so that another checkpoint can be tried. */
async function readRecord(directory: string): Promise<Checkpoint | undefined> {
  try {
    const path = join(directory, recordName);
    if ((await stat(path)).size > maxRecordBytes) return undefined;
    return readJson(await readFile(path, 'utf8'), readCheckpoint);
  } catch (error) {
    if (error instanceof WireError || systemCode(error) === 'ENOENT') return undefined;
    throw new FarmError(
      'checkpoint.unreadable',
      `${directory} cannot be read: ${errorMessage(error)}`,
      undefined,
      error,
    );
  }
}

/** Syncs a directory recursively and returns its size in bytes. */
async function syncAll(directory: string): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) bytes += await syncAll(path);
    else if (entry.isFile()) {
      await sync(path);
      bytes += (await stat(path)).size;
    }
  }
  await sync(directory);
  return bytes;
}

async function sync(path: string): Promise<void> {
  await using file = await open(path, 'r');
  await file.sync();
}
