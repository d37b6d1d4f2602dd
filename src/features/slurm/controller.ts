// The loop behind `farm batch serve`: keeps slurmctld running and in sync with the farm.

import { mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import type { Log } from '../../base/log.ts';
import { run } from '../../base/processes.ts';
import { loadFarm } from '../../config/config.ts';
import { takeLock } from '../../config/edit/config-lock.ts';
import { readKey } from '../../config/edit/key-file.ts';
import { type Farm, serverName } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { withAccounts } from '../../config/users/server-account-files.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import { isReporting } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { configurationStamp } from '../sssd/settings.ts';
import { removeServerAccounts, syncControllerAccounts, syncServerAccounts } from './accounts.ts';
import { sweepCheckpoints } from './checkpoints.ts';
import { joinLists } from './conf-lines.ts';
import { Configuration, renderedSettings } from './configuration.ts';
import { changeKnownHardware, hardwareAfterReport, hardwareOfNode, type KnownHardware } from './known-hardware.ts';
import { inUseReason, type StateChange, stateChange } from './node-states.ts';
import { type BatchPaths, batchPaths } from './paths.ts';
import { ProblemRecorder } from './problems.ts';
import { drainedReservations } from './reserved-nodes.ts';
import { mungeKey, requireBatch, takesJobs } from './settings.ts';
import { type BatchPowerRequest, mustStayOn, takePowerRequests } from './sleep.ts';
import { changeState, isSlurmctldUp, requeueJobsOf, slurm, slurmNodes } from './slurm.ts';
import { type SlurmImages, slurmImages } from './slurm-image.ts';
import { isErrorLine, type Slurmctld, startSlurmctld } from './slurmctld.ts';
import { createPublicDirectory } from './sync-files.ts';

export interface ControllerOptions {
  readonly directory: string;
  readonly status: () => Promise<FarmStatus>;
  /** Like `farm power`. Throws if a node could not be switched. */
  readonly power: (order: BatchPowerRequest) => Promise<void>;
  readonly log: Log;
  /** Ends the loop. */
  readonly signal: AbortSignal;
}

const pollIntervalMs = 2000;
/** Delay after slurmctld exits; skipped if the configuration changes. */
const restartDelayMs = 15_000;
/** The wait for slurmctld's end. When stopping, slurmctld waits ten seconds for unresponsive nodes. */
const shutdownTimeoutMs = 20_000;

/**
 * Serves the queue until `signal` aborts. Throws `batch.off`, `batch.privilege`, `batch.running` and farm.yaml errors
 * at startup; later errors are logged.
 */
export async function serveBatch(options: ControllerOptions): Promise<void> {
  const { directory, signal } = options;
  const farm = loadFarm(directory);
  requireBatch(farm);
  await requireMounts();
  const paths = batchPaths(directory);
  createPublicDirectory(dirname(paths.troubles)); // read by the farm's owner, who may not be root
  for (const path of [paths.saved, paths.orders, paths.mounts]) mkdirSync(path, { recursive: true, mode: 0o700 });
  using _lock = await acquireQueueLock(paths.lock);
  const controller = new Controller(options, farm);
  try {
    createPublicDirectory(paths.munge);
    replaceFile(paths.mungeKey, mungeKey(readKey(directory)), 0o600);
    while (!signal.aborted) {
      await controller.round();
      await delay(pollIntervalMs, undefined, { signal }).catch(() => {}); // the loop condition handles the abort
    }
  } finally {
    await controller.close();
    for (const path of [paths.troubles, paths.drained]) rmSync(path, { force: true });
  }
}

/** Waits for a previous instance, which may still be saving its jobs. Throws `batch.running`. */
async function acquireQueueLock(path: string): Promise<Disposable> {
  for (let waited = 0; ; waited += pollIntervalMs) {
    const lock = takeLock(path);
    const { holder } = lock;
    if (holder === undefined) return lock;
    if (waited >= shutdownTimeoutMs)
      throw new FarmError(
        'batch.running',
        `${holder.name} serves the queue of this farm already`,
        `stop it first, or ${holder.hint}`,
      );
    await delay(pollIntervalMs);
  }
}

/** Throws `batch.privilege` if this process cannot mount slurmctld's root. */
async function requireMounts(): Promise<void> {
  await run('unshare', ['--mount', 'true']).catch((error: unknown) => {
    const hint = 'run as root: farm unit --install, which creates a service with this privilege, or: farm batch serve';
    throw new FarmError(
      'batch.privilege',
      'this process may not mount the node image, from which slurmctld runs',
      hint,
      error,
    );
  });
}

class Controller {
  private readonly options: ControllerOptions;
  private readonly paths: BatchPaths;
  private readonly problems: ProblemRecorder;
  private readonly configuration: Configuration;
  /** The last valid farm.yaml. */
  private farm: Farm;
  /** The daemons, and the values with which they were started. */
  private running: { readonly daemons: Slurmctld; readonly settings: string } | undefined;
  /** True if slurmctld must reload its files. */
  private isStale = false;
  /** The SuspendExcNodes last sent to Slurm; undefined forces an update. */
  private awake: string | undefined;
  /** The text last written to the file of drained nodes. */
  private drained: string | undefined;
  /** The text last written to the file of the queue's nodes. */
  private members: string | undefined;
  /** Resolves when the nodes that Slurm has asked for have been woken. */
  private waking: Promise<void> = Promise.resolve();
  /** The last log lines after an unexpected exit, and the earliest restart time. */
  private lastCrash: { readonly lines: string; readonly until: number } | undefined;

  /** True if slurmctld has exited since the last round. */
  private hasExited = false;

  constructor(options: ControllerOptions, farm: Farm) {
    this.options = options;
    this.farm = farm;
    this.paths = batchPaths(options.directory);
    this.problems = new ProblemRecorder(this.paths.troubles, options.log);
    this.configuration = new Configuration(options.directory);
  }

  /** Reconciles once. A failed step is recorded and independent steps continue. */
  async round(): Promise<void> {
    const { problems } = this;
    await problems.step('read farm.yaml', () => {
      const farm = withAccounts(loadFarm(this.options.directory));
      requireBatch(farm);
      this.farm = farm;
    });
    const status = await problems.step('ask farm serve', this.options.status);
    // Without `farm serve` there is no node status, so leave the states unchanged.
    const seen = new Map(status?.serving === true ? status.nodes.map((node) => [node.name, node]) : []);
    await problems.step("publish the users' accounts on the server", () => syncServerAccounts(this.farm));
    await problems.step('serve the queue', () => this.serve(seen));
    await problems.step("record the queue's problems", () => problems.save(Date.now()));
  }

  private async serve(seen: ReadonlyMap<string, NodeStatus>): Promise<void> {
    const { farm, paths, problems, configuration } = this;
    const { directory, log } = this.options;
    const images = slurmImages(farm);
    const known = await changeKnownHardware(paths.hardware, images.nodes, ({ name }, before) => {
      const now = seen.get(name)?.agent?.hardware;
      return now === undefined ? before : hardwareAfterReport(before, now);
    });
    await problems.step("record the queue's nodes", () => this.recordMembers(images));
    if (this.hasExited && configuration.noteExit()) this.isStale = true;
    this.hasExited = false;
    const hasNewFiles = await problems.step('configure Slurm', () => configuration.write(farm, images, known));
    if (syncControllerAccounts(paths.accounts, farm) || hasNewFiles === true) this.isStale = true;
    if (!configuration.exists) return;
    await this.keepRunning(images);
    if (!(await isSlurmctldUp(directory))) return;
    // slurmctld restarts to reconfigure, so defer commands to the next round.
    if (await problems.step('reconfigure Slurm', () => this.reconfigure())) return;
    if (!this.isStale) configuration.noteAnswer();
    await problems.step('apply all of your Slurm settings', () => {
      // While her files are refused, the lines in use are not those that the administrator sees.
      if (hasNewFiles !== undefined) configuration.checkEffect();
    });
    await problems.step('set the states of nodes', () => this.setStates(seen, known));
    await problems.step('switch nodes on or off', () =>
      this.switchNodes(images.nodes.filter(takesJobs).flatMap(({ name }) => seen.get(name) ?? [])),
    );
    const swept = (await problems.step('remove old checkpoints', () => sweepCheckpoints(directory))) ?? [];
    if (swept.length > 0) log('info', 'batch.swept', { checkpoints: swept });
  }

  /** The server leaves it to Slurm to switch these nodes off, and only these. */
  private recordMembers({ nodes }: SlurmImages): void {
    const members = JSON.stringify(nodes.filter(takesJobs).map(({ name }) => name));
    if (members !== this.members) replaceFile(this.paths.members, members);
    this.members = members;
  }

  /** Starts slurmctld, or restarts it for a new image. Throws `batch.ended` during the delay after a crash. */
  private async keepRunning({ version, directory, release }: SlurmImages): Promise<void> {
    const { farm, lastCrash } = this;
    const { log } = this.options;
    // These directories are bind-mounted, so recreating one requires a restart.
    const boundInodes = [this.paths.rendered, this.paths.accounts].map((path) => statSync(path).ino);
    const sssdStamp = farm.sssd ? configurationStamp(farm.directory) : '';
    const startKey = [version, serverName(farm), farm.networks[0]?.server, sssdStamp, ...boundInodes].join(' ');
    // After an exit, the next round first decides which files to start with.
    if (this.running?.settings === startKey || this.hasExited) return;
    if (lastCrash !== undefined && !this.isStale && Date.now() < lastCrash.until) {
      throw new FarmError(
        'batch.ended',
        `slurmctld has ended: ${lastCrash.lines}`,
        `farm restarts it; check the files in ${this.paths.own}`,
      );
    }
    await this.stop();
    this.configuration.beginReading();
    const daemons = startSlurmctld(farm, directory, (line) => {
      this.problems.scanLogLine(line, Date.now());
      this.configuration.scanLogLine(line);
      log(isErrorLine(line) ? 'warn' : 'debug', 'batch.slurm', { line });
    });
    this.running = { daemons, settings: startKey };
    this.isStale = false;
    this.awake = undefined;
    log('info', 'batch.started', { image: version, slurm: release.toFixed(2) });
    void daemons.ended.then((lines) => {
      if (this.running?.daemons !== daemons) return;
      this.running = undefined;
      this.hasExited = true;
      this.lastCrash = { lines, until: Date.now() + restartDelayMs };
    });
  }

  /** Returns true if a reload was needed. */
  private async reconfigure(): Promise<boolean> {
    if (!this.isStale) return false;
    this.configuration.beginReading();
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
    const byChange = new Map<string, { readonly change: StateChange; readonly names: string[] }>();
    for (const each of inSlurm) {
      const node = nodes.get(each.name);
      const status = seen.get(each.name);
      const change =
        node === undefined || status === undefined
          ? undefined
          : stateChange(each, status, hardwareOfNode(known, node), setting);
      if (change === undefined) continue;
      const key = JSON.stringify(change);
      byChange.set(key, { change, names: [...(byChange.get(key)?.names ?? []), each.name] });
    }
    for (const { change, names } of byChange.values()) {
      await changeState(directory, names, change);
      if (change.to === 'drain') log('info', 'batch.drained', { nodes: foldNames(names), reason: change.reason });
      else log('info', 'batch.resumed', { nodes: foldNames(names) });
    }
    const drained = JSON.stringify(drainedReservations(seen.values(), inSlurm));
    if (drained !== this.drained) replaceFile(this.paths.drained, drained);
    this.drained = drained;
    const occupied = inSlurm
      .filter(({ reason, states }) => reason === inUseReason && !states.includes('idle'))
      .map(({ name }) => name);
    const jobs = occupied.length === 0 ? [] : await requeueJobsOf(directory, occupied);
    if (jobs.length > 0) log('info', 'batch.requeued', { jobs, nodes: foldNames(occupied) });
  }

  private async switchNodes(seen: readonly NodeStatus[]): Promise<void> {
    const { directory } = this.options;
    const sleeps = this.farm.batch?.sleepSeconds !== undefined;
    if (!sleeps) for (const order of ['on', 'off']) this.problems.forget(`switch nodes ${order}`);
    if (!sleeps || seen.length === 0) return;
    const used = seen.filter(mustStayOn).map(({ name }) => name);
    const awake = joinLists(renderedSettings(directory).get('SuspendExcNodes'), ...used);
    if (this.awake !== awake) await slurm(directory, 'scontrol', ['update', `SuspendExcNodes=${awake}`]);
    this.awake = awake;
    for (const { order, nodes: named } of takePowerRequests(this.paths.orders)) {
      if (order === 'on') {
        // Nodes are woken a second apart, which must not hold up the next rounds.
        this.waking = this.waking.then(() => this.switch({ order, nodes: named }));
        continue;
      }
      // A user may have logged in since Slurm's request.
      const idle = seen.filter((node) => named.includes(node.name) && isReporting(node) && !mustStayOn(node));
      await this.switch({ order, nodes: idle.map(({ name }) => name) });
    }
  }

  private async switch(request: BatchPowerRequest): Promise<void> {
    const { order, nodes } = request;
    if (nodes.length === 0) return;
    this.options.log('info', 'batch.power', { order, nodes: foldNames(nodes) });
    await this.problems.step(`switch nodes ${order}`, () => this.options.power(request));
  }

  private async stop(): Promise<void> {
    const { running } = this;
    this.running = undefined;
    await running?.daemons.stop();
  }

  async close(): Promise<void> {
    await this.stop();
    await this.problems.step("read the server's accounts", () => removeServerAccounts(this.farm));
  }
}
