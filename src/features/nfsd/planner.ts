// The server's side: takes paths from nfsd before farm's own NFS starts, and keeps the plan as farm.yaml says.
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { withOpenFile } from '../../base/disk/async-fs.ts';
import { SharedRun } from '../../base/disk/shared-run.ts';
import { syncFileSystem } from '../../base/disk/system-calls.ts';
import { errorMessage, FarmError, hasCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { Service } from '../../base/service.ts';
import { sharedDirectory } from '../../config/directory.ts';
import type { Obstacle } from '../../config/disks/obstacle.ts';
import { HeldDirectory } from '../../config/disks/replaced/held-directory.ts';
import { OutdatedRecorder } from '../../config/disks/replaced/outdated-recorder.ts';
import { RepeatedLook } from '../../config/disks/replaced/repeated-look.ts';
import { copyCommand, ReplacementLog } from '../../config/disks/replaced/replacement-text.ts';
import { type Farm, nfsdPaths } from '../../config/farm.ts';
import { asyncPaths } from '../../config/shared.ts';
import { trustOf } from '../../config/trust.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import { Images } from '../../image-store/images.ts';
import type { FollowedFarm, LiveFarm } from '../../overlays/live.ts';
import { pathObstacle } from './obstacles.ts';
import { claimedPaths, emptyPlan, type Plan, readPlan, switchedPaths, writePlan } from './plan.ts';
import { pathsToKeep } from './switch.ts';

const releaseTimeoutMs = 60_000;
const releasePollMs = 100;
const retryIntervalMs = 5000;

/** Leaves each path with the server that it had before this start, unless a switch was asked for. */
export async function keepServers(live: LiveFarm, hasUnit: boolean): Promise<void> {
  let plan: Plan;
  try {
    plan = readPlan(live.directory);
  } catch (error) {
    // Only farm.yaml is left to go by, and `takePathsBack` reports the damage.
    if (hasCode(error, ['nfsd.damaged'])) return;
    throw error;
  }
  const kept = pathsToKeep(live.published.farm, plan, hasUnit);
  if (kept !== undefined) await live.keepNfsdPaths(kept);
}

/**
 * Resolves once nfsd serves no path but those that `farm` gives it, with the paths that have changed their server.
 * Throws `nfsd.busy`.
 */
export async function takePathsBack(
  farm: Farm,
  run: string,
  log: Log,
  timeoutMs = releaseTimeoutMs,
): Promise<readonly string[]> {
  const { directory } = farm;
  const kept = nfsdPaths(farm);
  const before = earlierPlan(directory, log);
  writePlan(directory, { ...before, paths: before.paths.filter(({ path }) => kept.includes(path)) });
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const held = claimedPaths(run, directory).filter((path) => !kept.includes(path));
    if (held.length === 0) return switchedPaths(before, kept);
    if (performance.now() > deadline)
      throw new FarmError('nfsd.busy', `nfsd still serves ${held.join(', ')}`, 'systemctl stop farm-nfsd');
    await delay(releasePollMs);
  }
}

/** The server is about to replace a damaged plan, and must not stay down because of it. */
function earlierPlan(directory: string, log: Log): Plan {
  try {
    return readPlan(directory);
  } catch (error) {
    if (!hasCode(error, ['nfsd.damaged'])) throw error;
    log('error', 'nfsd.failed', { error: errorMessage(error), hint: 'farm writes the file again' });
    return emptyPlan;
  }
}

export class Planner implements Service {
  readonly name = 'nfsd';
  readonly sockets = [];
  private readonly live: FollowedFarm;
  private readonly log: Log;
  private readonly updates = new SharedRun(() => this.update());
  /** The errors of the last update, which are logged only once. */
  private errors: readonly string[] = [];
  /** Paths that have passed the checks. nfsd stays on their disks, whatever happens to the mount points. */
  private readonly ready = new Map<string, HeldDirectory>();
  private readonly recorders = new WeakMap<HeldDirectory, OutdatedRecorder>();
  private readonly looks: RepeatedLook;
  /** A comparison can take long, and must not delay the withdrawal of another path. */
  private readonly recordings: RepeatedLook;
  private readonly replacements: ReplacementLog;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(live: FollowedFarm, log: Log) {
    this.live = live;
    this.log = log;
    this.replacements = new ReplacementLog(log);
    this.looks = new RepeatedLook(() => this.look(), log);
    this.recordings = new RepeatedLook((signal) => this.record(signal), log);
  }

  get obstacles(): readonly Obstacle[] {
    return [...this.ready].flatMap(([path, directory]) => withdrawalObstacles(path, directory));
  }

  /** nfsd would go on writing into a directory that was replaced, so its export is withdrawn meanwhile. */
  private async look(): Promise<void> {
    for (const [path, directory] of this.ready) {
      const wasInPlace = directory.replacement === undefined;
      if ((await directory.isInPlace()) !== wasInPlace) this.updates.schedule();
      this.replacements.update(directory, withdrawalObstacles(path, directory));
    }
  }

