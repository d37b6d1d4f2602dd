// Serves /hpc by NFS on 127.0.0.1 and mounts it on this node, so that every program can read and write its files.
import { type Ipv4, ipv4 } from '../../base/addresses.ts';
import { type Clock, systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { hmac } from '../../base/secrets.ts';
import type { Service } from '../../base/service.ts';
import { openAccess } from '../../protocols/nfs/access.ts';
import type { NfsExports } from '../../protocols/nfs/exports.ts';
import { nfsPrograms } from '../../protocols/nfs/server.ts';
import { ReplyCache } from '../../protocols/rpc/reply-cache.ts';
import { startRpcServer } from '../../protocols/rpc/server.ts';
import { LiveTree } from '../../vfs/live-tree.ts';
import { keepMounted } from '../mfs/keep-mounted.ts';
import { mountLoopback } from '../mfs/loopback-mount.ts';
import { hpcMountOptions } from '../mfs/mount-options.ts';
import { hpcDirectory } from './hpc-directory.ts';
import type { HpcSource } from './source.ts';

/** Loopback-only NFS port, adjacent to that of openMosix's migration daemon (4660). */
const defaultHpcPort = 4661;

const loopback: Ipv4 = ipv4('127.0.0.1');
const exportPath = '/hpc';

/** Constant across restarts, so that file handles and the mount stay valid. Increment when the layout changes. */
const layoutGeneration = 1;
const owner = 1;

interface HpcOptions {
  readonly log: Log;
  /** Port of the NFS server on 127.0.0.1; 0 takes any free one. Default 4661. */
  readonly port?: number | undefined;
  /** Mount point; if absent, /hpc is served but not mounted. Mounting needs root. */
  readonly mountPoint?: string;
  /** The farm's permanent secret, from which the file handle key is derived. */
  readonly key: Buffer;
  readonly clock?: Clock;
  /**
   * Requires a source port below 1024, as the kernel client uses. Default true; tests with other clients disable it.
   */
  readonly privileged?: boolean;
}

export interface HpcService extends Service {
  readonly port: number;
  readonly tree: LiveTree;
}

/**
 * Serves and mounts /hpc. A failed mount is logged but not fatal. Throws `FarmError` `port.taken` and the other errors
 * of `startRpcServer`.
 */
export async function startHpc(source: HpcSource, options: HpcOptions): Promise<HpcService> {
  const { log, mountPoint, clock = systemClock } = options;
  const tree = new LiveTree(hpcDirectory(source, log, clock), layoutGeneration, clock);
  const exports: NfsExports = {
    // Allow mounting subdirectories, because libnfs mounts the parent of the file it opens.
    mount: (client, path) =>
      client === loopback && `${path}/`.startsWith(`${exportPath}/`)
        ? { owner, tree, access: openAccess, within: path.slice(exportPath.length) }
        : undefined,
    view: (handleOwner, generation, client) =>
      handleOwner === owner && generation === layoutGeneration && client === loopback
        ? { tree, access: openAccess }
        : undefined,
    paths: () => [exportPath],
  };
  const nfs = await startRpcServer({
    name: 'hpc',
    address: loopback,
    port: options.port ?? defaultHpcPort,
    transports: ['tcp'],
    programs: nfsPrograms({ exports, key: hmac(options.key, 'farm hpc'), log }),
    privileged: options.privileged ?? true,
    replies: new ReplyCache(clock),
    log,
  });
  const mount =
    mountPoint === undefined
      ? undefined
      : await keepMounted({
          service: 'hpc',
          at: mountPoint,
          mount: () => mountLoopback(mountPoint, nfs.port, exportPath, hpcMountOptions),
          log,
        });
  return {
    ...nfs,
    tree,
    async close() {
      // Unmount while the NFS server can still reply.
      await mount?.end();
      await nfs.close();
    },
  };
}
