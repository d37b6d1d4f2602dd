// Follows the nodes' boots, applies the rules to those that are trials, and chooses fallbacks.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type Clock, steadyOf, watchSteps } from '../../base/clock.ts';
import { errorMessage } from '../../base/errors.ts';
import type { JournaledMap } from '../../base/journal/journaled-map.ts';
import type { AgentReport } from '../../cluster/messages/server/report.ts';
import { imagesDirectory } from '../../config/directory.ts';
import type { Node } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import { squashfsFile } from '../../image/manifest.ts';
import type { ImageVersion, InitramfsFeature } from '../../image-store/images.ts';
import type { VersionPolicy } from '../../nodes/images/boot-versions.ts';
import type { TrialOutcome } from '../../nodes/images/next-boot.ts';
import type { BootStep } from '../../nodes/machines/boot-tracker.ts';
import { identityOf } from '../../nodes/machines/renames.ts';
import type { ServerContext } from '../../server/feature-server.ts';
import {
  hasBeenUp,
  imageOf,
  inFarm,
  maxFailures,
  type NodeRecord,
  standingFailures,
  withFailure,
  withGood,
} from './records.ts';
import {
  type Circumstances,
  isFrozen,
  judgeCall,
  judgeRestart,
  silenceSeconds,
  type TrialBoot,
  type WatchCall,
} from './rules.ts';

export type TrialContext = Pick<ServerContext, 'live' | 'images' | 'bootVersions' | 'waitingClients' | 'log' | 'clock'>;

type Records = Pick<JournaledMap<NodeRecord>, 'get' | 'values' | 'set' | 'close'>;

/** The server's answer to images/initramfs/trial-watch. */
export type Order = 'wait' | 'reset' | 'end';

/** `tick` runs every second. After a longer gap than this, the server was frozen or suspended. */
const maxTickGapMs = 20_000;

/** Kernel arguments that turn an oops or a lockup into a panic. images/initramfs/trial-watch takes each one back. */
const freezeArgs = ['oops=panic', 'softlockup_panic=1', 'nmi_watchdog=panic'];

/** Finds the version in the detail of the initramfs's last report, which names the root. */
const rootPattern = /\/([\w.-]+\/[0-9a-f]{12})(?:\/root\.squashfs)?$/;

export class BootTrials implements VersionPolicy {
  readonly records: Records;
  private readonly context: TrialContext;
  private readonly clock: Clock;
  /** The latest boot of each node, if it is a trial. These are lost with the server, since an outage excuses them. */
  private readonly boots = new Map<string, TrialBoot>();
  /** The latest report of each agent in such a boot. */
  private readonly reports = new Map<string, AgentReport>();
  /** The version that each node has got as its root. A system without an agent does not name it again. */
  private readonly roots = new Map<string, ImageVersion | undefined>();
  /** Saves reading a manifest for each DHCP request. */
  private readonly initramfsFeatures = new Map<string, boolean>();
  private readonly clockStep: () => number;
  private outageAt: number;
  private crowdedAt = Number.NEGATIVE_INFINITY;
  private tickedAt: number;

  constructor(context: TrialContext, open: (damaged: (error: unknown) => void) => Records) {
    this.context = context;
    this.records = open((error) => this.logUnkept(error));
    this.clock = steadyOf(context.clock);
    this.clockStep = watchSteps(context.clock);
    this.outageAt = this.clock.now();
    this.tickedAt = this.outageAt;
  }

  trialOf(node: Node, version: ImageVersion): TrialOutcome | undefined {
    const record = this.recordOf(node);
    if (hasBeenUp(record, version)) return { state: 'passed' };
    const fallback = record.good?.version;
    if (fallback === undefined || this.context.live.published.farm.fallback === undefined) return undefined;
    if (imageOf(fallback) !== imageOf(version) || !this.canBoot(node, fallback)) return undefined;
    const failed = standingFailures(record, this.context.images);
    const failures = failed?.version === version ? failed.failures : [];
    if (failures.length >= maxFailures) return { state: 'fell-back', failures, fallback };
    return { state: 'pending', failures, deadlineSeconds: this.circumstances().deadlineSeconds };
  }

  retry(version: ImageVersion): void {
    for (const record of [...this.records.values()])
      if (record.failed?.version === version) this.store({ ...record, failed: undefined });
  }

  kernelArgs(node: Node, version: ImageVersion): readonly string[] {
    if (this.trialOf(node, version)?.state !== 'pending') return [];
    const seconds = silenceSeconds(this.circumstances().deadlineSeconds);
    // The watcher of an outdated version would not take them back.
    const onFreeze = this.context.images.isOutdated(version) ? [] : freezeArgs;
    return [...onFreeze, `panic=${seconds}`, `farm.trial=${version},${seconds}`];
  }

