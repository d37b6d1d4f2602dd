// Runs long work that is written as a generator, either at once or in slices between which the process answers its clients.
import { setImmediate as nextTurn } from 'node:timers/promises';

/** Work that yields wherever it can be interrupted. */
export type Steps<Result> = Generator<void, Result, void>;

/** Milliseconds of work in one turn of the event loop. */
const sliceTime = 5;

export function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

export async function inSlices<Result>(steps: Steps<Result>): Promise<Result> {
  for (;;) {
    await nextTurn();
    for (const end = performance.now() + sliceTime; performance.now() < end; ) {
      const step = steps.next();
      if (step.done === true) return step.value;
    }
  }
}
