// Finds out whether a directory has everything that the one it replaces has, by the attributes that rsync compares
// and by ACLs. A copy without its ACL gives the rights of the mask to the file's group.
import type { BigIntStats } from 'node:fs';
import { lstat, readdir, readlink } from 'node:fs/promises';
import { systemCode } from '../../../base/errors.ts';
import { aclText } from './acl-text.ts';

export interface Comparison {
  readonly original: string;
  readonly copy: string;
  /** The original's device. File systems that are mounted inside it are left out. */
  readonly device: bigint;
  /** Selects the names at the top. */
  readonly includes?: ((name: string) => boolean) | undefined;
  /** Receives each object with its counterpart. */
  readonly onMatch?: ((original: BigIntStats, copy: BigIntStats) => void) | undefined;
  readonly signal: AbortSignal;
}

export interface Difference {
  /** A byte string that begins with a slash. */
  readonly path: string;
  /** True for a directory of the original whose entries are unknown. */
  readonly isUnread: boolean;
}

/**
 * Yields the paths that the copy lacks, has in another version, or that cannot be read; after an abort, any path.
 * Further files in the copy do not count.
 */
export async function* differences(comparison: Comparison): AsyncGenerator<Difference> {
  const isIncluded = (name: string): boolean => name !== 'lost+found' && comparison.includes?.(name) !== false;
  if (await topAclsDiffer(comparison)) yield { path: '/.', isUnread: false };
  const directories = [''];
  for (let directory = directories.pop(); directory !== undefined; directory = directories.pop()) {
    const names = await orUndefined(readdir(below(comparison.original, directory), 'latin1'));
    if (names === undefined) yield { path: directory || '/', isUnread: true };
    for (const name of (names ?? []).filter((each) => directory !== '' || isIncluded(each))) {
      const path = `${directory}/${name}`;
      const outcome = await compareEntry(comparison, path);
      if (outcome === 'differs' || comparison.signal.aborted) yield { path, isUnread: false };
      if (outcome === 'directory' || (outcome === 'differs' && (await isDirectory(comparison.original, path))))
        directories.push(path);
    }
  }
}

/** A top without ACLs is not compared, since that of a new disk has another owner and mode. */
async function topAclsDiffer({ original, copy }: Comparison): Promise<boolean> {
  const [former, now] = await Promise.all(
    [original, copy].map(async (top) => {
      const path = below(top, '/.');
      return await orUndefined(lstat(path, { bigint: true }).then((stat) => aclText(path, stat)));
    }),
  );
  return former !== undefined && former !== '' && former !== now;
}

async function isDirectory(top: string, path: string): Promise<boolean> {
  return (await orUndefined(lstat(below(top, path))))?.isDirectory() === true;
}

export async function firstDifference(comparison: Comparison): Promise<string | undefined> {
  for await (const { path } of differences(comparison)) return path;
  return undefined;
}

/** Compares one object, but not the contents of a directory. */
export async function compareEntry(comparison: Comparison, path: string): Promise<'differs' | 'same' | 'directory'> {
  const originalPath = below(comparison.original, path);
  const copyPath = below(comparison.copy, path);
  const original = await orUndefined(lstat(originalPath, { bigint: true }));
  if (original === undefined) return 'differs';
  if (original.isSocket() || (original.isDirectory() && original.dev !== comparison.device)) return 'same';
  const copy = await orUndefined(lstat(copyPath, { bigint: true }));
  if (copy === undefined || !isSameVersion(original, copy)) return 'differs';
  if (original.isSymbolicLink()) {
    const targets = await Promise.all([originalPath, copyPath].map((each) => orUndefined(readlink(each, 'latin1'))));
    if (targets[0] !== targets[1]) return 'differs';
  }
  const acls = await orUndefined(Promise.all([aclText(originalPath, original), aclText(copyPath, copy)]));
  if (acls === undefined || acls[0] !== acls[1]) return 'differs';
  comparison.onMatch?.(original, copy);
  return original.isDirectory() ? 'directory' : 'same';
}

export function isSameVersion(
  original: Pick<BigIntStats, 'mode' | 'uid' | 'gid' | 'size' | 'mtimeNs'>,
  copy: BigIntStats,
): boolean {
  if (original.mode !== copy.mode || original.uid !== copy.uid || original.gid !== copy.gid) return false;
  if (!copy.isFile()) return true;
  // tar keeps only seconds, and other programs only microseconds.
  const unitNs = copy.mtimeNs % 1_000_000_000n === 0n ? 1_000_000_000n : 1000n;
  return original.size === copy.size && original.mtimeNs / unitNs === copy.mtimeNs / unitNs;
}

export function below(top: string, path: string): Buffer {
  return Buffer.concat([Buffer.from(top), Buffer.from(path, 'latin1')]);
}

/** The caller takes a system error for a difference. */
export function orUndefined<Result>(call: Promise<Result>): Promise<Result | undefined> {
  return call.catch((error: unknown) => {
    if (systemCode(error) === undefined) throw error;
    return undefined;
  });
}
