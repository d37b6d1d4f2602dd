// Finds the shared paths, mounts and scratch disks of farm.yaml that this node lacks, so that Slurm can avoid it.
import { readFile, realpath, stat } from 'node:fs/promises';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { maxMissingMounts, mountPointPattern } from '../cluster/messages/server/report.ts';
import { oneAtATime } from './membership/file-watchers.ts';
import { parseMounts } from './mfs/shown-mounts.ts';

export interface MountWatcher {
  /** Undefined if there are none. */
  readonly missing: readonly string[] | undefined;
  /** Looks again. An error is logged, and the last result stays. */
  poll(): Promise<void>;
}

/** A line of `list` has a mount point, and `disk` or `network`. Only a farm with a batch queue has that file. */
export async function missingMounts(
  list = '/etc/farm/needed-mounts',
  mountinfo = '/proc/self/mountinfo',
): Promise<readonly string[]> {
  // Most nodes have no list, and a failed read costs far more than this.
  if ((await stat(list, { throwIfNoEntry: false })) === undefined) return [];
  const lines = (await readFile(list, 'latin1').catch(onErrors(['ENOENT'], '')))
    .split('\n')
    .map((line) => line.split(' '));
  const needed = lines.filter(([path = '']) => mountPointPattern.test(path));
  if (needed.length === 0) return [];
  const mounts = parseMounts(await readFile(mountinfo, 'latin1'));
  const missing: string[] = [];
  for (const [path = '', kind] of needed) {
    // A tmpfs on /tmp does not stand for a disk.
    const isAt = (place: string): boolean =>
      mounts.some(({ at, source }) => at === place && (kind !== 'disk' || source.startsWith('/dev/')));
    // Links are followed last, since that would wait for a file server that is away.
    if (!isAt(path) && !isAt(await realpath(path, 'latin1').catch(onErrors(unreachable, path)))) missing.push(path);
  }
  return missing;
}

const unreachable = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES', 'ESTALE', 'EIO'];

function onErrors(codes: readonly string[], instead: string): (error: NodeJS.ErrnoException) => string {
  return (error) => {
    if (codes.includes(error.code ?? '')) return instead;
    throw error;
  };
}

/** Resolves after the first look, so that no report leaves a mount out. */
export async function watchMounts(log: Log, onChange: () => void): Promise<MountWatcher> {
  let missing: readonly string[] = [];
  let lastError: string | undefined;

  async function poll(): Promise<void> {
    try {
      const found = (await missingMounts()).slice(0, maxMissingMounts);
      lastError = undefined;
      if (found.join() === missing.join()) return;
      missing = found;
      onChange();
    } catch (error) {
      if (errorMessage(error) !== lastError) log('error', 'mounts.unknown', { reason: errorMessage(error) });
      lastError = errorMessage(error);
    }
  }

  await poll();
  return {
    get missing() {
      return missing.length === 0 ? undefined : missing;
    },
    poll: oneAtATime(poll),
  };
}
