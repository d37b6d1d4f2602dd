// Compares the packages and files of two image versions, ignoring timestamps.

import type { ManifestEntry } from './formats/mtree.ts';
import type { ImageManifest } from './manifest.ts';

/** A changed package. `before` is undefined if it was added, `after` if it was removed. */
export interface PackageChange {
  readonly name: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

export interface PathChange {
  /** Path relative to the root, one character per byte. */
  readonly path: string;
  readonly change: 'added' | 'removed' | 'changed';
  /** Differences of a changed path: `content`, `mode`, `owner`, `target`, `device`, `kind`. */
  readonly what: readonly string[];
}

type Packages = Readonly<Record<string, string>>;

/** Compares installed packages and boot packages (kernel, initramfs, loaders). The result is sorted by name. */
export function packageChanges(
  a: Pick<ImageManifest, 'packages' | 'bootPackages'>,
  b: Pick<ImageManifest, 'packages' | 'bootPackages'>,
): readonly PackageChange[] {
  const before: Packages = { ...a.bootPackages, ...a.packages };
  const after: Packages = { ...b.bootPackages, ...b.packages };
  return [...new Set([...Object.keys(before), ...Object.keys(after)])]
    .sort()
    .map((name) => ({ name, before: before[name], after: after[name] }))
    .filter((change) => change.before !== change.after);
}

/** Compares the paths of two roots. Paths of `b` come first, in their order, and then the paths that only `a` has. */
export function pathChanges(a: readonly ManifestEntry[], b: readonly ManifestEntry[]): readonly PathChange[] {
  const before = new Map(a.map((entry) => [entry.path, entry]));
  const after = new Set(b.map(({ path }) => path));
  const changed = b.flatMap((entry): readonly PathChange[] => {
    const old = before.get(entry.path);
    if (old === undefined) return [{ path: entry.path, change: 'added', what: [] }];
    const what = changedAttributes(old, entry);
    return what.length === 0 ? [] : [{ path: entry.path, change: 'changed', what }];
  });
  const removed = a
    .filter(({ path }) => !after.has(path))
    .map(({ path }): PathChange => ({ path, change: 'removed', what: [] }));
  return [...changed, ...removed];
}

function changedAttributes(a: ManifestEntry, b: ManifestEntry): readonly string[] {
  if (a.kind !== b.kind) return ['kind'];
  return [
    ...(a.size !== b.size || a.sha256 !== b.sha256 ? (a.kind === 'file' ? ['content'] : []) : []),
    ...(a.target !== b.target ? ['target'] : []),
    ...(a.mode !== b.mode ? ['mode'] : []),
    ...(a.uid !== b.uid || a.gid !== b.gid ? ['owner'] : []),
    ...(a.device?.major !== b.device?.major || a.device?.minor !== b.device?.minor ? ['device'] : []),
  ];
}
