// Reads a process's start time, to detect PID reuse (proc_pid_stat(5)).
import { readFileSync } from 'node:fs';
import { systemCode } from './errors.ts';

/** Returns the start time in clock ticks since boot, or undefined if the process is not running. */
export function processStartTime(pid: number): string | undefined {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1');
  } catch (error) {
    if (systemCode(error) === 'ENOENT' || systemCode(error) === 'ESRCH') return undefined;
    throw error;
  }
  // Field 2 (comm) may contain spaces and parentheses; the state follows it.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const hasExited = fields[0] === 'Z' || fields[0] === 'X';
  return hasExited ? undefined : fields[19];
}
