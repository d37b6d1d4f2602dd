// Sends the kernel's NFS calls about files in /mfs to the node that has the files.
// Calls about the directory /mfs itself are answered by this node.
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { FarmError } from '../../base/errors.ts';
import { handleBytes, ownerIn } from '../../nfs/handles.ts';
import { claimedOwner, mountedPath, nfsProgram } from '../../nfs/routing.ts';
import { type Failure, statusNumbers } from '../../nfs/status.ts';
import { readLink, readNameAt, readRename } from '../../nfs/v3/arguments.ts';
import { attributeBytes } from '../../nfs/v3/attributes.ts';
import type { Body, Call, Reply } from '../../rpc/message.ts';
import type { PassOn } from '../../rpc/program.ts';
import { writeFixedOpaque, writeOpaque } from '../../rpc/xdr.ts';
import { ownerOf } from './owners.ts';
import { refusedBody, refusedMount } from './refused.ts';

/** Beginning of the paths that MOUNT offers for the roots of jobs: `/root/3` is the root of node 3. */
export const rootsPath = '/root/';

const procedures = { lookup: 3, rename: 14, link: 15 } as const;
const authSys = 1;

/** Returns the node's number for a name in /mfs; undefined if the name is not a number. */
export function nodeNumber(name: string): number | undefined {
  return /^[1-9]\d{0,4}$/.test(name) ? Number(name) : undefined;
}

interface RelayTo {
  /**
   * Sends a call to a node and returns the reply. Rejects with `FarmError` `mfs.unreachable`, `mfs.refused` if the node does not share its files, or
   * `mfs.busy` if too many calls wait for it.
   */
  readonly forward: (node: number, away: boolean, message: Buffer) => Promise<Buffer>;
  /** Returns the handle of a node's root, followed by its attributes. Rejects as `forward` does. */
  readonly root: (node: number, away: boolean) => Promise<Buffer>;
  /** Returns true if the map has the node. */
  readonly isKnown: (node: number) => boolean;
  /** Writes the attributes (post_op_attr) of the directory /mfs. */
  readonly writeTop: (writer: ByteWriter) => void;
}

export function relayingTo(to: RelayTo): PassOn {
  return (_peer, call, args, message) => {
    const { xid } = call;
    const path = mountedPath(call, new ByteReader(args.bytes, args.offset));
    if (path !== undefined) return path.startsWith(rootsPath) ? mountRoot(to, xid, path.slice(rootsPath.length)) : undefined;
    const owner = claimedOwner(call, new ByteReader(args.bytes, args.offset));
    if (owner === undefined) return undefined;
    const { node, away } = ownerOf(owner);
    if (isAcross(call, new ByteReader(args.bytes, args.offset), node)) return Promise.resolve(success(xid, refusedBody(call.procedure, 'XDEV')));
    if (node !== 0) return answered(xid, to.forward(node, away, message), call.procedure);
    if (call.program !== nfsProgram || call.procedure !== procedures.lookup) return undefined;
    const asked = nodeNumber(readNameAt(args).name);
    return asked === undefined || !to.isKnown(asked) ? undefined : lookUpNode(to, xid, asked);
  };
}

const success = (xid: number, body: Body): Reply => ({ kind: 'success', xid, body });

/** Returns true for a RENAME or LINK from one node to another. This is impossible, and a node cannot read the other's handles. */
function isAcross({ procedure }: Call, args: ByteReader, node: number): boolean {
  if (procedure !== procedures.rename && procedure !== procedures.link) return false;
  const second = procedure === procedures.rename ? readRename(args).to.directory : readLink(args).link.directory;
  return second.length === handleBytes && ownerOf(ownerIn(second)).node !== node;
}

/** Status of a call that its node did not answer. After JUKEBOX, the kernel asks again some seconds later, and the program notices nothing. */
type Unanswered = 'ACCES' | 'IO' | 'JUKEBOX';

function statusFor(error: unknown): Unanswered {
  if (!(error instanceof FarmError)) throw error;
  if (error.code === 'mfs.busy') return 'JUKEBOX';
  return error.code === 'mfs.refused' ? 'ACCES' : 'IO';
}

async function answered(xid: number, reply: Promise<Buffer>, procedure: number): Promise<Reply> {
  try {
    const message = await reply;
    if (message.length >= 8 && message.readUInt32BE(0) === xid) return { kind: 'relayed', xid, message };
    return success(xid, refusedBody(procedure, 'IO'));
  } catch (error) {
    return success(xid, refusedBody(procedure, statusFor(error)));
  }
}

async function rootOf(to: RelayTo, node: number, away: boolean): Promise<Buffer | Unanswered> {
  try {
    const root = await to.root(node, away);
    return root.length === handleBytes + attributeBytes ? root : 'IO';
  } catch (error) {
    return statusFor(error);
  }
}

async function lookUpNode(to: RelayTo, xid: number, node: number): Promise<Reply> {
  const root = await rootOf(to, node, false);
  return success(xid, {
    encode(writer) {
      const status: Failure | 'OK' = typeof root === 'string' ? root : 'OK';
      writer.u32(statusNumbers[status]);
      if (typeof root !== 'string') {
        writeOpaque(writer, root.subarray(0, handleBytes));
        writer.u32(1);
        writeFixedOpaque(writer, root.subarray(handleBytes));
      }
      to.writeTop(writer);
    },
  });
}

async function mountRoot(to: RelayTo, xid: number, name: string): Promise<Reply> {
  const node = nodeNumber(name);
  const root = node === undefined || !to.isKnown(node) ? 'NOENT' : await rootOf(to, node, true);
  if (typeof root === 'string') return success(xid, refusedMount(root === 'JUKEBOX' ? 'IO' : root)); // MOUNT has no JUKEBOX
  return success(xid, {
    encode(writer) {
      writer.u32(statusNumbers.OK);
      writeOpaque(writer, root.subarray(0, handleBytes));
      writer.u32(1);
      writer.u32(authSys);
    },
  });
}
