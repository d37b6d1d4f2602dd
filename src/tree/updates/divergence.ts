// Compares three versions of each path, as OSTree does for /etc: the base's when the node changed it, the base's now,
// and the node's.
import type { Steps } from '../../base/steps.ts';
import { type BaseObject, firstPrivateId } from '../base.ts';
import {
  absent,
  baseDigest,
  contentDigest,
  type Digest,
  fitsSize,
  isSameDigest,
  specialDigest,
  unknown,
} from '../digest.ts';
import { type Edit, findEdits, isInPlace } from '../private/edits.ts';
import { originOf } from '../private/origins.ts';
import { contentOf, objectOf, type Root } from '../private/root.ts';
import { type Origin, type PrivateObject, permissionKeys } from '../private/rows.ts';
import { isVolatile } from './volatile.ts';

/** A path that the base has changed after the node did. */
export interface Divergence {
  readonly edit: Edit;
  /** What the node did. A `copy` equals the base's earlier or present version, so the node loses nothing without it. */
  readonly node: 'changed' | 'added' | 'removed' | 'owner' | 'mode' | 'copy';
  readonly image: 'changed' | 'added' | 'removed';
  /** What the base has now. */
  readonly now: Origin;
}

/** Leaves out logs and caches. */
export function* divergences(root: Root): Steps<readonly Divergence[]> {
  const found: Divergence[] = [];
  for (const edit of yield* findEdits(root, (each) => mayDiverge(root, each) && !isVolatile(root, each))) {
    const divergence = yield* compare(root, edit);
    if (divergence !== undefined) found.push(divergence);
    yield;
  }
  return found;
}

function mayDiverge({ state }: Root, edit: Edit): boolean {
  if (!isInPlace(edit)) return edit.below !== undefined || !!state.names.get(edit.directory)?.origins?.has(edit.name);
  const own = state.objects.get(edit.id);
  return own?.origin !== undefined || own?.overrides !== undefined;
}

/** Without a digest, the node has left the content alone. */
function originAt({ state }: Root, edit: Edit): Partial<Origin> {
  if (!isInPlace(edit)) return state.names.get(edit.directory)?.origins?.get(edit.name) ?? { digest: absent };
  const own = state.objects.get(edit.id);
  const digest = typeof own?.content === 'number' ? own.origin : undefined;
  const { mode, uid, gid } = edit.below;
  return { mode, uid, gid, ...own?.overrides, ...(digest === undefined ? {} : { digest }) };
}

function* compare(root: Root, edit: Edit): Steps<Divergence | undefined> {
  const { id, below } = edit;
  const origin = originAt(root, edit);
  const digest = origin.digest === undefined ? unknown : yield* baseDigest(root.base, root.client, below);
  const now = below === undefined ? { digest } : originOf(digest, below);
  const own = id === undefined ? undefined : objectOf(root, id);
  const isCurrent = origin.digest === undefined || isSameDigest(origin.digest, digest);
  const ofWhiteout = isCurrent || below === undefined ? undefined : 'removed';
  const node = own === undefined ? ofWhiteout : yield* judge(root, edit, { own, origin, now, isCurrent });
  const image = origin.digest === absent ? 'added' : below === undefined ? 'removed' : 'changed';
  return node && { edit, node, image, now };
}

interface Versions {
  readonly own: PrivateObject | BaseObject;
  readonly origin: Partial<Origin>;
  readonly now: Origin;
  /** True if the base has the same content as when the node changed it. */
  readonly isCurrent: boolean;
}

function* judge(root: Root, edit: Edit, versions: Versions): Steps<Divergence['node'] | undefined> {
  const { own, origin, now, isCurrent } = versions;
  const differing = permissionKeys.filter((key) => own[key] !== now[key]);
  const contested = differing.findLast((key) => now[key] !== undefined && origin[key] !== now[key]);
  const ofPermissions = contested && (contested === 'mode' ? 'mode' : 'owner');
  if (isCurrent && (contested === undefined || isInPlace(edit))) return ofPermissions;
  const earlier = origin.digest ?? unknown;
  const written = yield* ownDigest(root, own.id, [earlier, now.digest]);
  const [isEarlier, isPresent] = [isSameDigest(written, earlier), isSameDigest(written, now.digest)];
  // A file that was changed in place keeps the node's permissions when its content follows the base again.
  if (isInPlace(edit) && (isEarlier || isPresent)) return ofPermissions ?? 'copy';
  if (isEarlier && differing.every((key) => own[key] === origin[key])) return 'copy';
  if (isPresent && differing.length === 0) return 'copy';
  if (isPresent || isCurrent) return ofPermissions;
  return earlier === absent ? 'added' : 'changed';
}

/** Reads a file only if it has the size of one of the `candidates`. */
function* ownDigest(root: Root, id: number, candidates: readonly Digest[]): Steps<Digest> {
  const own = objectOf(root, id);
  if (own === undefined || own.kind === 'directory') return unknown;
  if (own.kind !== 'file') return specialDigest(own);
  if (id < firstPrivateId && typeof own.content !== 'number')
    return yield* baseDigest(root.base, root.client, root.base.object(id));
  const content = candidates.some((digest) => fitsSize(digest, own.size)) ? contentOf(root, id) : undefined;
  return content === undefined ? unknown : yield* contentDigest(content);
}
