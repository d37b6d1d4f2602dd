// The steps that all NFS procedures share: finds the object of a file handle, checks the caller, and returns a status.
// `inspect` runs a procedure that only reads, `modify` one that changes something.

import type { LentBuffers } from '../base/lent.ts';
import type { Caller } from '../rpc/program.ts';
import type { Attributes, Name, ObjectId, Tree } from '../tree/tree.ts';
import { nameMax } from '../tree/tree.ts';
import { hears, type User, userOf } from './access.ts';
import type { FileAttributes, Fsid, Wcc } from './attributes.ts';
import type { DoneCalls } from './done-calls.ts';
import type { NfsExports, ServedTree } from './exports.ts';
import { type FileHandles, fieldsOf, isOfTree } from './handles.ts';
import { NotReady } from './not-ready.ts';
import { type Failure, type Outcome, Refusal, statusOf } from './status.ts';
import type { WriteVerifier } from './verifier.ts';

/** The parts of one server that procedures use. */
export interface NfsState {
  readonly exports: NfsExports;
  readonly handles: FileHandles;
  readonly verifier: WriteVerifier;
  /** Calls that have changed names, kept for the next server; absent if no server follows this one. */
  readonly doneCalls?: DoneCalls | undefined;
  /** Buffers that READ fills and the socket gives back when they are sent. */
  readonly buffers: LentBuffers;
  /** Reports an exception that is neither a `TreeError` nor a `Refusal`: a fault of the program. */
  readonly fault: (error: unknown) => void;
}

/** Limits of the protocol's version and of the transport under it. */
export interface ProtocolLimits {
  /** Largest size of a file and largest offset, in bytes. Of a larger file, clients can read the part below this limit. */
  readonly fileSizeMax: number;
  /** Most bytes that one READ, WRITE or listing carries. */
  readonly transferMax: number;
}

export interface Request {
  readonly caller: Caller;
  readonly limits: ProtocolLimits;
  readonly state: NfsState;
}

/** The object that a file handle names, with its attributes at the time of the call. */
export interface OpenObject {
  readonly tree: Tree;
  readonly id: ObjectId;
  readonly fsid: Fsid;
  readonly attributes: Attributes;
  /** The user that the export takes the caller for, after squashing (exports(5)). */
  readonly user: User;
  readonly readOnly: boolean;
  readonly mountedOn: ServedTree['mountedOn'] | undefined;
}

/**
 * Finds the object that a file handle names. Throws BADHANDLE if this server never gave out the handle, STALE if the tree or the object is gone or belongs
 * to another client, and PERM if the export does not accept the caller's source port.
 */
export function openObject(request: Request, handle: Buffer): OpenObject {
  const fields = request.state.handles.decode(handle);
  if (fields === undefined) throw new Refusal('BADHANDLE');
  const { owner, generation, object } = fields;
  const { client, port, credential } = request.caller;
  const served = request.state.exports.view(owner, generation, client);
  if (served === undefined || !isOfTree(fields, served.tree)) throw new Refusal('STALE');
  const { tree: common, access, joined, mountedOn } = served;
  refuseUnless(hears(access, port), 'PERM');
  const user = userOf(credential, access);
  const { uid, gid, gids } = user;
  const tree = common.forUser?.({ uid, gids: [gid, ...gids] }) ?? common;
  const fsid = { owner, generation, joined };
  return { tree, id: object, fsid, attributes: tree.attributes(object), user, readOnly: access.readOnly, mountedOn };
}

/** Finds an object that the call will change. Throws what `openObject` throws, and ROFS if the export is read-only. */
export function openToChange(request: Request, handle: Buffer): OpenObject {
  const object = openObject(request, handle);
  refuseUnless(!object.readOnly, 'ROFS');
  return object;
}

/** Reads the present attributes of object `id`, which belongs to the same view as the open object. */
export function attributesOf({ tree, fsid }: OpenObject, id: ObjectId): FileAttributes {
  return { fsid, attributes: tree.attributes(id) };
}

export function handleOf(request: Request, { fsid, tree }: OpenObject, id: ObjectId): Buffer {
  return request.state.handles.encode(fieldsOf(fsid.owner, tree, id));
}

export function asDirectory(object: OpenObject): OpenObject {
  if (object.attributes.kind !== 'directory') throw new Refusal('NOTDIR');
  return object;
}

