import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import type { FollowedFarm } from '../overlays/live.ts';
import { type EnforceOptions, enforceManagedFiles } from '../overlays/managed/managed-files.ts';
import { SshdWatch, sshdWatchIntervalMs } from '../overlays/managed/sshd-watch.ts';
import type { PrivateStore } from '../vfs/private/private-store.ts';
import { followForget } from './settle-tree.ts';

/** The wait before a correction is repeated: twice the time for which a node trusts its cache (acregmax in nfs(5)). */
const cacheLifeMs = 120_000;

type Occasion = Pick<EnforceOptions, 'isBoot' | 'bootChange'>;

/** The calls from a correction to `farm serve`. */
export interface CorrectionCalls {
  /** Asks it to render the overlays again. */
  readonly renderAgain: () => void;
  /** Tells it that a node boots with an sshd that reads farm's file of keys. */
  readonly onKeyReader: (node: string) => void;
}

export interface CorrectionsOptions {
  readonly live: FollowedFarm;
  /** The open trees, by the node's name. */
  readonly trees: ReadonlyMap<string, { readonly store: PrivateStore }>;
  /** Runs `work` in the node's queue, and logs its error. */
  readonly enqueue: (node: string, work: () => Promise<void>) => void;
  readonly logError: (error: unknown) => void;
  readonly server: CorrectionCalls;
  readonly clock: Clock;
  readonly log: Log;
}

export class Corrections {
  private readonly options: CorrectionsOptions;
  /** The timers of the repeated corrections, by the node's name. */
  private readonly repeats = new Map<string, NodeJS.Timeout>();
  private readonly sshdWatch: SshdWatch;
  private readonly sshdTimer = setInterval(() => this.correctChangedSshds(), sshdWatchIntervalMs).unref();
  private isStopped = false;

  constructor(options: CorrectionsOptions) {
    this.options = options;
    this.sshdWatch = new SshdWatch(options.clock);
  }

  /**
   * Corrects a tree now, and again once the node can no longer write back an old version from its cache. Call it in
   * the node's queue.
   */
  correctNowAndLater(name: string, store: PrivateStore, occasion?: Occasion): Promise<void> {
    clearTimeout(this.repeats.get(name));
    if (!this.isStopped) {
      const repeat = () => this.options.enqueue(name, () => this.correctTree(name, store));
      this.repeats.set(name, setTimeout(repeat, cacheLifeMs).unref());
    }
    return this.correctTree(name, store, occasion);
  }

  private async correctTree(name: string, store: PrivateStore, occasion: Occasion = { isBoot: false }): Promise<void> {
    if (!this.isOpen(name, store)) return;
    const { live, server, logError, clock, log } = this.options;
    const { farm, byName } = live.published;
    const node = byName.get(name);
    if (node !== undefined) await followForget({ farm, node }, store).catch(logError);
    const { renderAgain, onKeyReader } = server;
    await enforceManagedFiles(farm, store, clock, log, { ...occasion, renderAgain, onKeyReader });
  }

  private correctChangedSshds(): void {
    const { trees, enqueue, logError } = this.options;
    for (const [name, { store }] of trees)
      this.sshdWatch.hasChanged(store).then(
        (hasChanged) => hasChanged && !this.isStopped && enqueue(name, () => this.correctNowAndLater(name, store)),
        (error: unknown) => this.isOpen(name, store) && logError(error),
      );
  }

  private isOpen(name: string, store: PrivateStore): boolean {
    return this.options.trees.get(name)?.store === store;
  }

  /** Stops the timers. Work that is in a queue already can still correct its tree. */
  stop(): void {
    this.isStopped = true;
    clearInterval(this.sshdTimer);
    for (const timer of this.repeats.values()) clearTimeout(timer);
  }
}
