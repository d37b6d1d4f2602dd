// Serves and mounts /mfs on this node, and serves this node's files to the other nodes. docs/jobs/mfs.md
import { type Ipv4, ipv4, ipv4FromNumber } from '../../base/addresses.ts';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { systemClock } from '../../base/clock.ts';
import { FarmError, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { Service } from '../../base/service.ts';
import type { Link } from '../../cluster/link/link.ts';
import { type FilesHeader, filesPurpose, readFilesHeader } from '../../cluster/messages/files.ts';
import { openAccess } from '../../nfs/access.ts';
import type { NfsExports, ServedTree } from '../../nfs/exports.ts';
import { claimedOwner } from '../../nfs/routing.ts';
import { nfsPrograms } from '../../nfs/server.ts';
import { statusNumbers } from '../../nfs/status.ts';
import { writePostAttributes } from '../../nfs/v3/attributes.ts';
import { defaultLimits } from '../../rpc/limits.ts';
import { decodeCall, encodeReply } from '../../rpc/message.ts';
import { type RpcServerOptions, startRpcServer } from '../../rpc/server.ts';
import { LiveTree } from '../../tree/live-tree.ts';
import { ThreadedFiles } from './files-thread.ts';
import { keepMounted } from './keep-mounted.ts';
import { handleKey, type LocalFiles, openLocalFiles, version3 } from './local-files.ts';
import { type MfsMember, mfsDirectory } from './mfs-directory.ts';
import { mfsOptions } from './mount-options.ts';
import { relayingTo } from './node-relay.ts';
import { mfsJoined, ownerOf } from './owners.ts';
import { refusedBody } from './refused.ts';
import { RemoteFiles, serveCalls } from './remote-files.ts';

/** Port of the NFS server on 127.0.0.1, next to 4661 of /hpc. Other machines cannot reach it. */
const defaultMfsPort = 4662;
const defaultState = '/run/farm-agent/mfs';

const loopback: Ipv4 = ipv4('127.0.0.1');
/** The usual mount point. */
export const mfsPlace = '/mfs';
const exportPath = mfsPlace;

/** Owner of the directory /mfs itself in file handles: 0, which is no node's id. */
const topOwner = 0;
/** Generation of the directory /mfs. It never changes, so a mount survives a restart of the agent. */
const layout = 1;

/**
 * Time that a call waits for a node, in milliseconds: `mfs` for calls of /mfs, longer than a restart of the farm's server takes; `away` for the root of a
 * job. For `silence` see remote-files.ts.
 */
const patience = { mfs: 15_000, away: 60_000, silence: 3000 };

/**
 * Limits for the kernel's calls, of all its mounts together. With 128 KiB each, 64 calls fit into a small machine, and leave room while some nodes are
 * silent.
 */
const limits = { inFlight: 64, outputBytes: 2 * 1024 * 1024, recordBytes: defaultLimits.recordBytes };

interface MfsOptions {
  readonly self: number;
  readonly link: Link;
  /** The nodes of the map, this one included; asked at each look-up. */
  readonly members: () => readonly MfsMember[];
  /** Returns true if this node does not share its files; asked at each call. */
  readonly nomfs: () => boolean;
  readonly log: Log;
  /** Mount point; if absent, /mfs is served but not mounted. Mounting needs root. */
  readonly mountPoint?: string;
  /** Time for which this node caches names and attributes, in seconds. Default 0. */
  readonly cacheSeconds?: number;
  /** Port of the NFS server on 127.0.0.1; 0 takes any free one. Default 4662. */
  readonly port?: number;
  /** File of this program, to serve this node's files from a thread: main calls `serveFilesThread` if `isFilesThread`. If absent, no thread is used. */
  readonly program?: string | URL | undefined;
  /** Directory that other nodes see as this node's root. Default `/`. */
  readonly top?: string;
  /** Directory for the numbers of objects, on a tmpfs. Default /run/farm-agent/mfs. */
  readonly state?: string;
  /** Accepts calls from source ports below 1024 only, as the kernel uses. Tests with other clients set it to false. Default true. */
  readonly privileged?: boolean;
  /** Times that calls wait for a node, in milliseconds; for tests. */
  readonly patience?: Partial<typeof patience>;
}

export interface MfsService extends Service {
  readonly port: number;
  /** The parts of the NFS server, for the kernel's calls that arrive on another socket. */
  readonly nfs: Pick<RpcServerOptions, 'programs' | 'passOn' | 'limits'>;
  readonly locate: LocalFiles['locate'];
  /** Makes a node start the thread that serves its files to jobs. */
  readonly wake: (node: number) => Promise<unknown>;
}

/** Serves this node's files to the others and theirs to this node. Throws `FarmError` `port.taken` and what else binding throws. */
export async function startMfs(options: MfsOptions): Promise<MfsService> {
  const { self, link, members, log, mountPoint } = options;
  const settings = { node: self, top: options.top ?? '/', state: options.state ?? defaultState };
  const files = options.program === undefined ? openLocalFiles(settings, log) : new ThreadedFiles(options.program, settings, log);
  link.serve(filesPurpose, (from, header, stream) => {
    const { away } = readFilesHeader(header);
    serveCalls(stream, (message) => answerOther(files, options.nomfs, from, away, message));
  });
  const others = waysToOthers(options);
  const tree = new LiveTree(mfsDirectory(self, members), layout, systemClock);
  const plain = { tree, access: openAccess, joined: mfsJoined };
  // READDIRPLUS must not return handles for nodes' names: LOOKUP gives the right ones, and the relay answers it. So each node's name counts as mounted on.
  const isNode = (name: string): boolean => members().some(({ id }) => String(id) === name);
  const served: ServedTree = { ...plain, mountedOn: (_top, name) => (isNode(name) ? { ...plain, owner: topOwner } : undefined) };
  const exports: NfsExports = {
    mount: (client, path) => (client === loopback && path === exportPath ? { ...served, owner: topOwner } : undefined),
    view: (owner, generation, client) => (owner === topOwner && generation === layout && client === loopback ? served : undefined),
    paths: () => [exportPath],
  };
  const parts: MfsService['nfs'] = {
    programs: version3(nfsPrograms({ exports, key: handleKey, log })),
    passOn: relayingTo({
      forward: (node, away, message) => (node === self ? files.answer(loopback, message) : others.ask(node, away, message)),
      root: (node, away) => (node === self ? files.root(away) : others.root(node, away)),
      isKnown: (node) => members().some(({ id }) => id === node),
      writeTop: (writer) =>
        writePostAttributes(writer, { fsid: { owner: topOwner, generation: layout, joined: mfsJoined }, attributes: tree.attributes(tree.root) }),
    }),
    limits,
  };
  const { port = defaultMfsPort, privileged = true } = options;
  const nfs = await startRpcServer({ ...parts, name: 'mfs', address: loopback, port, transports: ['tcp'], privileged, log }).catch(async (error: unknown) => {
    await files.close();
    throw error;
  });
  const mount =
    mountPoint === undefined
      ? undefined
      : await keepMounted({ service: 'mfs', at: mountPoint, port: nfs.port, path: exportPath, options: mfsOptions(options.cacheSeconds ?? 0), log });
  let closing: Promise<void> | undefined;
  const close = async () => {
    // Unmounting comes first, while the NFS server still answers the kernel.
    await mount?.end();
    // The NFS server ends before the links that it uses. Calls without an answer are sent again to the next agent; a refusal would reach the program.
    await nfs.close();
    others.close();
    await files.close();
  };
  return {
    ...nfs,
    nfs: parts,
    locate: (handle) => files.locate(handle),
    wake: (node) => (node === self ? files.root(true) : others.root(node, true)),
    close() {
      closing ??= close();
      return closing;
    },
  };
}

interface Others {
  readonly ask: (node: number, away: boolean, message: Buffer) => Promise<Buffer>;
  readonly root: (node: number, away: boolean) => Promise<Buffer>;
  readonly close: () => void;
}

/** Opens the ways to other nodes' files: for each node one stream for /mfs, and one for jobs that have their home there. */
function waysToOthers({ link, members, patience: given }: MfsOptions): Others {
  const { mfs, away: ofJobs, silence } = { ...patience, ...given };
  const ways = new Map<string, RemoteFiles>();
  const ask = (node: number, away: boolean, message: Buffer): Promise<Buffer> => {
    const member = members().find(({ id }) => id === node);
    const name = `${node} ${away}`;
    // A job waits for its home until the node is given up, because the agent there may only be restarting. A user who looks into /mfs gets the error at once.
    if (member === undefined || (away ? member.isLost : !member.isUp)) {
      ways.get(name)?.close();
      ways.delete(name);
      return Promise.reject(new FarmError('mfs.unreachable', `node ${node} is ${member === undefined ? 'no longer in the map' : 'not up'}`));
    }
    if (member.nomfs && !away) return Promise.reject(refusal(node));
    let calls = ways.get(name);
    if (calls === undefined) {
      calls = new RemoteFiles(() => link.open(node, filesPurpose, { away } satisfies FilesHeader), { call: away ? ofJobs : mfs, silence });
      ways.set(name, calls);
    }
    return calls.ask(message);
  };
  return {
    ask,
    async root(node, away) {
      const root = await ask(node, away, Buffer.alloc(0));
      if (root.length === 4)
        throw root.readUInt32BE(0) === statusNumbers.ACCES ? refusal(node) : new FarmError('mfs.unreachable', `node ${node} cannot serve its files`);
      return root;
    },
    close() {
      for (const calls of ways.values()) calls.close();
      ways.clear();
    },
  };
}

function refusal(node: number): FarmError {
  return new FarmError('mfs.refused', `node ${node} does not share its files`, 'mosctl mfs, there, would change that');
}

/** Answers a call of another node's agent. Rejects, which ends the stream, if the message is not a call or the files cannot be served now. */
async function answerOther(files: LocalFiles, nomfs: () => boolean, from: number, away: boolean, message: Buffer): Promise<Buffer> {
  const refuses = !away && nomfs();
  if (message.length === 0) return refuses ? statusWord('ACCES') : files.root(away).catch(() => statusWord('IO'));
  const args = new ByteReader(message);
  const call = decodeCall(args);
  if (call.kind === 'denied') throw new WireError('mfs.call', 0, 'no call of NFS');
  const owner = claimedOwner(call, args);
  // A stream for /mfs must not use handles of a job's root, which `nomfs` does not refuse, and the other way round.
  if (!refuses && (owner === undefined || ownerOf(owner).away === away)) return files.answer(ipv4FromNumber(from), message);
  const writer = new ByteWriter();
  encodeReply(writer, { kind: 'success', xid: call.xid, body: refusedBody(call.procedure, 'ACCES') });
  return writer.bytes();
}

function statusWord(status: 'ACCES' | 'IO'): Buffer {
  const writer = new ByteWriter(4);
  writer.u32(statusNumbers[status]);
  return writer.bytes();
}
