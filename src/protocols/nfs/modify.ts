// Steps common to the NFS procedures that change something. Each locks its objects and checks the call, makes the
// change, reads the new attributes, unlocks, and waits for the disk. Until the change, `NotReady` restarts it.

import type { Eventually, Name, ObjectId } from '../../vfs/tree.ts';
import { TreeError } from '../../vfs/tree.ts';
import { permits } from './access.ts';
import type { Wcc } from './attributes.ts';
import { handleFieldsOf } from './handles.ts';
import type { OpenObject, Request } from './request.ts';
import { attributesOf, deferIfStalled, openObject, refuseUnless, statusFor } from './request.ts';
import type { Outcome } from './status.ts';

/**
 * Like `openObject`, but locks the object. Also throws ROFS on a read-only export, and IO, as NFSv4 clients do, after a
 * lost NLM lock. Throws AGAIN while that is in doubt.
 */
export function openForWrite(request: Request, handle: Buffer): OpenObject {
  const object = openObject(request, handle);
  refuseUnless(!object.readOnly, 'ROFS');
  const { fsid, tree, id } = object;
  const isFenced = request.state.exports.isFenced?.(request.caller, handleFieldsOf(fsid.owner, tree, id));
  refuseUnless(isFenced !== true, 'IO');
  if (request.state.exports.delaysWrite?.(request.caller.client, fsid.owner) === true) throw new TreeError('AGAIN');
  deferIfStalled(request, object, 'change');
  request.locks.take(fsid, id, 'exclusive');
  object.requireInPlace?.(id, 'before');
  return object;
}

/** Locks the object of a directory entry and returns it, if it exists. Throws ACCES without search permission. */
export function lockEntry(
  { locks }: Request,
  { tree, id, fsid, attributes, user }: OpenObject,
  name: Name,
): ObjectId | undefined {
  refuseUnless(permits(attributes, user, 'execute'));
  try {
    const found = tree.lookup(id, name);
    locks.take(fsid, found, 'exclusive');
    return found;
  } catch (error) {
    if (error instanceof TreeError && error.code === 'NOENT') return undefined;
    throw error;
  }
}

/**
 * Runs a modifying procedure: `act` changes the object, and `sync` waits for the disk. The object is locked meanwhile,
 * so the wcc_data is exact.
 */
export async function modify<Ok>(
  request: Request,
  handle: Buffer,
  act: (object: OpenObject) => Eventually<Ok>,
  sync?: (object: OpenObject) => Eventually<unknown>,
): Promise<Outcome<Ok & { readonly wcc: Wcc }, { readonly wcc: Wcc }>> {
  let object: OpenObject | undefined;
  let wcc: Wcc | undefined;
  try {
    object = openForWrite(request, handle);
    const ok = await act(object);
    wcc = await wccOf(request, object);
    await unlockAndSync(request, object, sync);
    return { status: 'OK', wcc, ...ok };
  } catch (error) {
    return { status: statusFor(request, error), wcc: wcc ?? (await wccOf(request, object)) };
  }
}

/** Lets the next calls make their changes while this one waits for the disk, so that they can share a sync. */
export async function unlockAndSync(
  { call, locks, state }: Request,
  object: OpenObject,
  sync: (object: OpenObject) => Eventually<unknown> = ({ tree }) => tree.stable(locks.ids),
): Promise<void> {
  const endFlush = state.meter?.beginFlush(object.fsid.owner);
  try {
    // The sync starts first, because the next call may remove the object.
    await call.whenReady(() => {
      const synced = sync(object);
      locks.release();
      return synced;
    });
  } finally {
    endFlush?.();
  }
  // A disk may have been mounted over the object meanwhile.
  await object.requireInPlace?.(object.id, 'after');
}

/** Returns an object's wcc_data: its attributes before the change and now. */
export function wccOf(request: Request, object: OpenObject | undefined): Eventually<Wcc> {
  if (object === undefined) return { before: undefined, after: undefined };
  return request.call.whenReady((): Wcc => {
    try {
      return { before: object.attributes, after: attributesOf(object, object.id) };
    } catch (error) {
      statusFor(request, error); // reports unexpected errors; the change itself may have removed the object
      return { before: object.attributes, after: undefined };
    }
  });
}
