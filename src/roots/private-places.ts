// Keeps an NFS process from serving nodes' roots out of directories that their paths no longer lead to. Open trees,
// cached descriptors and the disks' queues all refer to the former directory, so the process starts afresh to move on.
import { dirname } from 'node:path';
import { diskOf } from '../base/disk/disk-queue.ts';
import { outsideCall } from '../base/disk/waiting-call.ts';
import { FarmError, unlessGone } from '../base/errors.ts';
import { examined } from '../base/files/mounts.ts';
import { isWithin } from '../base/files/paths.ts';
import type { Log } from '../base/log.ts';
import { imagesDirectory, privateDirectory, stateDirectory } from '../config/directory.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import { HeldDirectory } from '../config/disks/replaced/held-directory.ts';
import { OutdatedError, outdatedCopies } from '../config/disks/replaced/outdated.ts';
import { OutdatedRecorder } from '../config/disks/replaced/outdated-recorder.ts';
import { RepeatedLook } from '../config/disks/replaced/repeated-look.ts';
import { ReplacementLog, replacementObstacles } from '../config/disks/replaced/replacement-text.ts';
import { firstSharedOwner } from '../config/shared.ts';
import type { FollowedFarm } from '../overlays/live.ts';
import type { NfsExports, ServedTree } from '../protocols/nfs/exports.ts';
import { withTreeErrors } from '../vfs/disk/object.ts';
import type { Eventually, ObjectId, Tree } from '../vfs/tree.ts';
import { replacedError } from './shared-place.ts';
import type { NodeViews } from './views.ts';

export interface PrivatePlacesOptions {
  readonly live: FollowedFarm;
  readonly views: NodeViews;
  /** Returns true if this process serves the private tree of that name. */
  readonly serves: (name: string) => boolean;
  readonly restart: () => void;
  readonly log: Log;
}

interface TreePlace {
  readonly tree: Tree;
  readonly directory: HeldDirectory;
  readonly requireInPlace: ServedTree['requireInPlace'];
}

export class PrivatePlaces {
  private readonly options: PrivatePlacesOptions;
  private readonly state: HeldDirectory;
  private readonly allTrees: HeldDirectory;
  private readonly images: HeldDirectory | undefined;
  private readonly trees = new Map<string, TreePlace>();
  /** Replaced directories whose successors are complete. */
  private readonly superseded = new WeakSet<HeldDirectory>();
  private readonly recorders = new WeakMap<HeldDirectory, OutdatedRecorder>();
  /** The outdated copies of private trees that were there when this process started, as after a crash of the last. */
  private outdated: readonly OutdatedError[];
  private readonly looks: RepeatedLook;
  private readonly log: ReplacementLog;
  private readonly waiting: (() => void)[] = [];

  constructor(options: PrivatePlacesOptions) {
    const { live, views, log } = options;
    this.options = options;
    this.state = new HeldDirectory(stateDirectory(live.directory));
    this.allTrees = new HeldDirectory(dirname(privateDirectory(live.directory, 'n')));
    this.images = unlessGone(() => new HeldDirectory(imagesDirectory(live.directory)));
    this.outdated = outdatedTrees(live.directory);
    this.log = new ReplacementLog(log);
    this.looks = new RepeatedLook((signal) => this.look(signal), log);
    views.trees.delayBackgroundWork(() =>
      // On a disk that fails, the work reports its own error.
      examined(() => this.areTreesInPlace(), true) ? undefined : new Promise((go) => this.waiting.push(go)),
    );
    views.shared.state = this.state;
  }

  /** True if closing the private trees would write into the wrong directory. */
  get isReplaced(): boolean {
    return [this.state, this.allTrees, ...this.treeDirectories()].some(({ replacement }) => replacement !== undefined);
  }

  /** Throws `private.refused` if a command must not change this node's tree now. */
  refuseIfReplaced(name?: string): void {
    if (!this.isTreeInPlace(name))
      throw new FarmError('private.refused', 'the directory of the private trees was replaced; see farm status');
  }

