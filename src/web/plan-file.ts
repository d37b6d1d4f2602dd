// Caches room.txt until it or the farm changes, and saves positions set in the web UI.
import { isUtf8 } from 'node:buffer';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../base/errors.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { runInWorker } from '../host/workers/run-in-worker.ts';
import type { FollowedFarm, Published } from '../overlays/live.ts';
import { type Plan, planName, readPlan, withPlaces } from './plan.ts';
import type { Place } from './schemas.ts';

const maxBytes = 1024 * 1024;

export class PlanFile {
  private readonly live: FollowedFarm;
  private readonly path: string;
  private readonly writes = new SerialQueue();
  private last: { readonly stamp: string; readonly published: Published; readonly plan: Plan } | undefined;

  constructor(live: FollowedFarm) {
    this.live = live;
    this.path = join(live.directory, planName);
  }

  /** An unreadable file yields an empty plan with a warning. */
  read(): Plan {
    const { published } = this.live;
    try {
      const stat = statSync(this.path, { throwIfNoEntry: false });
      const stamp = `${stat?.ino} ${stat?.size} ${stat?.ctimeMs}`;
      if (this.last?.stamp !== stamp || this.last.published !== published) {
        this.last = { stamp, published, plan: readPlan(this.text(), (name) => published.byName.has(name)) };
      }
      return this.last.plan;
    } catch (error) {
      return {
        places: new Map(),
        troubles: [
          { check: 'plan', state: 'warn', says: errorMessage(error), remedy: `correct ${this.path}, or remove it` },
        ],
      };
    }
  }

  /**
   * Writes are serialized and run in a worker thread, since the sync can be slow. Throws `FarmError` `plan.taken`,
   * `plan.unreadable`.
   */
  place(moves: ReadonlyMap<string, Place>): Promise<void> {
    return this.writes.run(() =>
      runInWorker('replaceFile', {
        path: this.path,
        text: withPlaces(this.text(), moves, (name) => this.live.published.byName.has(name)),
      }),
    );
  }

  private text(): string {
    const stat = statSync(this.path, { throwIfNoEntry: false });
    if (stat === undefined) return '';
    if (!stat.isFile() || stat.size > maxBytes)
      throw new FarmError(
        'plan.unreadable',
        `${planName} is not a file of at most ${maxBytes} bytes`,
        `remove ${this.path}`,
      );
    // Editors save as UTF-16, UTF-8 or Windows-1252.
    const bytes = readFileSync(this.path);
    if (bytes[0] === 0xff && bytes[1] === 0xfe) return bytes.toString('utf16le');
    return isUtf8(bytes) ? bytes.toString() : new TextDecoder('windows-1252').decode(bytes);
  }
}
