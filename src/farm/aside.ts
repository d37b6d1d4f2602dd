// Has long work done in a thread of its own, so that the server goes on answering. The thread ends with the work, and gives its memory back.
import { once } from 'node:events';
import { deserialize, serialize } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { FarmError } from '../base/errors.ts';
import { inTurns } from '../base/steps.ts';
import type { OverlayFile } from '../tree/graft.ts';
import type { AsideOutcome, AsideTasks } from './aside-thread.ts';
import { unpackingList } from './published/packed-list.ts';
import type { FarmReading, ReadingOrder } from './published/reading.ts';

/** Runs the task of this name, and throws what it throws. Values travel by `serialize`, which keeps a Buffer a Buffer. */
export async function aside<Name extends keyof AsideTasks>(name: Name, input: Parameters<AsideTasks[Name]>[0]): Promise<Awaited<ReturnType<AsideTasks[Name]>>> {
  const thread = new Worker(new URL('../farm/aside-thread.js', import.meta.url), { workerData: serialize({ name, input }) });
  const [bytes] = await once(thread, 'message');
  const outcome: AsideOutcome<Awaited<ReturnType<AsideTasks[Name]>>> = deserialize(bytes);
  if (outcome.kind === 'done') return outcome.result;
  const { error } = outcome;
  throw new FarmError(error.code, error.message, error.hint);
}

/** Reads the farm in another thread, and unpacks its files in steps. */
export async function readAside(order: ReadingOrder): Promise<FarmReading> {
  const reading = await aside('readPackedFarm', order);
  return { ...reading, files: await inTurns(unpackingList<OverlayFile>(reading.packed)) };
}