/** Throws unless the object is a regular file: READ and WRITE work on nothing else (RFC 1813 3.3.6). */
export function asFile(object: OpenObject): OpenObject {
  if (object.attributes.kind === 'directory') throw new Refusal('ISDIR');
  if (object.attributes.kind !== 'file') throw new Refusal('INVAL');
  return object;
}

/** Notes that this call has changed a name. The server may be killed before it answers. */
export function noteDone({ state, caller }: Request): void {
  state.doneCalls?.note(caller);
}

/** Returns true if an earlier server has carried out this very call. A name that is already as the call wants it is no error then. */
export function wasDone({ state, caller }: Request): boolean {
  return state.doneCalls?.has(caller) === true;
}

export function refuseUnless(allowed: boolean, otherwise: Failure = 'ACCES'): void {
  if (!allowed) throw new Refusal(otherwise);
}

/** Checks the name of a directory entry. An empty name throws ACCES, as the Linux server does; `.` and `..` throw `dots`. */
export function entryName(name: string, dots: Failure): Name {
  if (name === '') throw new Refusal('ACCES');
  if (name.length > nameMax) throw new Refusal('NAMETOOLONG');
  if (name === '.' || name === '..') throw new Refusal(dots);
  if (name.includes('/') || name.includes('\0')) throw new Refusal('INVAL');
  return name;
}

/** Returns the status for an exception. A fault of the program is reported and becomes SERVERFAULT. `NotReady` is thrown on. */
export function statusFor(request: Request, error: unknown): Failure {
  if (error instanceof NotReady) throw error;
  const status = statusOf(error);
  if (status !== undefined) return status;
  request.state.fault(error);
  return 'SERVERFAULT';
}

/** Answers a call that only reads: `act` gets the object behind `handle`. The object's attributes are in the result, also if `act` refuses. */
export function inspect<Ok>(
  request: Request,
  handle: Buffer,
  act: (object: OpenObject) => Ok,
): Outcome<Ok & { readonly attributes: FileAttributes }, { readonly attributes: FileAttributes | undefined }> {
  let attributes: FileAttributes | undefined;
  try {
    const object = openObject(request, handle);
    attributes = object;
    return { status: 'OK', attributes, ...act(object) };
  } catch (error) {
    return { status: statusFor(request, error), attributes };
  }
}

/**
 * Answers a call that changes the object behind `handle`, or the names in that directory. `act` is synchronous and the attributes after it are read before
 * another call can run, so the weak cache consistency data (wcc_data) is exact. Then `settled` waits for the disk. `ready` may prepare the object first.
 */
export async function modify<Ok>(
  request: Request,
  handle: Buffer,
  act: (object: OpenObject) => Ok,
  settled: (object: OpenObject) => Promise<void> = ({ tree }) => tree.stable(),
  ready?: (object: OpenObject) => Promise<void> | undefined,
): Promise<Outcome<Ok & { readonly wcc: Wcc }, { readonly wcc: Wcc }>> {
  let object: OpenObject | undefined;
  let wcc: Wcc | undefined;
  try {
    object = openToChange(request, handle);
    const preparing = ready?.(object);
    if (preparing !== undefined) {
      await preparing;
      object = openToChange(request, handle);
    }
    const ok = act(object);
    wcc = wccOf(request, object);
    await waitForDisk(request, settled(object));
    return { status: 'OK', wcc, ...ok };
  } catch (error) {
    return { status: statusFor(request, error), wcc: wcc ?? wccOf(request, object) };
  }
}

/**
 * Waits until a change is on disk. If that fails, nobody knows which bytes are lost, and the kernel reports the failure only once (fsync(2)). They can belong
 * to any file, so a new verifier makes every client send its uncommitted data again.
 */
export async function waitForDisk({ state }: Request, change: Promise<void>): Promise<void> {
  try {
    await change;
  } catch (error) {
    state.verifier.renew();
    throw error;
  }
}

/** Returns the weak cache consistency data (wcc_data) of an object: attributes from before the change, and those of now. */
export function wccOf(request: Request, object: OpenObject | undefined): Wcc {
  if (object === undefined) return { before: undefined, after: undefined };
  try {
    return { before: object.attributes, after: attributesOf(object, object.id) };
  } catch (error) {
    statusFor(request, error); // reports faults; an object that the change itself removed has no attributes any more
    return { before: object.attributes, after: undefined };
  }
}
