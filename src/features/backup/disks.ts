// Detects unmounted farm disks, using fstab(5) and the previous backup's records.
import { realpathSync, statSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { examined, fstabPoints, mountPoints } from '../../base/files/mounts.ts';
import { isWithin } from '../../base/files/paths.ts';
import { type Link, outerSharedPaths } from '../../config/disks/links.ts';
import {
  type DiskRecords,
  identityAt,
  isEmpty,
  mountRecord,
  noRecords,
  readRecords,
  type SeenDirectory,
} from '../../config/disks/records.ts';
import { acceptLossHint, outdatedCopies } from '../../config/disks/replaced/outdated.ts';
import type { Farm } from '../../config/farm.ts';

export interface DiskSurvey {
  /** A message for each disk that is missing. */
  readonly unmounted: readonly string[];
  /** Empty shared paths. */
  readonly empty: readonly string[];
  /** Mount points inside the farm directory, as relative paths. */
  readonly mounted: readonly string[];
  readonly records: DiskRecords;
}

/** Compares mounted disks with expected ones. With `forget`, only those in fstab are expected. */
export function surveyDisks(
  farm: Pick<Farm, 'directory' | 'profiles'>,
  links: readonly Link[],
  forget: boolean,
  fstab = '/etc/fstab',
): DiskSurvey {
  const top = realpathSync(farm.directory);
  const linked = links.filter(({ kind, isPart }) => isPart && kind !== 'broken');
  const roots = [top, ...linked.map(({ target }) => target)];
  const holdsFiles = (point: string): boolean =>
    !isWithin(top, point) &&
    !/\/\.(?:lab|build-[^/]*)(?:\/|$)/.test(point) &&
    roots.some((root) => isWithin(point, root) || isWithin(root, point));
  const mounted = mountPoints().filter(holdsFiles);
  const isUnmounted = (point: string): boolean => holdsFiles(point) && !mounted.includes(point);
  const shared = outerSharedPaths(farm);
  const parts = [...new Set([...shared, ...linked.map(({ path }) => path)])];
  const empty = parts.filter((path) => isEmpty(join(top, path)));

  const see = (path: string): SeenDirectory => ({ path, identity: identityAt(resolve(top, path)) });
  // systemd's sandbox bind-mounts directories onto themselves, and users may empty a shared path. Neither changes the
  // directory's identity.
  const isReplaced = ({ path, identity }: SeenDirectory): boolean => see(path).identity !== identity;
  const before = forget ? noRecords : readRecords(farm.directory);
  const lostMounts = before.mounts.filter((seen) => isUnmounted(seen.path) && isReplaced(seen));
  const lostParts = before.parts.filter((seen) => empty.includes(seen.path) && isReplaced(seen));
  const reasons = new Map([
    ...outdatedCopies(top).map(
      ({ path }) =>
        [
          join(top, path),
          `it was moved or replaced, and lacks files; to give those up, run ${acceptLossHint(path)}`,
        ] as const,
    ),
    ...lostParts.map(({ path }) => [join(top, path), 'the directory that had its files is gone'] as const),
    ...lostMounts.map(({ path }) => [path, 'the disk is not mounted, but it was earlier'] as const),
    ...fstabPoints(fstab)
      .filter(isUnmounted)
      .map((path) => [path, `the disk is not mounted, but ${fstab} lists it`] as const),
  ]);
  return {
    unmounted: [...reasons].map(([path, reason]) => `${path}: ${reason}`),
    empty: shared.filter((path) => empty.includes(path)),
    mounted: mounted.filter((point) => isWithin(point, top)).map((point) => relative(top, point)),
    records: {
      mounts: [...lostMounts, ...mounted.map((point) => mountRecord(point, before))],
      parts: [...lostParts, ...parts.filter((path) => !empty.includes(path)).map(see)],
    },
  };
}

/** Returns true if two paths lead to one directory, as the two sides of a bind mount do. */
export function isSameDirectory(one: string, other: string): boolean {
  return examined(() => statSync(one).dev === statSync(other).dev && identityAt(one) === identityAt(other), false);
}
