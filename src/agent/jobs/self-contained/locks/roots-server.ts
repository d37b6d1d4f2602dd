// Serves the roots of other homes to this node's kernel, with their locks, in a network namespace of their own.

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ipv4 } from '../../../../base/addresses.ts';
import { replaceFileUnsynced } from '../../../../base/files/replace-file.ts';
import { integer, objectParser } from '../../../../base/json/schemas.ts';
import type { Log } from '../../../../base/log.ts';
import { writeTestArguments } from '../../../../protocols/nlm/arguments.ts';
import { nlmProcedures, nlmProgram, type TestArguments } from '../../../../protocols/nlm/nlm.ts';
import { encodeCall } from '../../../../protocols/rpc/client-message.ts';
import { rootOptions } from '../../../mfs/mount-options.ts';
import { mountIn } from '../../../mfs/network/private-network.ts';
import { privateServer } from '../../../mfs/network/private-server.ts';
import { rootsPath } from '../../../mfs/node-relay.ts';
import type { MfsService } from '../../../mfs/server.ts';
import { readJsonIfExists } from '../job/state-file.ts';
import { lockManager, type ManagerOptions } from './lock-manager.ts';

export interface RootsServerOptions extends Omit<ManagerOptions, 'grant'> {
  readonly nfs: MfsService['nfs'];
  readonly wake: MfsService['wake'];
  readonly log: Log;
}

export interface RootsServer {
  /** Mounts the root of `home` at the directory `at`. Throws `FarmError` `root.network`, `program.failed`. */
  mount(at: string, home: number, address: string): Promise<void>;
  close(): Promise<void>;
}

/** Starts listening on the first mount, or at once if a previous agent mounted roots. */
export async function startRootsServer({ directory, nfs, wake, ...options }: RootsServerOptions): Promise<RootsServer> {
  const { log } = options;
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const network = join(directory, 'network');
  const portFile = join(directory, 'lockd.json');
  const manager = lockManager({ ...options, directory, grant });
  const server = privateServer({
    name: 'roots',
    network,
    nfs,
    lockManager: manager.program,
    onLockdPort: (port) => replaceFileUnsynced(portFile, JSON.stringify({ port })),
    log,
  });

  /** Sends the GRANTED callback. If it is lost, the kernel retries after 30 s. */
  async function grant(root: Ipv4, granted: TestArguments): Promise<void> {
    const { port } =
      readJsonIfExists(
        portFile,
        objectParser(() => ({ port: integer })),
      ) ?? {};
    const call = encodeCall(0, { program: nlmProgram, version: 4, procedure: nlmProcedures.GRANTED }, (writer) =>
      writeTestArguments(writer, 4, granted),
    );
    (await server.open()).datagrams.send(call, port, root);
  }

  return {
    async mount(at, home, address) {
      await Promise.all([server.open(), wake(home)]);
      await mountIn(network, at, address, `${rootsPath}${home}`, rootOptions);
    },
    async close() {
      manager.close();
      await server.close();
    },
  };
}
