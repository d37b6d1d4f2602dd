// A standby's files, in `.standby` of its farm directory: a restic repository, and two restored copies. One is complete
// while the other is being updated. Without farm.yaml at the top, nothing serves the directory.

import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod/mini';
import { type Cidr, parseCidr } from '../../base/addresses.ts';
import { refuseMounts, removeTree } from '../../base/files/remove-tree.ts';
import { syncDirectory } from '../../base/journal/journal.ts';
import { anyList, integer, objectParser, optional, text } from '../../base/json/schemas.ts';
import { configFile, standbyStore } from '../../config/directory.ts';
import { underLock } from '../../config/edit/config-lock.ts';
import type { Repository } from '../backup/restic.ts';
import { removeCopy } from '../backup/update-copy.ts';
import { RecordFile } from './records.ts';

const slots = ['a', 'b'] as const;

/** The complete copy. */
const readCopy = objectParser(() => ({
  slot: z.enum(slots),
  /** When its sync began, by this machine's clock. */
  time: integer,
  /** The term of the server that sent it. */
  term: integer,
  /** The number of syncs that the sending server has made, if it is known. */
  syncs: optional(integer),
  /** This machine's own term, once a take-over has begun. */
  takenAs: optional(integer),
}));
export type Copy = ReturnType<typeof readCopy>;

export function repositoryPath(farm: string): string {
  return join(standbyStore(farm), 'repository');
}

export class StandbyStore {
  readonly farm: string;
  readonly path: string;
  readonly passwordFile: string;
  readonly repository: Repository;
  readonly copy: RecordFile<Copy>;
  /** The server's addresses, which a standby must not have. */
  readonly addresses: RecordFile<{ readonly addresses: readonly string[] }>;
  /** Where a former server's files are while they are being moved. */
  private readonly moving: string;

  constructor(farm: string) {
    this.farm = farm;
    this.path = standbyStore(farm);
    this.passwordFile = join(this.path, 'password');
    this.moving = join(this.path, 'moving');
    const location = `local:${repositoryPath(farm)}`;
    this.repository = { location, passwordFile: this.passwordFile, cache: join(this.path, 'cache') };
    this.copy = new RecordFile(join(this.path, 'copy'), readCopy);
    this.addresses = new RecordFile(
      join(this.path, 'addresses'),
      objectParser(() => ({ addresses: anyList(text) })),
    );
  }

  get hasFarm(): boolean {
    return existsSync(join(this.farm, configFile));
  }

  get isRetiring(): boolean {
    return existsSync(this.moving);
  }

  password(): string | undefined {
    return readPassword(this.passwordFile);
  }

  serverAddresses(): readonly Cidr[] {
    return (this.addresses.read()?.addresses ?? []).flatMap((text) => parseCidr(text) ?? []);
  }

  slotPath(slot: Copy['slot']): string {
    return join(this.path, slot);
  }

  /** Orders the end of a sync and the beginning of a take-over. */
  exclusively<Result>(change: () => Result): Promise<Result> {
    return underLock(join(this.path, 'lock'), change, 'changing the standby');
  }

  /** The names in the farm directory that belong to a farm. */
  farmEntries(): readonly string[] {
    return entriesOf(this.farm);
  }

  /** Moves a copy to the top, farm.yaml last. Resumes an interrupted call. */
  promote(slot: Copy['slot']): void {
    const from = this.slotPath(slot);
    for (const name of entriesOf(from).filter((each) => each !== configFile)) {
      const to = join(this.farm, name);
      // A file that somebody has left here must not stop a take-over, nor be lost.
      if (existsSync(to)) renameSync(to, join(mkdtempSync(join(this.path, 'former-')), name));
      renameSync(join(from, name), to);
    }
    syncDirectory(this.farm);
    renameSync(join(from, configFile), join(this.farm, configFile));
    syncDirectory(this.farm);
  }

  /** Moves a former server's files out of the way, farm.yaml first, and returns where they are. Also resumes. */
  retire(now: number): string {
    mkdirSync(this.moving, { recursive: true, mode: 0o700 });
    this.copy.remove();
    const names = [...this.farmEntries()].sort(
      (one, other) => Number(other === configFile) - Number(one === configFile),
    );
    for (const name of names) renameSync(join(this.farm, name), join(this.moving, name));
    const kept = this.formerPath(now);
    renameSync(this.moving, kept);
    syncDirectory(this.farm);
    syncDirectory(this.path);
    return kept;
  }

  /** Moves the complete copy out of the way of later syncs, and returns where it is. Also resumes. */
  setAside({ slot, time }: Copy): string {
    const kept = `${this.formerPath(time)}-copy`;
    if (existsSync(this.slotPath(slot))) renameSync(this.slotPath(slot), kept);
    syncDirectory(this.path);
    this.copy.remove();
    return kept;
  }

  private formerPath(time: number): string {
    return join(this.path, `former-${new Date(time).toISOString().slice(0, 19).replaceAll(':', '')}`);
  }

  /** Frees the space that a machine needed as a standby. Former servers' files stay. */
  removeCopies(): void {
    const repository = repositoryPath(this.farm);
    const cache = join(this.path, 'cache');
    for (const path of [repository, cache, ...slots.map((slot) => this.slotPath(slot))]) refuseMounts(path);
    this.copy.remove();
    for (const slot of slots) removeCopy(this.slotPath(slot));
    // A later sync would trust the index of a half-deleted repository.
    const trash = `${repository}.deleting`;
    // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
    removeTree(trash);
    if (existsSync(repository)) {
      renameSync(repository, trash);
      syncDirectory(this.path);
    }
    // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
    for (const path of [trash, cache]) removeTree(path);
  }
}

function entriesOf(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => name !== standbyStore('') && name !== 'lost+found');
}

export function readPassword(path: string): string | undefined {
  return existsSync(path) ? readFileSync(path, 'utf8').trim() : undefined;
}
