// Caches room.txt until it or the farm changes, saves positions set in the web UI, and follows renames by hand.
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../base/errors.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { underConfigLock } from '../config/edit/edit-config.ts';
import type { Node } from '../config/farm.ts';
import { planName, readPlanText, withNewNames } from '../config/floor-plan.ts';
import { runInWorker } from '../host/workers/run-in-worker.ts';
import { followRenames, identitiesOf } from '../nodes/machines/renames.ts';
import type { FollowedFarm, Published } from '../overlays/live.ts';
import { type Plan, type RoomOf, readPlan, withPlaces } from './plan.ts';
import type { Place } from './schemas.ts';

export class PlanFile {
  private readonly live: FollowedFarm;
  private readonly path: string;
  private readonly writes = new SerialQueue();
  private readonly isNode = (name: string): boolean => this.live.published.byName.has(name);
  private readonly roomOf: RoomOf = (name) => this.live.published.byName.get(name)?.room.name;
  private last: { readonly stamp: string; readonly published: Published; readonly plan: Plan } | undefined;

  constructor(live: FollowedFarm) {
    this.live = live;
    this.path = join(live.directory, planName);
  }

  /** An unreadable file yields an empty plan with a warning. */
  read(): Plan {
    const { directory, published } = this.live;
    try {
      const stat = statSync(this.path, { throwIfNoEntry: false });
      const stamp = `${stat?.ino} ${stat?.size} ${stat?.ctimeMs}`;
      if (this.last?.stamp !== stamp || this.last.published !== published)
        this.last = { stamp, published, plan: readPlan(readPlanText(directory), this.roomOf) };
      return this.last.plan;
    } catch (error) {
      const remedy = (error instanceof FarmError ? error.hint : undefined) ?? `correct ${this.path}, or remove it`;
      const troubles = [{ check: 'plan', state: 'warn', says: errorMessage(error), remedy }] as const;
      return { places: new Map(), strayPlaces: new Map(), troubles };
    }
  }

  /** Throws `FarmError` `plan.taken`, `plan.unreadable` and `config.locked`. */
  place(moves: ReadonlyMap<string, Place>): Promise<void> {
    return this.edit((text) => withPlaces(text, moves, this.roomOf));
  }

  /**
   * Gives the seat of a name that farm.yaml has lost to the new name of its machine, unless that has a seat. `before` has
   * the nodes of the last farm.yaml. Commands rename the seats themselves, which leaves nothing to do here.
   */
  async followRenames(before: readonly Node[]): Promise<void> {
    if (before.every(({ name }) => this.isNode(name)) || this.read().strayPlaces.size === 0) return;
    const newName = followRenames(identitiesOf(before), identitiesOf(this.live.published.farm.nodes));
    await this.edit((text) => {
      const { places, strayPlaces } = readPlan(text, this.roomOf);
      const renames = [...strayPlaces.keys()].map((name) => [name, newName(name) ?? name] as const);
      return withNewNames(text, new Map(renames.filter(([, name]) => this.isNode(name) && !places.has(name))));
    });
  }

  /** Commands change the plan under the same lock. The write runs in a worker thread, since the sync can be slow. */
  private edit(change: (text: string) => string): Promise<void> {
    const { directory } = this.live;
    return this.writes.run(() =>
      underConfigLock(directory, async () => {
        const before = readPlanText(directory);
        const text = change(before);
        if (text !== before) await runInWorker('replaceFile', { path: this.path, text });
      }),
    );
  }
}
