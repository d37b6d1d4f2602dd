// Serves NFS, a lock manager, portmap and the status monitor on one port of a private network namespace.
import { errorMessage } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { Program } from '../../../protocols/rpc/program.ts';
import { openAcceptor, type RpcServerOptions } from '../../../protocols/rpc/server.ts';
import { portMapper, statusMonitor } from './lock-helpers.ts';
import { hasNetwork, openSockets, type Sockets } from './private-network.ts';

export type NfsParts = Pick<RpcServerOptions, 'programs' | 'passOn' | 'limits'>;

interface PrivateServerOptions {
  /** For log lines. */
  readonly name: string;
  /** The file at which the namespace is bound, in a directory that only root may enter. */
  readonly network: string;
  readonly nfs: NfsParts;
  readonly lockManager: Program;
  /** Learns the port on which the kernel takes the lock manager's callbacks. */
  readonly onLockdPort?: (port: number) => void;
  readonly log: Log;
}

export interface PrivateServer {
  /** Starts listening, unless it does already. Throws `FarmError` `root.network`. */
  open(): Promise<Sockets>;
  close(): Promise<void>;
}

/** Listens at once if a previous agent has made the namespace, since its mounts may still be in use. */
export function privateServer({
  name,
  network,
  nfs,
  lockManager,
  onLockdPort,
  log,
}: PrivateServerOptions): PrivateServer {
  const programs = [...nfs.programs, lockManager, statusMonitor, portMapper(onLockdPort)];
  const acceptor = openAcceptor({ ...nfs, name, programs, log });
  let sockets: Promise<Sockets> | undefined;

  function open(): Promise<Sockets> {
    sockets ??= openSockets(network, acceptor.accept).then(
      (opened) => {
        for (const each of [opened.listener, opened.datagrams])
          each.on('error', (error) => log('warn', 'root.socket', { reason: errorMessage(error) }));
        return opened;
      },
      (error: unknown) => {
        sockets = undefined;
        throw error;
      },
    );
    return sockets;
  }

  if (hasNetwork(network))
    open().catch((error: unknown) => log('error', 'root.socket', { reason: errorMessage(error) }));
  return {
    open,
    async close() {
      const opened = await sockets?.catch(() => undefined); // already reported to the caller of `open`
      for (const each of [opened?.listener, opened?.datagrams]) each?.close();
      await acceptor.close();
    },
  };
}
