// Serializes slow operations per tree: open, overlay update, close. NFS calls wait for them.
import { NotReady } from '../../nfs/not-ready.ts';

export class TreeTaskQueue {
  /** Completion of each tree's last queued task. */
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

  /** Starts opening a tree and throws `NotReady`. On failure, waiting calls get the error and later ones retry. */
  open(tree: string, work: () => Promise<void>): never {
    const failed = (error: unknown) => {
      this.failures.set(tree, error);
      setImmediate(() => this.failures.delete(tree));
    };
    throw new NotReady(this.run(tree, () => work().catch(failed)));
  }

  /** Throws `NotReady` while the tree is busy, or the error from opening it. */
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
