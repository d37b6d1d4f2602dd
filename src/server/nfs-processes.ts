// Distributes NFS over several processes, routing each connection to the owner of the node's private tree.

import { createServer, type Socket } from 'node:net';
import { availableParallelism } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { type Ipv4, ipv4FromPeer, ipv4Number } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { isListening } from '../base/network/unix-socket.ts';
import type { Service } from '../base/service.ts';
import { isInsider } from '../config/addresses/insiders.ts';
import { nfsRelay } from '../config/directory.ts';
import type { DiskActivity } from '../config/disks/activity.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import { type Farm, type Node, nfsProcessesMax } from '../config/farm.ts';
import type { Logins } from '../config/node-trust.ts';
import type { TreeOutcome, TreeRequest } from '../conflicts/end.ts';
import type { LiveFarm } from '../overlays/live.ts';
import { nfsPort, nfsVersions } from '../protocols/nfs/server.ts';
import { NoReplyError, type Reply } from '../protocols/rpc/message.ts';
import { mappingsOf } from '../protocols/rpc/portmap/mappings.ts';
import { startPortmap } from '../protocols/rpc/portmap/server.ts';
import type { Peer } from '../protocols/rpc/program.ts';
import { listen, serveDatagrams } from '../protocols/rpc/server.ts';
import { holdJournals } from '../roots/backup-hold.ts';
import { finishWiping, privateTrees } from '../roots/private-directories.ts';
import { homesPath } from '../users/homes.ts';
import { collectDiskActivity } from './disk-reports.ts';
import type { Charge } from './nfs-messages.ts';
import { type MountCallbacks, NfsWorker } from './nfs-worker.ts';

/** Time for the NFS processes of a killed `farm serve` to exit. */
const orphanTimeoutMs = 5000;
const transports = ['tcp', 'udp'] as const;
/** One process fills several gigabit ports, and each takes about 50 MB. */
const nodesPerProcess = 500;

/** Returns the configured number of processes, or as many as the farm's size needs. */
export function nfsProcessCount({ nfs, nodes }: Pick<Farm, 'nfs' | 'nodes'>, cpus = availableParallelism()): number {
  const needed = Math.max(1, Math.ceil(nodes.length / nodesPerProcess));
  return nfs.processes ?? Math.min(needed, cpus, nfsProcessesMax);
}

export interface NfsProcessesOptions extends MountCallbacks {
  readonly live: LiveFarm;
  readonly count: number;
  readonly logins?: Logins | undefined;
  /** A connection or datagram waits for this, and is dropped if it resolves to false. */
  readonly admits: (client: Ipv4) => Promise<boolean>;
  readonly log: Log;
  readonly clock: Clock;
}

export class NfsProcesses {
  private readonly options: NfsProcessesOptions;
  private readonly workers: readonly NfsWorker[];
  private isClosed = false;

  private constructor(options: NfsProcessesOptions) {
    this.options = options;
    const { live, count, log } = options;
    const relays = Array.from({ length: count }, (_, index) => nfsRelay(live.directory, index));
    this.workers = relays.map((_, index) => new NfsWorker(index, relays, live, options, log));
    live.onPublish((published) => {
      if (this.isClosed) return;
      for (const worker of this.workers) worker.publish(published);
    });
  }

  /** Starts the processes and waits until all are ready. Throws `nfs.process` if one exits first. */
  static async start(options: NfsProcessesOptions): Promise<NfsProcesses> {
    await waitForOrphans(options.live.directory);
    finishWiping(options.live.directory);
    const processes = new NfsProcesses(options);
    try {
      if (options.logins !== undefined) await processes.setLogins(options.logins);
      await Promise.all(processes.workers.map((worker) => worker.start()));
    } catch (error) {
      await processes.close();
      throw error;
    }
    return processes;
  }

  /** Serves NFS, MOUNT, locks and the port mapper on one address, by TCP and UDP. */
  async serve(address: Ipv4): Promise<Service> {
    const { live, log, clock } = this.options;
    const server = createServer({ pauseOnConnect: true }, (socket) => void this.handOver(socket));
    const closers: (() => Promise<void>)[] = [];
    const sockets: string[] = [];
    const close = async () => {
      await Promise.all(closers.splice(0).map((closer) => closer()));
    };
    try {
      const port = await listen(server, address, nfsPort);
      // Do not await `close`: it completes only after the workers close their connections.
      closers.push(async () => void server.close());
      sockets.push(`tcp ${address}:${port}`);
      const answer = (peer: Peer, message: Buffer) => this.forward(peer, message);
      const udp = await serveDatagrams({ name: 'nfs', address, port, answer, log });
      closers.push(() => udp.close());
      const locks = await this.sharedWorker.serveLocks(address);
      sockets.push(...locks.sockets);
      const mapper = await startPortmap({
        address,
        mappings: [...mappingsOf(nfsVersions, transports, port), ...locks.mappings],
        admits: (client) => isInsider(live.published.farm, client),
        log,
        clock,
      });
      closers.push(() => mapper.close());
      sockets.push(...udp.sockets, ...mapper.sockets);
    } catch (error) {
      await close();
      throw error;
    }
    return { name: 'nfs', sockets, close };
  }

