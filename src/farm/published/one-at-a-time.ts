// Runs work that may be asked for while it is under way: all such requests together cause one more run.

export class OneAtATime {
  private readonly work: () => Promise<void>;
  private last: Promise<void> = Promise.resolve();
  private isWaiting = false;

  /** `work` must not reject. */
  constructor(work: () => Promise<void>) {
    this.work = work;
  }

  ask(): void {
    if (this.isWaiting) return;
    this.isWaiting = true;
    this.last = this.last.then(() => {
      this.isWaiting = false;
      return this.work();
    });
  }

  /** Resolves when all runs have ended that were asked for until now. */
  get done(): Promise<void> {
    return this.last;
  }
}
