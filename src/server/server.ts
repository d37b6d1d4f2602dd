// The server behind `farm serve`: starts and ends the services of all networks of a farm, and connects them.
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { FarmError, sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { Service } from '../base/service.ts';
import { Pieces } from '../boot/http/pieces.ts';
import { SendTurns } from '../boot/http/send-turns.ts';
import { type HttpRoutes, startHttpServer } from '../boot/http/server.ts';
import type { BootPlan } from '../boot/plan.ts';
import type { DhcpExchange } from '../dhcp/exchange.ts';
import { type LeaseStore, leasesFile, openLeases } from '../dhcp/leases/lease-store.ts';
import { openProber } from '../dhcp/leases/prober.ts';
import { readAside } from '../farm/aside.ts';
import { controlSocket, stateDirectory } from '../farm/config/directory.ts';
import type { Network, Node } from '../farm/config/farm.ts';
import { networkPool } from '../farm/config/places.ts';
import { firstSharedOwner } from '../farm/config/shared.ts';
import { Images } from '../farm/images/images.ts';
import { askAgent } from '../farm/jobs/agent-call.ts';
import type { JobsOptions } from '../farm/jobs/jobs.ts';
import { BootActions } from '../farm/machines/action-store.ts';
import { Registrar } from '../farm/machines/register.ts';
import { Sightings } from '../farm/machines/sightings.ts';
import type { FarmStatus } from '../farm/machines/status.ts';
import { bootPlan, dhcpQuestions } from '../farm/planning.ts';
import { LiveFarm, type Published } from '../farm/published/live.ts';
import { nodesKey } from '../farm/published/values.ts';
import { removePrivate } from '../farm/roots/private-directories.ts';
import type { NfsEvent } from '../nfs/exports.ts';
import type { Page, PageParts } from '../page/page-parts.ts';
import type { OverlayFile } from '../tree/graft.ts';
import { bootFiles } from './boot-files.ts';
import { type CardWatch, watchCards } from './card-watch.ts';
import { handOut, noteAnswers } from './handed-out.ts';
import { HomeWatch } from './home-watch.ts';
import { ImageWatch } from './image-watch.ts';
import { holdTrees, NfsProcesses } from './nfs-processes.ts';
import { farmRoutes, isRoutine } from './routes.ts';
import { type ServiceName, type Shared, serviceNames, startBehindProxy, starters, startLocalPage } from './services.ts';

export interface FarmServerOptions {
  readonly directory: string;
  readonly only: readonly ServiceName[];
  /** Port on 127.0.0.1 for nginx, which then listens on the farm's HTTP port itself. */
  readonly behindProxy?: number | undefined;
  readonly builtinOverlay: string;
  readonly programFiles: readonly OverlayFile[];
  readonly scriptTemplate: { readonly text: string; readonly origin: string };
  /** Arguments that are added to the kernel command line of all nodes. */
  readonly kernelArgs: readonly string[];
  readonly openPage: (parts: PageParts) => Page;
  readonly log: Log;
  readonly clock: Clock;
}

/** Starts all services or none. Throws `FarmError` if a port is taken, farm.yaml is wrong, or another server serves this farm. */
export async function startFarmServer(options: FarmServerOptions): Promise<Service> {
  const { directory, log, clock } = options;
  let server: FarmServer | undefined;
  // The control socket goes first, because it is the lock as well: a journal has one writer.
  const control = await startHttpServer({ socketPath: controlSocket(directory), routes: async (request) => server?.routes(request), log, clock }).catch(
    servedAlready,
  );
  try {
    server = new FarmServer(options, control);
    await server.start();
    return server;
  } catch (error) {
    await (server ?? control).close();
    throw error;
  }
}

function servedAlready(error: unknown): never {
  if (!(error instanceof FarmError) || error.code !== 'port.taken') throw error;
  throw new FarmError(
    'serve.running',
    `this farm is served already: ${error.message}`,
    'one server serves a farm; end the other first, or look at it with: farm status',
    error,
  );
}

class FarmServer implements Service {
  readonly name = 'farm';
  readonly routes: HttpRoutes;
  private readonly options: FarmServerOptions;
  private readonly live: LiveFarm;
  private readonly images: Images;
  private nfs: Promise<NfsProcesses> | undefined;
  private readonly sightings: Sightings;
  private readonly actions: BootActions;
  private readonly noteAnswer: ReturnType<typeof noteAnswers>;
  private readonly leases: LeaseStore;
  private readonly registrar: Registrar;
  private readonly shared: Shared;
  private readonly services: Service[];
  /** DHCP services by the network card that their sockets are tied to. */
  private readonly tied = new Map<string, { readonly network: Network; service: Service | undefined }>();
  private cards: CardWatch | undefined;
  private readonly imageWatch: ImageWatch;
  private readonly page: Page;
  private readonly homeWatch: HomeWatch;

  constructor(options: FarmServerOptions, control: Service) {
    const { directory, log, clock } = options;
    this.options = options;
    this.services = [control];
    this.live = new LiveFarm({ ...options, readAgain: readAside });
    const { live } = this;
    this.images = new Images(directory, live.published.overlay);
    live.onPublish(({ overlay }) => this.images.replaceOverlay(overlay));
    this.imageWatch = new ImageWatch(live, this.images, log);
    this.homeWatch = new HomeWatch(live, this.images, log);
    this.sightings = new Sightings(live, clock, log, ({ profile }) => this.images.current(profile.image));
    this.actions = new BootActions(live, log);
    this.registrar = new Registrar({ live, log, clock });
    this.leases = openLeases({
      path: join(stateDirectory(directory), leasesFile),
      log,
      clock,
      elapsed: () => performance.now(),
      prober: openProber({ interfaceOf: (network) => this.ownInterface(network), log }),
    });
    const { sightings, actions } = this;
    this.noteAnswer = noteAnswers(actions, clock);
    const files = bootFiles(live, (node, action) => this.plan(node, action), options.scriptTemplate);
    const handed = handOut({ files, actions, sightings, live, clock });
    const orders = { wipe: (node: string) => this.wipe(node), hold: () => holdTrees(directory, this.nfs), jobs: this.jobs() };
    const status = () => this.status();
    const page = options.openPage({ live, status, reportOf: (node) => sightings.reportOf(node), ask: orders.jobs.ask });
    this.page = page;
    this.routes = farmRoutes({
      live,
      images: this.images,
      status,
      page,
      actions,
      sightings,
      handOut: handed,
      clock,
      release: (address) => this.release(address),
      ...orders,
    });
    this.shared = {
      live,
      questions: dhcpQuestions(
        live,
        (node) => this.plan(node),
        this.registrar.seen,
        (node) => sightings.cardInUse(node),
      ),
      leases: this.leases,
      observe: (exchange, sourcePort) => this.observe(exchange, sourcePort),
      routes: this.routes,
      isRoutine: (path) => isRoutine(path) || page.has(path),
      handOut: handed,
      nfs: () => this.nfsProcesses(),
      sightings,
      http: { pieces: new Pieces(clock), turns: new SendTurns() },
      log,
      clock,
    };
  }

  get sockets(): readonly string[] {
    return [...this.services, ...[...this.tied.values()].flatMap(({ service }) => service ?? [])].flatMap(({ sockets }) => sockets);
  }

  async start(): Promise<void> {
    const { live } = this;
    const imagesChecked = this.imageWatch.start();
    await this.prepareLeases(live.published);
    const { behindProxy } = this.options;
    const wanted = ([...serviceNames, 'ndp'] as const).filter((name) => this.options.only.includes(name === 'ndp' ? 'dhcp' : name));
    const each = behindProxy === undefined ? wanted : wanted.filter((name) => name !== 'http');
    if (wanted.includes('http')) this.services.push(await startLocalPage(this.page, this.shared));
    for (const network of live.published.farm.networks) {
      if (network.link.kind !== 'direct') continue;
      for (const name of each) {
        const service = await starters[name](network, this.shared);
        if (service === undefined) continue;
        if (name === 'dhcp') this.tied.set(network.link.interface, { network, service });
        else this.services.push(service);
      }
    }
    this.cards = watchCards([...this.tied.keys()], (card) => this.renewDhcp(card));
    if (behindProxy !== undefined && wanted.includes('http')) this.services.push(await startBehindProxy(behindProxy, this.shared));
    live.watch();
    this.homeWatch.start();
    live.onPublish((published) => void this.prepareLeases(published));
    await imagesChecked;
  }

  private status(): FarmStatus {
    const { damaged, misplaced } = this.imageWatch.faults;
    return { ...this.sightings.status(), faults: [...this.live.faults, ...misplaced], damagedImages: damaged };
  }

  /** Releases the locks of a node that boots: the node has forgotten them. */
  private release(address: Ipv4): void {
    this.nfs?.then(
      (processes) => processes.release(address, 'it boots'),
      () => {}, // whoever started the processes reports the error
    );
  }

  /** Removes all files that a node has written. Without NFS no process has them open. */
  private async wipe(node: string): Promise<void> {
    if (this.nfs === undefined) removePrivate(this.options.directory, node);
    else await (await this.nfs).wipe(node);
  }

  /** Answers the questions and orders of `farm job`. */
  private jobs(): JobsOptions {
    const { live, sightings } = this;
    const up = () => new Set(sightings.status().nodes.flatMap(({ name, stage }) => (stage === 'agent' || stage === 'up' ? [name] : [])));
    const key = nodesKey(live.key);
    const word: JobsOptions['word'] = (id) => sightings.status().nodes.find((node) => node.id === id)?.cluster?.state;
    return { farm: () => live.published.farm, up, word, ask: (node, question, patience) => askAgent(node, key, question, patience) };
  }

  private nfsProcesses(): Promise<NfsProcesses> {
    const { live, sightings } = this;
    const { log, clock } = this.options;
    const count = live.published.farm.nfs.processes ?? availableParallelism();
    const observe = (event: NfsEvent, begins: boolean): void => {
      // If another server answers DHCP, the mount is the first sign of a boot.
      if (begins) this.release(event.client);
      // The mount of a shared path is no new stage: the system runs already.
      if (event.kind !== 'mounted' || event.owner < firstSharedOwner) sightings.mounted(event);
    };
    this.nfs ??= NfsProcesses.start({ live, count, observe, log, clock });
    return this.nfs;
  }

  /** Returns the server's card in this network; undefined if the network is behind a relay. */
  private ownInterface(name: string): string | undefined {
    const link = this.live.published.farm.networks.find((network) => network.name === name)?.link;
    return link?.kind === 'direct' ? link.interface : undefined;
  }

  private async prepareLeases(published: Published): Promise<void> {
    const { farm } = published;
    for (const network of farm.networks) {
      const pool = network.dhcp === 'full' && network.unknown.kind === 'lease' ? networkPool(farm, published, network) : undefined;
      if (pool !== undefined) await this.leases.prepare(pool);
    }
  }

  /** Opens the DHCP sockets again after a card was replaced. The sockets of TFTP, HTTP and NFS are tied to the address only. */
  private async renewDhcp(card: string): Promise<boolean> {
    const tied = this.tied.get(card);
    if (tied === undefined) return true;
    const { log } = this.options;
    try {
      await tied.service?.close();
      tied.service = undefined;
      tied.service = await starters.dhcp(tied.network, this.shared);
    } catch (error) {
      const hint = error instanceof FarmError ? error.hint : undefined;
      log('error', 'dhcp.not-reopened', { interface: card, error: sentence(error), hint });
      return false;
    }
    log('warn', 'dhcp.reopened', { interface: card, reason: 'the interface was taken away and has come back' });
    return true;
  }

  private plan(node: Node, action?: BootPlan['action']): BootPlan | undefined {
    const { images, actions, sightings, options } = this;
    return bootPlan(this.live.published.farm, node, {
      images,
      kernelArgs: options.kernelArgs,
      ordered: ({ name }) => action ?? actions.current(name, options.clock.now()),
      failedBoots: (one) => sightings.failedBoots(one),
      cardInUse: (one) => sightings.cardInUse(one),
      packedRoot: ({ name, version }) => images.packedRoot(`${name}/${version}`),
    });
  }

  private observe(exchange: DhcpExchange, sourcePort: number): void {
    if (!this.sightings.admitDhcp(exchange, sourcePort)) return;
    const { boots } = this.sightings.asked(exchange);
    this.noteAnswer(exchange, boots);
    const { name: node, address } = exchange.host ?? {};
    if (boots && node !== undefined && address !== undefined) this.release(address);
  }

  async close(): Promise<void> {
    this.live.close();
    this.page.close();
    this.imageWatch.close();
    await this.cards?.close();
    const tied = [...this.tied.values()].map(({ service }) => service?.close());
    await Promise.all([...tied, ...this.services.splice(0).map((service) => service.close())]);
    await this.registrar.close();
    await this.leases.close();
    await (await this.nfs?.catch(() => undefined))?.close();
    await this.actions.close();
    await this.sightings.close();
    await this.homeWatch.close();
  }
}
