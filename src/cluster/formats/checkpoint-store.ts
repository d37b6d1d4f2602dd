// Keeps checkpoints in a directory that all nodes share, with a directory in it for each job.
// A checkpoint is written beside, synced, and renamed, so that there is a whole one or none. A node that makes a job again makes `life.N` first, with what the
// job will be. Only one node can: rename(2) to a directory that is there and not empty fails, over NFS too.

import { randomUUID } from 'node:crypto';
import { mkdir, open, readdir, readFile, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FarmError, ifGone, sentence, systemCode, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/fields.ts';
import { isJobId, type JobId } from '../job-id.ts';
import { type JobSpec, readSpec } from '../messages/job-spec.ts';
import { inner, optional, shape, wholeIn } from '../messages/shapes.ts';
import { type Checkpoint, checkpointText, keyOf, readCheckpoint } from './checkpoint.ts';

const recordName = 'checkpoint.json';
/** Number of checkpoints that are kept of a job: if the newest cannot be read, there is the one before. */
const keptOf = 2;
/** Bytes that a checkpoint leaves free on the server's disk, for everything else there. */
const reserve = 256 * 2 ** 20;
/** Largest record that is read, in bytes. A job's arguments and environment are most of it. */
const recordBytesMax = 4 * 2 ** 20;

export interface Draft {
  readonly number: number;
  readonly directory: string;
  /** Makes this draft the newest checkpoint, and removes those before the last two. */
  publish(checkpoint: Omit<Checkpoint, 'number' | 'bytes'>): Promise<Checkpoint>;
  drop(): Promise<void>;
}

export interface Kept extends Checkpoint {
  readonly directory: string;
}

export type Store = ReturnType<typeof openStore>;

export function noCheckpoint(id: JobId): FarmError {
  return new FarmError('checkpoint.none', `there is no checkpoint of job ${id}`, 'mosrun -A MINUTES makes some, farm job checkpoint one');
}

/** Opens the store. `ready` returns the directory, mounted. Every function throws what `ready` throws, and system errors. */
export function openStore(ready: () => Promise<string>) {
  const placeOf = async (key: string): Promise<string> => {
    if (!isJobId(key)) throw new FarmError('job.id', `"${key.slice(0, 80)}" is no job's id`);
    return join(await ready(), key);
  };

  /** Returns the whole checkpoints of a job, the newest first. */
  async function checkpoints(key: string): Promise<readonly Kept[]> {
    const place = await placeOf(key);
    const found: Kept[] = [];
    for (const number of numbersIn(await namesIn(place)).toReversed()) {
      const directory = join(place, String(number));
      const checkpoint = await readRecord(directory);
      if (checkpoint !== undefined) found.push({ ...checkpoint, number, directory });
    }
    return found;
  }

  /** Returns the job as the last claimed life describes it, or, if there is none, its newest checkpoint; undefined if there is nothing of it. */
  async function current(key: string): Promise<JobSpec | undefined> {
    const place = await placeOf(key);
    const lives = (await namesIn(place)).map((name) => Number(/^life\.(\d{1,9})$/.exec(name)?.[1] ?? 0));
    const last = Math.max(0, ...lives);
    const text = last > 0 ? await textIfThere(join(place, `${lifeName}${last}`, specName)) : undefined;
    return text === undefined ? (await checkpoints(key))[0]?.spec : readJson(text, readSpec);
  }

  /** Returns the keys of the jobs of which there is something. */
  const keys = async (): Promise<readonly string[]> => (await namesIn(await ready())).filter(isJobId);

  return {
    keys,
    checkpoints,
    current,
    /** Returns the newest checkpoint of a job. Throws `FarmError` `checkpoint.none`. */
    async newest(spec: JobSpec): Promise<Kept> {
      const [newest] = await checkpoints(keyOf(spec));
      if (newest === undefined) throw noCheckpoint(spec.id);
      return newest;
    },
    /** Begins a new checkpoint, for a job of so many bytes. Drafts that were left unfinished are swept. Throws `FarmError` `checkpoint.full`. */
    async begin(key: string, memory: number): Promise<Draft> {
      const top = await ready();
      const { bavail, bsize } = await statfs(top);
      if (bavail * bsize < memory + reserve) {
        const mebibytes = (bytes: number) => `${Math.round(bytes / 2 ** 20)} MiB`;
        throw new FarmError(
          'checkpoint.full',
          `the server's disk has ${mebibytes(bavail * bsize)} free, and ${mebibytes(memory)} and a reserve of ${mebibytes(reserve)} are needed`,
          'make room under shared/ of the farm, or end jobs: farm job list',
        );
      }
      const place = await placeOf(key);
      await mkdir(place, { recursive: true, mode: 0o700 });
      const names = await namesIn(place);
      for (const name of names) if (name.endsWith(partial)) await remove(place, name);
      const number = (numbersIn(names).at(-1) ?? 0) + 1;
      const directory = join(place, `${number}${partial}`);
      await mkdir(directory, { mode: 0o700 });
      return {
        number,
        directory,
        async publish(checkpoint) {
          const bytes = await syncAll(directory);
          const whole: Checkpoint = { ...checkpoint, number, bytes };
          await writeFile(join(directory, recordName), checkpointText(whole), { mode: 0o600 });
          await sync(join(directory, recordName));
          await sync(directory);
          await rename(directory, join(place, String(number)));
          await sync(place);
          const old = numbersIn(await namesIn(place)).slice(0, -keptOf);
          for (const each of old) await remove(place, String(each));
          return whole;
        },
        drop: () => remove(directory),
      };
    },
    /** Claims the life of a job that `spec` describes. Returns true if this node may restore the job for that life, which only one node ever may. */
    async claim(key: string, spec: JobSpec): Promise<boolean> {
      const place = await placeOf(key);
      const ours = join(place, `claim.${spec.id}.${randomUUID()}${partial}`);
      try {
        await mkdir(ours, { mode: 0o700 });
        await writeFile(join(ours, specName), JSON.stringify(spec), { mode: 0o600 });
        await rename(ours, join(place, `${lifeName}${spec.life ?? 0}`));
        return true;
      } catch (error) {
        await remove(ours);
        if (['EEXIST', 'ENOTEMPTY', 'ENOENT'].includes(systemCode(error) ?? '')) return false;
        throw error;
      }
    },
    /** Gives a claimed life back, of which nothing came: another node may try. */
    release: async (key: string, life: number): Promise<void> => remove(await placeOf(key), `${lifeName}${life}`),
    /** Finds the job that has this id now, or had it first. Returns undefined if there is nothing of such a job. */
    async find(id: JobId): Promise<{ readonly key: string; readonly spec: JobSpec } | undefined> {
      for (const key of new Set([id, ...(await keys())])) {
        const spec = await current(key);
        if (spec !== undefined && (spec.id === id || key === id)) return { key, spec };
      }
      return undefined;
    },
    /** Returns true if a node has claimed a later life of the job: the copy with this `spec` is not the job any more. */
    isSuperseded: async (spec: JobSpec): Promise<boolean> => ((await current(keyOf(spec)))?.life ?? 0) > (spec.life ?? 0),
    /** Removes the checkpoints of a job that has ended. If no terminal was open for it, its output and its exit status stay, for its user to read. */
    async ended(key: string, status: number): Promise<void> {
      const place = await placeOf(key);
      const names = await namesIn(place);
      if (!names.includes(outputName)) return await remove(place);
      const spec = await current(key);
      // Readers, such as farm job list, find the whole file or none.
      const beside = join(place, `${statusName}${partial}`);
      await writeFile(beside, JSON.stringify({ status, spec }), { mode: 0o600 });
      await rename(beside, join(place, statusName));
      for (const name of names) if (name !== outputName && name !== statusName) await remove(place, name);
    },
    remove: async (key: string): Promise<void> => remove(await placeOf(key)),
    /** Returns the milliseconds since anything of the job was made, by the server's clock: a node's clock may have no battery. */
    async idle(key: string): Promise<number> {
      const place = await placeOf(key);
      const made = await Promise.all([place, ...(await namesIn(place)).map((name) => join(place, name))].map(changedAt));
      const clock = join(await ready(), clockName);
      await rm(clock, { force: true });
      await writeFile(clock, '', { mode: 0o600 }); // made anew, so the time is the server's
      return (await changedAt(clock)) - Math.max(...made);
    },
    /** Marks a job that somebody still wants, as if something of it had just been made. */
    async renew(key: string): Promise<void> {
      const mark = join(await placeOf(key), `renewed${partial}`);
      await writeFile(mark, '', { mode: 0o600 }); // this changes the directory, at the server's time
      await rm(mark, { force: true });
    },
    /** Removes a job that will not be restored any more, except for the output that it wrote without a terminal. */
    async forget(key: string): Promise<void> {
      const place = await placeOf(key);
      const names = await namesIn(place);
      if (!names.includes(outputName)) return await remove(place);
      for (const name of names) if (name !== outputName) await remove(place, name);
    },
    /** Returns the file for the output of a job for which no terminal is open. */
    async outputOf(key: string): Promise<string> {
      const place = await placeOf(key);
      await mkdir(place, { recursive: true, mode: 0o700 });
      return join(place, outputName);
    },
    /** Returns, for such a job, the file with its output, what the job was, and its status once it has ended. */
    async endOf(key: string): Promise<{ readonly output: string; readonly spec: JobSpec | undefined; readonly status: number | undefined } | undefined> {
      const place = await placeOf(key);
      const names = await namesIn(place);
      if (!names.includes(outputName)) return undefined;
      const output = join(place, outputName);
      if (!names.includes(statusName)) return { output, spec: undefined, status: undefined };
      const text = await textIfThere(join(place, statusName));
      if (text === undefined) return undefined;
      return { output, spec: undefined, ...readJson(text, readEnd) };
    },
  };
}

const partial = '.partial';
/** File that is made anew to see what time the server has. */
const clockName = 'clock';
const lifeName = 'life.';
const specName = 'spec.json';
/** Files of a job for which no terminal is open: its output since it was restored, and how it ended. */
const outputName = 'output';
const statusName = 'status';

/** Reads the file `status`: the exit status of a job that ended without a terminal, and its specification. */
const readEnd = shape({ spec: optional(inner(readSpec)), status: wholeIn(0, 255) });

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
  return (await readdir(directory).catch(ifGone)) ?? [];
}

/** Returns undefined for a file that is gone: jobs end, and their users clear away. */
function textIfThere(path: string): Promise<string | undefined> {
  return readFile(path, 'utf8').catch(ifGone);
}

function remove(...parts: readonly string[]): Promise<void> {
  return rm(join(...parts), { recursive: true, force: true });
}

/** Returns undefined for a record that is missing or not what it should be: there may be another checkpoint. */
async function readRecord(directory: string): Promise<Checkpoint | undefined> {
  try {
    const path = join(directory, recordName);
    if ((await stat(path)).size > recordBytesMax) return undefined;
    return readJson(await readFile(path, 'utf8'), readCheckpoint);
  } catch (error) {
    if (error instanceof WireError || systemCode(error) === 'ENOENT') return undefined;
    throw new FarmError('checkpoint.unreadable', `${directory} cannot be read: ${sentence(error)}`, undefined, error);
  }
}

/** Syncs all files below the directory, and returns their bytes. */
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
  const file = await open(path, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}
