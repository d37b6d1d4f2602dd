// Keeps the class folders and the teachers' Veyon keys, and archives the folders of leavers and former years. A worker
// thread does the work.
import { existsSync } from 'node:fs';
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { sharedDirectory } from '../../config/directory.ts';
import { diskHolding, missingDisks, servedParts } from '../../config/disks/missing.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import type { FollowedFarm } from '../../overlays/live.ts';
import { permissionHint, retryHint } from '../../server/home-watch.ts';
import { homesPath } from '../../users/homes.ts';
import { canServeAllUsers } from '../../vfs/disk/open-disk-tree.ts';
import { classesName, type SchoolClass } from './classes.ts';
import { folderPlaces, type LeaverHome, leaverHomes, sharesHomes } from './homes.ts';
import { veyonKeysPath, veyonTeachers } from './veyon.ts';

export class FolderWatch {
  private readonly live: FollowedFarm;
  private readonly log: Log;
  /** The problems of the last check, which are not logged again. */
  private failedFolders: ReadonlySet<string> = new Set();
  private keysError: string | undefined;

  constructor(live: FollowedFarm, log: Log) {
    this.live = live;
    this.log = log;
  }

  async check(signal: AbortSignal): Promise<{ readonly hasMore: boolean }> {
    if (!signal.aborted) await this.arrangeFolders();
    return { hasMore: !signal.aborted && (await this.arrangeVeyonKeys()) };
  }

  private async arrangeFolders(): Promise<void> {
    const { directory, published } = this.live;
    const { farm } = published;
    // A shared path is created with its first home.
    const exists = (path: string): boolean => existsSync(sharedDirectory(directory, path));
    const isWithheld = this.withheldFinder();
    const leavers = leaverHomes(farm).filter(
      ({ shared, within }) =>
        exists(shared) && !isWithheld(join(shared, within)) && !isWithheld(join(shared, '.archive')),
    );
    const hasFolders = !folderPlaces.some(isWithheld);
    const classes = sharesHomes(farm) && exists(homesPath) ? farm.classes : [];
    if (!hasFolders || leavers.length + classes.length === 0) return;
    if (await isArranged(directory, leavers, classes)) {
      this.failedFolders = new Set();
      return;
    }
    const gids = farm.groups.map(({ gid }) => gid);
    const { archived, made, failed } = await runInWorker('arrangeFolders', { directory, leavers, classes, gids });
    if (archived.length > 0) this.log('info', 'folders.archived', { paths: archived });
    if (made.length > 0) this.log('info', 'folders.made', { paths: made });
    for (const { path, error } of failed) if (!this.failedFolders.has(path)) this.logFailure(path, error);
    this.failedFolders = new Set(failed.map(({ path }) => path));
  }

  /** Returns true if keys are still missing. */
  private async arrangeVeyonKeys(): Promise<boolean> {
    const { directory, published } = this.live;
    const uids = veyonTeachers(published.farm).map(({ uid }) => uid);
    if (this.withheldFinder()(veyonKeysPath)) return false;
    // Without teachers, there is work only if keys are left.
    if (!existsSync(sharedDirectory(directory, uids.length > 0 ? homesPath : veyonKeysPath))) return false;
    const { made, removed, hasMore, error } = await runInWorker('arrangeVeyonKeys', { directory, uids });
    if (made.length + removed.length > 0) this.log('info', 'veyon.keys', { made, removed });
    if (error !== undefined && error !== this.keysError) this.logFailure(veyonKeysPath, error);
    this.keysError = error;
    return hasMore;
  }

  /** Returns a test of whether a path on nodes lies on a missing disk. */
  private withheldFinder(): (path: string) => boolean {
    const { directory, published } = this.live;
    const missing = missingDisks(directory, servedParts(published.farm));
    return (path) => diskHolding(missing, sharedDirectory(directory, path)) !== undefined;
  }

  private logFailure(path: string, error: string): void {
    const hint = canServeAllUsers() ? `move away what is in the way, ${retryHint}` : permissionHint;
    this.log('error', 'folders.failed', { path, error, hint });
  }
}

/**
 * Returns true if the leavers have no homes, and the classes have their folders and no others. That is so after most
 * edits, and far cheaper to find out than a worker is to start.
 */
async function isArranged(
  directory: string,
  leavers: readonly LeaverHome[],
  classes: readonly SchoolClass[],
): Promise<boolean> {
  const top = sharedDirectory(directory, join(homesPath, classesName));
  const isGone = ({ shared, within }: LeaverHome): Promise<boolean> =>
    lstat(sharedDirectory(directory, join(shared, within))).then(
      () => false,
      (error: unknown) => systemCode(error) === 'ENOENT',
    );
  const hasFolder = async ({ group, gid }: SchoolClass): Promise<boolean> => {
    const stat = await lstat(join(top, group));
    return stat.isDirectory() && stat.gid === gid;
  };
  try {
    const stat = await lstat(top);
    if (!stat.isDirectory() || stat.uid !== 0 || (stat.mode & 0o022) !== 0) return false;
    if ((await readdir(top)).length !== classes.length) return false;
    for (const each of classes) if (!(await hasFolder(each))) return false;
    for (const leaver of leavers) if (!(await isGone(leaver))) return false;
    return true;
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return false; // the worker repairs or reports it
  }
}