  private async forward(peer: Peer, message: Buffer): Promise<Reply> {
    if (!(await this.options.admits(peer.client)))
      throw new NoReplyError('the sender is not the node with this address');
    return this.workerFor(peer.client).relay.forward(peer, message);
  }

  private async handOver(socket: Socket): Promise<void> {
    const client = ipv4FromPeer(socket.remoteAddress ?? '');
    socket.on('error', () => socket.destroy()); // the client has closed the connection
    if (client === undefined || !(await this.options.admits(client))) socket.destroy();
    else this.workerFor(client).take(socket);
  }

  /** Adjacent addresses often boot together, so they map to different processes. */
  private workerFor(client: Ipv4): NfsWorker {
    const worker = this.workers[ipv4Number(client) % this.workers.length];
    if (worker === undefined) throw new Error('there are no NFS processes');
    return worker;
  }

  /** Removes all files that a node has written. Throws `nfs.process`. */
  async wipe(node: string): Promise<void> {
    await this.treeOwner(node).ask({ kind: 'wipe', node });
  }

  /** Throws `nfs.process`. */
  async changeTree(request: TreeRequest): Promise<TreeOutcome> {
    const answer = await this.treeOwner(request.node).ask({ kind: 'change', request });
    if (answer === undefined || !('paths' in answer)) throw new Error('the NFS process gave no outcome');
    return answer;
  }

  async setLogins(logins: Logins): Promise<void> {
    await Promise.all(this.workers.map((worker) => worker.setLogins(logins)));
  }

  /** Adds to users' usage of /home. Throws `nfs.process`. */
  async charge(charges: readonly Charge[]): Promise<void> {
    await this.sharedWorker.ask({ kind: 'charge', path: homesPath, charges });
  }

  async hold(): Promise<void> {
    const trees = privateTrees(this.options.live.directory);
    await Promise.all(
      this.workers.map((worker) =>
        worker.ask({ kind: 'hold', nodes: trees.filter((node) => this.treeOwner(node) === worker) }),
      ),
    );
  }

  get obstacles(): readonly Obstacle[] {
    return this.workers.flatMap(({ obstacles }) => obstacles);
  }

  diskActivity(): Promise<DiskActivity> {
    const { directory, published } = this.options.live;
    const nodes: ReadonlyMap<string, Node> = published.byAddress;
    const processes = this.workers.map(({ disks }) => disks);
    return collectDiskActivity(processes, { directory, nodeAt: (address) => nodes.get(address)?.name });
  }

  /** Returns a private tree's process. A removed node's tree is not open, so any will do. */
  private treeOwner(node: string): NfsWorker {
    const address = this.options.live.published.byName.get(node)?.address;
    return address === undefined ? this.sharedWorker : this.workerFor(address);
  }

  /** Releases the locks that the node with this address holds. */
  release(address: Ipv4, why: string): void {
    this.sharedWorker.release(address, why);
  }

  /** Owns the shared trees and locks. */
  private get sharedWorker(): NfsWorker {
    const [first] = this.workers;
    if (first === undefined) throw new Error('there are no NFS processes');
    return first;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all(this.workers.map((worker) => worker.close()));
  }
}

/** Freezes all private trees for a backup, through the NFS workers if they are running. Throws `nfs.process`. */
export async function holdTrees(directory: string, processes: Promise<NfsProcesses> | undefined): Promise<void> {
  if (processes === undefined) holdJournals(directory, privateTrees(directory));
  else await (await processes).hold();
}

/** Waits for a killed server's NFS processes, since a journal allows one writer. Throws `serve.running` on timeout. */
async function waitForOrphans(directory: string): Promise<void> {
  const end = Date.now() + orphanTimeoutMs;
  for (let index = 0; index < nfsProcessesMax; index += 1) {
    while (await isListening(nfsRelay(directory, index))) {
      if (Date.now() > end)
        throw new FarmError(
          'serve.running',
          'an NFS process from a killed server is still running',
          'if a file system is frozen, thaw it (fsfreeze --unfreeze DIRECTORY); otherwise stop that process, which pgrep -af nfs-process finds',
        );
      await delay(50);
    }
  }
}
