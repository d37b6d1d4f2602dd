// Lets a program that is being adopted go before its neighbours, by its nice value: setpriority(2).
// The program does a part of criu's work itself, and then starts the deputy. Among forty busy programs of one session it would get a fortieth of the processor.
import { setPriority } from 'node:os';
import { statOf } from '../criu/processes.ts';

/** The nice value of a program during its adoption. None of its own code runs meanwhile. */
export const hurriedNice = -20;

/** Returns the nice value that all these threads have. Undefined if they differ: such a program is not hurried, because its copy could not get each back. */
export function commonNice(threads: readonly number[]): number | undefined {
  const [nice, ...others] = new Set(threads.map((thread) => statOf(thread)?.nice));
  return others.length === 0 ? nice : undefined;
}

export function renice(threads: readonly number[], nice: number): void {
  for (const thread of threads) {
    try {
      setPriority(thread, nice);
    } catch (error) {
      // The thread has ended, or this agent may not hurry anybody, as in a container.
      if (!/\b(?:ESRCH|EACCES)\b/.test(String(error))) throw error;
    }
  }
}
