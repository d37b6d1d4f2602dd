// Opens the TCP port or the unix socket that an HTTP server listens on.
import { chmod, lstat, unlink } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { dirname } from 'node:path';
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { chownToDirectoryOwner } from '../../base/files/owner.ts';
import { roomBacklog } from '../../base/network/backlog.ts';
import { claimPassedSocket } from '../../base/network/passed-sockets.ts';

/** Port 0 picks a free port. A unix socket gets mode 0600 and replaces a stale one. */
export type HttpEndpoint = { readonly address: Ipv4; readonly port: number } | { readonly socketPath: string };

/** Makes the server listen. Throws `FarmError`: `port.taken`, `port.privilege`, `address.absent`, `port.failed`. */
export async function listen(server: Server, endpoint: HttpEndpoint): Promise<void> {
  if ('socketPath' in endpoint) await removeStale(endpoint.socketPath);
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      const bound = () => {
        server.off('error', reject);
        resolve();
      };
      if ('socketPath' in endpoint) server.listen(endpoint.socketPath, bound);
      else {
        const fd = claimPassedSocket({ transport: 'tcp', ...endpoint });
        server.listen(fd === undefined ? { port: endpoint.port, host: endpoint.address } : { fd }, roomBacklog, bound);
      }
    });
    if ('socketPath' in endpoint) {
      await chmod(endpoint.socketPath, 0o600);
      chownToDirectoryOwner(endpoint.socketPath, dirname(endpoint.socketPath));
    }
  } catch (error) {
    server.close();
    throw bindError(endpoint, error);
  }
}

function bindError(endpoint: HttpEndpoint, error: unknown): FarmError {
  const code = systemCode(error);
  if ('socketPath' in endpoint) {
    return new FarmError(
      'port.failed',
      `the control socket ${endpoint.socketPath} cannot be made: ${errorMessage(error)}`,
      'check its directory',
      error,
    );
  }
  const where = `TCP port ${endpoint.port} of ${endpoint.address}`;
  switch (code) {
    case 'EADDRINUSE':
      return new FarmError(
        'port.taken',
        `${where} is used by another program`,
        `find it with: ss -ltnp 'sport = :${endpoint.port}'`,
        error,
      );
    case 'EACCES':
    case 'EPERM':
      return new FarmError(
        'port.privilege',
        `${where} may not be opened by this user`,
        'run as root, or choose a port above 1023',
        error,
      );
    case 'EADDRNOTAVAIL':
      return new FarmError(
        'address.absent',
        `${where}: this machine does not have the address ${endpoint.address}`,
        'list its addresses with: ip -br address',
        error,
      );
    default:
      return new FarmError('port.failed', `${where} cannot be opened: ${errorMessage(error)}`, undefined, error);
  }
}

/** Removes a stale unix socket. Throws if the path is a live socket or another kind of file. */
async function removeStale(path: string): Promise<void> {
  const stats = await lstat(path).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw bindError({ socketPath: path }, error);
  });
  if (stats === undefined) return;
  if (!stats.isSocket())
    throw new FarmError('port.taken', `${path} is in the way of the control socket`, 'move it away');
  const refused = await new Promise<boolean>((resolve) => {
    const probe = connect(path, () => {
      probe.destroy();
      resolve(false);
    });
    probe.once('error', (error) => resolve(systemCode(error) === 'ECONNREFUSED'));
  });
  if (!refused) throw new FarmError('port.taken', `another server listens at ${path}`, 'stop it first');
  await unlink(path);
}

/** Formats the endpoint for `Service.sockets`. */
export function socketName(server: Server, endpoint: HttpEndpoint): string {
  const bound = server.address();
  if ('socketPath' in endpoint) return `unix ${endpoint.socketPath}`;
  return `tcp ${endpoint.address}:${typeof bound === 'object' && bound !== null ? bound.port : endpoint.port}`;
}
