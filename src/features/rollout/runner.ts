// Runs the roll-outs in the server: gathers the facts, asks the rules, stores the result, and then acts on it.
import { isDeepStrictEqual } from 'node:util';
import { type Clock, steadyOf } from '../../base/clock.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { Node } from '../../config/farm.ts';
import type { ImageVersion } from '../../image-store/images.ts';
import type { Assignment } from '../../nodes/images/next-boot.ts';
import { identitiesOf } from '../../nodes/machines/renames.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import type { ServerContext } from '../../server/feature-server.ts';
import { requireBootable } from './bootable.ts';
import type { RolloutEffects } from './effects.ts';
import { type Progress, progressOf } from './progress.ts';
import { imageOf, type Rollout, type Situation, turnOf } from './rollout.ts';
import {
  advance,
  afterRefusal,
  assignedVersion,
  begin,
  cancel,
  isInForce,
  upcomingVersion,
  withNames,
} from './rules.ts';
import { summaryOf } from './text.ts';
import { viewOf } from './views.ts';

const tickMs = 1000;

/** After an error, such as a build that holds the image's lock, a roll-out pauses for this long. */
const retryMs = 10_000;

export class RolloutRunner {
  private readonly context: ServerContext;
  private readonly effects: RolloutEffects;
  private readonly steady: Clock;
  private readonly servingSince: number;
  /** The latest roll-out of each image. Only a stop and a rename apply before the disk has them. */
  private rollouts: ReadonlyMap<string, Rollout> = new Map();
  private isUnsaved = false;
  /** The start of each roll-out on the steady clock, by its `startedAt`. */
  private readonly starts = new Map<number, number>();
  /** The error that keeps an image's roll-out from going on, and the time of the next try. */
  private readonly obstacles = new Map<string, { readonly message: string; readonly retryAt: number }>();
  /** Keeps ticks, commands and the agents' answers from changing a record at the same time. */
  private readonly queue = new SerialQueue();
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  /** A damaged record must not keep the farm from booting. Without it, all nodes boot the current versions. */
  constructor(context: ServerContext, effects: RolloutEffects) {
    this.context = context;
    this.effects = effects;
    this.steady = steadyOf(context.clock);
    this.servingSince = this.steady.now();
    context.live.onPublish(() => this.followNames());
    try {
      for (const stored of effects.read()) {
        // The last server's clock may have been ahead of this one's.
        const turns = stored.turns.map((turn) => ({ ...turn, since: Math.min(turn.since, this.servingSince) }));
        this.apply({ ...stored, turns });
      }
      this.isUnsaved = false;
      this.followNames();
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      context.log('error', 'rollout.damaged', { error: error.message, hint: error.hint });
    }
  }

  run(): void {
    if (this.isClosed) return;
    this.timer = setTimeout(() => void this.round().then(() => this.run()), tickMs);
  }

  /** Takes each roll-out one step further. Never rejects. */
  round(): Promise<void> {
    return this.queue.run(() => this.tick());
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    await this.queue.drained();
  }

  assign({ name, profile }: Node, current: ImageVersion): Assignment | undefined {
    const rollout = this.rollouts.get(profile.image);
    const version = rollout && assignedVersion(rollout, name, current);
    if (version === undefined) return undefined;
    const isRolledOut = rollout?.state === 'running' && version === rollout.version;
    return { version, reason: isRolledOut ? 'is being rolled out' : 'has passed there in an unfinished roll-out' };
  }

  upcoming({ name, profile }: Node, current: ImageVersion): Assignment | undefined {
    const rollout = this.rollouts.get(profile.image);
    return rollout && upcomingVersion(rollout, name, current);
  }

  /** Starts a roll-out, unless that of the same version runs already. Throws `image.version`, `rollout.unbootable`. */
  start(version: ImageVersion, excluded: readonly string[]): Promise<Rollout> {
    const { images, clock, log } = this.context;
    return this.queue.run(async () => {
      const image = imageOf(version);
      const current = images.current(image);
      if (!images.exists(version)) throw new FarmError('image.version', `there is no version ${version}`);
      if (current === undefined)
        throw new FarmError(
          'image.version',
          `image ${image} has no current version, so there is nothing to replace`,
          `make this one current: farm image use ${version}`,
        );
      requireBootable(this.context.live.published.farm, images, version);
      const previous = this.rollouts.get(image);
      if (previous?.state === 'running' && previous.version === version && isInForce(previous, current))
        return this.store({ ...previous, excluded: [...new Set([...previous.excluded, ...excluded])] });
      this.context.bootVersions.retry(version);
      const begun = begin({ version, current, excluded: [], now: clock.now() }, previous);
      const rollout = await this.store({ ...this.named(begun), excluded });
      log('info', 'rollout.started', { version });
      return rollout;
    });
  }

  /** Cancels a running roll-out, or dismisses a stopped one. Throws `rollout.none`. */
  cancel(image: string): Promise<Rollout> {
    return this.queue.run(() => {
      const rollout = this.rollouts.get(image);
      if (rollout?.state === 'running' || rollout?.state === 'stopped')
        return this.store(cancel(rollout, 'farm rollout cancel was run'));
      throw new FarmError('rollout.none', `no roll-out of image ${image} is running`, 'see: farm rollout status');
    });
  }

  /** Returns the latest roll-out of each image. */
  all(): readonly Rollout[] {
    return [...this.rollouts.values()];
  }

  /** Returns the roll-outs that are running, or have stopped and are not dealt with yet. */
  inForce(): readonly Rollout[] {
    const { images } = this.context;
    return this.all().filter(
      (each) => each.state === 'running' || isInForce(each, images.current(imageOf(each.version))),
    );
  }

