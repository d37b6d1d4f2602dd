// Serves the lock manager (NLM) and the status monitor (NSM) over TCP and UDP. C702 10 to 12.
import { randomInt } from 'node:crypto';
import type { Ipv4 } from '../../base/addresses.ts';
import type { FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { probeTcp } from '../../base/network/tcp-probe.ts';
import type { Service } from '../../base/service.ts';
import { openCheckedJournal } from '../../vfs/checked-journal.ts';
import type { RpcLimits } from '../rpc/limits.ts';
import { type Mapping, mappingsOf, portmapPort } from '../rpc/portmap/mappings.ts';
import type { Program } from '../rpc/program.ts';
import { ReplyCache } from '../rpc/reply-cache.ts';
import { type RpcServerOptions, type RpcService, startRpcServer } from '../rpc/server.ts';
import { openRpcClient, type RpcClient } from './calls/rpc-client.ts';
import type { LockAccessChecks, LockDependencies, Timers } from './dependencies.ts';
import { LockService } from './lock-service.ts';
import { type LostEntry, LostLocks, readLostEntry } from './lost-locks.ts';
import { MonitoredClients, MonitoredRecord, readMonitoredEntry } from './monitored.ts';
import { nlm } from './procedures.ts';
import { statd } from './statd.ts';

/**
 * The ports that NetApp and Solaris use. Clients ask the port mapper for them, but fixed ports are easier for
 * firewalls.
 */
const defaultNlmPort = 4045;
const defaultNsmPort = 4046;

/** Limits for both servers. The longest call is SHARE, with four strings of 1 KiB. */
const limits: Partial<RpcLimits> = { recordBytes: 8192, connections: 4096, connectionsPerClient: 16 };

interface LocksOptions {
  /** Journal of the clients that hold locks: `state/locks-monitored`. */
  readonly path: string;
  /** Journal of revoked locks: `state/locks-lost`. */
  readonly lostPath: string;
  readonly callbacks: LockAccessChecks;
  readonly log: Log;
  readonly timers?: Timers;
  /** Client for callbacks; replaceable in tests. */
  readonly caller?: RpcClient;
  /** Shortest length of the grace period, in milliseconds. */
  readonly graceTime?: number;
}

/** Farm-wide lock state, shared by all networks so that conflicts are detected across them. */
export interface Locks {
  readonly service: LockService;
  readonly dependencies: LockDependencies;
  close(): Promise<void>;
}

export const systemTimers: Timers = {
  now: () => Date.now(),
  after: (milliseconds, run) => {
    const timer = setTimeout(run, milliseconds).unref();
    return () => clearTimeout(timer);
  },
};

/**
 * Loads the previous lock holders and starts notifying them of the restart. Logs and skips damaged journal lines.
 * Throws system errors.
 */
export function openLocks({
  path,
  lostPath,
  callbacks,
  log,
  timers = systemTimers,
  caller = openRpcClient(),
  graceTime,
}: LocksOptions): Locks {
  const record = new MonitoredRecord();
  const damaged: FarmError[] = [];
  const journal = openCheckedJournal(
    path,
    readMonitoredEntry,
    (entry) => record.replay(entry),
    (error) => damaged.push(error),
  );
  const lostEntries: LostEntry[] = [];
  const lostJournal = openCheckedJournal(
    lostPath,
    readLostEntry,
    (entry) => lostEntries.push(entry),
    (error) => damaged.push(error),
  );
  if (damaged[0] !== undefined) {
    log('error', 'nlm.damaged', {
      error: damaged[0].message,
      lines: damaged.length,
      remedy: 'restart nodes whose programs wait for locks',
    });
    // Clients detect a restart by a new state number. The current time exceeds any lost counter value.
    if (record.state === 0) record.state = Math.floor(timers.now() / 1000) % 2 ** 31;
  }
  const monitored = new MonitoredClients(record, journal);
  const dependencies: LockDependencies = {
    callbacks,
    timers,
    log,
    call: (call) => caller.call(call),
    probe: (client, server) => probeTcp(client, portmapPort, server),
  };
  const lost = new LostLocks(lostEntries, lostJournal);
  const service = new LockService({ dependencies, monitored, lost, firstCookie: randomInt(2 ** 32), graceTime });
  const close = async () => {
    service.close();
    caller.close();
    await monitored.drained();
    await Promise.all([journal.close(), lostJournal.close()]);
  };
  return { service, dependencies, close };
}

interface LockServerOptions {
  readonly locks: Locks;
  readonly address: Ipv4;
  /** Restricts UDP to this network interface. */
  readonly interface?: string;
  /** Lock manager port; 0 picks a free one. */
  readonly nlmPort?: number;
  readonly nsmPort?: number;
  /** Requires a source port below 1024 for NLM, as for NFS. NSM accepts any port, because of sm-notify(8). */
  readonly privileged: boolean;
  /** See `RpcServerOptions`. */
  readonly admits?: (client: Ipv4) => boolean;
  readonly log: Log;
}

export interface LockServer extends Service {
  /** Entries for the port mapper on this address. */
  readonly mappings: readonly Mapping[];
}

/**
 * Starts NLM and NSM on one address. Throws the same errors as `startRpcServer`. Closing the server does not release
 * locks.
 */
export async function startLockServer(options: LockServerOptions): Promise<LockServer> {
  const { locks, address, nlmPort = defaultNlmPort, nsmPort = defaultNsmPort, privileged, log } = options;
  const device = options.interface === undefined ? {} : { interface: options.interface };
  const { service, dependencies } = locks;
  const transports = ['tcp', 'udp'] as const;
  const started: RpcService[] = [];
  const mappings: Mapping[] = [];
  const close = async () => {
    await Promise.all(started.map((server) => server.close()));
  };
  const start = async (program: Program, own: Pick<RpcServerOptions, 'name' | 'port' | 'privileged'>) => {
    const server = await startRpcServer({
      ...own,
      ...device,
      address,
      transports,
      programs: [program],
      admits: options.admits,
      replies: new ReplyCache(dependencies.timers),
      limits,
      log,
    });
    started.push(server);
    mappings.push(...mappingsOf([program], transports, server.port));
  };
  try {
    await start(nlm(service, dependencies, address), { name: 'nlm', port: nlmPort, privileged });
    await start(statd(service), { name: 'nsm', port: nsmPort });
    service.onListening();
    return { name: 'locks', sockets: started.flatMap(({ sockets }) => sockets), mappings, close };
  } catch (error) {
    await close();
    throw error;
  }
}
