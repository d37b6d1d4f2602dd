// READDIR and READDIRPLUS: list a directory. RFC 1813 3.3.16, 3.3.17.
import { NotReady } from '../../../base/disk/waiting-call.ts';
import type { DirectoryEntry, Eventually, Name, ObjectId } from '../../../vfs/tree.ts';
import { permits } from '../access.ts';
import {
  asDirectory,
  attributesOf,
  handleOf,
  inspect,
  type OpenObject,
  type Request,
  refuseUnless,
} from '../request.ts';
import { statusOf } from '../status.ts';
import type { ReaddirArguments, ReaddirplusArguments } from './arguments.ts';
import type { ListedEntry, ListResult } from './results.ts';

/** The largest listing: about 1500 entries with attributes, which block other calls for a few milliseconds. */
const maxListingBytes = 256 * 1024;

/** A listing with this many entries is sent as it is, rather than started again after a wait for the disk. */
const enoughEntries = 128;

/** Sizes of a listing's parts on the wire, in bytes; they differ by version. */
export interface ListLayout {
  /** Size of everything but the entries. */
  readonly frameBytes: number;
  readonly entryBytes: (name: Name) => number;
  /** Size of the attributes and the file handle that READDIRPLUS adds to an entry. */
  readonly objectBytes: number;
}

interface ListLimits {
  /** maxcount, in bytes. */
  readonly total: number;
  /** dircount, in bytes. The first entry is always returned. */
  readonly names: number;
}

export function readdir(layout: ListLayout) {
  return (request: Request, { directory: handle, cookie, count }: ReaddirArguments): Eventually<ListResult> =>
    inspectDirectory(request, handle, (object) =>
      list(request, object, cookie, { total: count, names: maxListingBytes }, layout, false),
    );
}

export function readdirplus(layout: ListLayout) {
  return (
    request: Request,
    { directory: handle, cookie, directoryCount, count }: ReaddirplusArguments,
  ): Eventually<ListResult> =>
    inspectDirectory(request, handle, (object) =>
      list(request, object, cookie, { total: count, names: directoryCount }, layout, true),
    );
}

/**
 * Like `inspect`, but locks the directory if the listing must wait. Its attributes in the result are from before the
 * wait, or a client would cache old names under the time of a change that was made on the server meanwhile.
 */
function inspectDirectory(
  request: Request,
  handle: Buffer,
  act: (object: OpenObject) => ReturnType<typeof list>,
): Eventually<ListResult> {
  let beforeWaiting: OpenObject | undefined;
  const lockAndList = (object: OpenObject) => {
    try {
      return { ...act(object), attributes: beforeWaiting ?? object };
    } catch (error) {
      if (!(error instanceof NotReady) || beforeWaiting !== undefined) throw error;
      try {
        request.locks.take(object.fsid, object.id, 'shared');
      } catch (changing) {
        request.call.outcomes = undefined; // names that are read during a change may be wrong
        throw changing;
      }
      beforeWaiting = object;
      throw error;
    }
  };
  return request.call.whenReady(() => inspect(request, handle, lockAndList));
}

function list(
  request: Request,
  object: OpenObject,
  cookie: number,
  bounds: ListLimits,
  layout: ListLayout,
  plus: boolean,
) {
  const parent = asDirectory(object);
  refuseUnless(permits(parent.attributes, parent.user, 'read'));
  refuseUnless(Number.isSafeInteger(cookie), 'BAD_COOKIE');
  // A user who may read but not search a directory gets names without attributes and handles.
  const withObjects = plus && permits(parent.attributes, parent.user, 'execute');
  const limit = Math.min(bounds.total, maxListingBytes, request.limits.transferMax);
  const entries: ListedEntry[] = [];
  let total = layout.frameBytes;
  let names = 0;
  try {
    for (const entry of allEntries(parent, cookie)) {
      const size = layout.entryBytes(entry.name);
      total += plus ? size + layout.objectBytes : size;
      names += size;
      if (total > limit || (names > bounds.names && entries.length > 0)) {
        refuseUnless(entries.length > 0, 'TOOSMALL');
        return { entries, endOfDirectory: false };
      }
      const { name, id, cookie: resume } = entry;
      const isNotMountPoint =
        parent.mountedOn === undefined ||
        name === '.' ||
        name === '..' ||
        parent.mountedOn(parent.id, name) === undefined;
      const more = withObjects && isNotMountPoint ? handleAndAttributes(request, parent, id) : undefined;
      entries.push({ name, id, cookie: resume, object: more });
    }
  } catch (error) {
    if (error instanceof NotReady && entries.length >= enoughEntries) return { entries, endOfDirectory: false };
    throw error;
  }
  return { entries, endOfDirectory: true };
}

/**
 * Returns undefined if the entry was removed meanwhile. Both fields are optional (RFC 1813 3.3.17), so the listing
 * still succeeds.
 */
function handleAndAttributes(request: Request, parent: OpenObject, id: ObjectId): ListedEntry['object'] {
  try {
    return { attributes: attributesOf(parent, id), handle: handleOf(request, parent, id) };
  } catch (error) {
    const status = statusOf(error);
    if (status === 'STALE' || status === 'NOENT') return undefined;
    throw error;
  }
}

/** Yields the directory's entries after `cookie`, beginning with `.` and `..`, which trees do not list. */
function* allEntries({ tree, id }: OpenObject, cookie: number): Iterable<DirectoryEntry> {
  if (cookie < 1) yield { name: '.', id, cookie: 1 };
  if (cookie < 2) yield { name: '..', id: tree.parent(id), cookie: 2 };
  yield* tree.entries(id, Math.max(cookie, 2));
}
