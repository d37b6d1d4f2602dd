// Runs a long task in a worker thread to keep the server responsive. The thread then exits, freeing its memory.
import { once } from 'node:events';
import { deserialize, serialize } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { FarmError } from '../base/errors.ts';
import { runCooperatively } from '../base/steps.ts';
import type { OverlayFile } from '../tree/graft.ts';
import { unpackingList } from './published/packed-list.ts';
import type { FarmReading, FarmReadRequest } from './published/reading.ts';
import type { WorkerOutcome, WorkerTasks } from './worker-thread.ts';

/** Runs the named task and rethrows its errors. Uses `serialize` to preserve Buffers. */
export async function runInWorker<Name extends keyof WorkerTasks>(
  name: Name,
  input: Parameters<WorkerTasks[Name]>[0],
): Promise<Awaited<ReturnType<WorkerTasks[Name]>>> {
  const thread = new Worker(new URL('../farm/worker-thread.js', import.meta.url), {
    workerData: serialize({ name, input }),
  });
  const [bytes] = await once(thread, 'message');
  const outcome: WorkerOutcome<Awaited<ReturnType<WorkerTasks[Name]>>> = deserialize(bytes);
  if (outcome.kind === 'done') return outcome.result;
  const { error } = outcome;
  throw new FarmError(error.code, error.message, error.hint);
}

/** Reads the farm in another thread, and unpacks its files in steps. */
export async function readFarmInWorker(request: FarmReadRequest): Promise<FarmReading> {
  const reading = await runInWorker('readPackedFarm', request);
  return { ...reading, files: await runCooperatively(unpackingList<OverlayFile>(reading.packed)) };
}
