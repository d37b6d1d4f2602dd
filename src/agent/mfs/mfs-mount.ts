// Mounts /mfs from a network namespace of its own, where the kernel finds the lock manager that refuses its locks.
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../../base/log.ts';
import { keepMounted } from './keep-mounted.ts';
import { lockRefusal } from './lock-refusal.ts';
import { mfsOptions } from './mount-options.ts';
import { mountIn } from './network/private-network.ts';
import { type NfsParts, privateServer } from './network/private-server.ts';

interface MfsMountOptions {
  readonly at: string;
  /** The export's path. */
  readonly path: string;
  /** A directory on a tmpfs that outlives the agent. */
  readonly state: string;
  readonly nfs: NfsParts;
  readonly cacheSeconds: number;
  readonly log: Log;
}

/** Resolves after the first attempt. `end` unmounts, and then stops serving. */
export async function mountMfs({
  at,
  path,
  state,
  nfs,
  cacheSeconds,
  log,
}: MfsMountOptions): Promise<{ readonly end: () => Promise<void> }> {
  const directory = join(state, 'mount');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const network = join(directory, 'network');
  const server = privateServer({ name: 'mfs', network, nfs, lockManager: lockRefusal, log });
  const mount = await keepMounted({
    service: 'mfs',
    at,
    async mount() {
      await server.open();
      await mountIn(network, at, '127.0.0.1', path, mfsOptions(cacheSeconds));
    },
    log,
  });
  return {
    async end() {
      await mount.end();
      await server.close();
    },
  };
}
