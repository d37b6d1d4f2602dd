// Shares the nodes' NFS among several processes: passes each connection to the process that has the node's private tree.
import { createServer, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { serialize } from 'node:v8';
import { type Ipv4, ipv4FromPeer, ipv4Number } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { isListening } from '../base/network/unix-socket.ts';
import type { Service } from '../base/service.ts';
import { nfsRelay } from '../farm/config/directory.ts';
import { nfsProcessesMax } from '../farm/config/farm.ts';
import type { LiveFarm } from '../farm/published/live.ts';
import { holdJournals } from '../farm/roots/held-moment.ts';
import { finishWiping, privateTrees } from '../farm/roots/private-directories.ts';
import { nfsPort, nfsVersions } from '../nfs/server.ts';
import { mappingsOf } from '../rpc/portmap/mappings.ts';
import { startPortmap } from '../rpc/portmap/server.ts';
import type { Peer } from '../rpc/program.ts';
import { bindError, listen, serveDatagrams } from '../rpc/server.ts';
import { type MountObserver, NfsMember } from './nfs-member.ts';

/** Milliseconds that the NFS processes of a killed `farm serve` get to notice that, and to end. */
const orphanPatience = 5000;
const transports = ['tcp', 'udp'] as const;

export interface NfsProcessesOptions {
  readonly live: LiveFarm;
  readonly count: number;
  readonly observe: MountObserver;
  readonly log: Log;
  readonly clock: Clock;
}

export class NfsProcesses {
  private readonly options: NfsProcessesOptions;
  private readonly members: readonly NfsMember[];

  private constructor(options: NfsProcessesOptions) {
    this.options = options;
    const { live, count, observe, log } = options;
    const relays = Array.from({ length: count }, (_, index) => nfsRelay(live.directory, index));
    this.members = relays.map((_, index) => new NfsMember(index, relays, live, observe, log));
    live.onPublish(({ farm, openmosixMap }) => {
      const packed = { rest: serialize({ farm, openmosixMap }), overlay: live.packedOverlay() };
      for (const member of this.members) member.publish(packed);
    });
  }

  /** Starts the processes, and waits until all are ready. Throws `nfs.process` if one ends before that. */
  static async start(options: NfsProcessesOptions): Promise<NfsProcesses> {
    await orphansGone(options.live.directory);
    finishWiping(options.live.directory);
    const processes = new NfsProcesses(options);
    try {
      await Promise.all(processes.members.map((member) => member.start()));
    } catch (error) {
      await processes.close();
      throw error;
    }
    return processes;
  }

  /** Serves NFS, MOUNT, locks and the port mapper on one address, by TCP and UDP. */
  async serve(address: Ipv4): Promise<Service> {
    const { log, clock } = this.options;
    const server = createServer({ pauseOnConnect: true }, (socket) => this.handOver(socket));
    const closers: (() => Promise<void>)[] = [];
    const sockets: string[] = [];
    const close = async () => {
      await Promise.all(closers.splice(0).map((closer) => closer()));
    };
    try {
      const port = await listen(server, address, nfsPort);
      // Nobody waits for the callback of `close`: it comes when the processes have ended the connections that they were given, which is later.
      closers.push(async () => void server.close());
      sockets.push(`tcp ${address}:${port}`);
      const answer = (peer: Peer, message: Buffer) => this.memberOf(peer.client).relay.forward(peer, message);
      const udp = await serveDatagrams({ name: 'nfs', address, port, answer, log });
      closers.push(() => udp.close());
      const locks = await this.sharing.serveLocks(address);
      sockets.push(...locks.sockets);
      const mapper = await startPortmap({ address, mappings: [...mappingsOf(nfsVersions, transports, port), ...locks.mappings], log, clock });
      closers.push(() => mapper.close());
      sockets.push(...udp.sockets, ...mapper.sockets);
    } catch (error) {
      await close();
      throw bindError(error, 'nfs', address, nfsPort);
    }
    return { name: 'nfs', sockets, close };
  }

  private handOver(socket: Socket): void {
    const client = ipv4FromPeer(socket.remoteAddress ?? '');
    if (client === undefined) socket.destroy();
    else this.memberOf(client).take(socket);
  }

  /** Returns the process that has the private tree of the node with this address. Neighbouring addresses, which often boot together, go to different processes. */
  private memberOf(client: Ipv4): NfsMember {
    const member = this.members[ipv4Number(client) % this.members.length];
    if (member === undefined) throw new Error('there are no NFS processes');
    return member;
  }

  /** Removes all files that a node has written. Throws `nfs.process`. */
  async wipe(node: string): Promise<void> {
    await this.keeperOf(node).ask({ kind: 'wipe', node });
  }

  async hold(): Promise<void> {
    const trees = privateTrees(this.options.live.directory);
    await Promise.all(this.members.map((member) => member.ask({ kind: 'hold', nodes: trees.filter((node) => this.keeperOf(node) === member) })));
  }

  /** Returns the process that has a private tree. No process has the files of a node that has left the farm open: then any can have it. */
  private keeperOf(node: string): NfsMember {
    const address = this.options.live.published.byName.get(node)?.address;
    return address === undefined ? this.sharing : this.memberOf(address);
  }

  /** Releases the locks that the node with this address holds. */
  release(address: Ipv4, why: string): void {
    this.sharing.release(address, why);
  }

  /** The process that has the shared trees and the locks. */
  private get sharing(): NfsMember {
    const [first] = this.members;
    if (first === undefined) throw new Error('there are no NFS processes');
    return first;
  }

  async close(): Promise<void> {
    await Promise.all(this.members.map((member) => member.close()));
  }
}

/** Holds all private trees as they are, for a backup. Without NFS no process writes them. Throws `nfs.process`. */
export async function holdTrees(directory: string, processes: Promise<NfsProcesses> | undefined): Promise<void> {
  if (processes === undefined) holdJournals(directory, privateTrees(directory));
  else await (await processes).hold();
}

/** Waits until the NFS processes of a killed `farm serve` have ended: a journal has one writer. Throws `serve.running` if they do not end. */
async function orphansGone(directory: string): Promise<void> {
  const end = Date.now() + orphanPatience;
  for (let index = 0; index < nfsProcessesMax; index += 1) {
    while (await isListening(nfsRelay(directory, index))) {
      if (Date.now() > end)
        throw new FarmError('serve.running', 'an NFS process of a server that was killed still runs', 'end it; find it with: pgrep -af nfs-process');
      await delay(50);
    }
  }
}