  /** Returns the views with a check of each change of a root. */
  guarded(): NfsExports {
    const { live, views } = this.options;
    return {
      paths: views.paths,
      mount: (client, path, port) => {
        const name = live.published.byAddress.get(client)?.name;
        if (name !== undefined && !this.isTreeInPlace(name)) throw replacedError(this.allTrees.path);
        const view = views.mount(client, path, port);
        if (name !== undefined && view !== undefined && view.owner < firstSharedOwner) this.placeOf(name, view.tree);
        return view;
      },
      view: (owner, generation, client) => {
        const name = owner < firstSharedOwner ? live.published.byAddress.get(client)?.name : undefined;
        if (name === undefined) return views.view(owner, generation, client);
        // A tree that is not open would be created in the new directory.
        const mayServe = views.trees.openTree(name) === undefined ? this.areTreesInPlace() : this.wereTreesInPlace;
        if (!mayServe) throw replacedError(this.allTrees.path);
        const served = views.view(owner, generation, client);
        if (served === undefined) return undefined;
        const { tree, access, checkCaller } = served;
        return { tree, access, checkCaller, requireInPlace: this.placeOf(name, tree).requireInPlace };
      },
    };
  }

  private get wereTreesInPlace(): boolean {
    return (
      this.state.replacement === undefined && this.allTrees.replacement === undefined && this.outdated.length === 0
    );
  }

  private areTreesInPlace(): boolean {
    return this.wereTreesInPlace && this.check(this.allTrees);
  }

  private isTreeInPlace(name: string | undefined): boolean {
    const place = name === undefined ? undefined : this.trees.get(name);
    const isOpen = name !== undefined && place !== undefined && this.options.views.trees.openTree(name) === place.tree;
    return this.areTreesInPlace() && (!isOpen || this.check(place.directory));
  }

  private check(directory: HeldDirectory): boolean {
    const wasInPlace = directory.replacement === undefined;
    if (withTreeErrors(() => directory.isInPlaceNow())) return true;
    if (wasInPlace) outsideCall(() => this.looks.now());
    return false;
  }

  private placeOf(name: string, tree: Tree): TreePlace {
    const known = this.trees.get(name);
    if (known?.tree === tree) return known;
    if (known !== undefined) void this.release(known.directory);
    const directory = withTreeErrors(() => new HeldDirectory(privateDirectory(this.options.live.directory, name)));
    const queue = directory.isRemote ? diskOf(directory.path) : undefined;
    const requireInPlace = (_id: ObjectId, moment: 'before' | 'after'): Eventually<void> => {
      if (!this.check(directory)) throw replacedError(directory.path);
      if (queue === undefined || moment === 'before') return undefined;
      // Another server may have to answer, so the look is a job.
      return queue.run('read', async () => {
        if (!(await directory.isInPlace())) throw replacedError(directory.path);
      });
    };
    const place = { tree, directory, requireInPlace };
    this.trees.set(name, place);
    return place;
  }

  private treeDirectories(): readonly HeldDirectory[] {
    return [...this.trees.values()].map(({ directory }) => directory);
  }

  private async look(signal: AbortSignal): Promise<void> {
    if (this.outdated.length > 0) return this.followOutdated();
    await this.releaseClosedTrees();
    // `farm serve` reports that, since its own journals are there too.
    if (!(await this.state.isInPlace())) return await this.recorderOf(this.allTrees).update(signal);
    if (!(await this.follow(this.allTrees, signal, this.options.serves))) return;
    for (const go of this.waiting.splice(0)) go();
    for (const directory of this.treeDirectories())
      if (directory.replacement !== undefined) await this.follow(directory, signal);
    if (this.images !== undefined) await this.follow(this.images, signal);
  }