  /** Notes what the rules must know of the server itself. */
  tick(): void {
    const { live, waitingClients } = this.context;
    const now = this.clock.now();
    // The steady clock stands still while the machine is suspended, so a suspension shows as a step of the wall clock.
    if (now - this.tickedAt + Math.max(0, this.clockStep()) > maxTickGapMs) this.outageAt = now;
    this.tickedAt = now;
    for (const client of waitingClients()) {
      this.crowdedAt = now;
      const node = live.published.byAddress.get(client);
      if (node !== undefined) this.noteDownload(node, {});
    }
  }

  /** Follows renames, and marks the records that can serve no boot, so that `farm image gc` does not keep their versions. */
  followFarm(): void {
    const followed = inFarm([...this.records.values()], this.context.live.published.farm);
    const changed = followed.filter((record) => !isDeepStrictEqual(record, this.records.get(record.node)));
    if (changed.length > 0) this.store(...changed);
  }

  noteStep(node: Node, step: BootStep): void {
    if (this.context.live.published.farm.fallback === undefined) return;
    if (step.kind === 'menu') this.noteMenu(node, step);
    else if (step.kind === 'revert') this.noteRevert(node);
    else if (step.kind === 'kernel') this.noteDownload(node, { progress: 'kernel' });
    else if (step.kind === 'report') this.noteReport(node, step.report);
    else if (step.stage === 'initramfs') this.roots.delete(node.name);
    else if (step.stage === 'root') this.roots.set(node.name, rootPattern.exec(step.detail)?.[1]);
    else if (step.stage === 'up') this.noteUp(node, this.roots.get(node.name), false);
  }

  /**
   * Handles a call without a valid signature, which shows that the node's network works, whatever else is wrong. Such a
   * call can only end a finished trial: the server may lack the key of a healthy boot, whose watcher must not stay.
   */
  answerUnsigned(node: Node, call: WatchCall | undefined): Order | undefined {
    const trial = this.boots.get(node.name);
    if (trial !== undefined && trial.boot === undefined) this.boots.set(node.name, { ...trial, isExcused: true });
    return call === undefined || this.isOnTrial(node, call.version) ? undefined : 'end';
  }

  /** Handles a signed call. `reset` is an order only if nobody uses the node, which the caller and the node check. */
  answer(node: Node, call: WatchCall): Order {
    if (!this.isOnTrial(node, call.version)) return 'end';
    this.tick();
    const before = this.bootOf(node, call);
    // A replayed or overtaken call says nothing new.
    if (call.uptimeSeconds <= (before.uptimeSeconds ?? -1)) return 'wait';
    // The one report of the root may have been lost, or have reached an earlier server.
    if (call.state === 'root') this.roots.set(node.name, call.version);
    const { trial, failure } = judgeCall(before, call, this.reports.get(node.name), this.circumstances());
    this.boots.set(node.name, trial);
    if (failure !== undefined) this.countFailure(node, trial.version, failure);
    return trial.isOver === true && call.state !== 'stalled' ? 'reset' : 'wait';
  }

  /** Returns the nodes whose trials have fallen silent and have not restarted by themselves, with their versions. */
  frozen(): ReadonlyMap<string, ImageVersion> {
    const circumstances = this.circumstances();
    const { byName } = this.context.live.published;
    const frozen = [...this.boots].filter(([name, trial]) => {
      const node = byName.get(name);
      if (node === undefined || this.hasLeft(node)) return false;
      return isFrozen(trial, circumstances) && this.isOnTrial(node, trial.version);
    });
    return new Map(frozen.map(([name, { version }]) => [name, version]));
  }

  close(): Promise<void> {
    return this.records.close().catch((error: unknown) => this.logUnkept(error));
  }

  /** Returns the boot to which a call belongs. If the call is the first sign of that boot, the last one is judged. */
  private bootOf(node: Node, { boot, version, uptimeSeconds }: WatchCall): TrialBoot {
    const known = this.boots.get(node.name);
    if (known?.version === version && (known.boot ?? boot) === boot) return known;
    const { now } = this.circumstances();
    const startedAt = now - uptimeSeconds * 1000;
    const hasFailed = this.endBoot(node, startedAt);
    // If that was the last trial, this boot has got the version in vain.
    const isOver = hasFailed && this.trialOf(node, version)?.state === 'fell-back';
    return { version, startedAt, lastSignAt: now, progress: 'network', isOver };
  }

  /** In a sealed farm anybody can ask for a menu in a node's name, so only signed calls begin and end boots there. */
  private noteMenu(node: Node, { action, hasPartialInitramfs }: BootStep & { readonly kind: 'menu' }): void {
    const { live, bootVersions } = this.context;
    if (!trustOf(live.published.farm).trustsAddresses) return;
    this.tick();
    const now = this.clock.now();
    this.endBoot(node, now);
    const version = bootVersions.next(node);
    if (action !== 'default' || version === undefined || this.trialOf(node, version)?.state !== 'pending') return;
    this.boots.set(node.name, { version, startedAt: now, lastSignAt: now, progress: 'menu', hasPartialInitramfs });
  }

