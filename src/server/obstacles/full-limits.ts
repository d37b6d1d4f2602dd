// Keeps the obstacles of full quotas and reserves across a restart of an NFS process.
//
// A limit counts as full once it has refused a change, and a new process knows of no refusal. So each process records
// them in a file. The next one shows them as they were, until it has opened their trees, which then judge them afresh.

import { rename, rm, writeFile } from 'node:fs/promises';
import * as z from 'zod/mini';
import { SharedRun } from '../../base/disk/shared-run.ts';
import { errorMessage, unlessGone } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { readJson } from '../../base/json/read.ts';
import { anyText, integer, listParser, nonNegative, object, optional, text } from '../../base/json/schemas.ts';
import type { Log } from '../../base/log.ts';
import { nfsFullLimits } from '../../config/directory.ts';
import type { Obstacle, Refusal } from '../../config/disks/obstacle.ts';
import { nfsProcessesMax } from '../../config/farm.ts';
import { mountable } from '../../config/trust.ts';
import type { FollowedFarm } from '../../overlays/live.ts';
import type { PrivatePlaces } from '../../roots/private-places.ts';
import type { NodeViews } from '../../roots/views.ts';

const readRecords = listParser(() =>
  object({
    check: z.enum(['quota', 'disks']),
    node: optional(text),
    message: anyText,
    hint: anyText,
    anonymous: optional(object({ message: anyText, hint: anyText })),
    refusal: object({ bytes: nonNegative, nodeId: optional(integer), path: optional(text), uid: optional(integer) }),
  }),
);

export interface FullLimitsOptions {
  readonly live: FollowedFarm;
  readonly views: NodeViews;
  readonly places: Pick<PrivatePlaces, 'isReplaced'>;
  /** The number of this process. */
  readonly index: number;
  /** Returns true if this process serves the private tree of that name. */
  readonly serves: (name: string) => boolean;
  readonly servesShared: boolean;
  readonly log: Log;
}

export class FullLimits {
  private readonly options: FullLimitsOptions;
  /** The recorded obstacles whose trees are still being opened. */
  private readonly recalled = new Set<Obstacle>();
  private readonly saves = new SharedRun(() => this.save().catch((error: unknown) => this.logError(error)));
  /** The JSON that this process's file should have; undefined before the first update. */
  private records: string | undefined;

  /** Reads the files of all processes, since their number decides which one serves a node. */
  constructor(options: FullLimitsOptions) {
    this.options = options;
    for (let index = 0; index < nfsProcessesMax; index++) {
      for (const obstacle of this.read(index)) {
        const recalling = this.recall(obstacle.refusal, index);
        if (recalling === undefined) continue;
        this.recalled.add(obstacle);
        void recalling.catch((error: unknown) => this.logError(error)).then(() => this.recalled.delete(obstacle));
      }
    }
  }

  /** Resolves when the file is up to date. */
  get saved(): Promise<void> {
    return this.saves.done;
  }

  /** Returns the `present` obstacles with the recalled ones, and starts to record those of limits. */
  update(present: readonly Obstacle[]): readonly Obstacle[] {
    const all = [...present, ...this.recalled];
    const records = JSON.stringify(all.filter(({ refusal }) => refusal !== undefined));
    // Nothing may be created in a directory that has replaced `state`.
    if (records !== this.records && !this.options.places.isReplaced) {
      this.records = records;
      this.saves.schedule();
    }
    return all;
  }

  /** The file is not synced, so a power cut may have damaged it. The next refusal then shows the limit again. */
  private read(index: number): ReturnType<typeof readRecords> {
    const path = nfsFullLimits(this.options.live.directory, index);
    try {
      return readJson(unlessGone(() => readState(path)) ?? '[]', readRecords);
    } catch (error) {
      this.logError(`${path}: ${errorMessage(error)}`);
      return [];
    }
  }

  /** Returns undefined unless this process has the limit. `index` is the number of the process that has recorded it. */
  private recall(refusal: Refusal, index: number): Promise<void> | undefined {
    const { live, views, serves, servesShared } = this.options;
    const { farm } = live.published;
    const { nodeId, path } = refusal;
    if (path !== undefined) {
      const isShared = farm.profiles.some((profile) => mountable(profile, farm).some((each) => each.path === path));
      return servesShared && isShared ? views.shared.recallRefusal(path, refusal) : undefined;
    }
    if (nodeId === undefined)
      return index === this.options.index ? views.trees.recallRefusal(undefined, refusal) : undefined;
    const name = farm.nodes.find(({ id }) => id === nodeId)?.name;
    return name !== undefined && serves(name) ? views.trees.recallRefusal(name, refusal) : undefined;
  }

  private async save(): Promise<void> {
    const { records = '[]' } = this;
    const path = nfsFullLimits(this.options.live.directory, this.options.index);
    if (records === '[]') return rm(path, { force: true });
    await writeFile(`${path}.new`, records, { mode: 0o600 });
    await rename(`${path}.new`, path);
  }

  private logError(error: unknown): void {
    this.options.log('error', 'disk.unchecked', { error: errorMessage(error) });
  }
}