  /** The directories that this process holds may be the outdated ones, so it starts afresh to go on. */
  private followOutdated(): void {
    const outdated = outdatedTrees(this.options.live.directory);
    if (outdated.length > 0) this.outdated = outdated;
    else {
      this.looks.stop();
      this.options.restart();
    }
  }

  private async releaseClosedTrees(): Promise<void> {
    for (const [name, { tree, directory }] of this.trees) {
      if (this.options.views.trees.openTree(name) === tree) continue;
      this.trees.delete(name);
      await this.release(directory);
    }
  }

  private release(directory: HeldDirectory): Promise<void> {
    this.recorders.get(directory)?.forget();
    return directory.close();
  }

  private recorderOf(directory: HeldDirectory): OutdatedRecorder {
    const { live, serves, log } = this.options;
    const includes = directory === this.allTrees ? serves : undefined;
    const mayVanish = directory !== this.allTrees && directory !== this.images;
    const make = () => new OutdatedRecorder({ farm: live.directory, directory, includes, mayVanish, log });
    return this.recorders.getOrInsertComputed(directory, make);
  }

  /** Returns true if the directory is in place. Restarts the process if another has superseded it. */
  private async follow(
    directory: HeldDirectory,
    signal: AbortSignal,
    includes?: (name: string) => boolean,
  ): Promise<boolean> {
    const isInPlace = await directory.isInPlace();
    const recorder = this.recorderOf(directory);
    await recorder.note();
    if (!isInPlace && (await directory.isSuperseded({ includes, signal }))) {
      this.superseded.add(directory);
      recorder.noteComplete();
    } else {
      this.superseded.delete(directory);
      await recorder.examine(signal);
    }
    if (this.superseded.has(directory) && (await this.mayRestart()) && !signal.aborted) {
      this.looks.stop();
      this.log.adopted(directory);
      this.options.restart();
    } else this.log.update(directory, this.obstaclesOf(directory));
    return isInPlace;
  }

  /** The next process would take any other replaced directory for the right one. */
  private async mayRestart(): Promise<boolean> {
    const trees = this.superseded.has(this.allTrees) ? [] : this.treeDirectories();
    const others = trees.filter((each) => !this.superseded.has(each));
    const arePlaced = await Promise.all([this.state, ...others].map((each) => each.isInPlace()));
    return arePlaced.every(Boolean) && !this.options.views.shared.isAnyReplaced;
  }

  private obstaclesOf(directory: HeldDirectory): readonly Obstacle[] {
    const effect = directory === this.images ? 'nodes may get errors from their roots' : 'nodes wait for their roots';
    return replacementObstacles(this.options.live.directory, directory, effect);
  }

  obstacles(): readonly Obstacle[] {
    if (this.state.replacement !== undefined) return [];
    if (this.outdated.length > 0)
      return this.outdated.map(({ message, hint = '', anonymousHint }) => ({
        check: 'disks',
        message,
        hint,
        anonymous: { message, hint: anonymousHint },
      }));
    const trees = this.allTrees.replacement === undefined ? this.treeDirectories() : [this.allTrees];
    return [...trees, ...(this.images === undefined ? [] : [this.images])].flatMap((each) => this.obstaclesOf(each));
  }

  stop(): void {
    this.looks.stop();
  }

  /** Records for the next process what has been replaced. Call it once no node can write. */
  async recordReplacements(): Promise<void> {
    if (this.outdated.length > 0) return;
    await this.releaseClosedTrees();
    const trees = (await this.allTrees.isInPlace()) ? this.treeDirectories() : [];
    const directories = [this.allTrees, ...trees, ...(this.images === undefined ? [] : [this.images])];
    await Promise.all(directories.map((directory) => this.recorderOf(directory).update()));
  }
}

function outdatedTrees(farm: string): readonly OutdatedError[] {
  return outdatedCopies(farm)
    .filter(({ path }) => isWithin(path, dirname(privateDirectory('', 'n'))))
    .map((copy) => new OutdatedError(copy));
}
