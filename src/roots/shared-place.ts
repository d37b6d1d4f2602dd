// Keeps a shared path's changes out of directories that its path no longer leads to, and decides when the tree can
// move to the directory that is there now.
import { type BigIntStats, lstatSync, realpathSync } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { relative } from 'node:path';
import { outsideCall } from '../base/disk/waiting-call.ts';
import { examined, fstabPoints, mountPoints } from '../base/files/mounts.ts';
import { isBelow, isWithin } from '../base/files/paths.ts';
import type { Log } from '../base/log.ts';
import { shellWord } from '../base/shell.ts';
import type { Obstacle, ObstacleText } from '../config/disks/obstacle.ts';
import type { HeldDirectory } from '../config/disks/replaced/held-directory.ts';
import { OutdatedRecorder } from '../config/disks/replaced/outdated-recorder.ts';
import { RepeatedLook } from '../config/disks/replaced/repeated-look.ts';
import { ReplacementLog, replacementObstacles } from '../config/disks/replaced/replacement-text.ts';
import type { DiskTree } from '../vfs/disk/disk-tree.ts';
import { type Identity, identityOf, withTreeErrors } from '../vfs/disk/object.ts';
import { type Eventually, type ObjectId, TreeError } from '../vfs/tree.ts';

export interface SharedPlaceOptions {
  readonly farm: string;
  readonly directory: HeldDirectory;
  readonly tree: DiskTree;
  /** Closes the tree, whose disk has failed. Linux cannot mount a disk afresh while its files are open. */
  readonly release: () => Promise<void>;
  /** Moves the tree to the new directory, unless another disk belongs there. `identities` maps objects to their copies. */
  readonly adopt: (identities: ReadonlyMap<Identity, Identity>) => Promise<boolean>;
  readonly log: Log;
}

/** Makes the client send its call again later. Nothing is lost that way, unlike with an error. */
export function replacedError(path: string): TreeError {
  return new TreeError('AGAIN', `${path} was replaced`);
}

export class SharedPlace {
  private readonly options: SharedPlaceOptions;
  private readonly looks: RepeatedLook;
  private readonly log: ReplacementLog;
  private readonly recorder: OutdatedRecorder;
  private readonly realPath: string;
  /** Mount points inside the tree that are meant to be there. */
  private readonly expectedPoints: readonly string[];
  private newPoints: readonly string[] = [];

  constructor(options: SharedPlaceOptions) {
    this.options = options;
    this.realPath = realpathSync(options.directory.path);
    this.expectedPoints = [...mountPoints(), ...fstabPoints()].filter((point) => isBelow(point, this.realPath));
    this.log = new ReplacementLog(options.log);
    this.recorder = new OutdatedRecorder(options);
    this.looks = new RepeatedLook((signal) => this.look(signal), options.log);
  }

  get isReplaced(): boolean {
    return this.options.directory.replacement !== undefined;
  }

  /** Throws unless the object's path on the server leads to it. Usually that takes one system call. */
  readonly requireInPlace = (id: ObjectId, moment: 'before' | 'after'): Eventually<void> => {
    const { directory, tree } = this.options;
    if (this.isReplaced) throw replacedError(directory.path);
    const recorded = tree.recordedPath(id);
    // Node.js encodes a string as UTF-8.
    const path = /[^\0-\x7f]/.test(recorded)
      ? Buffer.concat([Buffer.from(directory.path), Buffer.from(`/${recorded}`, 'latin1')])
      : `${directory.path}/${recorded}`;
    if (tree.storage !== 'indirect') {
      const found = examined(() => lstatSync(path, { bigint: true }), undefined);
      return tree.isObject(id, found)
        ? undefined
        : this.explain(
            recorded,
            withTreeErrors(() => directory.isInPlaceNow()),
          );
    }
    // Another server may have to answer, so the look is a job, and is made only once.
    if (moment === 'before') return undefined;
    return tree.queue.run('read', async () => {
      const found = await lstat(path, { bigint: true }).catch(() => undefined);
      if (!tree.isObject(id, found)) this.explain(recorded, await directory.isInPlace());
    });
  };

  /** Throws, unless the object was merely moved or removed, which the tree handles. */
  private explain(recorded: string, isRootInPlace: boolean): void {
    if (!isRootInPlace) {
      outsideCall(() => this.looks.now());
      throw replacedError(this.options.directory.path);
    }
    const path = `${this.realPath}/${Buffer.from(recorded, 'latin1').toString()}`;
    const point = this.pointsInside().find((each) => isWithin(path, each));
    if (point !== undefined) throw new TreeError('STALE', `a disk was mounted over ${point}`);
  }

  private pointsInside(): readonly string[] {
    // ZFS mounts a snapshot whenever somebody looks into it, which hides nothing (zfsconcepts(7)).
    return mountPoints().filter((point) => isBelow(point, this.realPath) && !point.includes('/.zfs/snapshot/'));
  }

  private async look(signal: AbortSignal): Promise<void> {
    const { directory, tree, release, adopt } = this.options;
    this.newPoints = this.pointsInside().filter((point) => !this.expectedPoints.includes(point));
    const isInPlace = await directory.isInPlace();
    await this.recorder.note();
    if (!isInPlace) {
      const identities = new Map<Identity, Identity>();
      const split = new Set<Identity>();
      const onMatch = (original: BigIntStats, copy: BigIntStats): void => {
        const from = identityOf(original);
        const to = identityOf(copy);
        if (!tree.hasId(from)) return;
        if ((identities.get(from) ?? to) !== to) split.add(from);
        identities.set(from, to);
      };
      const isSuperseded = await directory.isSuperseded({ onMatch, signal });
      // A handle does not tell by which of its hard links a file was opened, so it goes stale if they are separate now.
      for (const identity of split) identities.delete(identity);
      if (signal.aborted) return;
      if (isSuperseded) this.recorder.noteComplete();
      else await this.recorder.examine(signal);
      if (isSuperseded && (await adopt(identities))) return this.log.adopted(directory);
      if (isSuperseded) directory.replacement = { kind: 'absent' };
      if (directory.replacement?.kind === 'failed' && directory.ownPath !== undefined && directory.isUnmounted()) {
        await release();
        await directory.close();
      }
    }
    this.log.update(directory, this.replacementObstacles());
  }

  private replacementObstacles(): readonly Obstacle[] {
    return replacementObstacles(this.options.farm, this.options.directory, 'nodes wait when they save files there');
  }

  obstacles(): readonly Obstacle[] {
    const name = relative(this.options.farm, this.options.directory.path);
    const text = (place: string, point: string): ObstacleText => ({
      message: `a disk was mounted over ${place} under the running server, so nodes cannot reach the files that they have saved there`,
      hint: `farm serves no second disk inside a shared path, so move all of ${name} to the new disk. To uncover the files, run: umount ${point}`,
    });
    const anonymous = text(`a directory in ${name}`, 'DIRECTORY');
    const ofPoints = this.newPoints.map(
      (point): Obstacle => ({
        check: 'disks',
        ...text(`${name}/${relative(this.realPath, point)}`, shellWord(point)),
        anonymous,
      }),
    );
    return [...this.replacementObstacles(), ...ofPoints];
  }

  async close(): Promise<void> {
    this.looks.stop();
    if (this.options.directory.ownPath !== undefined) await this.recorder.update();
    await this.options.directory.close();
  }
}
