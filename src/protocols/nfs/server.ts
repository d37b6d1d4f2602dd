// NFSv2, NFSv3 and MOUNT as transport-independent RPC programs (RFC 1094, RFC 1813). `farm serve` runs them in worker
// processes (server/nfs-process.ts); node agents run them for /hpc and /mfs. v3/program.ts dispatches each call to
// operations/, which acts on the file handle's tree (vfs/tree.ts).
import { randomBytes } from 'node:crypto';
import { BufferPool } from '../../base/buffer-pool.ts';
import type { Log } from '../../base/log.ts';
import type { Program } from '../rpc/program.ts';
import type { CompletedCalls } from './completed-calls.ts';
import type { CallMeter, NfsEvent, NfsExports } from './exports.ts';
import { FileHandles } from './handles.ts';
import { mountVersions } from './mount.ts';
import { aclProgram, mountProgram, nfsProgram } from './routing.ts';
import { nfs2 } from './v2/program.ts';
import { nfsAcl3 } from './v3/acl-program.ts';
import { nfs3 } from './v3/program.ts';

export const nfsPort = 2049;
const verifierBytes = 8;

export interface NfsOptions {
  /** The trees that clients may mount. */
  readonly exports: NfsExports;
  /** Signs file handles. Changing it makes all mounts stale. */
  readonly key: Buffer;
  readonly doneCalls?: CompletedCalls;
  readonly buffers?: BufferPool;
  readonly meter?: CallMeter;
  /** Adds NFS_ACL. */
  readonly servesAcls?: boolean;
  readonly log: Log;
  readonly observe?: (event: NfsEvent) => void;
}

/** The program numbers and versions for a port mapper to announce. Clients find NFS_ACL at the port of NFS. */
export const nfsVersions = [
  { number: nfsProgram, versions: new Set([2, 3]) },
  { number: mountProgram, versions: new Set([1, 2, 3]) },
] as const;

/** Returns the NFS, MOUNT and NFS_ACL programs for an RPC server (rpc/server.ts). */
export function nfsPrograms({
  exports,
  key,
  doneCalls,
  buffers = new BufferPool(),
  meter,
  servesAcls = false,
  log,
  observe,
}: NfsOptions): readonly Program[] {
  const handles = new FileHandles(key);
  const verifier = randomBytes(verifierBytes);
  const onError = (error: unknown) =>
    log('error', 'nfs.fault', { error: error instanceof Error ? error.stack : String(error) });
  const observed = (event: NfsEvent) => {
    logEvent(log, event);
    observe?.(event);
  };
  const state = { exports, handles, verifier, doneCalls, buffers, meter, locks: new Map(), onError };
  return [
    {
      number: nfsProgram,
      versions: new Map([
        [2, nfs2(state)],
        [3, nfs3(state)],
      ]),
    },
    { number: mountProgram, versions: mountVersions({ exports, handles, observe: observed, onError }) },
    ...(servesAcls ? [{ number: aclProgram, versions: new Map([[3, nfsAcl3(state)]]) }] : []),
  ];
}

function logEvent(log: Log, event: NfsEvent): void {
  const { kind, ...fields } = event;
  if (kind === 'mounted') log('info', 'nfs.mount', fields);
  else if (kind === 'refused') log('warn', 'nfs.refused', fields);
  else log('info', 'nfs.unmount', fields);
}
