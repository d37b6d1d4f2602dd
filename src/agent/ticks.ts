// The agent's regular tasks share their timers. Waking up with cold caches costs an idle agent more than most tasks do.

const secondMs = 1000;

interface Task {
  /** The task runs at each tick whose number is a multiple of this. */
  readonly ticks: number;
  readonly run: () => void;
}

const tickers = new Map<number, { readonly tasks: Set<Task>; readonly timer: NodeJS.Timeout }>();

/**
 * Runs `run` after the tasks that were added before it, for the first time within one interval. All intervals of whole
 * seconds have one timer, which does not keep the process alive. Returns a function that ends the task.
 */
export function every(intervalMs: number, run: () => void): () => void {
  const tickMs = intervalMs % secondMs === 0 ? secondMs : intervalMs;
  const { tasks, timer } = tickers.getOrInsertComputed(tickMs, () => {
    const all = new Set<Task>();
    let count = 0;
    const tick = (): void => {
      count += 1;
      for (const each of all) if (count % each.ticks === 0) each.run();
    };
    return { tasks: all, timer: setInterval(tick, tickMs).unref() };
  });
  const task = { ticks: intervalMs / tickMs, run };
  tasks.add(task);
  return () => {
    if (!tasks.delete(task) || tasks.size > 0) return;
    clearInterval(timer);
    tickers.delete(tickMs);
  };
}
