// Reads a process's start time and the id of this boot, to detect PID reuse (proc_pid_stat(5), random(4)).
import { readFileSync } from 'node:fs';
import { unlessError } from './errors.ts';

/** Returns the start time in clock ticks since boot, or undefined if the process is not running. */
export function processStartTime(pid: number): string | undefined {
  const text = unlessError(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/stat`, 'latin1'));
  if (text === undefined) return undefined;
  // Field 2 (comm) may contain spaces and parentheses; the state follows it.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const hasExited = fields[0] === 'Z' || fields[0] === 'X';
  return hasExited ? undefined : fields[19];
}

export function bootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
}
