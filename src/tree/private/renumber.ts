// Keeps a node's files with their system accounts when /etc/passwd or /etc/group gives those other ids.

import { forEach, type Steps } from '../../base/steps.ts';
import { firstPrivateId } from '../base.ts';
import { NumberMap } from '../large-maps.ts';
import { readingText } from '../text-content.ts';
import { nextTime } from '../timestamp.ts';
import type { ObjectId } from '../tree.ts';
import { walkEdits } from './edits.ts';
import { contentOf, entryOf, idAt, objectOf, type Root, realPath } from './root.ts';
import type { PrivateObject } from './rows.ts';

const accountFiles = { uid: '/etc/passwd', gid: '/etc/group' } as const;
/** Higher ids may belong to the users of farm.yaml or LDAP, which are in neither file. */
const lastSystemId = 999;
/** Their volumes and layers have no /etc/passwd to know them by. */
const containerStores = ['/var/lib/containerd', '/var/lib/containers', '/var/lib/docker'];

/** Renumbers the objects of `after`, whose state is not being served. Returns true if any has changed. */
export function* renumber(before: Root, after: Root, isChosen = (_object: PrivateObject) => true): Steps<boolean> {
  const { state } = after;
  if (state.objects.size === 0) return false;
  let hasChanged = false;
  for (const key of ['uid', 'gid'] as const) {
    const ids = changedIds(yield* systemIds(before, accountFiles[key]), yield* systemIds(after, accountFiles[key]));
    if (ids.size === 0) continue;
    const foreign = yield* inOtherRoots(after);
    const isOwn = ({ id, overrides }: PrivateObject) =>
      (id >= firstPrivateId || overrides?.[key] !== undefined) && !foreign.has(id);
    yield* forEach(state.objects.values(), (object) => {
      const id = ids.get(object[key]);
      if (id === undefined || !isOwn(object) || !isChosen(object)) return;
      state.set({ ...object, [key]: id, ctime: nextTime(object.ctime) });
      hasChanged = true;
    });
  }
  return hasChanged;
}

/** Finds the objects in directories that have accounts of their own: containers and chroots. */
function* inOtherRoots(root: Root): Steps<NumberMap<true>> {
  const found = new NumberMap<true>();
  const stores = new Set(containerStores.map((path) => idAt(root, realPath(root, path, true))));
  const isOtherRoot = (id: ObjectId) => {
    const etc = id === root.base.root ? undefined : entryOf(root, id, 'etc');
    // A daemon's jail may have a copy of the node's own /etc/passwd, but no programs.
    return etc !== undefined && entryOf(root, etc, 'passwd') !== undefined && entryOf(root, id, 'bin') !== undefined;
  };
  yield* walkEdits(root, ({ id, directory }) => {
    if (id !== undefined && (found.has(directory) || stores.has(id) || isOtherRoot(id))) found.set(id, true);
    return true;
  });
  return found;
}

function changedIds(before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): Map<number, number> {
  const ids = new Map<number, number>();
  // Of several names for one id, the first counts, as in getpwuid(3).
  for (const [name, id] of before) if (!ids.has(id)) ids.set(id, after.get(name) ?? id);
  return new Map([...ids].filter(([old, id]) => old !== id));
}

function* systemIds(root: Root, path: string): Steps<ReadonlyMap<string, number>> {
  const file = idAt(root, path);
  const text = file === undefined ? '' : yield* readingText(contentOf(root, file), objectOf(root, file)?.size);
  const accounts = [...text.matchAll(/^([^:\n]+):[^:\n]*:(\d+):/gm)].map(
    ([, name = '', id]) => [name, Number(id)] as const,
  );
  return new Map(accounts.filter(([, id]) => id > 0 && id <= lastSystemId));
}
