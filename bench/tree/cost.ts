// Measures processor time, memory and the longest turn of the event loop, by the counters of proc(5).
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { systemCode } from '../../src/base/errors.ts';

export interface Cost {
  /** Processor time of all threads. */
  readonly seconds: number;
  readonly megabytes: number;
  /** The longest turn in milliseconds: processor time of the loop's thread, and time of the clock, which other programs lengthen. */
  readonly turn?: { readonly processor: number; readonly clock: number };
}

function times(): NonNullable<Cost['turn']> {
  process.cpuUsage(); // makes the kernel count up to now, and not to its last tick
  return { processor: Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6, clock: performance.now() };
}

/** Returns the cost of work in this process. */
export async function costOf(work: () => Promise<unknown>): Promise<Required<Cost>> {
  const turn = { processor: 0, clock: 0 };
  let last = times();
  const watch = setInterval(() => {
    const now = times();
    turn.processor = Math.max(turn.processor, now.processor - last.processor);
    turn.clock = Math.max(turn.clock, now.clock - last.clock);
    last = now;
  }, 2);
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  await delay(3);
  clearInterval(watch);
  return { seconds: (user + system) / 1e6, megabytes: process.resourceUsage().maxRSS / 1024, turn };
}

/** Returns the cost of a Node.js program with all that it starts. It must be the first child of this process. */
export async function costOfProgram(...args: readonly string[]): Promise<Cost> {
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const complaints = child.stderr.toArray();
  let megabytes = 0;
  const watch = setInterval(() => {
    megabytes = Math.max(megabytes, peakOf(String(child.pid)));
  }, 20);
  const [status] = await once(child, 'close');
  clearInterval(watch);
  if (status !== 0) throw new Error(`${args.join(' ')} ended with ${status}: ${(await complaints).join('')}`);
  const [user, system] = readFileSync('/proc/self/stat', 'latin1').split(' ').slice(15);
  return { seconds: (Number(user) + Number(system)) / 100, megabytes };
}

/** Returns the most megabytes that a process and its present children have had; 0 if it has ended. */
function peakOf(pid: string): number {
  try {
    const own = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1] ?? 0) / 1024;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').split(' ').slice(0, -1);
    return children.reduce((sum, child) => sum + peakOf(child), own);
  } catch (error) {
    if (systemCode(error) === 'ENOENT' || systemCode(error) === 'ESRCH') return 0;
    throw error;
  }
}
