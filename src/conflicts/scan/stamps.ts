// Tells from the files' metadata alone whether a scan for conflicts is out of date.
import { createHash } from 'node:crypto';
import { readdirSync, readlinkSync, type Stats, statSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode, unlessError } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import { journalLength } from '../../base/journal/tail.ts';
import { configFile, imagesDirectory, overlayDirectory, stateDirectory } from '../../config/directory.ts';

export function statStamp({ ino, size, ctimeMs }: Stats): string {
  return `${ino} ${size} ${ctimeMs}`;
}

export function identityStamp({ ino, birthtimeMs }: Stats): string {
  return `${ino} ${birthtimeMs}`;
}

/** An error is a state of the file like any other. The scan reports it. */
export function fileStamp(path: string, stampOf = statStamp): string {
  try {
    const stat = statSync(path, { throwIfNoEntry: false });
    return stat === undefined ? 'none' : stampOf(stat);
  } catch (error) {
    const code = systemCode(error);
    if (code === undefined) throw error;
    return code;
  }
}

/**
 * Changes with farm.yaml, the overlays, the current versions, and farm itself. Only then must the overlays be rendered,
 * to find the nodes whose base has changed (base-stamps.ts).
 */
export function basesStamp(directory: string, builtinOverlays: readonly string[]): string {
  const images = imagesDirectory(directory);
  const versions = listDirectory(images).flatMap((name) => {
    const version = unlessError(['ENOENT', 'ENOTDIR', 'EINVAL', 'EACCES'], () =>
      readlinkSync(join(images, name, 'current')),
    );
    return version === undefined ? [] : `${name}/${version}`;
  });
  const files = [join(directory, configFile), ...builtinOverlays].map((path) => fileStamp(path));
  const all = [...versions, ...files, ...stampsBelow(overlayDirectory(directory))];
  return createHash('sha256').update(all.join('\n')).digest('hex');
}

/** A symlink's target is a path on the nodes, so it is not followed. */
function stampsBelow(directory: string): readonly string[] {
  const entries = unlessError(['ENOENT', 'EACCES'], () => readdirSync(directory, { withFileTypes: true })) ?? [];
  return entries.flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isSymbolicLink()) return `${entry.name} -> ${unlessError(['ENOENT'], () => readlinkSync(path))}`;
    return [`${entry.name} ${fileStamp(path)}`, ...(entry.isDirectory() ? stampsBelow(path) : [])];
  });
}

export function treesDirectory(directory: string): string {
  return join(stateDirectory(directory), 'private');
}

/** Changes when a private tree is created, wiped, renamed or restored. */
export function treesStamp(directory: string): string {
  return fileStamp(treesDirectory(directory));
}

/** Changes with each write of the node. `trees` is the `treesDirectory`. */
export function journalStamp(trees: string, node: string): string {
  return `${node} ${fileStamp(`${trees}/${node}/journal`)}`;
}

/** Changes when the journal is replaced, as by a revert or by the boot of another version, but not with a write. */
export function journalIdentity(trees: string, node: string): string {
  return fileStamp(`${trees}/${node}/journal`, identityStamp);
}

/** Changes with the `journalIdentity` of any tree. */
export function journalsStamp(trees: string): string {
  const identities = listDirectory(trees).map((node) => journalIdentity(trees, node));
  return createHash('sha256').update(identities.join('\n')).digest('base64url');
}

/** Longer than a tick of the kernel's clock, and than a write usually takes. */
const settledMs = 1000;

/**
 * The `journalStamp` to record before a scan. A line that is written over zeros keeps the size, and may keep the time of
 * the line before. So a busy journal that was just written gets a stamp that never matches.
 */
export function stampBeforeScan(trees: string, node: string, now = Date.now()): string {
  const stamp = journalStamp(trees, node);
  const path = `${trees}/${node}/journal`;
  try {
    const { size, ctimeMs } = statSync(path);
    return Math.abs(now - ctimeMs) < settledMs && journalLength(path) < size ? `${node} busy` : stamp;
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return stamp;
  }
}

/**
 * Changes with each write to these content files of a node. After a scan, pass the time of its start: a file that was
 * written around or since then gives a stamp that never matches.
 */
export function contentsStamp(trees: string, node: string, contents: readonly number[], scanStart?: number): string {
  if (contents.length === 0) return '';
  const paths = contents.map((content) => `${trees}/${node}/content/${content.toString(16)}`);
  const stamp = createHash('sha256')
    .update(paths.map((path) => fileStamp(path)).join('\n'))
    .digest('base64url');
  if (scanStart === undefined) return stamp;
  const isBusy = (path: string) => (statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? 0) > scanStart - settledMs;
  return paths.some(isBusy) ? 'busy' : stamp;
}

export function nodeOfStamp(stamp: string): string {
  return stamp.slice(0, stamp.indexOf(' '));
}