  progress(rollout: Rollout, statuses: readonly NodeStatus[]): Progress {
    const { current, nodes } = this.situation(rollout, statuses);
    const obstacle = rollout.state === 'running' ? this.obstacles.get(imageOf(rollout.version))?.message : undefined;
    return { ...progressOf(rollout, current, nodes), obstacle };
  }

  private situation({ version, startedAt }: Rollout, statuses: readonly NodeStatus[]): Situation {
    const { live, images, bootVersions, bootAction, clock } = this.context;
    const { servingSince } = this;
    const image = imageOf(version);
    const now = this.steady.now();
    const times = { now: clock.now(), servingMs: now - servingSince };
    const nodes = statuses.flatMap((status) => {
      const node = live.published.byName.get(status.name);
      if (node === undefined) return [];
      const { name: profile, image: named } = node.profile;
      const missingImage = named === image ? undefined : named;
      // An image that is not built may be a typo for this one, unless the node has never booted, or runs another.
      const mayRunImage = status.agent?.image?.startsWith(`${image}/`) ?? status.stage !== 'off';
      if (named !== image && !(mayRunImage && images.current(named) === undefined)) return [];
      const trial = bootVersions.trialOf(node, version);
      return viewOf({ status, profile, action: bootAction(node), trial, missingImage }, times);
    });
    const ageMs = now - this.starts.getOrInsert(startedAt, now - Math.max(0, times.now - startedAt));
    return { now, servingSince, ageMs, current: images.current(image), isStored: images.exists(version), nodes };
  }

  /** Never throws: an error becomes the roll-out's obstacle. */
  private async tick(): Promise<void> {
    for (const image of this.rollouts.keys()) {
      const rollout = this.rollouts.get(image);
      if (rollout?.state !== 'running' && !(rollout?.state === 'stopped' && this.isUnsaved)) continue;
      const obstacle = this.obstacles.get(image);
      const isPaused = this.steady.now() < (obstacle?.retryAt ?? 0);
      try {
        await this.step(rollout, isPaused);
        if (!isPaused) this.obstacles.delete(image);
      } catch (error) {
        const message = errorMessage(error);
        if (message !== obstacle?.message)
          this.context.log('warn', 'rollout.blocked', { version: rollout.version, error: message });
        this.obstacles.set(image, { message, retryAt: this.steady.now() + retryMs });
      }
    }
  }

  private async step(before: Rollout, isPaused: boolean): Promise<void> {
    const { live, status, checkPower } = this.context;
    const image = imageOf(before.version);
    checkPower(live.published.farm.nodes.filter(({ profile }) => profile.image === image));
    const statuses = status().nodes;
    const { rollout, restart, makeCurrent } = advance(before, this.situation(before, statuses));
    // A failure must not wait for a disk that may be full.
    if (rollout.state === 'stopped') this.apply(rollout);
    if (isPaused) return;
    await this.store(rollout);
    for (const each of statuses) if (restart.includes(each.name)) void this.restart(rollout, each);
    const { version, base } = rollout;
    if (makeCurrent) await this.effects.makeCurrent(version, base);
  }

  /** A request that gets no answer may have arrived all the same, so the rules wait to see what the node does. */
  private async restart({ version, startedAt }: Rollout, status: NodeStatus): Promise<void> {
    const { live, log } = this.context;
    const node = live.published.byName.get(status.name);
    if (node === undefined) return;
    try {
      const { uses, refusal } = await this.effects.restartIfIdle(node, status).then(
        (uses) => ({ uses, refusal: undefined }),
        (error: unknown) => {
          if (error instanceof FarmError && error.code === 'power.denied') return { uses: [], refusal: error.message };
          throw error;
        },
      );
      if (uses.length === 0 && refusal === undefined)
        return log('info', 'rollout.restart', { version, node: node.name });
      await this.queue.run(async () => {
        const latest = this.rollouts.get(imageOf(version));
        if (latest?.startedAt === startedAt && !this.isClosed)
          await this.store(afterRefusal(latest, node.name, refusal));
      });
    } catch (error) {
      log('warn', 'rollout.unanswered', { version, node: node.name, error: errorMessage(error) });
    }
  }

  private async store(rollout: Rollout): Promise<Rollout> {
    const image = imageOf(rollout.version);
    if (!this.isUnsaved && isDeepStrictEqual(this.rollouts.get(image), rollout)) return rollout;
    await this.effects.write([...new Map(this.rollouts).set(image, rollout).values()]);
    this.apply(rollout);
    this.isUnsaved = false;
    // A node may have been renamed while the disk worked.
    this.followNames();
    return rollout;
  }

  private apply(rollout: Rollout): void {
    const image = imageOf(rollout.version);
    const before = this.rollouts.get(image);
    if (isDeepStrictEqual(before, rollout)) return;
    this.rollouts = new Map(this.rollouts).set(image, rollout);
    this.isUnsaved = true;
    if (before?.startedAt === rollout.startedAt && isDeepStrictEqual(before.identities, rollout.identities))
      this.logChanges(before, rollout);
  }

  private followNames(): void {
    for (const rollout of this.all()) this.apply(this.named(rollout));
  }

  private named(rollout: Rollout): Rollout {
    return withNames(rollout, identitiesOf(this.context.live.published.farm.nodes));
  }

  private logChanges(before: Rollout, after: Rollout): void {
    const { images, log } = this.context;
    const { version, state } = after;
    for (const { node, step } of after.turns)
      if (step === 'passed' && turnOf(before, node)?.step !== 'passed')
        log('info', 'rollout.passed', { version, node });
    if (state === before.state) return;
    const { message, hint } = summaryOf(progressOf(after, images.current(imageOf(version))));
    if (state === 'stopped') log('error', 'rollout.stopped', { version, reason: message, hint });
    else log('info', 'rollout.ended', { version, reason: message });
  }
}
