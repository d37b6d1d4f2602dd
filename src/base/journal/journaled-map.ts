// Keeps the latest record for each key, in memory and in a journal.
import { Journal } from './journal.ts';
import type { DamageHandler } from './lines.ts';

const compactBytes = 1 << 20;

export class JournaledMap<Value> {
  private readonly records = new Map<string, Value>();
  private readonly keyOf: (record: Value) => string;
  private readonly journal: Journal<unknown>;
  /** The file lacks a change, since the disk has refused it. */
  private isBehind = false;

  /** `read` checks a line. Throws as `Journal.open` does. */
  constructor(path: string, read: (line: unknown) => Value, keyOf: (record: Value) => string, damaged?: DamageHandler) {
    this.keyOf = keyOf;
    this.journal = Journal.open<unknown>(path, (line) => this.remember(read(line)), damaged);
  }

  get(key: string): Value | undefined {
    return this.records.get(key);
  }

  values(): Iterable<Value> {
    return this.records.values();
  }

  /** Changes the records at once, even on a full disk. Resolves when this and all earlier changes are on disk. */
  async set(records: readonly Value[]): Promise<void> {
    const { journal } = this;
    for (const record of records) this.remember(record);
    const needsRewrite = this.isBehind || journal.isLost || journal.size > compactBytes;
    this.isBehind = true;
    if (needsRewrite) journal.compact(this.records.values());
    else if (records.length > 0) journal.appendAll(records);
    this.isBehind = false;
    await journal.stable();
  }

  close(): Promise<void> {
    return this.set([]).finally(() => this.journal.close());
  }

  private remember(record: Value): void {
    this.records.set(this.keyOf(record), record);
  }
}
