// Compares what a node was given, what it should have and what it has. Pure.
import { isAccountPath, type OverlayEntry, type OverlayListing } from '../../cluster/messages/server/overlay.ts';

/** The object at a path; undefined if there is none. `other` is a device, socket or pipe. */
export type FileState =
  (Omit<OverlayEntry, 'path' | 'kind' | 'size'> & { readonly kind: OverlayEntry['kind'] | 'other' }) | undefined;

/** A path that the farm has changed. */
export interface Change {
  readonly path: string;
  readonly given: OverlayEntry | undefined;
  readonly wanted: OverlayEntry | undefined;
}

function isSameState(one: FileState, other: FileState): boolean {
  if (one === undefined || other === undefined) return one === other;
  if (one.kind !== other.kind || one.content !== other.content) return false;
  // A symlink has no mode of its own, and busybox's tar does not set its owner.
  return one.kind === 'symlink' || (one.mode === other.mode && one.uid === other.uid && one.gid === other.gid);
}

/** Returns the removals first, so that a full root gets room and revocations never wait; then parents before children. */
export function changesBetween(given: readonly OverlayEntry[], { entries, only }: OverlayListing): readonly Change[] {
  const givenAt = new Map(given.map((entry) => [entry.path, entry]));
  const wantedAt = new Map(entries.map((entry) => [entry.path, entry]));
  const changes = [...new Set([...givenAt.keys(), ...wantedAt.keys()])]
    .sort()
    .filter((path) => only?.some((prefix) => path.startsWith(prefix)) ?? true)
    .map((path) => ({ path, given: givenAt.get(path), wanted: wantedAt.get(path) }))
    .filter((change) => !isSameState(change.given, change.wanted));
  return [
    ...changes.filter(({ wanted }) => wanted === undefined).reverse(),
    ...changes.filter(({ wanted }) => wanted !== undefined),
  ];
}

/** `replace` saves the node's version before it applies the change. */
export type Verdict = 'done' | 'apply' | 'replace' | 'keep';

/** Where the farm gives no file, the image's own shows, as on an NFS root. */
export function judgeChange({ path, given, wanted }: Change, current: FileState, inImage: FileState): Verdict {
  if (isSameState(current, wanted ?? inImage)) return 'done';
  if (isSameState(current, given ?? inImage)) return 'apply';
  return isAccountPath(path) && current?.kind !== 'directory' ? 'replace' : 'keep';
}
