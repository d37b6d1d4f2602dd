// Detects unmounted farm disks, using fstab(5) and the previous backup's records.
import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { FarmError, systemCode, unlessGone, WireError } from '../base/errors.ts';
import { fields, list, readJson, text } from '../base/fields.ts';
import { isWithin } from '../base/files/paths.ts';
import { backupDirectory } from '../farm/config/directory.ts';
import type { Farm } from '../farm/config/farm.ts';
import { identityOf } from '../tree/disk/object.ts';
import { writeNote } from './last-backup.ts';
import { type Link, outerSharedPaths } from './linked-parts.ts';

/** File in state/backup with the `DiskRecords` of the previous backup. */
export const disksFile = 'disks';

interface SeenDirectory {
  readonly path: string;
  readonly identity: string;
}

interface DiskRecords {
  /** Mount points that held files of the farm, by absolute path. */
  readonly mounts: readonly SeenDirectory[];
  /** Non-empty shared paths and symlinked directories, relative to the farm directory. */
  readonly parts: readonly SeenDirectory[];
}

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
    ...lostParts.map(({ path }) => [join(top, path), 'the directory that had its files is gone'] as const),
    ...lostMounts.map(({ path }) => [path, 'not mounted, but it was during an earlier backup'] as const),
    ...fstabPoints(fstab)
      .filter(isUnmounted)
      .map((path) => [path, `not mounted, but ${fstab} lists it`] as const),
  ]);
  return {
    unmounted: [...reasons].map(([path, reason]) => `${path}: ${reason}`),
    empty: shared.filter((path) => empty.includes(path)),
    mounted: mounted.filter((point) => isWithin(point, top)).map((point) => relative(top, point)),
    records: {
      mounts: [...lostMounts, ...mounted.map(see)],
      parts: [...lostParts, ...parts.filter((path) => !empty.includes(path)).map(see)],
    },
  };
}

export function noteDisks(directory: string, { records }: DiskSurvey): void {
  writeNote(directory, join(backupDirectory(directory), disksFile), JSON.stringify(records));
}

const noRecords: DiskRecords = { mounts: [], parts: [] };

function readRecords(directory: string): DiskRecords {
  const path = join(backupDirectory(directory), disksFile);
  const json = unlessGone(() => readFileSync(path, 'utf8'));
  if (json === undefined) return noRecords;
  const readSeen = (value: unknown): SeenDirectory => {
    const from = fields(value, 'a directory');
    return { path: text(from, 'path', Number.POSITIVE_INFINITY), identity: text(from, 'identity') };
  };
  try {
    return readJson(json, (value) => {
      const read = (name: string) => list(fields(value, 'the disks'), name, Number.POSITIVE_INFINITY, readSeen);
      return { mounts: read('mounts'), parts: read('parts') };
    });
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError(
      'backup.unmounted',
      `${path} is damaged`,
      'check that all disks are mounted, then run: farm backup --forget-disks',
      error,
    );
  }
}

/** Returns `otherwise` for a path that cannot be examined. If the backup needs that path, restic reports it. */
function examined<Result>(examine: () => Result, otherwise: Result): Result {
  try {
    return examine();
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return otherwise;
  }
}

function identityAt(path: string): string {
  return examined(() => identityOf(statSync(path, { bigint: true })), 'unknown');
}

function isEmpty(directory: string): boolean {
  return examined(() => (unlessGone(() => readdirSync(directory)) ?? []).length === 0, false);
}

/** Returns true if two paths lead to one directory, as the two sides of a bind mount do. */
export function isSameDirectory(one: string, other: string): boolean {
  return examined(() => statSync(one).dev === statSync(other).dev && identityAt(one) === identityAt(other), false);
}

/** Returns the mount points, without the FUSE mounts of users, which come and go. */
function mountPoints(): readonly string[] {
  const lasting = mountTable('/proc/self/mounts').filter(
    ({ options }) => !options.some((option) => /^user_id=[1-9]/.test(option)),
  );
  return [...new Set(lasting.map(({ point }) => point))];
}

function fstabPoints(fstab: string): readonly string[] {
  return mountTable(fstab)
    .filter(({ options }) => !options.includes('noauto'))
    .map(({ point }) => examined(() => realpathSync(point), resolve(point)));
}

/** Reads a file in the format of fstab(5). */
function mountTable(path: string): readonly { readonly point: string; readonly options: readonly string[] }[] {
  return (unlessGone(() => readFileSync(path, 'utf8')) ?? '').split('\n').flatMap((line) => {
    const [source = '', escaped = '', , options = ''] = line.trim().split(/[ \t]+/);
    if (source.startsWith('#') || !escaped.startsWith('/')) return [];
    const point = escaped.replace(/\\([0-7]{3})/g, (_all, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    return [{ point, options: options.split(',') }];
  });
}
