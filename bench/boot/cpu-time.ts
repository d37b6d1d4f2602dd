// Splits CPU time during a boot into servers, machines and other programs. The last indicates measurement noise.
import { cpus } from 'node:os';
import type { Lab } from '../../src/lab/lab.ts';
import type { Side } from './sides.ts';

/** USER_HZ: the unit of times in /proc/PID/stat, 100 on every architecture with QEMU (time(7)). */
const ticksPerSecond = 100;

/** In seconds. */
export interface CpuTime {
  readonly servers: number;
  readonly machines: number;
  readonly others: number;
}

/** Starts measuring. Call the returned function to stop, while the lab is still up. */
export function measureCpuTime(side: Side): (lab: Lab) => Promise<CpuTime> {
  const before = busySeconds();
  return async (lab) => {
    const stats = (await lab.exec('sh', ['-c', 'cat /proc/[0-9]*/stat 2>/dev/null || true']))
      .toString()
      .trim()
      .split('\n');
    const used = { servers: 0, machines: 0, others: busySeconds() - before };
    for (const { name, parent, seconds } of stats.map(parseStat)) {
      const isSupervisor = parent === 1 && /^node-MainThread$/.test(name);
      if (name.startsWith('qemu-')) used.machines += seconds;
      else if (side.programs.test(name) && !isSupervisor) used.servers += seconds;
      used.others -= seconds;
    }
    return used;
  };
}

function busySeconds(): number {
  return cpus().reduce((sum, { times }) => sum + (times.user + times.nice + times.sys + times.irq) / 1000, 0);
}

/**
 * Reads a line of proc_pid_stat(5): pid (comm) state ppid ... with utime stime cutime cstime in fields 14 to 17. comm
 * may hold a parenthesis.
 */
function parseStat(line: string): { readonly name: string; readonly parent: number; readonly seconds: number } {
  const end = line.lastIndexOf(')');
  const [, parent, ...rest] = line.slice(end + 2).split(' ');
  const ticks = rest.slice(9, 13).reduce((sum, text) => sum + Number(text), 0);
  return { name: line.slice(line.indexOf('(') + 1, end), parent: Number(parent), seconds: ticks / ticksPerSecond };
}
