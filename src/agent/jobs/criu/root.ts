// Provides the root directory of jobs: this node's own root, or the whole file tree of another home.
// The tree of another home is mounted when the first job needs it, and stays as long as a job of that home is here.
import { mkdir, readdir, readFile, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { FarmError, sentence } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { run } from '../../../base/processes.ts';
import { mountError, unmount } from '../../mfs/loopback-mount.ts';
import { nodeNumber } from '../../mfs/node-relay.ts';
import { parseMounts } from '../../mfs/shown-mounts.ts';
import type { RootOf } from '../job/types.ts';
import { rootAddressIn, sharedAddress } from '../locks/private-network.ts';
import type { RootsServer } from '../locks/roots-server.ts';

/** Directory in which the roots are mounted, each under the number of its home; the root of one job alone as `HOME-ADDRESS`. */
export const rootsDirectory = '/run/farm-agent/roots';

/** Pause between searches for unused roots, and time for which a root waits for the job that it was mounted for, in milliseconds. */
const sweepEvery = 30_000;
const graceTime = 120_000;

/** Time for a home to answer whether it still knows its root, in milliseconds: its agent may be starting again. */
const answerTime = 30_000;
/** Time in which no machine can boot, in milliseconds: a root that was good so shortly ago still is. */
const bootLeast = 10_000;

/** The operations of the kernel; tests have others. */
export interface RootMounts {
  readonly has: (at: string) => Promise<boolean>;
  /**
   * Throws unless the home answers and knows the root that is mounted there. A home that was booted again does not know it. Also throws for a root without
   * locks, which an older agent has mounted.
   */
  readonly ask: (at: string) => Promise<unknown>;
  /** Mounts the root of `home`, in place of a root that may be mounted there. Throws FarmError `hpc.mount`. */
  readonly mount: (at: string, home: number, address: string) => Promise<void>;
  /** Unmounts lazily, so that nothing waits for a home that is gone. The kernel keeps everything that a job still uses. */
  readonly unmount: (at: string) => Promise<void>;
}

export function kernelMounts(server: Pick<RootsServer, 'mount'>): RootMounts {
  const mountAt = async (at: string) => parseMounts(await readFile('/proc/self/mountinfo', 'latin1')).find((mount) => mount.at === at);
  return {
    has: async (at) => (await mountAt(at)) !== undefined,
    async ask(at) {
      if (rootAddressIn((await mountAt(at))?.options ?? '') === undefined) throw new FarmError('hpc.mount', 'it is mounted without locks');
      // stat(1) is a process, which can be killed. A thread of the agent would wait as long as the home is silent.
      await run('stat', ['-f', at], { signal: AbortSignal.timeout(answerTime) });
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
  /** Returns the homes of all jobs that are here. */
  readonly inUse: () => ReadonlySet<number>;
  readonly log: Log;
  /** Directory in which the roots are mounted. Default: /run/farm-agent/roots. */
  readonly directory?: string;
}

export interface Roots {
  /** Throws FarmError `hpc.mount`. */
  readonly rootOf: RootOf;
  /** Unmounts all roots that no job uses, without waiting for the next search. */
  readonly sweep: () => Promise<void>;
  /** Ends the searches. The mounts stay: jobs run on without the agent, and the next agent takes the mounts over. */
  readonly close: () => Promise<void>;
}

export async function startRoots({ self, mounts, inUse, log, directory = rootsDirectory }: RootsOptions): Promise<Roots> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  /** Time at which each root was last asked for, by the name of its directory. */
  const asked = new Map<string, number>();
  /** Mounts that are being looked at or made, by home. */
  const looking = new Map<number, Promise<string>>();
  /** Time at which each home's root was last seen to be good. */
  const seen = new Map<number, number>();
  let sweeping: Promise<void> = Promise.resolve();

  const isGood = async (home: number, at: string): Promise<boolean> => {
    if (!(await mounts.has(at))) return false;
    try {
      await mounts.ask(at);
      return true;
    } catch (error) {
      log('info', 'root.stale', { home, at, reason: sentence(error) });
      return false;
    }
  };

  /**
   * Mounts the root of a home, unless a good one is mounted already, maybe by a previous agent. A root is good as long as its home was not booted again. Jobs
   * that run already keep their root.
   */
  const mountRoot = async (home: number): Promise<string> => {
    await sweeping;
    const at = join(directory, String(home));
    if (performance.now() - (seen.get(home) ?? Number.NEGATIVE_INFINITY) < bootLeast) return at;
    if (!(await isGood(home, at))) {
      await mounts.mount(at, home, sharedAddress);
      log('info', 'root.mounted', { home, at });
    }
    seen.set(home, performance.now());
    return at;
  };

  /** Mounts a root for one job. The job binds it at once, so it is soon unmounted here. */
  const mountOwn = async (home: number, heir: string): Promise<string> => {
    const name = `${home}-${heir}`;
    asked.set(name, performance.now());
    await mounts.mount(join(directory, name), home, heir);
    return join(directory, name);
  };

  const rootOf: RootOf = (home, heir) => {
    if (heir !== undefined) return mountOwn(home, heir);
    if (home === self) return Promise.resolve('/');
    asked.set(String(home), performance.now());
    const ready = looking.get(home) ?? mountRoot(home).finally(() => looking.delete(home));
    looking.set(home, ready);
    return ready;
  };

  const sweepOnce = async (grace: number): Promise<void> => {
    const used = inUse();
    for (const name of await readdir(directory)) {
      const [number = '', heir] = name.split('-');
      const home = nodeNumber(number);
      const at = join(directory, name);
      if (home === undefined || (heir === undefined && used.has(home)) || performance.now() - (asked.get(name) ?? Number.NEGATIVE_INFINITY) < grace) continue;
      asked.delete(name);
      seen.delete(home);
      try {
        if (await mounts.has(at)) await mounts.unmount(at);
        await rmdir(at);
        log('info', 'root.unmounted', { home, at });
      } catch (error) {
        log('warn', 'root.not-unmounted', { home, at, reason: sentence(error) });
      }
    }
  };
  const sweep = (grace: number): Promise<void> => {
    sweeping = sweeping.then(() => sweepOnce(grace)).catch((error: unknown) => log('warn', 'root.not-unmounted', { at: directory, reason: sentence(error) }));
    return sweeping;
  };
  const timer = setInterval(() => void sweep(graceTime), sweepEvery).unref();
  return {
    rootOf,
    sweep: () => sweep(0),
    async close() {
      clearInterval(timer);
      await sweeping;
    },
  };
}
