// Extracts a call's view, to route it to the owning process or node, which then verifies the file handle.
import type { ByteReader } from '../../base/bytes.ts';
import { readOpaque, readString } from '../rpc/xdr.ts';
import { handleBytes } from './handles.ts';

export const nfsProgram = 100_003;
export const aclProgram = 100_227;
export const mountProgram = 100_005;
const mountProcedure = 1;
/** MNTPATHLEN (RFC 1813 5.1.1) */
export const maxMountPathBytes = 1024;
/** NFS3_FHSIZE */
const maxHandleBytes = 64;
/** Position of the owner in a file handle (handles.ts). */
const ownerOffset = 4;

type CallTarget = Readonly<Record<'program' | 'version' | 'procedure', number>>;

/** Returns the path that a MNT call asks for; undefined for all other calls. Throws `WireError`. */
export function mountedPath({ program, procedure }: CallTarget, args: ByteReader): string | undefined {
  return program === mountProgram && procedure === mountProcedure ? readString(args, maxMountPathBytes) : undefined;
}

/**
 * Returns the owner in a call's first file handle; undefined without a handle of our length. `args` must be positioned
 * at the arguments.
 */
export function claimedOwner({ program, version, procedure }: CallTarget, args: ByteReader): number | undefined {
  if ((program !== nfsProgram && program !== aclProgram) || procedure === 0) return undefined;
  if (version === 2) return args.left < handleBytes ? undefined : args.bytes.readUInt32BE(args.offset + ownerOffset);
  if (args.left < 4 + handleBytes) return undefined;
  const length = args.bytes.readUInt32BE(args.offset);
  return length === handleBytes ? readOpaque(args, maxHandleBytes).readUInt32BE(ownerOffset) : undefined;
}
