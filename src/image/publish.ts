// Publishes an image version atomically: builds in a sibling directory, syncs and renames it, then swaps the `current`
// link.
import {
  existsSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { FarmError, unlessError } from '../base/errors.ts';
import { refuseUnmounted } from '../base/files/mounts.ts';
import { makeOwnedDirectory } from '../base/files/owner.ts';
import { refuseMounts, removeTree } from '../base/files/remove-tree.ts';
import { syncDirectory } from '../base/journal/journal.ts';
import { processStartTime } from '../base/process-start.ts';
import { run } from '../base/processes.ts';
import { translateImageError } from './failure.ts';
import { readManifest } from './manifest.ts';
import { verifyVersion } from './verify.ts';

const prefix = '.build-';
/** A build, a damaged version, or a new link. The directory may also hold the files of the administrator's recipe. */
const unfinishedPattern = /^\.build-([1-9]\d*-[1-9]\d*|[0-9a-f]{12}|current|previous|staged)$/;

/**
 * Removes stale builds and creates `<imageDirectory>/.build-PID-START`, which also locks the image. The start time
 * identifies stale locks even after a reboot. Throws `FarmError` `image.busy`, `image.owner`, `image.read-only`,
 * `image.full` or `disk.missing`.
 */
export function openBuildDirectory(imageDirectory: string): string {
  refuseUnmounted(resolve(imageDirectory), dirname(resolve(imageDirectory)));
  try {
    return claimBuildDirectory(imageDirectory);
  } catch (error) {
    throw translateImageError(error, imageDirectory);
  }
}

function claimBuildDirectory(imageDirectory: string): string {
  makeOwnedDirectory(imageDirectory, 0o755);
  const { builder, abandoned } = findUnfinishedBuilds(imageDirectory);
  if (builder !== undefined) {
    const { pid, name } = builder;
    throw new FarmError(
      'image.busy',
      `process ${pid} is building or changing this image (${join(imageDirectory, name)})`,
      'wait until it has ended',
    );
  }
  // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
  for (const name of abandoned) removeBuild(join(imageDirectory, name));
  const directory = join(imageDirectory, `${prefix}${process.pid}-${processStartTime(process.pid)}`);
  mkdirSync(directory, { mode: 0o755 });
  return directory;
}

/** Returns the running build, if any, and the leftovers of interrupted ones. */
export function findUnfinishedBuilds(imageDirectory: string): {
  readonly builder: { readonly pid: string; readonly name: string } | undefined;
  readonly abandoned: readonly string[];
} {
  let builder: { readonly pid: string; readonly name: string } | undefined;
  const abandoned: string[] = [];
  for (const name of readdirSync(imageDirectory)) {
    if (!unfinishedPattern.test(name)) continue;
    const [pid = '', start] = name.slice(prefix.length).split('-');
    if (start !== undefined && processStartTime(Number(pid)) === start) builder = { pid, name };
    else abandoned.push(name);
  }
  return { builder, abandoned };
}

/**
 * Removes a build directory or a part of it. Throws `FarmError` `image.mounted` if it contains a mount, which could be
 * the host's /dev. Retries, because a killed mmdebstrap may still be writing.
 */
export function removeBuild(directory: string): void {
  refuseMounts(directory, 'image.mounted');
  // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
  removeTree(directory, { maxRetries: 10 });
}

/** The link that a new version gets. A staged version waits until a command or a roll-out makes it current. */
export type NewVersionLink = 'current' | 'staged';

/**
 * Moves a build to `<imageDirectory>/<version>` and points `link` at it. An intact existing version is identical and
 * may be in use, so it stays. A damaged one is replaced.
 */
export async function publish(
  buildDirectory: string,
  imageDirectory: string,
  version: string,
  link: NewVersionLink = 'current',
): Promise<string> {
  const directory = join(imageDirectory, version);
  const exists = existsSync(directory);
  const isDamaged = exists && !isIntact(directory, version);
  if (isDamaged) refuseMounts(directory, 'image.mounted');
  // Named like a stale build, so the next build removes it after a crash.
  const damaged = join(imageDirectory, `${prefix}${version}`);
  if (exists && !isDamaged) {
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    removeBuild(buildDirectory);
  } else {
    // syncfs(2) syncs everything at once: twelve thousand fsync(2) calls would take minutes on a disk.
    await run('sync', ['--file-system', buildDirectory]);
    if (isDamaged) renameSync(directory, damaged);
    renameSync(buildDirectory, directory);
    syncDirectory(imageDirectory);
  }
  // The new version replaces one that was staged earlier, whichever link it gets.
  unstage(imageDirectory);
  if (link === 'current') makeCurrent(imageDirectory, version);
  else stage(imageDirectory, version);
  // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
  if (isDamaged) removeBuild(damaged);
  return directory;
}

function isIntact(directory: string, version: string): boolean {
  try {
    const manifest = readManifest(directory);
    return manifest !== undefined && verifyVersion(directory, version, manifest, () => {}).length === 0;
  } catch {
    return false; // unreadable
  }
}

/** Symlinks in an image's directory. Nodes boot `current`. */
type VersionLink = NewVersionLink | 'previous';

/** Returns the version that a symlink points to; undefined if the link is missing. */
export function linkedVersion(imageDirectory: string, name: VersionLink): string | undefined {
  return unlessError(['ENOENT', 'EINVAL'], () => readlinkSync(join(imageDirectory, name)));
}

/**
 * Switches `current` atomically and updates `previous`. The caller must hold the image's lock (its build directory).
 */
export function makeCurrent(imageDirectory: string, version: string): void {
  const before = linkedVersion(imageDirectory, 'current');
  if (before === version) return;
  replaceLink(imageDirectory, 'current', version);
  // A crash between the two updates loses only the rollback target.
  if (before !== undefined) replaceLink(imageDirectory, 'previous', before);
  if (linkedVersion(imageDirectory, 'staged') === version) unstage(imageDirectory);
  syncDirectory(imageDirectory);
}

/**
 * Gives the link `current` the present time, which says when its version was chosen. The link is replaced, because only
 * its owner could change its time, and a build leaves one of root's. The caller must hold the image's lock.
 */
export function renewCurrent(imageDirectory: string, version: string): void {
  replaceLink(imageDirectory, 'current', version);
  // The kernel's own timestamps advance only every few milliseconds.
  lutimesSync(join(imageDirectory, 'current'), new Date(), new Date());
  syncDirectory(imageDirectory);
}

/** A version that is current already has nothing to wait for. */
function stage(imageDirectory: string, version: string): void {
  if (linkedVersion(imageDirectory, 'current') !== version) replaceLink(imageDirectory, 'staged', version);
  syncDirectory(imageDirectory);
}

/** Removes the link `staged`, and leaves a file of that name alone. The caller must hold the image's lock. */
export function unstage(imageDirectory: string): void {
  if (linkedVersion(imageDirectory, 'staged') !== undefined) unlinkSync(join(imageDirectory, 'staged'));
}

function replaceLink(imageDirectory: string, name: VersionLink, version: string): void {
  const link = join(imageDirectory, `${prefix}${name}`);
  rmSync(link, { force: true });
  symlinkSync(version, link);
  renameSync(link, join(imageDirectory, name));
}
