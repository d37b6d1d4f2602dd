// The MOUNT protocol: returns the file handle of the directory at a path. RFC 1813 appendix I, RFC 1094 appendix A.
// Version 3 belongs to NFS version 3; versions 1 and 2 belong to NFS version 2.

import { posix } from 'node:path';
import { LRUCache } from 'lru-cache';
import type { Ipv4 } from '../../base/addresses.ts';
import type { ByteWriter } from '../../base/bytes.ts';
import { NotReady, whenReady } from '../../base/disk/waiting-call.ts';
import type { ObjectId, Tree } from '../../vfs/tree.ts';
import type { Body } from '../rpc/message.ts';
import { type Caller, nullProcedure, type Procedure, voidBody } from '../rpc/program.ts';
import { readString, writeBool, writeFixedOpaque, writeList, writeOpaque, writeString } from '../rpc/xdr.ts';
import { acceptsSourcePort } from './access.ts';
import type { ExportView, NfsEvent, NfsExports } from './exports.ts';
import { type FileHandles, handleFieldsOf } from './handles.ts';
import { requesterOf } from './request.ts';
import { maxMountPathBytes } from './routing.ts';
import { type ErrorStatus, Refusal, statusNumbers, statusOf } from './status.ts';
import { padHandle } from './v2/handle.ts';
import { toV2Status } from './v2/status.ts';

const authSys = 1;
/**
 * Number of mounts that are remembered for DUMP. The list is a hint only (RFC 1813 I.4.2): clients that crash never
 * unmount.
 */
const maxMounts = 8192;
/** The largest DUMP reply, which fits one RPC record. */
const maxDumpBytes = 1024 * 1024;
/** List marker, client address, two lengths and path padding. */
const entryOverheadBytes = 32;

interface MountState {
  readonly exports: NfsExports;
  readonly handles: FileHandles;
  readonly observe: (event: NfsEvent) => void;
  readonly onError: (error: unknown) => void;
}

interface Mounted {
  readonly client: Ipv4;
  readonly path: string;
}

/** The statuses that mountstat3 has in common with nfsstat3; any other becomes IO. */
const mountFailures: readonly ErrorStatus[] = [
  'PERM',
  'NOENT',
  'IO',
  'ACCES',
  'NOTDIR',
  'INVAL',
  'NAMETOOLONG',
  'NOTSUPP',
  'SERVERFAULT',
];

/** Writes the result of MNT, the only part that differs between the versions. */
interface MountResult {
  readonly ok: (writer: ByteWriter, handle: Buffer) => void;
  readonly failed: (writer: ByteWriter, status: ErrorStatus) => void;
}

const result3: MountResult = {
  ok: (writer, handle) => {
    writer.u32(statusNumbers.OK);
    writeOpaque(writer, handle);
    writer.u32(1);
    writer.u32(authSys);
  },
  failed: (writer, status) => writer.u32(statusNumbers[mountFailures.includes(status) ? status : 'IO']),
};

/** fhstatus (versions 1 and 2): an errno value, or 0 followed by the handle. */
const result1: MountResult = {
  ok: (writer, handle) => {
    writer.u32(statusNumbers.OK);
    writeFixedOpaque(writer, padHandle(handle));
  },
  failed: (writer, status) => writer.u32(toV2Status(status)),
};

/** All versions share one mount list. U-Boot calls version 2 without negotiating. */
export function mountVersions(state: MountState): ReadonlyMap<number, readonly Procedure[]> {
  const mounted = new LRUCache<string, Mounted>({ max: maxMounts });
  const common = procedures(state, mounted, result1);
  const exportAll = common.slice(-1); // EXPORTALL is not in RFC 1094, but all servers treat it as EXPORT
  return new Map([
    [1, [...common, ...exportAll]],
    [2, [...common, ...exportAll]],
    [3, procedures(state, mounted, result3)],
  ]);
}

