// Steps common to all NFS procedures: resolving the file handle, checking the caller and mapping errors to a status.
// `inspect` wraps read-only procedures; modify.ts has the steps of the others.

import type { BufferPool } from '../../base/buffer-pool.ts';
import type { JobKind } from '../../base/disk/disk-queue.ts';
import type { Requester } from '../../base/disk/waiting-call.ts';
import { NotReady, type WaitingCall } from '../../base/disk/waiting-call.ts';
import type { Attributes, Name, ObjectId, Tree } from '../../vfs/tree.ts';
import { nameMax, TreeError } from '../../vfs/tree.ts';
import { type Caller, ProgramUnavailable } from '../rpc/program.ts';
import { acceptsSourcePort, overflowId, squashCredential, type User } from './access.ts';
import type { FileAttributes, Fsid } from './attributes.ts';
import type { CompletedCalls } from './completed-calls.ts';
import type { CallMeter, NfsExports, ServedTree } from './exports.ts';
import { type FileHandles, handleFieldsOf, isCurrentHandle } from './handles.ts';
import type { CallLocks, LockQueues } from './object-locks.ts';
import { type ErrorStatus, type Outcome, Refusal, statusOf } from './status.ts';

export interface NfsState {
  readonly exports: NfsExports;
  readonly handles: FileHandles;
  /** Eight bytes that differ on every start of the server (operations/read-write.ts). */
  readonly verifier: Buffer;
  /** Directory-modifying calls persisted across restarts, if needed. */
  readonly doneCalls?: CompletedCalls | undefined;
  /** READ buffers, returned to the pool once sent. */
  readonly buffers: BufferPool;
  readonly locks: LockQueues;
  readonly meter?: CallMeter | undefined;
  /** Reports an unexpected exception, which indicates a bug. */
  readonly onError: (error: unknown) => void;
}

/** Depend on the NFS version and transport. */
export interface ProtocolLimits {
  /** Maximum file size and offset in bytes. Larger files are readable up to this limit. */
  readonly fileSizeMax: number;
  /** Maximum bytes per READ, WRITE or READDIR. */
  readonly transferMax: number;
  /** The protocol can ask a client to send a call again later (NFS3ERR_JUKEBOX). */
  readonly canDefer?: boolean;
}

export interface Request {
  readonly caller: Caller;
  readonly limits: ProtocolLimits;
  readonly state: NfsState;
  readonly call: WaitingCall;
  readonly locks: CallLocks;
}

export function requesterOf({ client, credential }: Caller): Requester {
  return { client, uid: credential.flavor === 'none' ? overflowId : credential.uid };
}

const nobody: User = { uid: overflowId, gid: overflowId, gids: [] };

/** A resolved file handle, with the attributes at the time of the call. */
export interface OpenObject {
  readonly tree: Tree;
  readonly id: ObjectId;
  readonly fsid: Fsid;
  readonly attributes: Attributes;
  /** The caller after squashing (exports(5)). */
  readonly user: User;
  readonly readOnly: boolean;
  readonly mountedOn: ServedTree['mountedOn'] | undefined;
  readonly requireInPlace: ServedTree['requireInPlace'];
}

/**
 * Resolves a file handle. Throws BADHANDLE if it is invalid, STALE if the tree or object is gone or belongs to another
 * client, PERM for a rejected source port, and ACCES if the export refuses the caller more than `attributes`.
 */
