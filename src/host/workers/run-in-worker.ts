// Runs a long task in another process or thread to keep the server responsive.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { deserialize, serialize } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { FarmError, unlessError } from '../../base/errors.ts';
import { nodeProgram } from '../node-program.ts';
import { smallProcess } from './small-heap.ts';
import type { WorkerOutcome, WorkerTasks } from './worker-tasks.ts';

export const program = new URL('../farm/worker.js', import.meta.url);

/**
 * A process returns all its memory, whereas malloc keeps 10 to 30 MB of a thread's. But it could outlive a killed
 * server, so the other tasks, which may need to be the only writer, get a thread.
 */
const processTasks: ReadonlySet<keyof WorkerTasks> = new Set(['imageFaults', 'scanForConflicts', 'changePasswords']);

/** These leave the CPU to DHCP and NFS, also while they load their modules. */
const backgroundTasks: ReadonlySet<keyof WorkerTasks> = new Set(['scanForConflicts']);

/** The process has a session of its own. With autogroups, only the session's nice value counts against others: sched(7). */
function lowerPriority(pid: number): void {
  const nice = Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL);
  setPriority(pid, nice);
  // The kernel may lack autogroups, /proc may be closed, or another process may have just set one. The task matters more.
  unlessError(['ENOENT', 'EACCES', 'EPERM', 'EROFS', 'EAGAIN', 'ESRCH'], () =>
    writeFileSync(`/proc/${pid}/autogroup`, String(nice)),
  );
}

async function runInThread(task: Buffer): Promise<Buffer> {
  const [outcome] = await once(new Worker(program, { workerData: task }), 'message');
  return outcome;
}

/** Pauses do not matter to a worker process, so it collects garbage in the way that needs the least memory. */
export const workerFlags = ['--single-threaded', '--no-incremental-marking'];

/** The process is detached, so that Ctrl-C at the server's terminal does not fail the task. */
async function runInProcess(task: Buffer, isBackground: boolean, abort: AbortSignal | undefined): Promise<Buffer> {
  const { execArgv, env } = smallProcess();
  const args = [...workerFlags, ...execArgv, fileURLToPath(program)];
  const child = spawn(nodeProgram(), args, { env, detached: true, signal: abort });
  if (isBackground && child.pid !== undefined) lowerPriority(child.pid);
  await once(child, 'spawn');
  child.stdin.on('error', () => {}); // the process ended early; its status is checked below
  child.stdin.end(task);
  const [outcome, stderr, [status, signal]] = await Promise.all([
    child.stdout.toArray(),
    text(child.stderr),
    once(child, 'close'),
  ]);
  if (status !== 0) throw new Error(`a worker process ended with ${signal ?? `status ${status}`}: ${stderr.trim()}`);
  return Buffer.concat(outcome);
}

/** Runs the named task and rethrows its errors. Uses `serialize` to preserve Buffers. `abort` ends a process. */
export async function runInWorker<Name extends keyof WorkerTasks>(
  name: Name,
  input: Parameters<WorkerTasks[Name]>[0],
  abort?: AbortSignal,
): Promise<Awaited<ReturnType<WorkerTasks[Name]>>> {
  const task = serialize({ name, input });
  const bytes = await (processTasks.has(name)
    ? runInProcess(task, backgroundTasks.has(name), abort)
    : runInThread(task));
  return resultOf<Awaited<ReturnType<WorkerTasks[Name]>>>(bytes);
}

/** Returns the result in a worker's serialized outcome, or throws its error. */
export function resultOf<Result>(bytes: Uint8Array): Result {
  const outcome: WorkerOutcome<Result> = deserialize(bytes);
  if (outcome.kind === 'done') return outcome.result;
  const { error } = outcome;
  throw new FarmError(error.code, error.message, error.hint);
}
