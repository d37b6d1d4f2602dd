// Backs up a running farm: first the shared files, one by one, then a point-in-time copy of everything else.
import { type BigIntStats, existsSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { makeOwnedDirectory } from '../../base/files/owner.ts';
import { isWithin } from '../../base/files/paths.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import type { JsonObject } from '../../base/json/read.ts';
import { anyText, integer, listOf, nonNegative, objectParser, optional, text } from '../../base/json/schemas.ts';
import { printable } from '../../base/printable.ts';
import { checkpointsPath } from '../../cluster/messages/server/jobs.ts';
import {
  allSharedDirectory,
  backupDirectory,
  backupHolder,
  heldDirectory,
  lentNodeDirectory,
  nodeLogsDirectory,
  outdatedDirectory,
  sharedDirectory,
  standbyStore,
  standbySyncLock,
  stateDirectory,
  swapDirectory,
} from '../../config/directory.ts';
import type { Link } from '../../config/disks/links.ts';
import { disksFile, writeRecords } from '../../config/disks/records.ts';
import { lockHolder, takeLock } from '../../config/edit/config-lock.ts';
import type { Farm } from '../../config/farm.ts';
import type { OnProgress } from '../../image/progress.ts';
import { holdJournals, holdOtherState, holdPath } from '../../roots/backup-hold.ts';
import { privateTrees } from '../../roots/private-directories.ts';
import { runOnServerOrLocally } from '../../roots/server-lock.ts';
import { archiveName } from './archive/format.ts';
import { Packer } from './archive/pack.ts';
import { ArchiveSelection, isTooLong } from './archive/selection.ts';
import { type DiskSurvey, isSameDirectory, surveyDisks } from './disks.ts';
import { compareInventories, objectsBelow, readInventory, writeInventory } from './file-inventory.ts';
import { type Frozen, freeze, thaw } from './frozen-paths.ts';
import { isNewPlace, recordBackup } from './last-backup.ts';
import { leftOutFile } from './left-out.ts';
import { copyTargets, linksToStore, removeCopiedTargets, targetsBelow, unreachedParts } from './linked-parts.ts';
import { parseReadError, type ReadError } from './read-errors.ts';
import {
  archiveOfTag,
  archiveTag,
  filesOfTag,
  filesTag,
  incompleteTag,
  linkedTag,
  openOrInitRepository,
  type Snapshot,
  snapshots,
  stateSnapshotTag,
} from './repository.ts';
import { incompleteExitStatus, type Repository, type ResticOptions, restic } from './restic.ts';
import { syncAsyncPaths } from './sync-paths.ts';

export interface BackupOptions {
  readonly farm: Pick<Farm, 'directory' | 'name' | 'profiles' | 'backup' | 'nfs'>;
  readonly repository: Repository;
  /** Allows creating a new repository where an earlier one has disappeared. */
  readonly init: boolean;
  /** Stops expecting the disks recorded by earlier backups. */
  readonly forgetDisks: boolean;
  /** A standby's copy does not count as a backup. */
  readonly isForStandby?: boolean;
  readonly clock: Clock;
  readonly onProgress: OnProgress;
  readonly signal?: AbortSignal;
}

interface Stored {
  readonly id: string;
  /** Bytes newly stored, and the total size of all files. */
  readonly addedBytes: number;
  readonly totalBytes: number;
  readonly files: number;
  /** Shared files modified while being read; their copies may be inconsistent. */
  readonly changed: readonly string[];
  /** Paths that could not be read, with the reason. */
  readonly unread: readonly string[];
}

export interface BackupReport extends Stored, Pick<DiskSurvey, 'unmounted' | 'empty'> {
  /** Symlinks that point outside the farm and whose targets are not backed up. */
  readonly keptLinks: readonly Link[];
}

/** Directories in constant use by many nodes, too large for a point-in-time copy. */
export const sharedEntries: readonly string[] = ['images', 'shared', 'uploads'];

/** Returns true if the path belongs to the files snapshot rather than the state snapshot. */
export function isInFilesSnapshot(path: string): boolean {
  return sharedEntries.includes(path.split('/')[0] ?? '');
}

/** Inventory of the shared paths, which `farm restore` uses to keep their file handles valid. */
export const seenFile = 'shared-objects';

const syncPollMs = 500;

/** Creates a backup, reusing data stored by interrupted runs. Throws `FarmError` `backup.*`, or the abort reason. */
export async function backUp(options: BackupOptions): Promise<BackupReport> {
  const { farm, repository, signal } = options;
  const own = backupDirectory(farm.directory);
  makeOwnedDirectory(own, 0o700);
  // Syncs are so frequent that a nightly backup would often meet one.
  while (options.isForStandby !== true && lockHolder(standbySyncLock(farm.directory)) !== undefined) {
    options.onProgress("wait for the standby's sync");
    await delay(syncPollMs);
    signal?.throwIfAborted();
  }
  using _lock = lockForBackup(join(own, 'lock'));
  try {
    const mayCreate = options.init || isNewPlace(farm.directory, repository.location);
    const earlier = await openOrInitRepository(repository, farm.name, mayCreate, signal);
    const links = linksToStore(farm, repository);
    const followed = links.filter(({ kind }) => kind === 'followed');
    const disks = surveyDisks(farm, links, options.forgetDisks);
    writeRecords(farm.directory, disks.records);
    const { unmounted, empty, mounted } = disks;
    const sources = { earlier, links: followed, mounted };
    const broken = unreachedParts(links);
    const unsynced = await syncAsyncPaths(farm);
    const { files, archive } = await backUpFiles(options, sources);
    const shared = [files, archive].filter((part) => part !== undefined);
    rmSync(leftOutFile(farm.directory), { force: true });
    const uncopied = await copyTargets(farm.directory, links);
    const lacksFiles =
      [...unmounted, ...broken, ...unsynced, ...uncopied, ...shared.flatMap(({ unread }) => unread)].length > 0;
    const tags = [
      stateSnapshotTag,
      ...(files === undefined ? [] : [filesOfTag(files.id)]),
      ...(archive === undefined ? [] : [archiveOfTag(archive.id)]),
      ...(links.some(({ kind }) => kind === 'copied') ? [linkedTag] : []),
      ...(lacksFiles ? [incompleteTag] : []),
    ];
    const moment = await backUpState(options, sources, tags);
    const id = moment.unread.length > 0 && !lacksFiles ? await tagIncomplete(options, moment.id, earlier) : moment.id;
    const parts = [...shared, moment];
    const unread = [...broken, ...unsynced, ...uncopied, ...parts.flatMap((part) => part.unread)];
    if (options.isForStandby !== true)
      recordBackup(
        farm.directory,
        { id, time: options.clock.now(), to: repository.location },
        unread.length + unmounted.length === 0,
      );
    const sum = (of: (part: Stored) => number): number => parts.reduce((total, part) => total + of(part), 0);
    return {
      id,
      unmounted,
      empty,
      addedBytes: sum(({ addedBytes }) => addedBytes),
      totalBytes: sum(({ totalBytes }) => totalBytes),
      files: sum((part) => part.files),
      changed: [...new Set(parts.flatMap(({ changed }) => changed))],
      unread,
      keptLinks: links.filter(({ kind, isPart }) => kind === 'kept' && !isPart),
    };
  } finally {
    removeCopiedTargets(farm.directory);
  }
}

function lockForBackup(path: string): Disposable {
  const lock = takeLock(path);
  if (lock.holder === undefined) return lock;
  throw new FarmError('backup.running', `${lock.holder.name} is making a backup of this farm`, lock.holder.hint);
}

/** Marks the snapshot that was just made as incomplete, and returns the new id that restic gives it. */
async function tagIncomplete(
  { repository, farm }: BackupOptions,
  id: string,
  earlier: readonly Snapshot[],
): Promise<string> {
  await restic(repository, ['tag', '--add', incompleteTag, id]);
  const added = (await snapshots(repository, farm.name)).filter(
    (snapshot) => !earlier.some((old) => old.id === snapshot.id),
  );
  const tagged = added.findLast(({ tags }) => tags.includes(incompleteTag));
  if (tagged === undefined)
    throw new FarmError(
      'backup.failed',
      `backup ${id} is incomplete, but restic did not mark it as incomplete`,
      'run farm backup again',
    );
  return tagged.id.slice(0, id.length);
}

type Sources = Pick<Part, 'earlier' | 'links' | 'mounted'>;

/** Backs up images, shared paths and uploads, and records an inventory of the shared paths. */
async function backUpFiles(
  options: BackupOptions,
  sources: Sources,
): Promise<{ readonly files?: Stored; readonly archive?: Stored | undefined }> {
  const { directory } = options.farm;
  const entries = sharedEntries.filter((entry) => existsSync(join(directory, entry)));
  const seen = join(backupDirectory(directory), seenFile);
  rmSync(seen, { force: true });
  if (entries.length === 0) return {};
  options.onProgress('look at shared files');
  const frozen = await freeze(options.farm);
  try {
    const top = allSharedDirectory(directory);
    const before = `${seen}.before`;
    const linked = sources.links
      .filter(({ path }) => isWithin(path, 'shared'))
      .map(({ path, target }) => ({ directory: join(directory, path), view: target }));
    const views = [...linked, ...frozen];
    const selection = new ArchiveSelection(options.farm.backup.maxSparseBytes);
    const admit = (path: string, stat: BigIntStats, place: Buffer): boolean => {
      selection.consider(path, stat, place);
      return !isTooLong(path);
    };
    writeInventory(before, objectsBelow(top, views, admit));
    // restic stores a file that is renamed later under its new name, so the archive comes first.
    const archive = selection.paths.size === 0 ? undefined : await storeArchive(options, views, selection.paths);
    const excludeFile = `${seen}.excluded`;
    writeFileSync(excludeFile, selection.excludeFile(top), { mode: 0o600 });
    const excluded = [
      join(sharedDirectory(directory, checkpointsPath), '*'),
      join(directory, 'images', '*', '.build-*'),
    ];
    const report = await store(options, {
      ...sources,
      entries,
      excluded,
      excludeFile,
      tags: [filesTag],
      frozen,
      step: 'store images and shared files',
    });
    const changed = [...report.changed];
    const note = (path: string): void => void changed.push(join('shared', Buffer.from(path, 'latin1').toString()));
    const after = objectsBelow(top, views, (path) => !isTooLong(path));
    writeInventory(seen, compareInventories(readInventory(before), after, note));
    for (const file of [before, excludeFile]) rmSync(file);
    return { files: { ...report, changed }, archive };
  } finally {
    await thaw(frozen);
  }
}

/** Streams the files that restic cannot take into a snapshot of their own, so that they need no space on the server. */
async function storeArchive(
  options: BackupOptions,
  views: readonly Frozen[],
  paths: Iterable<string>,
): Promise<Stored> {
  const { directory, name, backup } = options.farm;
  const packer = new Packer({ top: allSharedDirectory(directory), views, paths, maxZeroBytes: backup.maxSparseBytes });
  const args = ['--host', name, '--tag', archiveTag, '--stdin', '--stdin-filename', archiveName];
  const stored = await runBackup(options, args, 'store sparse files and long paths', { input: () => packer.pack() });
  return { ...stored, files: packer.files, changed: [...packer.changed], unread: [...stored.unread, ...packer.unread] };
}

/** Stores a point-in-time copy of farm.yaml, overlays, state and private trees. */
async function backUpState(options: BackupOptions, sources: Sources, tags: readonly string[]): Promise<Stored> {
  const { directory } = options.farm;
  const held = heldDirectory(directory);
  const entries = readdirSync(directory).filter(
    (entry) => ![...sharedEntries, '.lab', standbyStore('')].includes(entry) && !entry.startsWith('farm.yaml.lock'),
  );
  const state = stateDirectory(directory);
  const own = backupDirectory(directory);
  const excluded = [
    ...[
      'control.sock',
      'page.sock',
      'page-tokens',
      'conflicts*',
      'nfs-*.sock',
      'nfs-*.done',
      'nfs-*.full*',
      'private/*/journal',
      'private/.wiped-*',
    ].map((path) => join(state, path)),
    join(state, 'private', '.farm-restore-*'),
    // The batch queue recreates these at startup.
    ...['batch/bin', 'batch/run', 'state/batch/lock', 'state/batch/troubles.json'].map((path) => join(directory, path)),
    ...['cache', 'lock', 'holder', 'last', 'incomplete', 'places', disksFile].map((name) => join(own, name)),
    standbySyncLock(directory),
    outdatedDirectory(directory),
    swapDirectory(directory),
    lentNodeDirectory(directory),
    nodeLogsDirectory(directory),
  ];
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(held);
  makeOwnedDirectory(held, 0o700); // the server stores journals here, and may run as another user
  const hold = lockForBackup(backupHolder(directory));
  try {
    const here = (): void => holdJournals(directory, privateTrees(directory));
    await runOnServerOrLocally(
      directory,
      { path: holdPath, body: '{}', runLocally: here, busyMessage: 'a backup begins' },
      options.clock,
    );
    holdOtherState(directory);
    return await store(options, { ...sources, entries, excluded, tags, step: 'store what nodes have written' });
  } finally {
    hold[Symbol.dispose]();
    // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
    removeTree(held);
  }
}

interface Part {
  /** Names in the farm's directory. */
  readonly entries: readonly string[];
  /** Symlinks at or below `entries` that are stored as their target directories. */
  readonly links: readonly Link[];
  /** Mount points, relative to the farm directory. */
  readonly mounted: readonly string[];
  /** Absolute exclude patterns. The only wildcard is `*`, and only below the farm directory. */
  readonly excluded: readonly string[];
  readonly excludeFile?: string;
  readonly tags: readonly string[];
  readonly earlier: readonly Snapshot[];
  readonly frozen?: readonly Frozen[];
  readonly step: string;
}

/** The messages of `restic backup --json`. */
const readProgress = objectParser(() => ({
  current_files: optional(listOf(1000, anyText)),
  percent_done: optional(nonNegative),
}));
const readSummary = objectParser(() => ({
  snapshot_id: text,
  data_added: integer,
  total_bytes_processed: integer,
  total_files_processed: integer,
}));

async function store(
  options: BackupOptions,
  { entries, links, mounted, excluded, excludeFile, tags, earlier, frozen = [], step }: Part,
): Promise<Stored> {
  const { farm, repository } = options;
  const { directory, name } = farm;
  const parent = earlier.findLast((snapshot) => snapshot.tags.includes(tags[0] ?? ''));
  const escaped = (pattern: string): string => directory.replace(/[\\*?[]/g, '\\$&') + pattern.slice(directory.length);
  const followed = links.filter(({ path }) => entries.some((entry) => isWithin(path, entry)));
  const ownPaths = [...followed.map(({ path }) => path), ...mounted].flatMap((path) =>
    repositoryBelow(directory, path, repository),
  );
  const patterns = [...excluded, ...ownPaths.map((path) => join(directory, path.replace(/[\\*?[]/g, '\\$&')))];
  // Some versions of restic store a target even if a pattern excludes it.
  const isExcluded = (path: string): boolean =>
    ownPaths.includes(path) || excluded.some((pattern) => matches(path, relative(directory, pattern)));
  const args = [
    '--host',
    name,
    ...(parent === undefined ? [] : ['--parent', parent.id]),
    ...tags.flatMap((tag) => ['--tag', tag]),
    ...patterns.flatMap((pattern) => ['--exclude', escaped(pattern)]),
    ...(excludeFile === undefined ? [] : ['--exclude-file', excludeFile]),
    '--',
    ...entries,
    ...followed.flatMap((link) => targetsBelow(link, isExcluded)),
  ];
  return await runBackup(options, args, step, { frozen });
}

/** Makes one snapshot. */
async function runBackup(
  { farm: { directory }, repository, onProgress, signal }: BackupOptions,
  args: readonly string[],
  step: string,
  source: Pick<ResticOptions, 'frozen' | 'input'>,
): Promise<Stored> {
  let lastSummary: JsonObject | undefined;
  const onMessage = (message: JsonObject): void => {
    if (message['message_type'] === 'summary') lastSummary = message;
    else {
      const progress = readProgress(message);
      onProgress(step, progress.current_files?.map(printable)[0], progress.percent_done);
    }
  };
  onProgress(step);
  const beganMs = Date.now();
  const { status, stderrLines: errors } = await restic(
    repository,
    ['backup', '--json', ...args],
    { ...source, cwd: directory, signal, onMessage },
    { status: incompleteExitStatus },
  );
  if (lastSummary === undefined)
    throw new FarmError(
      'backup.failed',
      'restic printed no backup summary',
      'check that the installed program is really restic: restic version',
    );
  const summary = readSummary(lastSummary);
  const readErrors = errors.flatMap((line) => parseReadError(line, directory, beganMs));
  const ofKind = (wanted: ReadError['kind']) => readErrors.filter(({ kind }) => kind === wanted);
  const unnamed =
    status === incompleteExitStatus && readErrors.length === 0
      ? [`restic did not say which files it could not read: ${errors.slice(-3).join('; ')}`]
      : [];
  return {
    id: summary.snapshot_id,
    addedBytes: summary.data_added,
    totalBytes: summary.total_bytes_processed,
    files: summary.total_files_processed,
    changed: ofKind('changed')
      .map(({ path }) => path)
      .filter((path) => path.startsWith('shared/')),
    unread: [...ofKind('unread').map(({ path, why }) => `${path}: ${why}`), ...unnamed],
  };
}

/** Matches a path against a pattern in which `*` matches within one component. */
function matches(path: string, pattern: string): boolean {
  const source = pattern.replace(/[^\w*/]/g, '\\$&').replaceAll('*', '[^/]*');
  return new RegExp(`^${source}$`).test(path);
}

/**
 * Returns the repository's farm-relative path if it is under this symlink or mount point. A backup must not contain
 * itself.
 */
function repositoryBelow(directory: string, path: string, { location }: Repository): readonly string[] {
  if (!location.startsWith('local:')) return [];
  const real = realpathSync(location.slice('local:'.length));
  for (let above = real; above !== '/'; above = dirname(above)) {
    if (isSameDirectory(above, join(directory, path))) return [join(path, relative(above, real))];
  }
  return [];
}
