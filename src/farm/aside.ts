// Has long work done in a thread of its own, so that the server goes on answering. The thread ends with the work, and gives its memory back.
import { once } from 'node:events';
import { deserialize, serialize } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { FarmError } from '../base/errors.ts';
import type { AsideOutcome, AsideTasks } from './aside-thread.ts';

/** Runs the task of this name, and throws what it throws. Values travel by `serialize`, which keeps a Buffer a Buffer. */
export async function aside<Name extends keyof AsideTasks>(name: Name, input: Parameters<AsideTasks[Name]>[0]): Promise<Awaited<ReturnType<AsideTasks[Name]>>> {
  const thread = new Worker(new URL('../farm/aside-thread.js', import.meta.url), { workerData: serialize({ name, input }) });
  const [bytes] = await once(thread, 'message');
  const outcome: AsideOutcome<Awaited<ReturnType<AsideTasks[Name]>>> = deserialize(bytes);
  if (outcome.kind === 'done') return outcome.result;
  const { error } = outcome;
  throw new FarmError(error.code, error.message, error.hint);
}
