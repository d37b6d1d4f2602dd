// The loop behind `farm batch serve`: keeps slurmctld running, and keeps it told of the farm as it is now.
import { mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { run } from '../base/processes.ts';
import { requireBatch } from '../farm/config/batch-setting.ts';
import { loadFarm } from '../farm/config/config.ts';
import { type Farm, serverName } from '../farm/config/farm.ts';
import { foldNames } from '../farm/config/host-range.ts';
import { withAccounts } from '../farm/config/server-account-files.ts';
import { takeLock } from '../farm/edit/config-lock.ts';
import { replaceFile } from '../farm/edit/edit-config.ts';
import { readKey } from '../farm/edit/key-file.ts';
import type { FarmStatus, NodeStatus } from '../farm/machines/status.ts';
import { mungeKey } from '../farm/published/values.ts';
import { keepControllerAccounts, keepServerAccounts, removeServerAccounts } from './accounts.ts';
import { sweepCheckpoints } from './checkpoints.ts';
import { isConfigured, writeConfiguration } from './configuration.ts';
import { makeOpenDirectory } from './kept-files.ts';
import { afterReport, changeKnownHardware, hardwareOfNode, type KnownHardware } from './known-hardware.ts';
import { inUse, reports, type StateChange, stateChange } from './node-states.ts';
import { type BatchPlaces, batchPlaces } from './places.ts';
import { isUsed, type PowerOrder, takeOrders } from './sleep.ts';
import { answers, changeState, requeueJobsOf, slurm, slurmNodes } from './slurm.ts';
import { type SlurmImages, slurmImages } from './slurm-image.ts';
import { isComplaint, type Slurmctld, startSlurmctld } from './slurmctld.ts';
import { Troubles } from './troubles.ts';

export interface ControllerOptions {
  readonly directory: string;
  readonly status: () => Promise<FarmStatus>;
  /** Does what `farm power` does. Throws if a node could not be switched. */
  readonly power: (order: PowerOrder) => Promise<void>;
  readonly log: Log;
  /** Ends the loop. */
  readonly signal: AbortSignal;
}

/** Milliseconds between two looks at the farm. */
const pause = 2000;
/** Milliseconds before a slurmctld that has ended is started again, unless its configuration changes. */
const restartPause = 15_000;
/** Milliseconds that slurmctld may need to end: it waits ten seconds for nodes that do not answer. */
const endPatience = 20_000;

/** Serves the queue until `signal` aborts. Throws `batch.off`, `batch.privilege`, `batch.running`, and the errors of farm.yaml; later trouble is logged. */
export async function serveBatch(options: ControllerOptions): Promise<void> {
  const { directory, signal } = options;
  const farm = loadFarm(directory);
  requireBatch(farm);
  await requireMounts();
  const places = batchPlaces(directory);
  makeOpenDirectory(dirname(places.troubles)); // the farm's owner, who need not be root, reads it
  for (const path of [places.saved, places.orders, places.mounts]) mkdirSync(path, { recursive: true, mode: 0o700 });
  await takeTurn(places.lock);
  const controller = new Controller(options, farm);
  try {
    makeOpenDirectory(places.munge);
    replaceFile(places.mungeKey, mungeKey(readKey(directory)), 0o600);
    while (!signal.aborted) {
      await controller.round();
      await delay(pause, undefined, { signal }).catch(() => {}); // the loop looks at the signal
    }
  } finally {
    await controller.close();
    for (const path of [places.troubles, places.lock]) rmSync(path, { force: true });
  }
}

/** Takes the lock of the queue. The queue of a server that was killed a moment ago may still be saving its jobs. Throws `batch.running`. */
async function takeTurn(lock: string): Promise<void> {
  for (let waited = 0; ; waited += pause) {
    const holder = takeLock(lock);
    if (holder === undefined) return;
    if (waited >= endPatience)
      throw new FarmError('batch.running', `${holder} serves the queue of this farm already`, 'end it first, or look at it with: farm doctor');
    await delay(pause);
  }
}

/** Throws `batch.privilege` if this process may not make the root of slurmctld. */
async function requireMounts(): Promise<void> {
  await run('unshare', ['--mount', 'true']).catch((error: unknown) => {
    const hint = 'as root: farm unit --install makes a service with this right; or: farm batch serve';
    throw new FarmError('batch.privilege', 'this process may not mount the node image, from which slurmctld runs', hint, error);
  });
}

class Controller {
  private readonly options: ControllerOptions;
  private readonly places: BatchPlaces;
  private readonly troubles: Troubles;
  /** The last farm that was right. */
  private farm: Farm;
  /** The daemons, and the values with which they were started. */
  private running: { readonly daemons: Slurmctld; readonly terms: string } | undefined;
  /** True if slurmctld has not read the files as they are now. */
  private isStale = false;
  /** The nodes that Slurm was told to keep awake; undefined if it has to be told again. */
  private awake: string | undefined;
  /** The last lines of a slurmctld that has ended by itself, and the time at which it may be started again. */
  private lost: { readonly lines: string; readonly until: number } | undefined;

  constructor(options: ControllerOptions, farm: Farm) {
    this.options = options;
    this.farm = farm;
    this.places = batchPlaces(options.directory);
    this.troubles = new Troubles(this.places.troubles, options.log);
  }

  /** Looks at the farm once. A step that fails is noted, and those that do not need it go on. */
  async round(): Promise<void> {
    const { troubles } = this;
    await troubles.step('read farm.yaml', () => {
      const farm = withAccounts(loadFarm(this.options.directory));
      requireBatch(farm);
      this.farm = farm;
    });
    const status = await troubles.step('ask farm serve', this.options.status);
    // Without `farm serve` nothing is known of the nodes, and their states stay as they are.
    const seen = new Map(status?.serving === true ? status.nodes.map((node) => [node.name, node]) : []);
    await troubles.step('tell the server the users', () => keepServerAccounts(this.farm));
    await troubles.step('serve the queue', () => this.serve(seen));
    await troubles.step('note troubles', () => troubles.save(Date.now()));
  }

  private async serve(seen: ReadonlyMap<string, NodeStatus>): Promise<void> {
    const { farm, places, troubles } = this;
    const { directory, log } = this.options;
    const images = slurmImages(farm);
    const known = await changeKnownHardware(places.hardware, images.nodes, ({ name }, before) => {
      const now = seen.get(name)?.agent?.hardware;
      return now === undefined ? before : afterReport(before, now);
    });
    const hasNewFiles = await troubles.step('configure Slurm', () => writeConfiguration(farm, images, known));
    if (keepControllerAccounts(places.accounts, farm) || hasNewFiles === true) this.isStale = true;
    if (!isConfigured(farm)) return;
    await this.keepRunning(images);
    if (!(await answers(directory))) return;
    // slurmctld starts itself anew to reconfigure: orders wait for the next round.
    if (await troubles.step('reconfigure Slurm', () => this.reconfigure())) return;
    await troubles.step('set the states of nodes', () => this.setStates(seen, known));
    await troubles.step('switch nodes', () => this.switchNodes(images.nodes.flatMap(({ name }) => seen.get(name) ?? [])));
    const swept = (await troubles.step('remove old checkpoints', () => sweepCheckpoints(directory))) ?? [];
    if (swept.length > 0) log('info', 'batch.swept', { checkpoints: swept });
  }

  /** Starts slurmctld, or starts it anew from a new image. Throws `batch.ended` for a while after it has ended by itself. */
  private async keepRunning({ version, directory, release }: SlurmImages): Promise<void> {
    const { farm, lost } = this;
    const { log } = this.options;
    // The directories are bound into the daemons' root: one that was removed and made again is another.
    const lent = [this.places.rendered, this.places.accounts].map((path) => statSync(path).ino);
    const terms = [version, serverName(farm), farm.networks[0]?.server, ...lent].join(' ');
    if (this.running?.terms === terms) return;
    if (lost !== undefined && !this.isStale && Date.now() < lost.until) {
      throw new FarmError('batch.ended', `slurmctld has ended: ${lost.lines}`, `it is started again; look at the files in ${this.places.own}`);
    }
    await this.stop();
    const daemons = startSlurmctld(farm, directory, (line) => {
      this.troubles.hear(line, Date.now());
      log(isComplaint(line) ? 'warn' : 'debug', 'batch.slurm', { line });
    });
    this.running = { daemons, terms };
    this.isStale = false;
    this.awake = undefined;
    log('info', 'batch.started', { image: version, slurm: release.toFixed(2) });
    void daemons.ended.then((lines) => {
      if (this.running?.daemons !== daemons) return;
      this.running = undefined;
      this.lost = { lines, until: Date.now() + restartPause };
    });
  }

  /** Returns true if slurmctld had to read its files again. */
  private async reconfigure(): Promise<boolean> {
    if (!this.isStale) return false;
    await slurm(this.options.directory, 'scontrol', ['reconfigure']);
    this.isStale = false;
    this.awake = undefined;
    this.options.log('info', 'batch.reconfigured');
    return true;
  }

  private async setStates(seen: ReadonlyMap<string, NodeStatus>, known: KnownHardware): Promise<void> {
    const { directory, log } = this.options;
    const setting = requireBatch(this.farm);
    const nodes = new Map(this.farm.nodes.map((node) => [node.name, node]));
    const inSlurm = await slurmNodes(directory);
    const alike = new Map<string, { readonly change: StateChange; readonly names: string[] }>();
    for (const each of inSlurm) {
      const [node, status] = [nodes.get(each.name), seen.get(each.name)];
      const change = node === undefined || status === undefined ? undefined : stateChange(each, status, hardwareOfNode(known, node), setting);
      if (change === undefined) continue;
      const key = JSON.stringify(change);
      alike.set(key, { change, names: [...(alike.get(key)?.names ?? []), each.name] });
    }
    for (const { change, names } of alike.values()) {
      await changeState(directory, names, change);
      if (change.to === 'drain') log('info', 'batch.drained', { nodes: foldNames(names), reason: change.reason });
      else log('info', 'batch.resumed', { nodes: foldNames(names) });
    }
    const taken = inSlurm.filter(({ reason, states }) => reason === inUse && !states.includes('idle')).map(({ name }) => name);
    const jobs = taken.length === 0 ? [] : await requeueJobsOf(directory, taken);
    if (jobs.length > 0) log('info', 'batch.requeued', { jobs, nodes: foldNames(taken) });
  }

  private async switchNodes(seen: readonly NodeStatus[]): Promise<void> {
    const { directory, power, log } = this.options;
    if (this.farm.batch?.sleepSeconds === undefined || seen.length === 0) return;
    const used = seen.filter(isUsed).map(({ name }) => name);
    if (this.awake !== used.join(',')) await slurm(directory, 'scontrol', ['update', `SuspendExcNodes=${used.join(',')}`]);
    this.awake = used.join(',');
    for (const { order, nodes: named } of takeOrders(this.places.orders)) {
      // Somebody may have sat down since Slurm gave the order.
      const nodes = order === 'on' ? named : seen.filter((node) => named.includes(node.name) && reports(node) && !isUsed(node)).map(({ name }) => name);
      if (nodes.length === 0) continue;
      log('info', 'batch.power', { order, nodes: foldNames(nodes) });
      await this.troubles.step(`switch nodes ${order}`, () => power({ order, nodes }));
    }
  }

  private async stop(): Promise<void> {
    const { running } = this;
    this.running = undefined;
    await running?.daemons.stop();
  }

  async close(): Promise<void> {
    await this.stop();
    await this.troubles.step('take the users from the server', () => removeServerAccounts(this.farm));
  }
}
