// Starts TFTP, HTTP, NTP and router advertisements on one network.

import { join } from 'node:path';
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import type { Service } from '../base/service.ts';
import type { UploadDirectory } from '../base/upload.ts';
import { DownloadQueue } from '../boot/http/download-queue.ts';
import { proxySecret } from '../boot/http/forwarded.ts';
import { type HttpRoutes, type HttpShared, startHttpServer } from '../boot/http/server.ts';
import { isInsider } from '../config/addresses/insiders.ts';
import { pageSocket, uploadDirectory } from '../config/directory.ts';
import { diskHolding, missingDisks } from '../config/disks/missing.ts';
import type { Farm, Network } from '../config/farm.ts';
import { trustOf } from '../config/trust.ts';
import type { BootTracker } from '../nodes/machines/boot-tracker.ts';
import type { LiveFarm } from '../overlays/live.ts';
import { ntpServers } from '../overlays/values.ts';
import type { DhcpCallbacks } from '../protocols/dhcp/callbacks.ts';
import type { DhcpExchange } from '../protocols/dhcp/exchange.ts';
import type { LeaseStore } from '../protocols/dhcp/leases/lease-store.ts';
import type { DhcpPacket } from '../protocols/dhcp/packet.ts';
import { startRouterAdvertiser } from '../protocols/ndp/server.ts';
import { startNtpServer } from '../protocols/ntp/server.ts';
import type { Pacer } from '../protocols/tftp/pacer.ts';
import { startTftpServer } from '../protocols/tftp/server.ts';
import type { Page } from '../web/page-parts.ts';
import type { DeliverBootFile } from './boot-delivery.ts';
import { tftpBody } from './boot-files.ts';
import { ensureSelfSignedCertificate } from './own-certificate.ts';

/** State shared by the services of all networks. */
export interface ServiceContext {
  readonly live: LiveFarm;
  readonly callbacks: DhcpCallbacks;
  readonly leases: LeaseStore;
  readonly observe: (exchange: DhcpExchange, sourcePort: number, request: DhcpPacket) => void;
  readonly routes: HttpRoutes;
  /** Returns true for paths whose requests are logged only at debug level. */
  readonly isRoutine: (path: string) => boolean;
  readonly deliver: DeliverBootFile;
  readonly bootTracker: BootTracker;
  /** Briefly slows all running transfers, because clients give up soonest while they wait for a first reply. */
  readonly yieldToDhcp: () => void;
  readonly tftpPacer: Pacer;
  readonly http: HttpShared;
  /** Each HTTP server adds the queue of its own network port. */
  readonly downloadQueues: DownloadQueue[];
  readonly isMuted: (nic: string) => boolean;
  readonly log: Log;
  readonly clock: Clock;
}

export function directNetworks({ networks }: Farm): readonly Network[] {
  return networks.filter(({ link }) => link.kind === 'direct');
}

/** Starts a service on the server's address in one network. Throws `FarmError` if a port is in use. */
export type Starter = (network: Network, shared: ServiceContext) => Promise<Service | undefined>;

export const starters: Readonly<Record<'tftp' | 'http' | 'ntp' | 'ndp', Starter>> = {
  tftp: async ({ server }, { live, deliver, bootTracker, tftpPacer, log, clock }) => {
    const { tftp } = live.published.farm;
    return startTftpServer({
      address: server,
      source: async (path, client) => {
        const body = isInsider(live.published.farm, client) ? await deliver(path, client) : undefined;
        return body === undefined ? undefined : tftpBody(body);
      },
      upload: async (path, client) => {
        const place = directUploadPlace(live, client);
        return place === undefined ? undefined : { ...place, name: path.slice(path.lastIndexOf('/') + 1) };
      },
      observe: (client, name, event) => bootTracker.evidence.download(client, name, event),
      singlePort: tftp.singlePort,
      largestBlock: tftp.largestBlock,
      pacer: tftpPacer,
      log,
      clock,
    });
  },
  http: async ({ server }, { live, routes, isRoutine, http, downloadQueues, yieldToDhcp, log, clock }) => {
    const { httpPort, tls } = live.published.farm;
    const downloads = new DownloadQueue(clock);
    downloadQueues.push(downloads);
    return startHttpServer({
      address: server,
      port: httpPort,
      tls,
      routes,
      isRoutine,
      isNode: (client) => live.published.byAddress.has(client),
      upload: (client) => directUploadPlace(live, client),
      shared: http,
      downloads,
      onConnection: yieldToDhcp,
      log,
      clock,
    });
  },
  // Leave the port free if NTP servers are configured: one may start on this machine later.
  ntp: async ({ server, options }, { live, clock, log }) =>
    ntpServers([options, live.published.farm.options]).length > 0
      ? undefined
      : startNtpServer(server, (client) => isInsider(live.published.farm, client), clock, log),
  // Router advertisements run wherever DHCP does: iPXE asks for both at once, and waits for both.
  ndp: async ({ link }, { bootTracker, log, clock }) =>
    startRouterAdvertiser({ interface: link.interface, isLoading: (mac) => bootTracker.isLoading(mac), log, clock }),
};

/** Starts HTTP on loopback behind nginx, trusting the forwarded client address. */
export async function startBehindProxy(
  port: number,
  { live, routes, isRoutine, http, downloadQueues, log, clock }: ServiceContext,
): Promise<Service> {
  const downloads = new DownloadQueue(clock);
  downloadQueues.push(downloads);
  return startHttpServer({
    address: '127.0.0.1' as Ipv4,
    port,
    routes,
    isRoutine,
    isNode: (client) => live.published.byAddress.has(client),
    upload: (client) => directUploadPlace(live, client),
    proxySecret: proxySecret(live.key),
    shared: http,
    downloads,
    log,
    clock,
  });
}

/** Starts HTTP inside the nodes' tunnels. */
export function startTunnelHttp(
  address: Ipv4,
  { live, routes, isRoutine, http, log, clock }: ServiceContext,
): Promise<Service> {
  return startHttpServer({
    address,
    port: live.published.farm.httpPort,
    routes: (request) => routes({ ...request, isTunneled: true }),
    isRoutine,
    upload: (client) => uploadPlace(live, client),
    shared: http,
    log,
    clock,
  });
}

/**
 * Creates the HTTPS certificate and serves the web UI on its own local socket, since the control socket is
 * unauthenticated.
 */
export async function startLocalPage(page: Page, { live, log, clock }: ServiceContext): Promise<Service> {
  await ensureSelfSignedCertificate(live.published.farm, clock.now(), log);
  const routes: HttpRoutes = async (request) => (page.has(request.path) ? page.answer(request) : undefined);
  return startHttpServer({ socketPath: pageSocket(live.directory), routes, log, clock });
}

/** Is `uploadPlace` for a request that has come through no tunnel. */
function directUploadPlace(live: LiveFarm, client: Ipv4): Required<UploadDirectory> | undefined {
  return trustOf(live.published.farm).trustsAddresses ? uploadPlace(live, client) : undefined;
}

/** Returns the directory for uploads of the node with this address; undefined if it may not send files. */
function uploadPlace(live: LiveFarm, client: Ipv4): Required<UploadDirectory> | undefined {
  const { byAddress, farm } = live.published;
  const node = byAddress.get(client);
  if (node === undefined || farm.upload === undefined) return undefined;
  const directory = join(uploadDirectory(live.directory), node.name);
  if (diskHolding(missingDisks(live.directory, ['uploads']), directory)) return undefined;
  return {
    directory,
    limit: farm.upload.limitBytes,
    replace: farm.upload.replace,
    keepsEarlier: farm.upload.keepsEarlier,
  };
}
