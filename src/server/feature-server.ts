// The interface between `farm serve` and a feature.

import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import type { Service } from '../base/service.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import type { BootAction } from '../boot/plan.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import type { Node } from '../config/farm.ts';
import type { Images } from '../image-store/images.ts';
import type { BootVersions, VersionPolicy } from '../nodes/images/boot-versions.ts';
import type { AddressFollower } from '../nodes/machines/address-follower.ts';
import type { BootTracker } from '../nodes/machines/boot-tracker.ts';
import type { Activity, FarmStatus } from '../nodes/machines/status.ts';
import type { LiveFarm } from '../overlays/live.ts';
import type { RequestedHome } from '../users/homes.ts';
import type { PageFeature } from '../web/api/operation.ts';
import type { NodeGate } from './node-gate.ts';
import type { NodeServices } from './node-services.ts';
import type { NodePasswords } from './passwords/node-passwords.ts';

export const serviceNames = ['dhcp', 'tftp', 'http', 'nfs', 'ntp'] as const;
export type ServiceName = (typeof serviceNames)[number];

export interface FeatureServer {
  /** Runs before the server opens any socket or journal, and may wait for as long as it must not start. */
  guard?(context: GuardContext): Promise<Guard | undefined>;
  /** Runs before the first request can arrive. It starts nothing: the members of its result do. */
  open?(context: ServerContext): FeatureService;
  readonly page?: PageFeature;
}

export interface GuardContext {
  readonly directory: string;
  /** The options of `farm serve`, with those that features have added. */
  readonly options: Readonly<Record<string, unknown>>;
  readonly log: Log;
  /** Makes a signal end the server in order from now on. Until the server is ready, it would end it at once. */
  readonly deferSignals: () => void;
}

/** Decides while the server runs whether it may go on. */
export interface Guard {
  /** Rejects with the error that ends the server. */
  readonly ended: Promise<void>;
  /** True if the guard announces the server's addresses, so that the server must not. */
  readonly announcesAddresses: boolean;
  /** Returns true while the server must not answer on this NIC. */
  isMuted(nic: string): boolean;
  close(): Promise<void>;
}

export interface ServerContext extends Pick<GuardContext, 'options' | 'log'> {
  readonly live: LiveFarm;
  /** The protocols that this server speaks. */
  readonly only: readonly ServiceName[];
  readonly images: Images;
  /** Tells which version each node boots. Do not call it in `open`, where the other features are not open yet. */
  readonly bootVersions: BootVersions;
  /** Returns what the node would boot now: the order of `farm boot`, or else its profile's `boot`. */
  readonly bootAction: (node: Node) => BootAction;
  /** Asks the BMCs of those nodes that are silent, in the background. One that is off gets the stage `leaving`. */
  readonly checkPower: (nodes: readonly Node[]) => void;
  readonly bootTracker: BootTracker;
  /** Returns what `farm status` shows, without the nodes' next boots. Do not call it in `open` or `describe`. */
  readonly status: () => FarmStatus;
  /** Tells which node has an address, where another DHCP server assigns them. */
  readonly follower: Pick<AddressFollower, 'admits' | 'move' | 'nodeAt'>;
  /** Returns the addresses of the clients whose downloads wait in the queue. */
  readonly waitingClients: () => readonly Ipv4[];
  readonly passwords: NodePasswords;
  readonly nodeServices: NodeServices;
  /** Creates a home from /etc/skel unless it exists. Returns the reason if it cannot. */
  readonly makeHome: (home: RequestedHome) => Promise<string | undefined>;
  /** Serves the server's HTTP routes on the address of the tunnels. */
  readonly startTunnelHttp: (address: Ipv4) => Promise<Service>;
  readonly clock: Clock;
}

/** Answers a request that only a node may send. */
export type NodeCall = (request: HttpRequest, node: Node) => HttpResponse | Promise<HttpResponse>;

export interface FeatureService {
  /** Runs before any service starts, once this is the farm's only server. */
  prepare?(): Promise<void>;
  /** Starts once the core's services run, and is closed before them. */
  start?(): Promise<Service | undefined>;
  /** Starts and stops with NFS, on the `addresses` at which nodes reach what only they may use. */
  startForNodes?(addresses: readonly Ipv4[]): Promise<Service | undefined>;
  /** Answers an HTTP request, or passes it to `next`. A request without `client` comes from the control socket. */
  route?(request: HttpRequest, next: () => Promise<HttpResponse | undefined>): Promise<HttpResponse | undefined>;
  /** Handlers by path. They are called only for a node that the gate has let through. */
  readonly nodeCalls?: ReadonlyMap<string, NodeCall>;
  /**
   * Works on the shared paths after each check of the homes, and never during one. `hasMore` asks for another turn: a
   * server that stops aborts `signal`, and waits for the current turn.
   */
  afterHomes?(signal: AbortSignal): Promise<{ readonly hasMore: boolean }>;
  /** Returns what keeps nodes or users from working now. It must not wait for a disk. */
  obstacles?(): readonly Obstacle[];
  /** Adds to the server's status. */
  describe?(status: FarmStatus): FarmStatus;
  /** Returns long work for the web UI, including the latest that has ended. */
  activities?(status: FarmStatus): readonly Activity[];
  /** Closes what `open` has opened. It runs once no request can arrive, also if the server could not start. */
  close?(): Promise<void>;
  /** Overrides the version of its image that a node boots. */
  readonly versions?: VersionPolicy;
  /** The running part of the feature's trust policy. It replaces the open gate. */
  readonly gate?: NodeGate;
}
