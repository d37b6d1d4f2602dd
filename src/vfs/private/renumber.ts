// Keeps a node's files with their system accounts when /etc/passwd or /etc/group gives those other ids. Where the
// account of an id is not known, the number stays, and its owner is recorded as unknown, which is a conflict.

import { forEach, type Steps } from '../../base/steps.ts';
import { firstPrivateId } from '../base.ts';
import { absent } from '../digest.ts';
import { NumberMap } from '../large-maps.ts';
import { readingText } from '../text-content.ts';
import { nextTime } from '../timestamp.ts';
import type { ObjectId } from '../tree.ts';
import type { FormerAccount } from './changes.ts';
import { type Edit, isInPlace, walkEdits } from './edits.ts';
import { originOf } from './origins.ts';
import { contentOf, entryOf, idAt, objectOf, type Root, realPath } from './root.ts';
import { type PrivateObject, unknownValue } from './rows.ts';

export const idKeys = ['uid', 'gid'] as const;
type IdKey = (typeof idKeys)[number];

const accountFiles = { uid: '/etc/passwd', gid: '/etc/group' } as const;
/**
 * The highest id of a system account. Higher ids may belong to the users of farm.yaml or LDAP, which are in neither
 * file.
 */
const lastSystemId = 999;
/** LOGIN_NAME_MAX. A node can write longer names, which must not swell the journal. */
const maxNameLength = 256;
/** Their volumes and layers have no /etc/passwd to know them by. */
const containerStores = ['/var/lib/containerd', '/var/lib/containers', '/var/lib/docker'];

/** The ids of system accounts by their names. */
export type Accounts = ReadonlyMap<string, number>;

/** Renumbers the objects of `after`, whose state is not being served. Returns true if any has changed. */
export function* renumber(before: Root, after: Root): Steps<boolean> {
  if (after.state.objects.size === 0) return false;
  let hasChanged = false;
  const former: FormerAccount[] = [];
  for (const key of idKeys) {
    const old = yield* accountsOf(before, key);
    const now = yield* accountsOf(after, key);
    const ids = changedIds(old, now);
    const used = new Set(now.values());
    for (const [id, name] of lastNames(before, key, old)) {
      if (!now.has(name) && !used.has(id)) former.push([key, name.slice(0, maxNameLength), id]);
      // The node may have used the id otherwise while it had no account, so its files do not follow the account.
      else if (!old.has(name) && now.get(name) !== id) ids.set(id, unknownValue);
    }
    if (ids.size > 0 && (yield* changeOwners(after, key, (object) => ids.get(object[key])))) hasChanged = true;
  }
  const { start } = after.state;
  if (start !== undefined) after.state.start = { ...start, former: former.length > 0 ? former : undefined };
  return hasChanged;
}

/** Returns the name of each id's account, or else that of the last account that had it. */
function lastNames({ state }: Root, key: IdKey, accounts: Accounts): ReadonlyMap<number, string> {
  const former = (state.start?.former ?? []).filter(([each, name]) => each === key && !accounts.has(name));
  const names = new Map(former.map(([, name, id]) => [id, name]));
  // The first name counts if an id has several.
  for (const [name, id] of [...accounts].reverse()) names.set(id, name);
  return names;
}

/** With its own copy of a list of accounts, the node sees the same ids over every base. */
export function hasOwnAccounts(root: Root, key: IdKey): boolean {
  const file = idAt(root, accountFiles[key]);
  return file !== undefined && typeof root.state.objects.get(file)?.content === 'number';
}

/** Takes the place of `renumber` if the base that the node had is gone. */
export function* doubtOwners(root: Root): Steps {
  for (const key of idKeys) {
    if (hasOwnAccounts(root, key)) continue;
    const used = new Set((yield* accountsOf(root, key)).values());
    yield* changeOwners(root, key, (object) => (used.has(object[key]) ? unknownValue : undefined));
  }
}

/**
 * Applies `newId` to the objects whose owner or group is the node's. It returns undefined for no change, and
 * `unknownValue` for an id that stays as a conflict. Returns true if any object has changed.
 */
