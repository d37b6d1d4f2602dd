// Caches room.txt until it or the farm changes, and saves positions set in the web UI.
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../base/errors.ts';
import { byteLines, isUtf8Line, unicodeText } from '../base/files/encodings.ts';
import { printable } from '../base/printable.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { shellWord } from '../base/shell.ts';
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
      const hint = error instanceof FarmError ? error.hint : undefined;
      return {
        places: new Map(),
        troubles: [
          {
            check: 'plan',
            state: 'warn',
            says: errorMessage(error),
            remedy: hint ?? `correct ${this.path}, or remove it`,
          },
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
    const bytes = readFileSync(this.path);
    const text = unicodeText(bytes);
    if (text !== undefined) return text;
    const lines = byteLines(bytes);
    const index = lines.findIndex((line) => !isUtf8Line(line));
    const shown = printable(lines[index] ?? '')
      .replace(/\P{ASCII}/gu, '?')
      .slice(0, 100);
    const [path, copy] = [this.path, `${this.path}.new`].map(shellWord);
    throw new FarmError(
      'plan.unreadable',
      `${planName} is not Unicode, so its encoding is ambiguous; line ${index + 1} is: ${shown}`,
      `save it as UTF-8, or convert it from its encoding: iconv -f windows-1252 -t utf-8 ${path} > ${copy} && mv ${copy} ${path}`,
    );
  }
}
