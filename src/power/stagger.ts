// Spaces out the starts of machines. A power supply draws many times its normal current when it starts, so a whole room
// at once can blow a fuse.
import { setTimeout as delay } from 'node:timers/promises';

const defaultIntervalMs = 1000;
/**
 * The longest time over which the starts are spread. So many machines are on many circuits. The web UI and Slurm also
 * wait only some minutes for them.
 */
const maxTotalMs = 120_000;

export function staggerIntervalMs(machines: number): number {
  return Math.min(defaultIntervalMs, maxTotalMs / machines);
}

/**
 * Returns a function that resolves at once for its first caller, and for each other `intervalMs` after the one before. It
 * rejects once `signal` has aborted.
 */
export function turnTaker(intervalMs: number, signal?: AbortSignal): () => Promise<void> {
  let last: Promise<void> | undefined;
  return () => {
    last = last?.then(() => delay(intervalMs, undefined, { signal })) ?? Promise.resolve();
    return last;
  };
}
