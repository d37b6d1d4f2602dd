// Decides which job leaves a node whose memory is short, and where it fits: memory ushering.

import type { Job } from './job.ts';
import type { Decision, MoveReason, Own } from './situation.ts';
import { comesBack, open, type Situation } from './situation.ts';

/** Memory pressure, in percent of time, at which paging has begun although the numbers say that there is memory. */
const pressureMost = 10;
/** Part of a job's memory that a node must have left after it took the job because of a shortage: it is not to be short of memory next. */
const spare = 1 / 8;

/** Returns the bytes that a node must have to take a guest. */
export function roomFor({ memory }: Pick<Job, 'memory'>, reason: MoveReason): number {
  return reason === 'memory' ? memory * (1 + spare) : memory;
}

/** Returns the bytes of memory that are missing; jobs that leave count as gone. */
export function shortage({ memory, memoryPressure }: Own, jobs: readonly Job[], leaving: ReadonlySet<string>): number {
  const going = jobs.reduce((total, job) => total + (leaving.has(job.id) ? job.memory : 0), 0);
  if (memory.usable < 0) return Math.max(0, -memory.usable - going);
  return memoryPressure > pressureMost && going === 0 ? 1 : 0;
}

/**
 * Ends a shortage of memory (Barak and Braverman 1998): moves the smallest job that ends the shortage, or the largest if none does, to the node where it fits
 * best. Load does not count, because a node that pages is slower than a busy one. Guests go before the owner's jobs.
 */
export function usher({ own, movable, targets, now }: Situation, missing: number): Decision | undefined {
  const order = [...movable].sort((a, b) => guestsFirst(own, a, b) || enough(b, missing) - enough(a, missing) || towards(a, b, missing));
  for (const job of order) {
    const fitting = targets.filter(
      (target) => open(job, target) && !comesBack(job, target.view.id, now) && target.machine.memory.usable >= roomFor(job, 'memory'),
    );
    const [best] = fitting.sort((a, b) => a.machine.memory.usable - b.machine.memory.usable || a.view.age - b.view.age);
    if (best !== undefined) return { kind: 'move', job: job.id, to: best.view.id, reason: 'memory' };
  }
  return undefined;
}

function enough(job: Job, missing: number): number {
  return job.memory >= missing ? 1 : 0;
}

/** Compares two jobs: the smallest comes first among jobs that end the shortage, the largest among the others. */
function towards(a: Job, b: Job, missing: number): number {
  return a.memory >= missing ? a.memory - b.memory : b.memory - a.memory;
}

function guestsFirst(own: Own, a: Job, b: Job): number {
  return Number(a.home === own.id) - Number(b.home === own.id);
}
