// Orders the long work on each tree: opening, new overlays, closing. Calls for a tree wait until its work is done.
import { NotReady } from '../../nfs/not-ready.ts';

export class TreeWork {
  /** The end of the last work that was ordered, by the name of its tree. */
  private readonly ends = new Map<string, Promise<void>>();
  private readonly failures = new Map<string, unknown>();

  /** The trees that have unfinished work. */
  get busy(): Iterable<string> {
    return this.ends.keys();
  }

  /** Runs `work` after all earlier work on the tree. The caller gets its error. */
  run(tree: string, work: () => Promise<void>): Promise<void> {
    const done = (this.ends.get(tree) ?? Promise.resolve()).then(work);
    const forget = () => {
      if (this.ends.get(tree) === end) this.ends.delete(tree);
    };
    const end = done.then(forget, forget);
    this.ends.set(tree, end);
    return done;
  }

  /** Begins to open a tree for a call, and throws `NotReady`. If that fails, the calls that have waited get the error; a later one tries again. */
  open(tree: string, work: () => Promise<void>): never {
    const failed = (error: unknown) => {
      this.failures.set(tree, error);
      setImmediate(() => this.failures.delete(tree));
    };
    throw new NotReady(this.run(tree, () => work().catch(failed)));
  }

  /** Throws `NotReady` if the tree has unfinished work, or the error by which it could not be opened. */
  check(tree: string): void {
    if (this.failures.has(tree)) throw this.failures.get(tree);
    const end = this.ends.get(tree);
    if (end !== undefined) throw new NotReady(end);
  }

  /** Settles when no tree has unfinished work. */
  async finished(): Promise<void> {
    while (this.ends.size > 0) await Promise.all(this.ends.values());
  }
}
