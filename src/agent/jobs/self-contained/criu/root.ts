// Provides each job's root directory: the local root, or a remote home node's file tree, mounted on demand while its
// jobs are here.
import { mkdir, readdir, readFile, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { errorMessage } from '../../../../base/errors.ts';
import type { Log } from '../../../../base/log.ts';
import { run } from '../../../../base/processes.ts';
import { mountError, unmount } from '../../../mfs/loopback-mount.ts';
import { nodeNumber } from '../../../mfs/node-relay.ts';
import { parseMounts } from '../../../mfs/shown-mounts.ts';
import type { RootOf } from '../job/types.ts';
import { sharedAddress } from '../locks/root-addresses.ts';
import type { RootsServer } from '../locks/roots-server.ts';

/** Mount points are named `HOME` (node number), or `HOME-ADDRESS` if dedicated to one job. */
export const rootsDirectory = '/run/farm-agent/roots';

/** Unused roots are unmounted periodically, after a grace period for the job to be set up. */
const sweepIntervalMs = 30_000;
const graceMs = 120_000;

/** Allows for a restart of the home node's agent. */
const probeTimeoutMs = 30_000;
/** No machine reboots faster, so a root verified this recently is still valid. */
const minRebootMs = 10_000;

/** Mount operations, replaceable in tests. */
export interface RootMounts {
  readonly has: (at: string) => Promise<boolean>;
  /** Throws if the home node does not reply, or the mount is stale after its reboot. */
  readonly probe: (at: string) => Promise<unknown>;
  /** Mounts the root of `home`, replacing any existing mount. Throws FarmError `hpc.mount`. */
  readonly mount: (at: string, home: number, address: string) => Promise<void>;
  /** Unmounts lazily, so as not to block on a dead home node. Running jobs keep their references. */
  readonly unmount: (at: string) => Promise<void>;
}

export function kernelMounts(server: Pick<RootsServer, 'mount'>): RootMounts {
  const mountAt = async (at: string) =>
    parseMounts(await readFile('/proc/self/mountinfo', 'latin1')).find((mount) => mount.at === at);
  return {
    has: async (at) => (await mountAt(at)) !== undefined,
    async probe(at) {
      // Use a killable process: a thread would block until the home node replies.
      await run('stat', ['-f', at], { signal: AbortSignal.timeout(probeTimeoutMs) });
    },
    async mount(at, home, address) {
      try {
        if ((await mountAt(at)) !== undefined) await unmount(at);
        await mkdir(at, { recursive: true });
        await server.mount(at, home, address);
      } catch (error) {
        throw mountError(at, error);
      }
    },
    unmount,
  };
}

export interface RootsOptions {
  readonly self: number;
  readonly mounts: RootMounts;
  /** Returns the home nodes of all jobs on this node, also of those that are still arriving. */
  readonly inUse: () => ReadonlySet<number>;
  readonly log: Log;
  /** Directory in which the roots are mounted. Default: /run/farm-agent/roots. */
  readonly directory?: string;
}

export interface Roots {
  /** Throws FarmError `hpc.mount`. */
  readonly rootOf: RootOf;
  /** Unmounts all unused roots now. */
  readonly sweep: () => Promise<void>;
  /** Stops sweeping. Mounts remain for running jobs and the next agent. */
  readonly close: () => Promise<void>;
}

export async function startRoots({
  self,
  mounts,
  inUse,
  log,
  directory = rootsDirectory,
}: RootsOptions): Promise<Roots> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  /** Keyed by directory name. */
  const requestedAt = new Map<string, number>();
  /** Probes or mounts in progress, by home node. */
  const pendingMounts = new Map<number, Promise<string>>();
  const verifiedAt = new Map<number, number>();
  let sweeping: Promise<void> = Promise.resolve();

  const isValid = async (home: number, at: string): Promise<boolean> => {
    if (!(await mounts.has(at))) return false;
    try {
      await mounts.probe(at);
      return true;
    } catch (error) {
      log('info', 'root.stale', { home, at, reason: errorMessage(error) });
      return false;
    }
  };

  /**
   * Mounts a home node's root unless a valid mount exists, possibly from a previous agent. Mounts go stale when the
   * home node reboots. Running jobs keep their old root.
   */
  const mountRoot = async (home: number): Promise<string> => {
    await sweeping;
    const at = join(directory, String(home));
    if (performance.now() - (verifiedAt.get(home) ?? Number.NEGATIVE_INFINITY) < minRebootMs) return at;
    if (!(await isValid(home, at))) {
      await mounts.mount(at, home, sharedAddress);
      log('info', 'root.mounted', { home, at });
    }
    verifiedAt.set(home, performance.now());
    return at;
  };

  /** Mounts a root for one job, which binds it at once, so the sweep may soon unmount it. */
  const mountDedicated = async (home: number, lockSuccessor: string): Promise<string> => {
    const name = `${home}-${lockSuccessor}`;
    requestedAt.set(name, performance.now());
    await mounts.mount(join(directory, name), home, lockSuccessor);
    return join(directory, name);
  };

  const rootOf: RootOf = (home, lockSuccessor) => {
    if (lockSuccessor !== undefined) return mountDedicated(home, lockSuccessor);
    if (home === self) return Promise.resolve('/');
    requestedAt.set(String(home), performance.now());
    const ready = pendingMounts.get(home) ?? mountRoot(home).finally(() => pendingMounts.delete(home));
    pendingMounts.set(home, ready);
    return ready;
  };

  const sweepOnce = async (grace: number): Promise<void> => {
    const used = inUse();
    for (const name of await readdir(directory)) {
      const [number = '', lockSuccessor] = name.split('-');
      const home = nodeNumber(number);
      const at = join(directory, name);
      if (
        home === undefined ||
        (lockSuccessor === undefined && used.has(home)) ||
        performance.now() - (requestedAt.get(name) ?? Number.NEGATIVE_INFINITY) < grace
      )
        continue;
      requestedAt.delete(name);
      verifiedAt.delete(home);
      try {
        if (await mounts.has(at)) await mounts.unmount(at);
        await rmdir(at);
        log('info', 'root.unmounted', { home, at });
      } catch (error) {
        log('warn', 'root.not-unmounted', { home, at, reason: errorMessage(error) });
      }
    }
  };
  const sweep = (grace: number): Promise<void> => {
    sweeping = sweeping
      .then(() => sweepOnce(grace))
      .catch((error: unknown) => log('warn', 'root.not-unmounted', { at: directory, reason: errorMessage(error) }));
    return sweeping;
  };
  const timer = setInterval(() => void sweep(graceMs), sweepIntervalMs).unref();
  return {
    rootOf,
    sweep: () => sweep(0),
    async close() {
      clearInterval(timer);
      await sweeping;
    },
  };
}
