// Adapts a private tree to a changed base: corrects link counts and updates copied attributes.
import { forEach, type Steps } from '../../base/steps.ts';
import { type Base, type BaseObject, firstPrivateId } from '../base.ts';
import { NumberMap } from '../large-maps.ts';
import type { TagClient } from '../tags/tags.ts';
import { isSameTime, nextTime } from '../timestamp.ts';
import type { Name, ObjectId } from '../tree.ts';
import type { Change } from './changes.ts';
import type { PrivateState } from './private-state.ts';
import type { PrivateObject } from './rows.ts';

/** Returns the private object that stands for an object of the base directly after it was copied. */
export function copiedUp(object: BaseObject): PrivateObject {
  const { id, kind, mode, links, uid, gid, size, device, atime, mtime, ctime, parent, target } = object;
  return { id, kind, mode, links, uid, gid, size, device, atime, mtime, ctime, parent, target, content: kind === 'file' ? 'base' : undefined, below: ctime };
}

/**
 * Returns the changes that adapt `state` to `base`; empty if there is nothing to do. `isMoved`: the private tree was carried over to another image, which can
 * take names away also from files that the node made. Otherwise these are left out, because there can be a million of them.
 */
export function* reconcile(state: PrivateState, base: Base, client: TagClient, isMoved: boolean): Steps<readonly Change[]> {
  const concerns = (id: ObjectId) => isMoved || id < firstPrivateId || state.objects.others.get(id)?.kind === 'directory';
  const { names, subdirectories } = yield* countNames(state, base, client, concerns);
  const corrections = (id: ObjectId, known: PrivateObject | undefined): readonly Change[] => {
    const below = id < firstPrivateId ? base.object(id) : undefined;
    const kind = known?.kind ?? below?.kind;
    if (kind === undefined) return [];
    const isDropped = state.dropped.has(id);
    if (kind === 'directory') return withLinks(known, below, (below?.links ?? 2) + (subdirectories.get(id) ?? 0), isDropped);
    const links = (below?.links ?? 0) + (names.get(id) ?? 0);
    if (links > 0) return withLinks(known, below, links, isDropped);
    return known === undefined && isDropped ? [] : [{ drop: id }];
  };
  const changes: Change[] = [];
  yield* forEach(names.keys(), (id) => {
    if (!state.objects.has(id)) changes.push(...corrections(id, undefined));
  });
  yield* forEach((isMoved ? state.objects : state.objects.others).values(), (object) => {
    if (concerns(object.id)) changes.push(...corrections(object.id, object));
  });
  return changes;
}

function withLinks(known: PrivateObject | undefined, below: BaseObject | undefined, links: number, isDropped: boolean): readonly Change[] {
  if (known !== undefined) {
    const object = refreshed(known, below);
    return object === known && links === known.links ? [] : [{ put: { ...object, links } }];
  }
  // An object that is the same as in the base needs no private copy.
  return below === undefined || (links === below.links && !isDropped) ? [] : [{ put: { ...copiedUp(below), links } }];
}

/** Counts how the private tree changes the number of names of each object, and the number of subdirectories of each directory, compared with the base. */
function* countNames(
  state: PrivateState,
  base: Base,
  client: TagClient,
  concerns: (id: ObjectId) => boolean,
): Steps<Record<'names' | 'subdirectories', NumberMap<number>>> {
  const names = new NumberMap<number>();
  const subdirectories = new NumberMap<number>();
  const count = (directory: ObjectId, id: ObjectId, more: 1 | -1): void => {
    const kind = state.objects.kind(id) ?? base.object(id)?.kind;
    const [counted, key] = kind === 'directory' ? [subdirectories, directory] : [names, id];
    counted.set(key, (counted.get(key) ?? 0) + more);
  };
  for (const [directory, entries] of state.names) {
    const below = directory < firstPrivateId ? base.object(directory)?.directory : undefined;
    const hide = (name: Name): void => {
      const hidden = below?.resolve(name, client)?.id;
      if (hidden !== undefined) count(directory, hidden, -1);
    };
    yield* forEach(entries.whiteouts, hide);
    for (const run of entries.runs) {
      run.names.forEach(hide);
      for (const id of run.ids.filter(concerns)) count(directory, id, 1);
      yield;
    }
    yield;
  }
  // A removed directory has no whiteouts any more, so the names that it has in the base are counted here.
  yield* forEach(state.dropped, (directory) => {
    for (const { id } of base.object(directory)?.directory?.raw.values() ?? []) count(directory, id, -1);
  });
  return { names, subdirectories };
}

/**
 * Returns an object with the values that its original in the base has now, as far as the node did not change them. A directory gets a new time, so that
 * clients notice changed names.
 */
function refreshed(object: PrivateObject, below: BaseObject | undefined): PrivateObject {
  if (below === undefined || (object.below !== undefined && isSameTime(object.below, below.ctime))) return object;
  const common = { ...object, below: below.ctime, ctime: nextTime(object.ctime) };
  switch (object.kind) {
    case 'directory':
      return { ...common, mtime: nextTime(object.mtime) };
    case 'file':
      return object.content === 'base' ? { ...common, size: below.size, mtime: below.mtime } : { ...object, below: below.ctime };
    default:
      return { ...common, size: below.size, mtime: below.mtime, target: below.target, device: below.device };
  }
}