export function openObject(request: Request, handle: Buffer, use: 'attributes' | 'all' = 'all'): OpenObject {
  const fields = request.state.handles.decode(handle);
  if (fields === undefined) throw new Refusal('BADHANDLE');
  const { owner, generation, object } = fields;
  const { client, port, credential } = request.caller;
  const served = request.state.exports.view(owner, generation, client);
  if (served === undefined || !isCurrentHandle(fields, served.tree)) throw new Refusal('STALE');
  request.state.meter?.called(owner);
  const { tree: common, access, joined, mountedOn, checkCaller, requireInPlace } = served;
  refuseUnless(acceptsSourcePort(access, port), 'PERM');
  const claimed = squashCredential(credential, access);
  const user = checkCaller === undefined ? claimed : checkCaller(claimed, common.attributes(object));
  refuseUnless(user !== undefined || use === 'attributes');
  const { uid, gid, gids } = user ?? nobody;
  const tree = common.forUser?.({ uid, gids: [gid, ...gids] }) ?? common;
  const { readOnly } = access;
  const fsid = { owner, generation, joined };
  const attributes = tree.attributes(object);
  return { tree, id: object, fsid, attributes, user: user ?? nobody, readOnly, mountedOn, requireInPlace };
}

/**
 * Throws JUKEBOX if the call would join those that have filled its connection while waiting for a stalled disk. A node
 * has one connection for all its mounts, so its root would wait too. Linux sends the call again after five seconds.
 */
export function deferIfStalled({ caller, limits }: Request, { tree }: OpenObject, kind: JobKind): void {
  if (caller.pending?.isBacklogged === true && limits.canDefer === true && tree.queue?.isStalled(kind) === true)
    throw new Refusal('JUKEBOX');
}

/** Returns the current attributes of `id` in the same view. */
export function attributesOf({ tree, fsid }: OpenObject, id: ObjectId): FileAttributes {
  return { fsid, attributes: tree.attributes(id) };
}

export function handleOf(request: Request, { fsid, tree }: OpenObject, id: ObjectId): Buffer {
  return request.state.handles.encode(handleFieldsOf(fsid.owner, tree, id));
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

export function refuseUnless(allowed: boolean, otherwise: ErrorStatus = 'ACCES'): void {
  if (!allowed) throw new Refusal(otherwise);
}

/**
 * Validates a directory entry name. Throws ACCES if it is empty, like Linux nfsd, and the status `dots` for `.` and
 * `..`.
 */
export function entryName(name: string, dots: ErrorStatus): Name {
  if (name === '') throw new Refusal('ACCES');
  if (name.length > nameMax) throw new Refusal('NAMETOOLONG');
  if (name === '.' || name === '..') throw new Refusal(dots);
  if (name.includes('/') || name.includes('\0')) throw new Refusal('INVAL');
  return name;
}

/**
 * How long a call waits for a program on the server to give up its lease on a file (fcntl(2)). It takes room on its
 * node's connection meanwhile. NFSv2 cannot ask for a later try, and must outlast the kernel's 45 s.
 */
function leaseWaitMs({ canDefer }: ProtocolLimits): number {
  return canDefer === true ? 1000 : 60_000;
}

/**
 * Maps an exception to a status. Unexpected errors are reported and become SERVERFAULT; `NotReady` and
 * `ProgramUnavailable` are rethrown.
 */
export function statusFor(request: Request, error: unknown): ErrorStatus {
  if (error instanceof NotReady || error instanceof ProgramUnavailable) throw error;
  if (error instanceof TreeError && error.code === 'AGAIN') request.call.retrySoon(leaseWaitMs(request.limits));
  const status = statusOf(error);
  if (status !== undefined) return status;
  request.state.onError(error);
  return 'SERVERFAULT';
}

/** Runs a read-only procedure. The result includes the object's attributes even if `act` fails. */
export function inspect<Ok>(
  request: Request,
  handle: Buffer,
  act: (object: OpenObject) => Ok,
  use?: 'attributes',
): Outcome<Ok & { readonly attributes: FileAttributes }, { readonly attributes: FileAttributes | undefined }> {
  let attributes: FileAttributes | undefined;
  try {
    const object = openObject(request, handle, use);
    attributes = object;
    return { status: 'OK', attributes, ...act(object) };
  } catch (error) {
    return { status: statusFor(request, error), attributes };
  }
}