  /** A fallback does not bring the reverted files back. */
  private noteRevert(node: Node): void {
    const { version, isTrial } = this.context.bootVersions.nextBoot(node);
    const record = this.recordOf(node);
    if (isTrial && record.revertedFor !== version) this.store({ ...record, revertedFor: version });
  }

  private noteDownload(node: Node, change: Partial<Pick<TrialBoot, 'progress'>>): void {
    const trial = this.boots.get(node.name);
    if (trial === undefined || trial.boot !== undefined) return;
    this.boots.set(node.name, { ...trial, ...change, lastSignAt: this.clock.now() });
  }

  /** Returns true if the node's last boot was a trial that has failed in silence. */
  private endBoot(node: Node, restartedAt: number): boolean {
    const trial = this.hasLeft(node) ? undefined : this.boots.get(node.name);
    this.boots.delete(node.name);
    this.reports.delete(node.name);
    const failure = trial && judgeRestart(trial, restartedAt, this.circumstances());
    if (trial !== undefined && failure !== undefined) this.countFailure(node, trial.version, failure);
    return failure !== undefined;
  }

  /** Returns true if the agent has explained the silence of its trial. The watcher's own last call may be lost. */
  private hasLeft({ name }: Node): boolean {
    return this.reports.get(name)?.stage === 'leaving';
  }

  private noteReport(node: Node, report: AgentReport): void {
    const { image: version, stage, loginScreen, uptime } = report;
    if (this.boots.has(node.name)) this.reports.set(node.name, report);
    if (stage !== 'up' || version === undefined) return;
    const { good } = this.recordOf(node);
    const awaitsScreen = loginScreen !== 'shown' && good?.hasLoginScreen === true;
    // A PC without graphics has no login screen on any version. So only one that had it must show it again.
    if (awaitsScreen && version !== good.version && this.isOnTrial(node, version)) return;
    const mayStillShowIt = awaitsScreen && loginScreen === 'missing' && uptime < this.circumstances().deadlineSeconds;
    this.noteUp(node, version, loginScreen === 'shown' || mayStillShowIt);
  }

  private noteUp(node: Node, version: ImageVersion | undefined, hasLoginScreen: boolean): void {
    if (version === undefined || imageOf(version) !== node.profile.image) return;
    this.boots.delete(node.name);
    this.reports.delete(node.name);
    const record = this.recordOf(node);
    if (record.good?.version === version && record.good.hasLoginScreen === hasLoginScreen) return;
    if (this.isOnTrial(node, version)) this.context.log('info', 'trial.passed', { node: node.name, version });
    this.store({ ...withGood(record, version, hasLoginScreen), identity: identityOf(node) });
  }

  private countFailure(node: Node, version: ImageVersion, reason: string): void {
    const { images, log } = this.context;
    this.store(withFailure(this.recordOf(node), version, reason, images));
    log('warn', 'trial.failed', { node: node.name, version, reason });
    const outcome = this.trialOf(node, version);
    if (outcome?.state === 'fell-back')
      log('error', 'trial.fell-back', { node: node.name, version, fallback: outcome.fallback });
  }

  private isOnTrial(node: Node, version: ImageVersion): boolean {
    return (this.trialOf(node, version)?.state ?? 'passed') !== 'passed';
  }

  /** The farm may have been sealed, or the node given a RAM root, since it was last up on this version. */
  private canBoot(node: Node, version: ImageVersion): boolean {
    const { live, images } = this.context;
    if (!images.exists(version)) return false;
    if (!trustOf(live.published.farm).trustsAddresses && !this.hasFeature(version, 'opensTunnel')) return false;
    return node.profile.root !== 'ram' || existsSync(join(imagesDirectory(live.directory), version, squashfsFile));
  }

  private hasFeature(version: ImageVersion, feature: InitramfsFeature): boolean {
    const { images } = this.context;
    if (!images.exists(version)) return false;
    const key = `${version} ${feature}`;
    const hasIt = this.initramfsFeatures.get(key) ?? images.hasFeature(version, feature);
    this.initramfsFeatures.set(key, hasIt);
    return hasIt;
  }

  private circumstances(): Circumstances {
    const { live } = this.context;
    const deadlineSeconds = live.published.farm.fallback?.deadlineSeconds ?? Number.POSITIVE_INFINITY;
    return { now: this.clock.now(), deadlineSeconds, outageAt: this.outageAt, crowdedAt: this.crowdedAt };
  }

  private recordOf({ name }: Node): NodeRecord {
    return this.records.get(name) ?? { node: name };
  }

  /** A full or busy disk must not block booting, so nobody waits for the sync. */
  private store(...records: readonly NodeRecord[]): void {
    this.records.set(records).catch((error: unknown) => this.logUnkept(error));
  }

  private logUnkept(error: unknown): void {
    this.context.log('error', 'trial.unkept', { error: errorMessage(error) });
  }
}
