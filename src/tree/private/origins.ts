// Records what the base had where a node changes something, so that later changes of the base can be told from the
// node's (docs/decisions/nfs.md).
import type { Steps } from '../../base/steps.ts';
import { type BaseObject, firstPrivateId } from '../base.ts';
import { baseDigest, type Digest } from '../digest.ts';
import type { Change } from './changes.ts';
import { baseEntry, isShadowed, type Root } from './root.ts';
import { type Origin, type Overrides, type PrivateObject, permissionKeys } from './rows.ts';

/** Returns true if one of `changes` hides a part of the base for the first time. */
export function hidesBase(root: Root, changes: readonly Change[]): boolean {
  return changes.some((change) => newlyHidden(root, change) !== undefined);
}

function newlyHidden(root: Root, change: Change): BaseObject | undefined {
  const { state, base } = root;
  if ('put' in change) {
    const { id, content } = change.put;
    if (id >= firstPrivateId || typeof content !== 'number') return undefined;
    const below = typeof state.objects.get(id)?.content === 'number' ? undefined : base.object(id);
    return below === undefined || isShadowed(root, below) ? undefined : below;
  }
  const place = 'name' in change ? change.name : 'whiteout' in change ? change.whiteout : undefined;
  if (place === undefined || place[0] >= firstPrivateId) return undefined;
  const below = baseEntry(root, place[0], place[1]);
  const own = below && state.names.get(place[0])?.get(place[1]);
  // A file that was renamed and renamed back hides nothing.
  return own === undefined || (own !== 'whiteout' && own.id === below?.id) ? below : undefined;
}

/** Adds the origin to each change that hides a part of the base for the first time. */
export function* withOrigins(root: Root, changes: readonly Change[]): Steps<readonly Change[]> {
  const completed: Change[] = [];
  for (const change of changes) {
    const below = newlyHidden(root, change);
    if (below === undefined) {
      completed.push(change);
      continue;
    }
    const copy = root.state.objects.get(below.id);
    const earlier = typeof copy?.content === 'number' ? copy.origin : undefined;
    const digest = earlier ?? (yield* baseDigest(root.base, root.client, below));
    if ('put' in change) completed.push({ ...change, put: { ...change.put, origin: digest } });
    else if ('name' in change || 'whiteout' in change)
      completed.push({ ...change, origin: originOf(digest, below, copy?.overrides) });
  }
  return completed;
}

type Permissions = Pick<PrivateObject, (typeof permissionKeys)[number]>;

export function originOf(digest: Digest, { mode, uid, gid }: Permissions, overrides?: Overrides): Origin {
  return { digest, mode, uid, gid, ...overrides };
}

/** Returns an object's overrides after a SETATTR. Setting the base's value makes it follow the base again. */
export function overridesAfter(
  object: PrivateObject,
  wanted: Permissions,
  below: BaseObject | undefined,
): Overrides | undefined {
  if (below === undefined && object.overrides === undefined) return undefined;
  const overrides = { ...object.overrides };
  for (const key of permissionKeys) {
    if (wanted[key] === object[key]) continue;
    if (wanted[key] === below?.[key]) delete overrides[key];
    else overrides[key] = below?.[key] ?? overrides[key] ?? object[key];
  }
  return below !== undefined && Object.keys(overrides).length === 0 ? undefined : overrides;
}

/** What mkdir gives when nobody has chosen anything. */
export const plainDirectory = { mode: 0o755, uid: 0, gid: 0 } as const;

/** Returns the overrides that a private directory has once it merges with one of the base. */
export function directoryOverrides(directory: PrivateObject): Overrides {
  const chosen = permissionKeys.filter((key) => directory[key] !== plainDirectory[key]);
  return directory.overrides ?? Object.fromEntries(chosen.map((key) => [key, plainDirectory[key]]));
}

const setIdBits = 0o6000;

/** Gives a copy the base's owner and mode, except for those that the node has set. */
export function withBasePermissions(object: PrivateObject, below: BaseObject): PrivateObject {
  const changed = permissionKeys.filter((key) => object.overrides?.[key] === undefined && object[key] !== below[key]);
  if (changed.length === 0) return object;
  const valuesOf = (from: Permissions) => Object.fromEntries(changed.map((key) => [key, from[key]]));
  const followed: PrivateObject = { ...object, ...valuesOf(below) };
  // A program that the node wrote must not gain rights. It is reported as a conflict instead.
  if (typeof object.content === 'number' && (followed.mode & setIdBits) !== 0)
    return { ...object, overrides: { ...object.overrides, ...valuesOf(object) } };
  return followed;
}
