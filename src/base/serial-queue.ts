// Runs asynchronous tasks one after another. A task's error goes to its caller, and does not stop the others.

export class SerialQueue {
  private last: Promise<unknown> = Promise.resolve();

  run<Result>(task: () => Result | Promise<Result>): Promise<Result> {
    const result = this.last.then(task);
    this.last = result.catch(() => {});
    return result;
  }

  /** Resolves when the tasks that are queued now have ended. */
  async drained(): Promise<void> {
    await this.last;
  }
}

/** A queue for each key, which lasts while it has tasks. */
export class KeyedQueue {
  private readonly lasts = new Map<string, Promise<void>>();

  /** For each key with unfinished tasks, a promise that resolves when those queued now have ended. */
  get pending(): ReadonlyMap<string, Promise<void>> {
    return this.lasts;
  }

  run<Result>(key: string, task: () => Promise<Result>): Promise<Result> {
    const result = (this.lasts.get(key) ?? Promise.resolve()).then(task);
    const forget = (): void => {
      if (this.lasts.get(key) === last) this.lasts.delete(key);
    };
    const last = result.then(forget, forget);
    this.lasts.set(key, last);
    return result;
  }
}
