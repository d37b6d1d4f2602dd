// Keeps a record of each import in state/accounts/imports, as NUMBER.STATE.json. A record is `pending` while farm.yaml
// is written, so after a crash that file tells whether the import took place.
import { renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import * as z from 'zod';
import { listDirectory } from '../../../base/files/list-directory.ts';
import { syncDirectory } from '../../../base/journal/journal.ts';
import { historyPath, readRecord, writeRecord } from '../../../config/edit/history/records.ts';
import type { UserChange } from '../../../config/edit/users-text.ts';
import type { Farm } from '../../../config/farm.ts';
import { rosterSchema } from './rosters.ts';
import { userValues } from './user-values.ts';

/** Values by their keys in farm.yaml; null for a missing key. */
const valuesSchema = z.record(z.string(), z.union([z.string(), z.boolean(), z.array(z.string()).readonly(), z.null()]));

/**
 * An entry with a `name` applies only to a user who still has that login. One without `after` is undone whatever the
 * values are by then.
 */
const recordSchema = z.object({
  version: z.literal(1),
  time: z.string(),
  source: z.string(),
  isNewYear: z.boolean(),
  /** False if the import changed no class and no pupil, as with a list of staff. */
  concernsPupils: z.boolean(),
  changed: z.array(
    z.object({ uid: z.int(), name: z.string().optional(), before: valuesSchema, after: valuesSchema.optional() }),
  ),
  added: z.array(z.object({ uid: z.int(), name: z.string().optional() })),
  /** `before` is null for a new class. */
  gids: z.array(z.object({ group: z.string(), before: z.int().nullable(), after: z.int() })),
  /** The rosters that the import changed, as they were. */
  rosters: z.array(rosterSchema),
});
export type ImportRecord = z.output<typeof recordSchema>;

export interface LoggedImport {
  readonly number: number;
  readonly state: string;
  readonly path: string;
}

export function isSameValue(one: UserChange[string] | null, other: UserChange[string] | null): boolean {
  return JSON.stringify(one ?? null) === JSON.stringify(other ?? null);
}

/** Its methods throw `users.history`. Those that write need the lock of farm.yaml. */
export class ImportLog {
  private readonly farm: Farm;

  constructor(farm: Farm) {
    this.farm = farm;
  }

  /** Returns the imports that took place, latest first. */
  list(): readonly LoggedImport[] {
    return this.files().filter((entry) => entry.state !== 'pending' || this.tookPlace(entry));
  }

  read({ path }: LoggedImport): ImportRecord {
    const record = readRecord(path, recordSchema);
    if (record === undefined) throw new Error(`${path} has vanished`);
    return record;
  }

  /** Returns the latest import if farm.yaml has nothing of it, and removing users cannot be the reason. */
  overwritten(): ImportRecord | undefined {
    const latest = this.list().find(({ state }) => state !== 'undone');
    if (latest === undefined || this.tookPlace(latest)) return undefined;
    const record = this.read(latest);
    const present = new Set(this.farm.users.map(({ uid }) => uid));
    return record.gids.length > 0 || record.changed.some(({ uid }) => present.has(uid)) ? record : undefined;
  }

  /** Records an import, which `write` carries out. */
  add(record: ImportRecord, write: () => void): void {
    this.settle();
    const number = (this.files()[0]?.number ?? 0) + 1;
    const entry = { number, state: 'pending', path: this.pathOf(number, 'pending') };
    writeRecord(entry.path, record);
    write();
    this.markDone(entry);
  }

  markUndone(entry: LoggedImport): void {
    writeRecord(this.pathOf(entry.number, 'undone'), this.read(entry));
    rmSync(entry.path);
    syncDirectory(dirname(entry.path));
  }

  /** Removes everything about these users from all records. */
  forget(uids: ReadonlySet<number>): void {
    this.settle();
    for (const entry of this.files()) {
      const record = this.read(entry);
      const changed = record.changed.filter(({ uid }) => !uids.has(uid));
      const added = record.added.filter(({ uid }) => !uids.has(uid));
      if (changed.length + added.length < record.changed.length + record.added.length)
        writeRecord(entry.path, { ...record, changed, added });
    }
  }

  /** Decides on the records that a crash has left, before a change of farm.yaml blurs the evidence. */
  settle(): void {
    for (const entry of this.files().filter(({ state }) => state === 'pending')) {
      if (this.tookPlace(entry)) this.markDone(entry);
      else rmSync(entry.path);
    }
  }

  private markDone({ number, path }: LoggedImport): void {
    renameSync(path, this.pathOf(number, 'done'));
    syncDirectory(dirname(path));
  }

  private tookPlace(entry: LoggedImport): boolean {
    const { added, changed, gids } = this.read(entry);
    const users = new Map(this.farm.users.map((user) => [user.uid, userValues(user)]));
    const isApplied = ({ uid, after = {} }: ImportRecord['changed'][number]): boolean =>
      users.has(uid) && Object.entries(after).every(([key, value]) => isSameValue(users.get(uid)?.[key], value));
    return (
      added.some(({ uid }) => users.has(uid)) ||
      changed.some(isApplied) ||
      gids.some(({ group, after }) => this.farm.classes.some((each) => each.group === group && each.gid === after))
    );
  }

  private files(): readonly LoggedImport[] {
    const entries = listDirectory(historyPath(this.farm.directory, 'imports')).flatMap((name) => {
      const [, digits, state] = /^(\d+)\.(pending|done|undone)\.json$/.exec(name) ?? [];
      return state === undefined ? [] : [{ number: Number(digits), state, path: this.pathOf(Number(digits), state) }];
    });
    return entries.sort((one, other) => other.number - one.number);
  }

  private pathOf(number: number, state: string): string {
    return historyPath(this.farm.directory, 'imports', `${number}.${state}.json`);
  }
}
