// The program of a worker process or thread: runs one task and sends its outcome. The process of farm-reader.ts runs
// one for each message.

import { deserialize, serialize } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';
import { FarmError } from '../../base/errors.ts';
import { loadFeatureSettings, useFeatures } from '../../config/features.ts';
import * as features from '../../features/index.ts';
import { limitHeapGrowth } from './small-heap.ts';
import type { TaskLoaders, WorkerOutcome, WorkerTasks } from './worker-tasks.ts';

const coreTasks: TaskLoaders = {
  async readFarmChanges() {
    await loadFeatureSettings();
    return (await import('../../overlays/reading.ts')).farmChangesReader();
  },
  imageFaults: async () => (await import('../../image-store/image-faults.ts')).imageFaults,
  scanForConflicts: async () => (await import('../../conflicts/scan/scan-task.ts')).scanForConflicts,
  async changePasswords() {
    await loadFeatureSettings();
    return (await import('../../users/change-passwords.ts')).changePasswords;
  },
  makeHomes: async () => (await import('../../users/make-homes.ts')).makeHomes,
  async replaceFile() {
    const { replaceFile } = await import('../../base/files/replace-file.ts');
    return ({ path, text }) => replaceFile(path, text, 0o644);
  },
};

/** Imports only the requested task's modules. */
function taskOf(name: keyof WorkerTasks): Promise<WorkerTasks[keyof WorkerTasks]> {
  const loaders = [coreTasks, ...Object.values(features).map(({ tasks }) => tasks)];
  const load = loaders.find((each) => each?.[name] !== undefined)?.[name];
  if (load === undefined) throw new Error(`no feature has the task ${name}`);
  return load();
}

/** A task is loaded once, so it can remember its last run. */
const loaded = new Map<keyof WorkerTasks, ReturnType<typeof taskOf>>();

async function outcome(request: Uint8Array): Promise<WorkerOutcome<unknown>> {
  const { name, input } = deserialize(request);
  const task = await loaded.getOrInsertComputed(name, taskOf);
  try {
    return { kind: 'done', result: await task(input) };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return { kind: 'refused', error: { code: error.code, message: error.message, hint: error.hint } };
  }
}

export async function runWorker(): Promise<void> {
  useFeatures(Object.values(features));
  if (parentPort !== null) {
    limitHeapGrowth();
    parentPort.postMessage(serialize(await outcome(workerData)));
  } else if (process.connected) {
    // A small Buffer that is kept would keep its whole slab of the pool.
    Buffer.poolSize = 0;
    process.on('message', async (request: Uint8Array) => process.send?.(serialize(await outcome(request))));
  } else process.stdout.write(serialize(await outcome(Buffer.concat(await process.stdin.toArray()))));
}
