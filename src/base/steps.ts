// Cooperative scheduling of long tasks, so that the server stays responsive.

/** Work that pauses at each `yield`. A step takes a few milliseconds at most. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Shared by all tasks in one event loop iteration. */
const timeSliceMs = 4;

/** Run queue. Each function performs one step and returns true after the last. */
const queue: (() => boolean)[] = [];

/** Runs all steps synchronously, blocking the event loop. */
export function runToCompletion<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Spreads the steps over the following event loop iterations. */
export function runCooperatively<Result>(steps: Steps<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const advance = (): boolean => {
      try {
        const step = steps.next();
        if (step.done === true) resolve(step.value);
        return step.done === true;
      } catch (error) {
        reject(error);
        return true;
      }
    };
    if (queue.push(advance) === 1) setImmediate(runSlice);
  });
}

function runSlice(): void {
  const end = performance.now() + timeSliceMs;
  for (let advance = queue[0]; advance !== undefined; advance = queue[0]) {
    const isDone = advance();
    const isLate = performance.now() >= end;
    if (isDone || isLate) queue.shift();
    if (!isLate) continue;
    if (!isDone) queue.push(advance); // round robin, so long tasks do not starve short ones
    break;
  }
  if (queue.length > 0) setImmediate(runSlice);
}

/** Yielding costs more than processing a typical item. */
const itemsPerStep = 64;

/** Calls `action` for each item, yielding periodically. */
export function* forEach<Item>(items: Iterable<Item>, action: (item: Item) => void): Steps {
  let count = 0;
  for (const item of items) {
    action(item);
    if (++count % itemsPerStep === 0) yield;
  }
}
