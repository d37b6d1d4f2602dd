// Raises a program's priority during adoption (setpriority(2)). The program itself runs part of CRIU's work and starts
// the deputy; among forty busy programs it would get 1/40 of the CPU.
import { setPriority } from 'node:os';
import { statOf } from '../criu/processes.ts';

/** The nice value of a program during its adoption. None of its own code runs meanwhile. */
export const hurriedNice = -20;

/** Returns the threads' common nice value, or undefined if they differ and so could not be restored in the copy. */
export function commonNice(threads: readonly number[]): number | undefined {
  const [nice, ...others] = new Set(threads.map((thread) => statOf(thread)?.nice));
  return others.length === 0 ? nice : undefined;
}

export function renice(threads: readonly number[], nice: number): void {
  for (const thread of threads) {
    try {
      setPriority(thread, nice);
    } catch (error) {
      // The thread has exited, or the agent may not raise priorities, as in a container.
      if (!/\b(?:ESRCH|EACCES)\b/.test(String(error))) throw error;
    }
  }
}
