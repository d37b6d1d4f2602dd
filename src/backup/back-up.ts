// Makes a backup of a farm while its nodes work. First come the files that nodes share, one by one; then everything else, as it is at one moment.
import { existsSync, lstatSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../base/clock.ts';
import { FarmError, WireError } from '../base/errors.ts';
import { amount, type Fields, fields, perhaps, readJson, text, texts, whole } from '../base/fields.ts';
import { makeOwnedDirectory } from '../base/owner.ts';
import { checkpointsPath } from '../cluster/server-messages/jobs.ts';
import { allSharedDirectory, backupDirectory, backupHolder, heldDirectory, sharedDirectory, stateDirectory } from '../farm/config/directory.ts';
import type { Farm } from '../farm/config/farm.ts';
import { takeLock } from '../farm/edit/config-lock.ts';
import { holdJournals, holdOtherState, holdPath } from '../farm/roots/held-moment.ts';
import { privateTrees } from '../farm/roots/private-directories.ts';
import { byServerOrHere } from '../farm/roots/server-lock.ts';
import type { OnProgress } from '../image/progress.ts';
import { type Frozen, freeze, thaw } from './frozen-paths.ts';
import { noteBackup } from './last-backup.ts';
import { filesOfTag, filesTag, momentTag, openOrMake, type Snapshot } from './repository.ts';
import { type Repository, restic, someUnread } from './restic.ts';
import { objectsBelow, readSeen, stayed, writeSeen } from './seen-files.ts';

export interface BackupTerms {
  readonly farm: Pick<Farm, 'directory' | 'name' | 'profiles'>;
  readonly repository: Repository;
  readonly clock: Clock;
  readonly onProgress: OnProgress;
  readonly signal?: AbortSignal;
}

export interface BackupReport {
  readonly id: string;
  /** Bytes that were new, and bytes of all files. */
  readonly addedBytes: number;
  readonly totalBytes: number;
  readonly files: number;
  /** Paths of shared files that somebody changed while they were read: the backup has them as they were before, after, or in between. */
  readonly changed: readonly string[];
  /** Paths that could not be read, with the reason. */
  readonly unread: readonly string[];
}

/** Directories of the farm that many nodes read or write at any time. No moment could be held that long. */
const sharedEntries: readonly string[] = ['images', 'shared', 'uploads'];

/** Returns true if the snapshot with shared files has this path, and not the one of the moment. */
export function isOfFiles(path: string): boolean {
  return sharedEntries.includes(path.split('/')[0] ?? '');
}

/** File with the objects of the shared paths, by which `farm restore` keeps their file handles valid. */
export const seenFile = 'shared-objects';

/** Makes a backup. Throws `FarmError` `backup.*`, or the signal's reason. Whatever an interrupted one has stored need not be stored again. */
export async function backUp(terms: BackupTerms): Promise<BackupReport> {
  const { farm, repository, signal } = terms;
  const own = backupDirectory(farm.directory);
  makeOwnedDirectory(own, 0o700);
  const lock = join(own, 'lock');
  const holder = takeLock(lock);
  if (holder !== undefined) throw new FarmError('backup.running', `${holder} is making a backup of this farm`, 'wait until it has ended');
  try {
    const earlier = await openOrMake(repository, farm.name, signal);
    const files = await backUpFiles(terms, earlier);
    const moment = await backUpMoment(terms, earlier, files?.id);
    noteBackup(farm.directory, { id: moment.id, time: terms.clock.now(), to: repository.location });
    const parts = files === undefined ? [moment] : [files, moment];
    const sum = (of: (part: BackupReport) => number): number => parts.reduce((total, part) => total + of(part), 0);
    return {
      id: moment.id,
      addedBytes: sum(({ addedBytes }) => addedBytes),
      totalBytes: sum(({ totalBytes }) => totalBytes),
      files: sum((part) => part.files),
      changed: parts.flatMap(({ changed }) => changed),
      unread: parts.flatMap(({ unread }) => unread),
    };
  } finally {
    rmSync(lock, { force: true });
  }
}

/** Stores images, shared paths and uploads. Notes which objects the shared paths had. */
async function backUpFiles(terms: BackupTerms, earlier: readonly Snapshot[]): Promise<BackupReport | undefined> {
  const { directory } = terms.farm;
  const entries = sharedEntries.filter((entry) => existsSync(join(directory, entry)));
  const seen = join(backupDirectory(directory), seenFile);
  rmSync(seen, { force: true });
  if (entries.length === 0) return undefined;
  terms.onProgress('look at shared files');
  const frozen = await freeze(terms.farm.profiles.flatMap(({ shared }) => shared.map(({ path }) => sharedDirectory(directory, path))));
  try {
    const top = allSharedDirectory(directory);
    const before = `${seen}.before`;
    writeSeen(before, objectsBelow(top, frozen));
    const excluded = [join(sharedDirectory(directory, checkpointsPath), '*'), join(directory, 'images', '*', '.build-*')];
    const report = await store(terms, { entries, excluded, tags: [filesTag], earlier, frozen, step: 'store images and shared files' });
    const changed: string[] = [];
    const note = (path: string): void => void changed.push(join('shared', Buffer.from(path, 'latin1').toString()));
    writeSeen(seen, stayed(readSeen(before), objectsBelow(top, frozen), note));
    rmSync(before);
    return { ...report, changed: [...new Set([...changed, ...report.changed])] };
  } finally {
    await thaw(frozen);
  }
}

/** Stores everything else as it is at one moment: farm.yaml, overlays, state, and what each node has written. */
async function backUpMoment(terms: BackupTerms, earlier: readonly Snapshot[], files: string | undefined): Promise<BackupReport> {
  const { directory } = terms.farm;
  const held = heldDirectory(directory);
  const entries = readdirSync(directory).filter((entry) => !sharedEntries.includes(entry) && entry !== '.lab' && !entry.startsWith('farm.yaml.lock'));
  const state = stateDirectory(directory);
  const own = backupDirectory(directory);
  const excluded = [
    ...['control.sock', 'page.sock', 'page-tokens', 'nfs-*.sock', 'nfs-*.done', 'private/*/journal', 'private/.wiped-*'].map((path) => join(state, path)),
    // The batch queue makes these anew when it starts.
    ...['batch/bin', 'batch/run', 'state/batch/lock', 'state/batch/troubles.json'].map((path) => join(directory, path)),
    ...['cache', 'lock', 'holder', 'last'].map((name) => join(own, name)),
  ];
  rmSync(held, { recursive: true, force: true });
  makeOwnedDirectory(held, 0o700); // a server of another user puts its journals there
  const holder = takeLock(backupHolder(directory));
  if (holder !== undefined) throw new FarmError('backup.running', `${holder} is making a backup of this farm`, 'wait until it has ended');
  try {
    const here = (): void => holdJournals(directory, privateTrees(directory));
    await byServerOrHere(directory, { path: holdPath, body: '', here, meanwhile: 'a backup begins' }, terms.clock);
    holdOtherState(directory);
    const tags = [momentTag, ...(files === undefined ? [] : [filesOfTag(files)])];
    return await store(terms, { entries, excluded, tags, earlier, step: 'store what nodes have written' });
  } finally {
    rmSync(backupHolder(directory), { force: true });
    rmSync(held, { recursive: true, force: true });
  }
}

interface Part {
  /** Names in the farm's directory. */
  readonly entries: readonly string[];
  /** Absolute patterns of paths that are left out; only `*` after the farm's directory is special. */
  readonly excluded: readonly string[];
  readonly tags: readonly string[];
  readonly earlier: readonly Snapshot[];
  readonly frozen?: readonly Frozen[];
  readonly step: string;
}

async function store(
  { farm, repository, onProgress, signal }: BackupTerms,
  { entries, excluded, tags, earlier, frozen = [], step }: Part,
): Promise<BackupReport> {
  const { directory, name } = farm;
  const parent = earlier.findLast((snapshot) => snapshot.tags.includes(tags[0] ?? ''));
  const escaped = (pattern: string): string => directory.replace(/[\\*?[]/g, '\\$&') + pattern.slice(directory.length);
  const args = [
    ...['backup', '--json', '--host', name],
    ...(parent === undefined ? [] : ['--parent', parent.id]),
    ...tags.flatMap((tag) => ['--tag', tag]),
    ...excluded.flatMap((pattern) => ['--exclude', escaped(pattern)]),
    ...['--', ...entries],
  ];
  let summary: Fields | undefined;
  const told = (message: Fields): void => {
    if (message.get('message_type') === 'summary') summary = message;
    else onProgress(step, perhaps(message, 'current_files', (from, field) => texts(from, field, 1000))?.[0], perhaps(message, 'percent_done', amount));
  };
  onProgress(step);
  const { complaints } = await restic(repository, args, { cwd: directory, frozen, signal, told }, { status: someUnread });
  if (summary === undefined) throw new FarmError('backup.failed', 'restic has not said what it stored', 'is it another program of this name? restic version');
  const faults = complaints.flatMap((line) => faultIn(line, directory));
  const isThere = ({ path }: Fault): boolean => lstatSync(join(directory, path), { throwIfNoEntry: false }) !== undefined;
  return {
    id: text(summary, 'snapshot_id'),
    addedBytes: whole(summary, 'data_added'),
    totalBytes: whole(summary, 'total_bytes_processed'),
    files: whole(summary, 'total_files_processed'),
    changed: faults.filter((fault) => !isThere(fault) && fault.path.startsWith('shared/')).map(({ path }) => path),
    unread: faults.filter(isThere).map(({ path, why }) => `${path}: ${why}`),
  };
}

interface Fault {
  /** Path from the farm's directory. */
  readonly path: string;
  readonly why: string;
}

/** Reads restic's complaint about a file that it could not read; returns nothing for other lines. */
function faultIn(line: string, directory: string): readonly Fault[] {
  try {
    return readJson(line, (value) => {
      const from = fields(value, 'a complaint');
      const item = text(from, 'item', Number.POSITIVE_INFINITY);
      const path = item.startsWith(`${directory}/`) ? item.slice(directory.length + 1) : item;
      return [{ path, why: JSON.stringify(from.get('error')) }];
    });
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return [];
  }
}
