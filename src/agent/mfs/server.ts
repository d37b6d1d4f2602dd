// Serves and mounts /mfs on this node, and serves this node's files to the other nodes. docs/jobs/mfs.md

import { join } from 'node:path';
import { type Ipv4, ipv4, ipv4FromNumber } from '../../base/addresses.ts';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { systemClock } from '../../base/clock.ts';
import { FarmError, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { Service } from '../../base/service.ts';
import type { Link } from '../../cluster/link/link.ts';
import { openAccess } from '../../protocols/nfs/access.ts';
import type { NfsExports, ServedTree } from '../../protocols/nfs/exports.ts';
import { claimedOwner } from '../../protocols/nfs/routing.ts';
import { nfsPrograms } from '../../protocols/nfs/server.ts';
import { statusNumbers } from '../../protocols/nfs/status.ts';
import { writePostAttributes } from '../../protocols/nfs/v3/attributes.ts';
import { defaultLimits } from '../../protocols/rpc/limits.ts';
import { type Call, decodeCall, encodeReply } from '../../protocols/rpc/message.ts';
import { startRpcServer } from '../../protocols/rpc/server.ts';
import { LiveTree } from '../../vfs/live-tree.ts';
import { type FilesHeader, filesPurpose, readFilesHeader } from '../messages/files.ts';
import type { Logins } from '../sealed/logins.ts';
import { refusedBody } from './error-replies.ts';
import { ThreadedFiles } from './files-thread.ts';
import { handleKey, type LocalFiles, onlyNfsVersion3, openLocalFiles } from './local-files.ts';
import { type MfsMember, mfsDirectory } from './mfs-directory.ts';
import { mountMfs } from './mfs-mount.ts';
import type { NfsParts } from './network/private-server.ts';
import { createNodeRelay } from './node-relay.ts';
import { OwnRoot } from './own-root.ts';
import { OwnTree } from './own-tree.ts';
import { mfsFsid, ownerOf } from './owners.ts';
import { RemoteFiles, serveCalls } from './remote-files.ts';
import { limitToLogin } from './sealed-calls.ts';

/** Loopback-only NFS port, adjacent to that of /hpc (4661). The agent's own mount has another socket: mfs-mount.ts. */
const defaultMfsPort = 4662;
const defaultState = '/run/farm-agent/mfs';

const loopback: Ipv4 = ipv4('127.0.0.1');
export const mfsMountPoint = '/mfs';
const exportPath = mfsMountPoint;

/** File handle owner of /mfs itself; never a node id. */
const topOwner = 0;
/** Constant, so that the mount survives agent restarts. */
const layoutGeneration = 1;

/**
 * `mfs` applies to /mfs and outlasts a farm server restart; `away` applies to job roots. For `silence` see
 * remote-files.ts.
 */
const defaultTimeoutsMs = { mfs: 15_000, away: 60_000, silence: 3000 };

/** Shared by all mounts. 64 calls of 128 KiB fit a small machine and leave headroom while some nodes are silent. */
const limits = {
  inFlight: 64,
  inFlightBytes: 8 * 1024 * 1024,
  outputBytes: 2 * 1024 * 1024,
  recordBytes: defaultLimits.recordBytes,
};

interface MfsOptions {
  readonly self: number;
  readonly link: Link;
  /** Returns all nodes of the map, including this one. Called for each call with `only`, to which it may keep. */
  readonly members: (only?: number) => readonly MfsMember[];
  /** Returns true if this node does not share its files. Checked on each call. */
  readonly nomfs: () => boolean;
  /** In a sealed farm, peers act only as the users who are logged in there. */
  readonly seal?: { readonly logins: Pick<Logins, 'require'>; readonly handleSecret: string } | undefined;
  readonly log: Log;
  /** Mount point; if absent, /mfs is served but not mounted. Mounting needs root. */
  readonly mountPoint?: string;
  /** Lookup and attribute cache lifetime, in seconds. Default 0. */
  readonly cacheSeconds?: number;
  /** Port of the NFS server on 127.0.0.1; 0 takes any free one. Default 4662. */
  readonly port?: number;
  /** Entry file for the worker thread; it must call `serveFilesThread`. If absent, no thread is used. */
  readonly program?: string | URL | undefined;
  /** Directory that other nodes see as this node's root. Default `/`. */
  readonly top?: string;
  /** Tmpfs directory that stores the object numbers used in file handles. Default /run/farm-agent/mfs. */
  readonly state?: string;
  /**
   * Requires a source port below 1024, as the kernel client uses. Default true; tests with other clients disable it.
   */
  readonly privileged?: boolean;
  /** Overrides for tests. */
  readonly timeoutMs?: Partial<typeof defaultTimeoutsMs>;
}

export interface MfsService extends Service {
  readonly port: number;
  /** For serving the same NFS programs on another socket. */
  readonly nfs: NfsParts;
  readonly locate: LocalFiles['locate'];
  /** Makes a node start the thread that serves its files to jobs. */
  readonly wake: (node: number) => Promise<unknown>;
}

/** Shares files between this node and its peers. Throws `FarmError` `port.taken` and other bind errors. */
export async function startMfs(options: MfsOptions): Promise<MfsService> {
  const { self, link, members, log, mountPoint } = options;
  const { top = '/', state = defaultState } = options;
  const place = { node: self, top, state, handleSecret: options.seal?.handleSecret };
  const ownRoot = new OwnRoot(place);
  const settings = { ...place, topGeneration: ownRoot.generation };
  const files =
    options.program === undefined ? openLocalFiles(settings, log) : new ThreadedFiles(options.program, settings, log);
  link.serve(filesPurpose, (from, header, stream) => {
    const { away } = readFilesHeader(header);
    serveCalls(stream, (message) => servePeerCall(files, options, from, away, message));
  });
  const peers = createPeerClients(options);
  const rootOf = (node: number, away: boolean) => (node === self ? files.root(away) : peers.root(node, away));
  const tree = new LiveTree(mfsDirectory(self, members), layoutGeneration, systemClock);
  const plain = { tree, access: openAccess, joined: mfsFsid };
  // Treat node names as mount points, so that READDIRPLUS omits their handles. Only the relayed LOOKUP returns the
  // right ones.
  const isNode = (name: string): boolean => members().some(({ id }) => String(id) === name);
  const served: ServedTree = {
    ...plain,
    mountedOn: (_top, name) => (isNode(name) ? { ...plain, owner: topOwner } : undefined),
  };
  const exports: NfsExports = {
    mount: (client, path) => (client === loopback && path === exportPath ? { ...served, owner: topOwner } : undefined),
    view: (owner, generation, client) =>
      owner === topOwner && generation === layoutGeneration && client === loopback ? served : undefined,
    paths: () => [exportPath],
  };
  const parts: MfsService['nfs'] = {
    programs: onlyNfsVersion3(nfsPrograms({ exports, key: handleKey, log })),
    passOn: createNodeRelay({
      forward: (node, away, message) =>
        node === self ? files.answer(loopback, message) : peers.ask(node, away, message),
      root: (node, away) => (node === self && !away ? ownRoot.lookUp() : rootOf(node, away)),
      isKnown: (node) => members(node).some(({ id }) => id === node),
      writeTop: (writer) =>
        writePostAttributes(writer, {
          fsid: { owner: topOwner, generation: layoutGeneration, joined: mfsFsid },
          attributes: tree.attributes(tree.root),
        }),
    }),
    limits,
  };
  const { port = defaultMfsPort, privileged = true, cacheSeconds = 0 } = options;
  const nfs = await startRpcServer({
    ...parts,
    name: 'mfs',
    address: loopback,
    port,
    transports: ['tcp'],
    privileged,
    log,
  }).catch(async (error: unknown) => {
    await files.close();
    throw error;
  });
  const mount =
    mountPoint === undefined
      ? undefined
      : await mountMfs({ at: mountPoint, path: exportPath, state, nfs: parts, cacheSeconds, log });
  const ownTree = mountPoint === undefined ? undefined : new OwnTree({ top, at: join(mountPoint, String(self)), log });
  let closing: Promise<void> | undefined;
  const close = async () => {
    await ownTree?.close();
    // Unmount while the NFS server can still reply.
    await mount?.end();
    // Close NFS before its links, so that pending calls are retransmitted to the next agent instead of failing.
    await nfs.close();
    peers.close();
    await files.close();
  };
  return {
    ...nfs,
    nfs: parts,
    locate: (handle) => files.locate(handle),
    wake: (node) => rootOf(node, true),
    close() {
      closing ??= close();
      return closing;
    },
  };
}

interface PeerClients {
  readonly ask: (node: number, away: boolean, message: Buffer) => Promise<Buffer>;
  readonly root: (node: number, away: boolean) => Promise<Buffer>;
  readonly close: () => void;
}

/** Each peer gets one stream for /mfs and one for job roots. */
function createPeerClients({ link, members, timeoutMs: given }: MfsOptions): PeerClients {
  const { mfs, away: jobTimeoutMs, silence } = { ...defaultTimeoutsMs, ...given };
  const clients = new Map<string, RemoteFiles>();
  const ask = (node: number, away: boolean, message: Buffer): Promise<Buffer> => {
    const member = members(node).find(({ id }) => id === node);
    const name = `${node} ${away}`;
    // Jobs wait until their home node is declared lost, since its agent may be restarting. Other /mfs accesses fail at
    // once.
    if (member === undefined || (away ? member.isLost : !member.isUp)) {
      clients.get(name)?.close();
      clients.delete(name);
      return Promise.reject(
        new FarmError('mfs.unreachable', `node ${node} is ${member === undefined ? 'no longer in the map' : 'not up'}`),
      );
    }
    if (member.nomfs && !away) return Promise.reject(refusal(node));
    let calls = clients.get(name);
    if (calls === undefined) {
      calls = new RemoteFiles(() => link.open(node, filesPurpose, { away } satisfies FilesHeader), {
        call: away ? jobTimeoutMs : mfs,
        silence,
      });
      clients.set(name, calls);
    }
    return calls.ask(message);
  };
  return {
    ask,
    async root(node, away) {
      const root = await ask(node, away, Buffer.alloc(0));
      if (root.length === 4)
        throw root.readUInt32BE(0) === statusNumbers.ACCES
          ? refusal(node)
          : new FarmError('mfs.unreachable', `node ${node} cannot serve its files`);
      return root;
    },
    close() {
      for (const calls of clients.values()) calls.close();
      clients.clear();
    },
  };
}

function refusal(node: number): FarmError {
  return new FarmError('mfs.refused', `node ${node} does not share its files`, 'run mosctl mfs on that node');
}

/** Rejects, closing the stream, if the message is not a call or the files are unavailable. */
async function servePeerCall(
  files: LocalFiles,
  { nomfs, seal }: MfsOptions,
  from: number,
  away: boolean,
  message: Buffer,
): Promise<Buffer> {
  const refuses = !away && nomfs();
  if (message.length === 0) return refuses ? statusWord('ACCES') : files.root(away).catch(() => statusWord('IO'));
  const args = new ByteReader(message);
  const call = decodeCall(args);
  if (call.kind === 'denied') throw new WireError('mfs.call', 0, 'no call of NFS');
  const owner = claimedOwner(call, new ByteReader(message, args.offset));
  // The handle's kind must match the stream's, or job root handles could bypass `nomfs`.
  if (refuses || (owner !== undefined && ownerOf(owner).away !== away)) return refusedCall(call, 'ACCES');
  const admitted = seal === undefined ? message : await limitToLogin(seal.logins, from, call, args);
  return typeof admitted === 'string' ? refusedCall(call, admitted) : files.answer(ipv4FromNumber(from), admitted);
}

function refusedCall({ xid, procedure }: Call, status: 'ACCES' | 'IO'): Buffer {
  const writer = new ByteWriter();
  encodeReply(writer, { kind: 'success', xid, body: refusedBody(procedure, status) });
  return writer.bytes();
}

function statusWord(status: 'ACCES' | 'IO'): Buffer {
  const writer = new ByteWriter(4);
  writer.u32(statusNumbers[status]);
  return writer.bytes();
}
