// Keeps the server and commands from taking the mount point of a missing disk for an empty directory.
import { readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import {
  examined,
  fstabPoints,
  mountPoints,
  truePath,
  unmountedError,
  unmountedPoints,
} from '../../base/files/mounts.ts';
import { isBelow, isWithin } from '../../base/files/paths.ts';
import type { IsMountPoint } from '../../vfs/disk/object.ts';
import { nodeLogsDirectory, swapDirectory } from '../directory.ts';
import type { Farm } from '../farm.ts';
import { identityAt, isEmpty, mountRecord, readRecords, recordsPath, writeRecords } from './records.ts';
import { OutdatedError, outdatedCopies } from './replaced/outdated.ts';

/** Returns the farm-relative directories that the server uses. */
export function servedParts({ profiles }: Pick<Farm, 'profiles'>): readonly string[] {
  const shared = profiles.flatMap((profile) => profile.shared.map(({ path }) => join('shared', path)));
  return ['state/private', 'state', 'images', 'overlays/root', 'uploads', ...new Set(shared)];
}

export interface MissingDisk {
  /** The mount point, the symlink that leads to it, or an outdated copy. */
  readonly path: string;
  /** Has the code `disk.missing`. */
  readonly error: FarmError;
}

/** Returns the missing disks that hold these farm-relative directories, or belong inside them. */
export function missingDisks(directory: string, parts: readonly string[]): readonly MissingDisk[] {
  const top = realpathSync(directory);
  const places = parts.map((part) => truePath(join(top, part)));
  const listed = unmountedPoints().filter(
    (point) => !isWithin(top, point) && places.some((place) => isWithin(place, point) || isWithin(point, place)),
  );
  const mounted = mountPoints();
  // An administrator who has given up a disk has copied its files to the former mount point. If that has not
  // changed since the disk was seen, it has only what the disk used to hide.
  const remembered = readRecords(top).mounts.filter(
    ({ path, identity, since = 0 }) =>
      ![...mounted, ...listed].includes(path) &&
      places.some((place) => isWithin(place, path)) &&
      (isEmpty(path) || examined(() => statSync(path).ctimeMs < since, false)) &&
      identityAt(path) !== identity,
  );
  const hint = `mount the disk; to go on without its files, delete ${recordsPath(top)}`;
  const outdated = outdatedCopies(top)
    .map((copy) => ({ path: truePath(join(top, copy.path)), error: new OutdatedError(copy) }))
    .filter(({ path }) => places.some((place) => isWithin(place, path) || isWithin(path, place)));
  return [
    ...listed.map((path) => ({ path, error: unmountedError(path) })),
    ...remembered.map(({ path }) => {
      const contents = isEmpty(path) ? 'is empty' : 'has older files';
      return { path, error: new FarmError('disk.missing', `${path} ${contents}, but a disk was mounted there`, hint) };
    }),
    ...[...new Set(parts.flatMap(withParents))].flatMap((path) => brokenLink(join(top, path)) ?? []),
    ...outdated,
  ];
}

/** Throws the first of `missingDisks`. */
export function requireDisks(directory: string, parts: readonly string[]): void {
  const [disk] = missingDisks(directory, parts);
  if (disk !== undefined) throw disk.error;
}

/** Is `requireDisks` for a caller that can do without the disks inside these directories. */
export function requireOwnDisks(directory: string, parts: readonly string[]): void {
  const missing = missingDisks(directory, parts);
  const [disk] = parts.flatMap((part) => diskHolding(missing, join(directory, part)) ?? []);
  if (disk !== undefined) throw disk.error;
}

/** Throws unless the disks are there without which no node boots. Any other missing disk is only withheld. */
export function requireBootDisks(directory: string): void {
  const optional = [swapDirectory, nodeLogsDirectory].map((place) => truePath(resolve(place(directory))));
  const disk = missingDisks(directory, ['state/private', 'state']).find(({ path }) => !optional.includes(path));
  if (disk !== undefined) throw disk.error;
  requireOwnDisks(directory, ['state/private', 'images', 'overlays/root']);
}

/** Returns the one of `missing` on which `path` lies. */
export function diskHolding(missing: readonly MissingDisk[], path: string): MissingDisk | undefined {
  return missing.find((disk) => isWithin(truePath(resolve(path)), disk.path));
}

/** Returns the test by which the tree at `directory` closes the bare mount points that fstab has inside it. */
export function bareMountPoints(directory: string): IsMountPoint {
  const top = realpathSync(directory);
  const points = fstabPoints()
    .filter((point) => isBelow(point, top))
    .map((point) => ({
      point,
      parent: identityAt(dirname(point)),
      name: Buffer.from(basename(point)).toString('latin1'),
    }));
  return (parent, name) =>
    points.some((each) => each.name === name && each.parent === parent && !mountPoints().includes(each.point));
}

/** Records the disks that hold these directories now. */
export function rememberDisks(directory: string, parts: readonly string[]): void {
  const top = realpathSync(directory);
  const places = parts.map((part) => truePath(join(top, part)));
  const records = readRecords(top);
  const added = mountPoints()
    .filter((point) => !isWithin(top, point) && places.some((place) => isWithin(place, point)))
    .map((point) => mountRecord(point, records))
    .filter((seen) => !records.mounts.includes(seen));
  const kept = records.mounts.filter(({ path }) => !added.some((seen) => seen.path === path));
  if (added.length > 0) writeRecords(top, { ...records, mounts: [...kept, ...added] });
}

function withParents(path: string): readonly string[] {
  return path.split('/').map((_name, index, names) => join(...names.slice(0, index + 1)));
}

function brokenLink(path: string): MissingDisk | undefined {
  const target = examined(
    () => (statSync(path, { throwIfNoEntry: false }) === undefined ? readlinkSync(path) : undefined),
    undefined,
  );
  if (target === undefined) return undefined;
  const hint = 'mount its disk; to go on without its files, remove the link';
  const error = new FarmError('disk.missing', `${path} is a symlink to ${target}, which is missing`, hint);
  return { path: truePath(path), error };
}
