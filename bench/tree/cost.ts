// Measures CPU time, memory and the longest event loop turn, using proc(5).
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { systemCode } from '../../src/base/errors.ts';

export interface Cost {
  /** CPU time of all threads. */
  readonly seconds: number;
  readonly megabytes: number;
  /** Longest turn in ms, as thread CPU time and as wall time (which other programs inflate). */
  readonly turn?: { readonly cpu: number; readonly clock: number };
}

function times(): NonNullable<Cost['turn']> {
  process.cpuUsage(); // forces the kernel to account CPU time since the last tick
  return {
    cpu: Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6,
    clock: performance.now(),
  };
}

/** Returns the cost of work in this process. */
export async function costOf(work: () => Promise<unknown>): Promise<Required<Cost>> {
  const turn = { cpu: 0, clock: 0 };
  let last = times();
  const watch = setInterval(() => {
    const now = times();
    turn.cpu = Math.max(turn.cpu, now.cpu - last.cpu);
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

/** Returns the cost of a Node.js program and its descendants. It must be this process's first child. */
export async function costOfProgram(...args: readonly string[]): Promise<Cost> {
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const errors = child.stderr.toArray();
  let megabytes = 0;
  const watch = setInterval(() => {
    megabytes = Math.max(megabytes, peakOf(String(child.pid)));
  }, 20);
  const [status] = await once(child, 'close');
  clearInterval(watch);
  if (status !== 0) throw new Error(`${args.join(' ')} ended with ${status}: ${(await errors).join('')}`);
  const [user, system] = readFileSync('/proc/self/stat', 'latin1').split(' ').slice(15);
  return { seconds: (Number(user) + Number(system)) / 100, megabytes };
}

/** Returns the peak MB of a process and its current children; 0 if it has exited. */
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
