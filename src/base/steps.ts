// Cooperative scheduling of long tasks, so that the server stays responsive.
//
// A long task, such as the replay of a journal, is a generator of type `Steps`. A plain `yield` marks a place where it
// may pause, and `yield* onDisk(...)` makes a file system call. The caller chooses how the same code runs:
// - `runToCompletion` never pauses, and makes blocking calls. Commands use it.
// - `runCooperatively` shares a few milliseconds of each event loop iteration between all tasks, and sends their calls
//   to the thread pool. The server uses it.
//
// Other code runs between two steps. So a task must work on data that is immutable, or that it has locked or copied.

/** Waits for a disk in the thread pool, so that the next step need not. Never rejects. */
export type DiskWait = () => Promise<void>;

/** Work that pauses at each `yield`. A step takes a few milliseconds at most. */
export type Steps<Result = void> = Generator<DiskWait | undefined, Result, void>;

/** Makes a file system call, in the form that suits the way in which the steps are run. */
export function* onDisk<Value>(blocking: () => Value, waiting: () => Promise<Value>): Steps<Value> {
  let outcome = blocking;
  yield async () => {
    try {
      const value = await waiting();
      outcome = () => value;
    } catch (error) {
      outcome = () => {
        throw error;
      };
    }
  };
  return outcome();
}

/** Brings into the kernel's cache what the next steps read; they report any error. Does nothing if steps may block. */
export function preloading(load: () => Promise<unknown>): Steps<unknown> {
  return onDisk<unknown>(
    () => undefined,
    () => Promise.allSettled([load()]),
  );
}

/** The time that all tasks together get in one turn of the event loop. */
const timeSliceMs = 4;

/** Run queue. Each function performs one step and returns true if its task leaves the queue. */
const queue: (() => boolean)[] = [];

/** Runs all steps synchronously, blocking the event loop. */
export function runToCompletion<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Spreads the steps over the following event loop iterations. `schedule` runs their waits for a disk. */
export function runCooperatively<Result>(steps: Steps<Result>, schedule = (wait: DiskWait) => wait()): Promise<Result> {
  return new Promise((resolve, reject) => {
    const advance = (): boolean => {
      try {
        const step = steps.next();
        if (step.done === true) resolve(step.value);
        else if (step.value === undefined) return false;
        else schedule(step.value).then(enqueue, reject);
        return true;
      } catch (error) {
        reject(error);
        return true;
      }
    };
    const enqueue = () => {
      if (queue.push(advance) === 1) setImmediate(runSlice);
    };
    enqueue();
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

/** The items between two yields. Yielding costs more than processing a typical item. */
const itemsPerStep = 64;

/** Calls `action` for each item, yielding periodically. */
export function* forEach<Item>(items: Iterable<Item>, action: (item: Item) => void): Steps {
  let count = 0;
  for (const item of items) {
    action(item);
    if (++count % itemsPerStep === 0) yield;
  }
}

/** Like `getOrInsertComputed`, for a value that takes steps to make. If two tasks make it at once, both get the first. */
export function* remembering<Key, Value>(
  known: { get(key: Key): Value | undefined; getOrInsert(key: Key, value: Value): Value },
  key: Key,
  making: (key: Key) => Steps<Value>,
): Steps<Value> {
  return known.get(key) ?? known.getOrInsert(key, yield* making(key));
}
