// The agent's regular tasks share one timer for each interval. Waking up with cold caches costs an idle agent more than
// most tasks do.

const tickers = new Map<number, { readonly tasks: Set<() => void>; readonly timer: NodeJS.Timeout }>();

/**
 * Runs `task` after the tasks that were added before it, for the first time within one interval. Returns a function
 * that ends it. The timer does not keep the process alive.
 */
export function every(intervalMs: number, task: () => void): () => void {
  const { tasks, timer } = tickers.getOrInsertComputed(intervalMs, () => {
    const all = new Set<() => void>();
    const tick = (): void => {
      for (const each of all) each();
    };
    return { tasks: all, timer: setInterval(tick, intervalMs).unref() };
  });
  tasks.add(task);
  return () => {
    if (!tasks.delete(task) || tasks.size > 0) return;
    clearInterval(timer);
    tickers.delete(intervalMs);
  };
}
