// CREATE, MKDIR, SYMLINK and MKNOD: make new objects. RFC 1813 3.3.8 to 3.3.11.
import type { AttributeChange, Kind, NewObject, ObjectId } from '../../tree/tree.ts';
import { initialAttributes, mayChangeNames, permits } from '../access.ts';
import { asDirectory, attributesOf, entryName, handleOf, modify, noteDone, type OpenObject, type Request, refuseUnless, wasDone } from '../request.ts';
import { Refusal } from '../status.ts';
import type { CreateArguments, MkdirArguments, MknodArguments, NameAt, SymlinkArguments } from './arguments.ts';
import { applyChange } from './getattr-setattr.ts';
import { findName } from './lookup.ts';
import type { CreateResult } from './results.ts';

/** Longest target of a symlink, in bytes: PATH_MAX without its NUL. Linux can neither make nor follow a longer one. */
const targetMax = 4095;

const specialKinds: readonly Kind[] = ['block', 'character', 'fifo', 'socket'];

export function create(request: Request, { directory: handle, name, how }: CreateArguments): Promise<CreateResult> {
  return modify(request, handle, (object) => {
    const parent = asDirectory(object);
    const existing = findName(parent, entryName(name, 'EXIST'));
    if (how.mode === 'exclusive') return described(request, parent, createExclusively(request, parent, name, existing, how.verifier));
    if (existing === undefined) return described(request, parent, make(request, parent, name, { kind: 'file' }, how.change));
    if (wasDone(request)) return described(request, parent, existing);
    refuseUnless(how.mode === 'unchecked', 'EXIST');
    const { attributes } = attributesOf(parent, existing);
    if (how.opensSpecial && specialKinds.includes(attributes.kind)) {
      refuseUnless(permits(attributes, parent.user, 'write'));
      return described(request, parent, existing);
    }
    refuseUnless(attributes.kind === 'file', 'EXIST');
    // CREATE of an existing file sets only the size, because open(O_CREAT | O_TRUNC) does no more.
    if (how.change.size !== undefined) applyChange(request, parent, attributes, { size: how.change.size });
    return described(request, parent, existing);
  });
}

export function mkdir(request: Request, { directory: handle, name, change }: MkdirArguments): Promise<CreateResult> {
  return makeAt(request, { directory: handle, name }, () => ({ object: { kind: 'directory' }, change }));
}

export function symlink(request: Request, { directory: handle, name, change, target }: SymlinkArguments): Promise<CreateResult> {
  return makeAt(request, { directory: handle, name }, () => {
    refuseUnless(target.length > 0 && !target.includes('\0'), 'INVAL');
    refuseUnless(target.length <= targetMax, 'NAMETOOLONG');
    return { object: { kind: 'symlink', target }, change };
  });
}

export function mknod(request: Request, { directory: handle, name, what }: MknodArguments): Promise<CreateResult> {
  return makeAt(request, { directory: handle, name }, ({ user }) => {
    if (what.kind === 'other') throw new Refusal('BADTYPE');
    if (!('device' in what)) return { object: { kind: what.kind }, change: what.change };
    refuseUnless(user.uid === 0, 'PERM');
    return { object: { kind: what.kind, device: what.device }, change: what.change };
  });
}

interface Wanted {
  readonly object: NewObject;
  readonly change: AttributeChange;
}

function makeAt(request: Request, { directory: handle, name }: NameAt, wanted: (parent: OpenObject) => Wanted): Promise<CreateResult> {
  return modify(request, handle, (object) => {
    const parent = asDirectory(object);
    const existing = findName(parent, entryName(name, 'EXIST'));
    if (existing !== undefined) {
      refuseUnless(wasDone(request), 'EXIST');
      return described(request, parent, existing);
    }
    const { object: kind, change } = wanted(parent);
    return described(request, parent, make(request, parent, name, kind, change));
  });
}

function make(request: Request, parent: OpenObject, name: string, object: NewObject, asked: AttributeChange): ObjectId {
  refuseUnless(mayChangeNames(parent.attributes, parent.user));
  const change = initialAttributes(parent.attributes, parent.user, object.kind, asked);
  refuseUnless((change.size ?? 0) <= request.limits.fileSizeMax, 'FBIG');
  const id = parent.tree.create(parent.id, name, object, change);
  noteDone(request);
  return id;
}

function described(request: Request, parent: OpenObject, id: ObjectId) {
  return { handle: handleOf(request, parent, id), object: attributesOf(parent, id) };
}

/**
 * Returns the times that stand for the verifier of an EXCLUSIVE create (RFC 1813 3.3.8). The new file keeps them until the client sets its times, so a
 * repeated call succeeds again, even after a restart of the server. The highest bit is left out, because some file systems cannot store it.
 */
function verifierTimes(verifier: Buffer): { readonly atimeSeconds: number; readonly mtimeSeconds: number } {
  return { atimeSeconds: verifier.readUInt32BE(0) & 0x7fff_ffff, mtimeSeconds: verifier.readUInt32BE(4) & 0x7fff_ffff };
}

function createExclusively(request: Request, parent: OpenObject, name: string, existing: ObjectId | undefined, verifier: Buffer): ObjectId {
  const { atimeSeconds, mtimeSeconds } = verifierTimes(verifier);
  if (existing === undefined) {
    const change = { atime: { seconds: atimeSeconds, nanoseconds: 0 }, mtime: { seconds: mtimeSeconds, nanoseconds: 0 } };
    return make(request, parent, name, { kind: 'file' }, change);
  }
  const { kind, size, atime, mtime } = parent.tree.attributes(existing);
  refuseUnless(kind === 'file' && size === 0 && atime.seconds === atimeSeconds && mtime.seconds === mtimeSeconds, 'EXIST');
  return existing;
}
