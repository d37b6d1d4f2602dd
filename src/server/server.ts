// The `farm serve` server: the list of its services, which it starts and stops.
import { existsSync } from 'node:fs';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { Service } from '../base/service.ts';
import { type HttpRoutes, startHttpServer } from '../boot/http/server.ts';
import { controlSocket, stateDirectory } from '../config/directory.ts';
import { requireBootDisks } from '../config/disks/missing.ts';
import { readKey } from '../config/edit/key-file.ts';
import { prepareLentNode } from '../image-store/outdated-images.ts';
import { convertAtStart } from '../migrations/at-start.ts';
import { announceAddresses, watchAddresses, withAddressHint } from './address-watch.ts';
import { prepareLeases, startDhcp } from './dhcp-service.ts';
import { watchDisks } from './disk-watch.ts';
import { watchMounts } from './mount-watch.ts';
import { StateWatch } from './obstacles/state-watch.ts';
import { directNetworks, type Starter, startBehindProxy, starters, startLocalPage } from './services.ts';
import { Wiring, type WiringOptions } from './wiring.ts';

export interface FarmServerOptions extends WiringOptions {
  /** Backend port on 127.0.0.1, used when nginx listens on the farm's HTTP port. */
  readonly behindProxy?: number | undefined;
}

/** The services that are running. Those of features are closed first, since they may use the others. */
interface Running {
  readonly core: Service[];
  readonly ofFeatures: Service[];
}

async function startServices(wiring: Wiring, options: FarmServerOptions, { core, ofFeatures }: Running): Promise<void> {
  const { only, behindProxy, guards, log } = options;
  const { context, gate, page, features, imageWatch, conflictWatch, homeWatch } = wiring;
  const { live, leases } = context;
  const { farm } = live.published;
  const onEachNetwork = async (start: Starter): Promise<void> => {
    for (const network of directNetworks(farm)) core.push(...listed(await start(network, context)));
  };

  const imagesChecked = imageWatch.start();
  await prepareLeases(leases, live.published);
  for (const feature of features) await feature.prepare?.();
  await gate.prepare();

  if (only.includes('http')) core.push(await startLocalPage(page, context));
  if (only.includes('dhcp')) core.push(await startDhcp(context));
  if (only.includes('tftp')) await onEachNetwork(starters.tftp);
  if (only.includes('http') && behindProxy === undefined) await onEachNetwork(starters.http);
  if (only.includes('ntp')) await onEachNetwork(starters.ntp);
  if (only.includes('dhcp')) await onEachNetwork(starters.ndp);
  await gate.start(); // NFS, and whatever else only nodes may use
  if (only.includes('http') && behindProxy !== undefined) core.push(await startBehindProxy(behindProxy, context));
  for (const feature of features) ofFeatures.push(...listed(await feature.start?.()));
  if (!guards.some((guard) => guard.announcesAddresses)) core.push(announceAddresses(farm, log));
  core.push(watchAddresses(farm, log));

  wiring.state.reader.prepare(live, log);
  live.watch();
  homeWatch.start();
  conflictWatch.start();
  core.push(watchDisks(live, log), watchMounts(live, log));
  live.onPublish((published) => void prepareLeases(leases, published));
  await imagesChecked;
}

/**
 * Starts all services or none. Throws `FarmError` if a port is in use, farm.yaml is invalid, or another server is
 * running.
 */
export async function startFarmServer(options: FarmServerOptions): Promise<Service> {
  let wiring: Wiring | undefined;
  const routes: HttpRoutes = async (request) => wiring?.context.routes(request);
  const control = await openControlSocket(options, routes);
  const running: Running = { core: [control], ofFeatures: [] };
  const close = async (): Promise<void> => {
    await closeAll(running.ofFeatures);
    wiring?.stopWatching();
    await closeAll(running.core);
    await wiring?.close();
  };
  try {
    const { directory, log, clock } = options;
    const converted = convertAtStart(options);
    lendNode(directory, log);
    const stateWatch = new StateWatch(
      directory,
      (socketPath) => startHttpServer({ socketPath, routes, log, clock }),
      log,
    );
    running.core.push(stateWatch);
    wiring = new Wiring({ ...options, ...converted }, () => stateWatch.obstacles);
    await startServices(wiring, options, running);
  } catch (error) {
    await close();
    throw wiring === undefined ? error : withAddressHint(error, wiring.context.live.published.farm);
  }
  const sockets = [...running.core, wiring.nodeServices, ...running.ofFeatures].flatMap((each) => each.sockets);
  return { name: 'farm', sockets, close };
}

/** The server starts without that copy too, since running nodes need their roots. The status then names the images. */
function lendNode(directory: string, log: Log): void {
  try {
    prepareLentNode(directory);
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    log('error', 'image.not-lent', { reason: errorMessage(error) });
  }
}

/** The control socket opens first, because it is also the lock that keeps journals single-writer. */
async function openControlSocket({ directory, log, clock }: FarmServerOptions, routes: HttpRoutes): Promise<Service> {
  requireBootDisks(directory);
  // A clone from git has no state, for which the socket would report a lack of permission.
  if (!existsSync(stateDirectory(directory))) readKey(directory);
  try {
    return await startHttpServer({ socketPath: controlSocket(directory), routes, log, clock });
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'port.taken') throw error;
    throw new FarmError(
      'serve.running',
      `this farm is served already: ${error.message}`,
      'a farm can have only one server; stop the other one first, or check it with: farm status',
      error,
    );
  }
}

function listed(service: Service | undefined): readonly Service[] {
  return service === undefined ? [] : [service];
}

async function closeAll(services: Service[]): Promise<void> {
  await Promise.all(services.splice(0).map((service) => service.close()));
}
