// Decides which job leaves a node whose memory is short, and where it fits: memory ushering.

import type { Job } from './job.ts';
import type { Decision, LocalNode, MoveReason } from './situation.ts';
import { acceptsJob, recentlyLeft, type Situation } from './situation.ts';

/** Above this PSI value the node is paging, even if memory appears free. */
const maxPressurePercent = 10;
/** Extra memory the target needs, relative to the job's, so that it does not run short in turn. */
const headroomRatio = 1 / 8;

/** Returns the bytes that a node must have to take a guest. */
export function requiredMemory({ memory }: Pick<Job, 'memory'>, reason: MoveReason): number {
  return reason === 'memory' ? memory * (1 + headroomRatio) : memory;
}

/** Returns the bytes of memory that are missing; jobs that leave count as gone. */
export function memoryShortage(
  { memory, memoryPressure }: LocalNode,
  jobs: readonly Job[],
  leaving: ReadonlySet<string>,
): number {
  const going = jobs.reduce((total, job) => total + (leaving.has(job.id) ? job.memory : 0), 0);
  if (memory.usable < 0) return Math.max(0, -memory.usable - going);
  return memoryPressure > maxPressurePercent && going === 0 ? 1 : 0;
}

/**
 * Ends a shortage of memory (Barak and Braverman 1998): moves the smallest job that ends the shortage, or the largest
 * if none does, to the node where it fits best. Load does not count, because a node that pages is slower than a busy
 * one. Guests go before the owner's jobs.
 */
export function usher({ own, movable, targets, now }: Situation, missing: number): Decision | undefined {
  const order = [...movable].sort(
    (a, b) =>
      guestsFirst(own, a, b) || coversShortage(b, missing) - coversShortage(a, missing) || compareBySize(a, b, missing),
  );
  for (const job of order) {
    const fitting = targets.filter(
      (target) =>
        acceptsJob(job, target) &&
        !recentlyLeft(job, target.view.id, now) &&
        target.machine.memory.usable >= requiredMemory(job, 'memory'),
    );
    const [best] = fitting.sort((a, b) => a.machine.memory.usable - b.machine.memory.usable || a.view.age - b.view.age);
    if (best !== undefined) return { kind: 'move', job: job.id, to: best.view.id, reason: 'memory' };
  }
  return undefined;
}

function coversShortage(job: Job, missing: number): number {
  return job.memory >= missing ? 1 : 0;
}

/** Compares two jobs: the smallest comes first among jobs that end the shortage, the largest among the others. */
function compareBySize(a: Job, b: Job, missing: number): number {
  return a.memory >= missing ? a.memory - b.memory : b.memory - a.memory;
}

function guestsFirst(own: LocalNode, a: Job, b: Job): number {
  return Number(a.home === own.id) - Number(b.home === own.id);
}