  private async record(signal: AbortSignal): Promise<void> {
    for (const directory of this.ready.values()) {
      const recorder = this.recorderOf(directory);
      await recorder.note();
      await recorder.examine(signal);
    }
  }

  private recorderOf(directory: HeldDirectory): OutdatedRecorder {
    const make = () => new OutdatedRecorder({ farm: this.live.directory, directory, log: this.log });
    return this.recorders.getOrInsertComputed(directory, make);
  }

  /** Call this only when no NFS process of an earlier server is left. */
  start(): Promise<void> {
    this.live.onPublish(() => this.updates.schedule());
    this.updates.schedule();
    return this.updates.done;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    this.looks.stop();
    this.recordings.stop();
    await this.updates.done;
    await Promise.all([...this.ready].map(([path, directory]) => this.release(path, directory)));
  }

  /** systemd has stopped nfsd by now, which leaves the last changes of a path with `async` in memory. */
  private async release(path: string, directory: HeldDirectory): Promise<void> {
    const { ownPath } = directory;
    if (ownPath !== undefined && asyncPaths(this.live.published.farm.profiles).includes(path))
      await withOpenFile(ownPath, 'r', syncFileSystem).catch((error: unknown) => {
        const hint = 'look for the cause with dmesg, and have users check what they saved last';
        this.log('error', 'shared.unsynced', { path, error: errorMessage(error), hint });
      });
    await this.recorderOf(directory).update();
    await directory.close();
  }

  private async update(): Promise<void> {
    clearTimeout(this.timer);
    if (this.isClosed) return;
    const { farm } = this.live.published;
    const errors: string[] = [];
    const report = (cause: unknown): void => {
      const error = errorMessage(cause);
      const hint = cause instanceof FarmError ? cause.hint : undefined;
      if (!this.errors.includes(error)) this.log('error', 'nfsd.failed', { error, hint });
      errors.push(error);
    };
    const paths: Plan['paths'][number][] = [];
    for (const [path, directory] of this.ready) {
      if (nfsdPaths(farm).includes(path)) continue;
      this.ready.delete(path);
      await directory.close().catch(report);
    }
    for (const path of nfsdPaths(farm)) {
      if (!this.ready.has(path)) await this.prepare(farm, path).catch(report);
      const directory = this.ready.get(path);
      // A running server may still be sealed, although farm.yaml is not.
      const isServed = directory !== undefined && directory.replacement === undefined && trustOf(farm).trustsAddresses;
      const isAsync = asyncPaths(farm.profiles).includes(path);
      paths.push({ path, ...(isAsync && { isAsync }), clients: isServed ? clientsOf(farm, path) : [] });
    }
    const direct = farm.networks.filter(({ link }) => link.kind === 'direct');
    try {
      writePlan(farm.directory, { addresses: [...new Set(direct.map(({ server }) => server))], paths });
    } catch (error) {
      report(error);
    }
    this.errors = errors;
    if (errors.length > 0) this.timer = setTimeout(() => this.updates.schedule(), retryIntervalMs).unref();
  }

  private async prepare({ directory, nodes }: Farm, path: string): Promise<void> {
    const obstacle = pathObstacle(directory, path);
    if (obstacle !== undefined) throw obstacle;
    const place = sharedDirectory(directory, path);
    if (!existsSync(place)) {
      const name = nodes.find(({ profile }) => profile.shared.some((each) => each.path === path))?.profile.image;
      if (name === undefined) return;
      const image = new Images(directory, []).current(name);
      if (image === undefined)
        throw new FarmError('nfsd.waiting', `${path} will be made from image ${name}`, `farm image build ${name}`);
      const { overlay } = this.live.published;
      const leftOut = await runInWorker('seedSharedPath', { directory, overlay, path, image });
      if (leftOut !== undefined)
        this.log('info', 'shared.made', { path, directory: place, image, ...(leftOut.length > 0 && { leftOut }) });
    }
    this.ready.set(path, new HeldDirectory(place));
  }
}

function withdrawalObstacles(path: string, directory: HeldDirectory): readonly Obstacle[] {
  if (directory.replacement === undefined) return [];
  return [
    {
      check: 'disks',
      replaced: directory.path,
      message: `${sharedDirectory('', path)} was replaced or unmounted under the running server; nfsd does not serve it until you restart the server`,
      hint: `undo the mount, unmount or move, and nfsd goes on by itself. To use the new directory, restart the server and the nodes, but first copy what they have saved since it was made, which is in ${directory.ownPath} until the server ends: ${copyCommand(directory)}`,
    },
  ];
}

function clientsOf({ nodes }: Farm, path: string): Plan['paths'][number]['clients'] {
  return nodes.flatMap(({ address, profile }) =>
    profile.shared.flatMap((each) => (each.path === path ? [{ address, access: each.access }] : [])),
  );
}
