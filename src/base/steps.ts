// Runs long work in short steps, so that a server answers its clients in between.

/** Work that pauses at each `yield`. A step takes a few milliseconds at most. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Time that all such work together gets in one turn of the event loop, in milliseconds. */
const sliceTime = 4;

/** Unfinished work, in the order in which it goes on. Each function does one step, and returns true after the last. */
const queue: (() => boolean)[] = [];

/** Does all steps now, for a program that nobody else waits for. */
export function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Does the steps in the next turns of the event loop. */
export function inTurns<Result>(steps: Steps<Result>): Promise<Result> {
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
  const end = performance.now() + sliceTime;
  for (let advance = queue[0]; advance !== undefined; advance = queue[0]) {
    const isDone = advance();
    const isLate = performance.now() >= end;
    if (isDone || isLate) queue.shift();
    if (!isLate) continue;
    if (!isDone) queue.push(advance); // short work must not wait for the end of long work
    break;
  }
  if (queue.length > 0) setImmediate(runSlice);
}

/** Items of one step of `forEach`: a pause costs more than the work for most items. */
const itemsInStep = 64;

/** Calls `act` for each item, some in each step. */
export function* forEach<Item>(items: Iterable<Item>, act: (item: Item) => void): Steps {
  let count = 0;
  for (const item of items) {
    act(item);
    if (++count % itemsInStep === 0) yield;
  }
}