function procedures(state: MountState, mounted: LRUCache<string, Mounted>, result: MountResult): readonly Procedure[] {
  const define = (name: string, run: Procedure['run']): Procedure => ({ name, once: false, run });
  return [
    nullProcedure,
    define('MNT', (caller, args) => {
      const path = readString(args, maxMountPathBytes);
      return whenReady(() => mountPath(state, mounted, result, caller, path), requesterOf(caller));
    }),
    define('DUMP', () => listBody(recentMounts(mounted), writeMounted)),
    define('UMNT', ({ client }, args) => unmount(state, mounted, client, readString(args, maxMountPathBytes))),
    define('UMNTALL', ({ client }) => unmountAll(state, mounted, client)),
    define('EXPORT', ({ client }) => listBody(state.exports.paths(client), writeExport)),
  ];
}

function mountPath(
  state: MountState,
  mounted: LRUCache<string, Mounted>,
  result: MountResult,
  { client, port }: Caller,
  path: string,
): Body {
  try {
    const view = state.exports.mount(client, path, port);
    if (view === undefined || !acceptsSourcePort(view.access, port)) throw new Refusal('ACCES');
    const handle = state.handles.encode(handleFieldsOf(view.owner, view.tree, mountedDirectory(view)));
    const entry = { client, path: normalizePath(path) };
    mounted.set(`${client} ${entry.path}`, entry);
    state.observe({ kind: 'mounted', client, path, owner: view.owner });
    return { encode: (writer) => result.ok(writer, handle) };
  } catch (error) {
    if (error instanceof NotReady) throw error;
    const status = statusOf(error) ?? 'SERVERFAULT';
    if (status === 'SERVERFAULT') state.onError(error);
    state.observe({ kind: 'refused', client, path, reason: status });
    return { encode: (writer) => result.failed(writer, status) };
  }
}

/** Resolves the directory to mount. Does not follow symlinks, which only the client can interpret. */
function mountedDirectory({ tree, within = '' }: ExportView): ObjectId {
  let id = tree.root;
  for (const name of within.split('/')) {
    if (name === '' || name === '.') continue;
    id = name === '..' ? tree.parent(id) : tree.lookup(id, name);
    checkDirectory(tree, id);
  }
  return id;
}

function checkDirectory(tree: Tree, id: ObjectId): void {
  if (tree.attributes(id).kind !== 'directory') throw new Refusal('NOTDIR');
}

/** Returns `/usr` for `//usr/./share/..`, so that all spellings of a path count as one mount. */
function normalizePath(path: string): string {
  return posix.resolve('/', path);
}

/** Returns the latest mounts, as many as fit into one reply, the oldest first. */
function recentMounts(mounted: LRUCache<string, Mounted>): readonly Mounted[] {
  const all = [...mounted.values()].reverse();
  let first = all.length;
  for (let bytes = 0; first > 0; first -= 1) {
    bytes += entryOverheadBytes + (all[first - 1]?.path.length ?? 0);
    if (bytes > maxDumpBytes) break;
  }
  return all.slice(first);
}

function unmount(state: MountState, mounted: LRUCache<string, Mounted>, client: Ipv4, path: string): Body {
  if (mounted.delete(`${client} ${normalizePath(path)}`)) state.observe({ kind: 'unmounted', client, path });
  return voidBody;
}

function unmountAll(state: MountState, mounted: LRUCache<string, Mounted>, client: Ipv4): Body {
  for (const entry of [...mounted.values()]) if (entry.client === client) unmount(state, mounted, client, entry.path);
  return voidBody;
}

function listBody<Entry>(entries: readonly Entry[], write: (writer: ByteWriter, entry: Entry) => void): Body {
  return { encode: (writer) => writeList(writer, entries, write) };
}

function writeMounted(writer: ByteWriter, { client, path }: Mounted): void {
  writeString(writer, client);
  writeString(writer, path);
}

/** The group list is empty, since only paths this client may mount are listed. */
function writeExport(writer: ByteWriter, path: string): void {
  writeString(writer, path);
  writeBool(writer, false);
}