export function* changeOwners(
  root: Root,
  key: IdKey,
  newId: (object: PrivateObject) => number | undefined,
): Steps<boolean> {
  const { state } = root;
  const isOtherRoot = otherRootTest(root);
  const changed = new NumberMap<number>();
  const doubted: Edit[] = [];
  // A directory's conflict stands for everything in it that has the same id.
  const doubtedAbove = new NumberMap<number>();
  yield* walkEdits(root, (edit) => {
    if (edit.id === undefined || isOtherRoot(edit.id)) return false;
    const object = state.objects.get(edit.id);
    const above = doubtedAbove.get(edit.directory);
    if (above !== undefined && objectOf(root, edit.id)?.kind === 'directory') doubtedAbove.set(edit.id, above);
    if (object === undefined || object[key] === above) return true;
    const isDoubted = recordedValue(root, edit, object, key) === unknownValue;
    const id = isDoubted ? unknownValue : ownNewId(root, object, key, newId(object));
    if (id === unknownValue && !isInPlace(edit)) doubtedAbove.set(edit.id, object[key]);
    if (id === unknownValue && !isDoubted) doubted.push(edit);
    else if (id !== undefined && id !== unknownValue) changed.set(edit.id, id);
    return true;
  });
  yield* forEach(changed, ([id, value]) => {
    const object = state.objects.get(id);
    if (object !== undefined) state.set({ ...object, [key]: value, ctime: nextTime(object.ctime) });
  });
  yield* forEach(doubted, (edit) => recordUnknown(root, edit, key));
  return changed.size + doubted.length > 0;
}

/** An owner that the node has not set is the base's. A written file takes the new one only if it is the same account. */
function ownNewId({ base }: Root, object: PrivateObject, key: IdKey, id: number | undefined): number | undefined {
  if (object.id >= firstPrivateId || object.overrides?.[key] !== undefined) return id;
  return typeof object.content === 'number' && id === base.object(object.id)?.[key] ? id : undefined;
}

function recordedValue({ state }: Root, edit: Edit, object: PrivateObject, key: IdKey): number | undefined {
  return (isInPlace(edit) ? object.overrides : state.names.get(edit.directory)?.origins?.get(edit.name))?.[key];
}

function recordUnknown({ state }: Root, edit: Edit, key: IdKey): void {
  const object = isInPlace(edit) ? state.objects.get(edit.id) : undefined;
  if (object !== undefined) {
    state.set({ ...object, overrides: { ...object.overrides, [key]: unknownValue } });
    return;
  }
  const names = state.names.get(edit.directory);
  const added = edit.below === undefined ? { digest: absent } : originOf(absent, edit.below);
  names?.setOrigin(edit.name, { ...(names.origins?.get(edit.name) ?? added), [key]: unknownValue });
}

/** Returns a test for the directories that have accounts of their own: containers and chroots. */
function otherRootTest(root: Root): (id: ObjectId) => boolean {
  const stores = new Set(containerStores.map((path) => idAt(root, realPath(root, path, true))));
  return (id) => {
    if (stores.has(id)) return true;
    const etc = id === root.base.root ? undefined : entryOf(root, id, 'etc');
    // A daemon's jail may have a copy of the node's own /etc/passwd, but no programs.
    return etc !== undefined && entryOf(root, etc, 'passwd') !== undefined && entryOf(root, id, 'bin') !== undefined;
  };
}

/** Maps an id to its account's new one, or to `unknownValue` if its files would pass to another account. */
export function changedIds(before: Accounts, after: Accounts): Map<number, number> {
  const taken = new Set(after.values());
  const ids = new Map<number, number>();
  // Of several names for one id, the first counts, as in getpwuid(3).
  for (const [name, id] of before)
    if (!ids.has(id)) ids.set(id, after.get(name) ?? (taken.has(id) ? unknownValue : id));
  // Files that had no account would mingle with those of an account that moves to their id.
  for (const id of [...ids.values()]) if (id !== unknownValue && !ids.has(id)) ids.set(id, unknownValue);
  return new Map([...ids].filter(([old, id]) => old !== id));
}

export function* accountsOf(root: Root, key: IdKey): Steps<Accounts> {
  const file = idAt(root, accountFiles[key]);
  const text = file === undefined ? '' : yield* readingText(contentOf(root, file), objectOf(root, file)?.size);
  const accounts = [...text.matchAll(/^([^:\n]+):[^:\n]*:(\d+):/gm)].map(
    ([, name = '', id]) => [name, Number(id)] as const,
  );
  return new Map(accounts.filter(([, id]) => id > 0 && id <= lastSystemId));
}
