// Shares a limited number of threads fairly between the requesters of a disk.

/** A job that takes longer has waited behind others, even on a hard disk. */
const slowJobMs = 20;
/** A requester counts as competing for the disk for this long after a slow job. */
const competingMs = 1000;
/** A queue is stalled if it has jobs and none has ended for this long. */
const stalledMs = 1000;

/** The jobs of one requester. */
interface Flow {
  readonly key: string;
  running: number;
  readonly waiting: (() => void)[];
}

interface FairQueueOptions {
  readonly threads: number;
  /**
   * The number of jobs that competing requesters may have running together, beside one each. The kernel serves jobs
   * in their order, so a deep queue would favor the requester that sends most.
   */
  readonly contendedDepth: number;
  /** Returns a monotonic time in milliseconds. */
  readonly now: () => number;
}

export class FairQueue {
  private readonly options: FairQueueOptions;
  private readonly flows = new Map<string, Flow>();
  /** The flows that have waiting jobs, in the order of their turns. */
  private readonly turns = new Set<Flow>();
  /** The end of each flow's last slow job, oldest first. */
  private readonly competing = new Map<string, number>();
  private running = 0;
  private progressAt = 0;

  constructor(options: FairQueueOptions) {
    this.options = options;
  }

  /** The time for which jobs have been running without any ending; 0 unless that is unusually long. */
  get stalledForMs(): number {
    const waited = this.running === 0 ? 0 : this.options.now() - this.progressAt;
    return waited < stalledMs ? 0 : waited;
  }

  /** Runs a job, which must use one thread at a time and never wait for another job. */
  async run<Result>(requester: string, job: () => Promise<Result>): Promise<Result> {
    const flow = this.flows.getOrInsertComputed(requester, () => ({ key: requester, running: 0, waiting: [] }));
    if (flow.waiting.length === 0 && this.admits(flow)) this.begin(flow);
    else {
      this.turns.add(flow);
      await new Promise<void>((resolve) => flow.waiting.push(resolve));
    }
    const startedAt = this.options.now();
    try {
      return await job();
    } finally {
      this.end(flow, startedAt);
    }
  }

  /** Half of the threads are kept for requesters with no running job, whose files may well be cached. */
  private admits({ running }: Flow): boolean {
    const { threads, contendedDepth } = this.options;
    if (running === 0) return this.running < threads;
    const { size } = this.competing;
    return this.running < threads / 2 && (size < 2 || running < Math.floor(contendedDepth / size));
  }

  private begin(flow: Flow): void {
    if (this.running === 0) this.progressAt = this.options.now();
    this.running += 1;
    flow.running += 1;
  }

  private end(flow: Flow, startedAt: number): void {
    const now = this.options.now();
    this.progressAt = now;
    this.running -= 1;
    flow.running -= 1;
    if (flow.running === 0 && flow.waiting.length === 0) this.flows.delete(flow.key);
    if (now - startedAt > slowJobMs) {
      this.competing.delete(flow.key);
      this.competing.set(flow.key, now);
    }
    for (const [key, slowAt] of this.competing) {
      if (now - slowAt < competingMs) break;
      this.competing.delete(key);
    }
    this.startWaiting();
  }

  private startWaiting(): void {
    for (const flow of this.turns) {
      if (this.running >= this.options.threads) return;
      if (!this.admits(flow)) continue;
      this.begin(flow);
      flow.waiting.shift()?.();
      this.turns.delete(flow);
      if (flow.waiting.length > 0) this.turns.add(flow);
    }
  }
}
