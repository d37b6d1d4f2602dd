// Moves one plain process away from its home and back, by driving its deputy (helpers/deputy/home/home.c).

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { removeTree } from '../../../base/files/remove-tree.ts';
import type { JobOffer } from '../../../cluster/balancing/job-admission.ts';
import type { MoveReason } from '../../../cluster/balancing/situation.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import type { MigrationBlocker } from '../../../cluster/messages/jobs.ts';
import { jobIdOf } from '../mosrun/job-ids.ts';
import type { ThisNode } from '../node/this-node.ts';
import { sessionLeaderOf } from '../notices/kill-notices.ts';
import { featuresOfAdopted } from '../proc/instructions.ts';
import { delegationWords, ownDirectories } from './common-files.ts';
import { tickMs } from './computing.ts';
import { type Consent, consentFor, protectionOf } from './consent.ts';
import { enforceCpuLimit, readCpuLimit } from './cpu-limit.ts';
import {
  deputyProgram,
  isRunning,
  missingProgramError,
  type ProcessId,
  signalProcess,
  startRecordedDeputy,
} from './deputy-program.ts';
import type { MosrunJobs } from './mosrun-jobs.ts';
import { namedBy, permittedNodes, untrustedError } from './permitted-nodes.ts';
import { type PlainProcess, readPlainProcess } from './plain-process.ts';
import type { Programs } from './programs.ts';
import { type Ending, Prospect } from './prospect.ts';
import { blockersOf, isGraphical, isWrittenByOthers, sealedBlockersOf } from './refusals.ts';
import { cancel, isRefusal, type Reservation, reserve } from './reservation.ts';
import {
  type AdoptionRecord,
  type DeputyStatus,
  type NamedNodes,
  type Protection,
  protectionNumbers,
  readDeputyStatus,
  readState,
  writeState,
} from './state-files.ts';
import { lacksInstruction, UnfitNodes } from './unfit-nodes.ts';

const [pollIntervalMs, maxPollIntervalMs] = [25, 250];
/** A return waits for calls that cannot be interrupted, as on a file server that is down. */
const stuckAfterMs = 120_000;
/** The balancer skips a process for this long after a failure or a stay that did not pay, doubling each time. */
const backoffMs = { first: 2000, most: 600_000 };
/** A process avoids a node that it has failed to reach for this many of its pauses, and tries others meanwhile. */
const pausesPerFailedNode = 8;
/** The delay of a stay's trips is remembered with a half-life of ten such stays, since programs have phases. */
const tripMemory = { stays: 10, maxHalfLifeMs: 120_000 };
/** CPU time from which a stay without an account was worth its two moves. */
const usefulStayMs = 5000;
/** A process that could not be protected is tried again after this long, doubling each time. It may have changed. */
const protectionRetryMs = 30_000;
/** A process that dies with its deputy has ended by then. */
const exitDelayMs = 1000;
/** A process has made the call that it came home for by then, and the next round has seen its effect. */
const lastCallMs = 1500;

export interface AdoptedProcessOptions {
  readonly directory: string;
  readonly addressOf: (node: number) => string | undefined;
  readonly jobs: MosrunJobs;
  readonly alwaysOn: () => ReadonlySet<number>;
  /** Called when a process has left or returned. */
  readonly onChange: () => void;
  readonly onStayEnded: (one: AdoptedProcess) => void;
  readonly programs: Programs;
}

export interface Move {
  readonly to: number;
  readonly reason: MoveReason;
  readonly offerOf: (process: PlainProcess) => JobOffer;
}

export class AdoptedProcess {
  readonly id: JobId;
  record: AdoptionRecord;
  /** Of the current stay. */
  status: DeputyStatus | undefined;
  readonly prospect: Prospect;
  /** Outcome of the user's last request, for /hpc. */
  asked = '';
  /** Why it came home, or did not leave. */
  lastReason: string | undefined;
  backoffUntil = 0;
  /** True if it was killed because its node or its deputy failed. */
  isLost = false;
  /** True if its latest stay began on the node whose files it was using. */
  hasLeftForFiles = false;

  private moving: Move | undefined;
  /** The reservation of its latest stay, unless an earlier agent has made that. */
  private reservation: Reservation | undefined;
  private readonly failedNodes = new UnfitNodes();
  /** The overhead of its last stay per CPU time, and when that ended. */
  private trips = { ratio: 0, at: 0, halfLifeMs: 1 };
  private setbacks = 0;
  private protectionFailures = { count: 0, retryAt: 0 };
  private isCheckingLimit = false;
  private isAskingFollower = false;
  private returnedAt = Number.NEGATIVE_INFINITY;
  private readonly node: ThisNode;
  private readonly options: AdoptedProcessOptions;
  private readonly directory: string;

  constructor(node: ThisNode, options: AdoptedProcessOptions, found: ProcessId | AdoptionRecord) {
    this.node = node;
    this.options = options;
    this.record = { attempt: 0, moves: 0, awayMs: 0, began: Date.now(), since: Date.now(), ...found };
    this.id = jobIdOf(node.self, found);
    this.directory = join(options.directory, this.id);
    this.prospect = new Prospect(node, (process) =>
      options.programs.of(process, options.jobs.of(process.pid)?.portable === true),
    );
    if (this.record.attempt > 0 && this.record.owner === undefined) this.recordOwner();
    // The previous agent may have been killed before it announced its request.
    if (this.record.node !== undefined && this.isRequestWaiting()) signalProcess(this.record.deputy, 'SIGURG');
  }

  /** The target of the move in progress. */
  get goingTo(): number | undefined {
    return this.moving?.to;
  }

  /** The node where it computes, unless that is its home. After the loss of that node it replays at home. */
  get host(): number | undefined {
    return this.status?.hasLeft && !this.status.isNodeLost ? this.record.node : undefined;
  }

  /** True while it would die with another node. */
  get isUnprotected(): boolean {
    return (
      this.host !== undefined && this.status?.phase === 'away' && !(this.status.isProtected ?? this.status.isMirrored)
    );
  }

  /** True if a protected stay is not worth trying. */
  get needsConsent(): boolean {
    return this.isUnprotected || this.node.now() < this.protectionFailures.retryAt;
  }

  /** Returns the nodes that the balancer should not choose for it, each with the reason. */
  unfitNodes(): ReadonlyMap<number, string> {
    return new Map([...this.failedNodes.reasons(this.node), ...this.prospect.program.unfit.reasons(this.node)]);
  }

  /** Returns the time that it is expected to lose by trips, per CPU time. */
  tripRatio(): number {
    const { ratio, at, halfLifeMs } = this.trips;
    return ratio * 2 ** ((at - this.node.now()) / halfLifeMs);
  }

  consent(): Consent {
    const { pid, chosenNode } = this.record;
    return { isInJob: this.options.jobs.of(pid) !== undefined, chosenNode, alwaysOn: this.options.alwaysOn() };
  }

  hasConsentFor(node: number): boolean {
    return consentFor(this.consent(), node) !== undefined;
  }

  /** Records its user's consent for one node, in place of any earlier one. */
  chooseNode(node: number | undefined): void {
    this.save({ chosenNode: node === this.node.self ? undefined : node });
  }

  /** Replaces the nodes that its user has named. */
  setNamed(named: NamedNodes | undefined): void {
    this.save({ named });
  }

  /** Returns the other nodes that may have it at all; undefined stands for all. */
  permittedNodes(): ReadonlySet<number> | undefined {
    const trusted = this.node.seal?.keys.trusted;
    if (trusted === undefined) return undefined;
    const { pid, named, owner } = this.record;
    const given = [named, this.options.jobs.of(pid)?.named].filter((each) => each !== undefined);
    return permittedNodes(
      trusted,
      given.flatMap((each) => namedBy(this.read()?.uids[0] ?? owner?.uid, each)),
    );
  }

  isPermittedOn(node: number): boolean {
    return node === this.node.self || (this.permittedNodes()?.has(node) ?? true);
  }

  /** True while it computes on a node that, by the server's word, may not have it. */
  get isOnUntrustedNode(): boolean {
    return this.host !== undefined && this.node.seal?.keys.hasAnswer === true && !this.isPermittedOn(this.host);
  }

  /**
   * Applies its limit on CPU time to the time used on all nodes, and logs its errors. A limit that appears long after a
   * stay is left to the kernel unless a deputy corrects the program's clocks, since it may be relative to them.
   */
  async checkCpuLimit(): Promise<void> {
    const { pid, node, deputy, hasCpuLimit } = this.record;
    const isFollowed = node === undefined && isRunning(deputy);
    const counts = hasCpuLimit || isFollowed || this.status?.hasLeft || this.node.now() - this.returnedAt < lastCallMs;
    const limit = counts && !this.isCheckingLimit ? readCpuLimit(pid) : undefined;
    const process = limit && this.read();
    if (limit === undefined || process === undefined) return;
    this.isCheckingLimit = true;
    try {
      if (!hasCpuLimit) this.save({ hasCpuLimit: true });
      if (await enforceCpuLimit(this.record, limit, this.usedMs(process)))
        return this.notifyUser('it reached its limit on CPU time');
    } catch (error) {
      this.node.log('warn', 'adoption.limit', { job: this.id, reason: errorMessage(error) });
    }
    this.isCheckingLimit = false;
  }

  /** Returns undefined if the process has ended. */
  read(): PlainProcess | undefined {
    const process = readPlainProcess(this.record.pid);
    return process?.start === this.record.start && process.state !== 'Z' ? process : undefined;
  }

  /** Returns its CPU time on all nodes. */
  usedMs({ ticks }: PlainProcess): number {
    return ticks * tickMs + this.record.awayMs + (this.status?.cpuMs ?? 0);
  }

  blockersOf(process: PlainProcess): readonly MigrationBlocker[] {
    if (!existsSync(deputyProgram())) {
      const { message, hint = '' } = missingProgramError();
      return [{ code: 'deputy', message, remedy: hint }];
    }
    const blockers = blockersOf(process, this.record.deputy?.pid, this.options.jobs.of(process.pid) !== undefined);
    return this.node.seal === undefined ? blockers : [...sealedBlockersOf(process), ...blockers];
  }

  /** Reads the deputy's status, and notices the end of a stay. */
  refresh(): void {
    if (this.record.node === undefined || this.isAskingFollower) return;
    const hasDeputy = isRunning(this.record.deputy);
    const status = readState(this.directory, 'status', readDeputyStatus);
    const hadLeft = this.status?.hasLeft ?? false;
    if (status?.attempt === this.record.attempt) this.status = status;
    if (this.status !== undefined) this.prospect.noteStatus(this.status);
    if (!hadLeft && this.status?.hasLeft && this.goingTo !== undefined) this.countMove();
    // Unless it follows the process, the stay lasts until the deputy has exited, which detaches it.
    if (!hasDeputy || (this.status?.phase === 'home' && this.status.isFollowed)) this.endStay();
  }

  /**
   * Moves the process to a node, by way of its home. Throws `FarmError`. The process then runs at home, or where it
   * was if it need not leave there and the next node has refused.
   */
  async move(move: Move): Promise<void> {
    const { to, reason } = move;
    if (this.goingTo !== undefined)
      throw new FarmError('job.moving', `it is on its way to node ${this.goingTo} already`, 'try again in a second');
    if (to === (this.record.node ?? this.node.self)) return;
    this.moving = move;
    try {
      if (to === this.node.self) await this.recall();
      else await this.moveAway(move);
    } catch (error) {
      this.lastReason = `it did not move: ${errorMessage(error)}`;
      if (this.record.node === undefined) this.prospect.endTrial();
      // After a refusal, the balancer tries another node at once.
      if (reason === 'asked' || !isRefusal(error)) this.backOff();
      this.node.log('info', 'adoption.failed', { pid: this.record.pid, reason: errorMessage(error) });
      throw error;
    } finally {
      this.moving = undefined;
    }
  }

  /** Returns true if its deputy can stop tracing it for a checkpoint. */
  canDetach(): boolean {
    return readState(this.directory, 'status', readDeputyStatus)?.canDetach === true;
  }

  /** Deletes its files. */
  forget(): void {
    removeTree(this.directory);
  }

  private async recall(): Promise<void> {
    const began = this.node.now();
    signalProcess(this.record.node === undefined ? undefined : this.record.deputy, 'SIGTERM');
    for (this.refresh(); this.record.node !== undefined; this.refresh()) {
      if (this.node.now() - began > stuckAfterMs) {
        const reason = `it has not returned from node ${this.record.node} in ${stuckAfterMs / 1000} s`;
        this.node.log('error', 'adoption.stuck', { job: this.id, reason });
        throw new FarmError('job.moving', reason, 'check whether it is waiting for a file server');
      }
      await this.pause(began);
    }
  }

  /** Waits between two looks at the deputy's status. A slow move is looked at less often. */
  private pause(began: number): Promise<void> {
    return delay(Math.min(maxPollIntervalMs, pollIntervalMs + (this.node.now() - began) / 8));
  }

  private async moveAway(move: Move): Promise<void> {
    const { to, reason, offerOf } = move;
    let reservation: Reservation | undefined;
    try {
      // Its memory is away, so the next node is asked with the needs that it had when it left.
      if (this.host !== undefined && this.reservation !== undefined && (reason === 'cost' || reason === 'asked'))
        reservation = await this.reserve(to, offerOf(this.readOrThrow()), this.reservation.neededFeatures);
      if (this.record.node !== undefined) await this.recall();
      const began = this.node.now();
      const process = this.readOrThrow();
      const offer = reservation?.offer ?? offerOf(process);
      if (reason !== 'asked' && reason !== 'memory' && offer.job.traffic.node === this.node.self)
        this.prospect.beginTrial(this.id, process);
      const { protection, neededFeatures } = await this.inspect(process, move);
      if (reservation?.neededFeatures.join() !== neededFeatures.join() || this.node.now() > reservation.validUntil) {
        if (reservation !== undefined) await cancel(this.node, reservation);
        reservation = await this.reserve(to, offer, neededFeatures, process);
      }
      await this.depart(reservation, protection);
      const ms = Math.round(this.node.now() - began);
      this.node.log('info', 'adoption.done', { job: this.id, user: reservation.identity.uid, processes: 1, to, ms });
    } catch (error) {
      if (reservation !== undefined && this.record.node !== to) void cancel(this.node, reservation);
      if (!(error instanceof FarmError)) this.readOrThrow(); // its files in /proc vanish when it ends
      throw error;
    }
  }

  private readOrThrow(): PlainProcess {
    const process = this.read();
    if (process === undefined) throw new FarmError('process.changed', `process ${this.record.pid} has ended`);
    return process;
  }

  private requirePermitted(node: number): void {
    if (!this.isPermittedOn(node)) throw untrustedError(node, this.record.pid);
  }

  private async reserve(
    to: number,
    offer: JobOffer,
    neededFeatures: readonly string[],
    process = this.readOrThrow(),
  ): Promise<Reservation> {
    await this.node.seal?.keys.confirm();
    this.requirePermitted(to);
    const { pid, name: command, uids, gids } = process;
    const [[uid = 0], [gid = 0]] = [uids, gids];
    const identity = { pid, uid, gid, command, moves: this.record.moves + 1, used: this.usedMs(process) };
    return await reserve(this.node, to, { offer, identity, neededFeatures }, this.prospect.program.unfit);
  }

  /** Returns the terms on which a process at home can leave. Throws `FarmError` if it cannot. */
  private async inspect(process: PlainProcess, move: Move) {
    const { pid } = process;
    const job = this.options.jobs.of(pid);
    const [blocker] = this.blockersOf(process);
    if (blocker !== undefined) throw new FarmError('process.immovable', blocker.message, blocker.remedy);
    // A deputy of 0.3.0 would take the request, but speaks an older protocol.
    if (
      isRunning(this.record.deputy) &&
      readState(this.directory, 'status', readDeputyStatus)?.isMirrored !== undefined
    )
      throw new FarmError(
        'process.immovable',
        'it is still controlled by a helper process of farm 0.3.0',
        'restart the program, so that it gets the current helper',
      );
    const maps = await readFile(`/proc/${pid}/maps`, 'latin1');
    if (move.reason !== 'asked' && isGraphical(maps))
      throw new FarmError('process.immovable', 'it has a graphical interface', `migrate ${pid} NODE moves it anyway`);
    const { features } = this.node.versions;
    return {
      protection: this.protectionFor(move, maps),
      neededFeatures: job?.portable ? [] : await featuresOfAdopted(pid, features),
    };
  }

  private async depart(reservation: Reservation, protection: Protection): Promise<void> {
    const { to, port, key, directories, offer, identity } = reservation;
    this.requirePermitted(to); // the other node decides how long its reservation takes
    const { awayMs, moves } = this.record;
    this.reservation = reservation;
    const attempt = this.record.attempt + 1;
    const request = [attempt, this.options.addressOf(to), port, key, awayMs, protectionNumbers[protection]];
    if (directories !== undefined && this.node.seal === undefined) {
      const home = { id: this.node.self, directories: ownDirectories(this.node.versions.image) };
      request.push(...delegationWords(home, { id: to, directories }));
    }
    this.hasLeftForFiles = offer.job.traffic.node === to;
    this.recordOwner();
    const failuresBefore = this.protectionFailures.count;
    await this.requestStay(request.join(' '), { attempt, node: to }, identity.uid);
    if (this.record.moves > moves) return;
    const reason = this.lastReason ?? 'its deputy has ended';
    if (!isRunning(this.record)) throw new FarmError('process.changed', `process ${identity.pid} has ended`);
    if (this.protectionFailures.count > failuresBefore) throw new FarmError('process.unprotected', reason);
    this.failedNodes.add(this.node, to, reason, pausesPerFailedNode * this.nextPauseMs());
    throw new FarmError('process.immovable', reason);
  }

  /** Throws `FarmError` `process.unprotected`. */
  private protectionFor({ to, reason }: Move, maps: string): Protection {
    const canBeProtected = !isWrittenByOthers(maps);
    if (!canBeProtected) this.protectionFailures.retryAt = Number.POSITIVE_INFINITY;
    const protection = protectionOf({ hasConsent: this.hasConsentFor(to), canBeProtected, reason });
    if (protection !== undefined) return protection;
    throw new FarmError(
      'process.unprotected',
      'it is part of an MPI program, whose other processes write into its memory',
    );
  }

  /** Hands the request to the deputy, and waits until the process has left or the attempt has failed. */
  private async requestStay(
    request: string,
    stay: Pick<AdoptionRecord, 'attempt' | 'node'>,
    uid: number,
  ): Promise<void> {
    writeState(this.directory, 'request', request);
    // The record comes first, or an agent that is killed now would leave a stay that the next one does not know.
    this.save(stay);
    const { pid, start, deputy: follower } = this.record;
    // A deputy that follows the process at home takes the request, unless it is just exiting.
    signalProcess(follower, 'SIGURG');
    this.isAskingFollower = true;
    while (this.isRequestWaiting() && isRunning(follower)) await delay(pollIntervalMs);
    this.isAskingFollower = false;
    const args = ['home', String(pid), String(start), ...(this.node.seal === undefined ? [] : [String(uid)])];
    if (this.isRequestWaiting())
      startRecordedDeputy(this.directory, args, (deputy) => this.save({ deputy })).once('exit', () =>
        this.noteDeputyExit(),
      );
    const began = this.node.now();
    while (this.record.node !== undefined && !this.status?.hasLeft) {
      await this.pause(began);
      this.refresh();
    }
  }

  /** A short task's place can be filled again sooner than in the next round. */
  private noteDeputyExit(): void {
    try {
      this.refresh();
    } catch (error) {
      this.node.log('error', 'move.round', { reason: errorMessage(error) });
    }
  }

  private isRequestWaiting(): boolean {
    return existsSync(join(this.directory, 'request'));
  }

  private endStay(): void {
    const { id: job, status, record } = this;
    const { hasLeft = false, phase = 'away', cpuMs = 0, trips = 0 } = status ?? {};
    const reason = this.whyStayEnded();
    this.learnFromStay();
    this.status = undefined;
    this.save({ node: undefined, awayMs: record.awayMs + cpuMs });
    this.lastReason = reason;
    if (status?.needsConsent) this.postponeProtection();
    if (phase === 'away' || phase === 'lost') this.reportLoss(record.node, hasLeft, reason);
    if (!hasLeft) return;
    this.options.onChange();
    this.options.onStayEnded(this);
    this.isLost = phase === 'away' || phase === 'lost';
    if (this.isLost) this.node.log('error', 'adoption.lost', { job, node: record.node, reason });
    else {
      const level = status?.isNodeLost ? 'warn' : 'info';
      this.node.log(level, 'adoption.returned', {
        job,
        node: record.node,
        cpuMs,
        homeMs: status?.homeCpuMs,
        trips,
        reason,
      });
    }
    if (phase !== 'home') return;
    const how = status?.isNodeLost ? 'it was recovered at home after its stay on' : 'it came home from';
    this.lastReason = `${how} node ${record.node}: ${reason}`;
    this.returnedAt = this.node.now();
    if ((this.goingTo ?? this.node.self) === this.node.self) this.countMove();
  }

  private learnFromStay(): void {
    const { status, moving, prospect } = this;
    const { cpuMs = 0, overheadMs = 0 } = status ?? {};
    const wasJudged = prospect.account !== undefined;
    const isCpuUnfit = status?.reasonCode === 'instruction';
    const mayLeave = prospect.endTrial(isCpuUnfit ? 'interrupted' : this.ending(), cpuMs);
    if (isCpuUnfit) this.avoidCpuOfStay();
    if (!status?.hasLeft) return;
    const wasSlow = moving?.reason === 'slower' || !(wasJudged || isCpuUnfit);
    this.trips = {
      ratio: wasSlow ? overheadMs / Math.max(cpuMs, overheadMs / 10, 1) : 0,
      at: this.node.now(),
      halfLifeMs: Math.min(tripMemory.maxHalfLifeMs, tripMemory.stays * Math.max(1, cpuMs + overheadMs)),
    };
    // A process that its user has placed waits even after an instruction, since it goes to the same node again.
    if (wasJudged ? mayLeave || isCpuUnfit : cpuMs >= usefulStayMs) this.setbacks = 0;
    else this.backOff();
  }

  private ending(): Ending {
    const { status, moving, record } = this;
    if (status?.isNodeLost) return 'interrupted';
    if (moving !== undefined && moving.to !== record.node)
      return moving.reason === 'slower' ? 'finished' : 'interrupted';
    return status?.phase === 'home' && !status.needsConsent ? 'returned' : 'finished';
  }

  private whyStayEnded(): string {
    const { status, moving, prospect } = this;
    if (status === undefined || status.phase === 'away') return 'its deputy was killed';
    if (this.isOnUntrustedNode && status.phase === 'home' && moving?.reason === 'bring')
      return 'that node is not trusted';
    if (moving?.reason !== 'slower' || status.phase !== 'home' || status.isNodeLost || status.needsConsent)
      return status.reason;
    return prospect.account?.isLosing
      ? 'serving it there cost its home more than it saved'
      : 'it waited so long for its home that it is faster there';
  }

  private avoidCpuOfStay(): void {
    const { unfit } = this.prospect.program;
    if (this.record.node !== undefined) unfit.add(this.node, this.record.node, lacksInstruction);
    if (this.reservation?.cpuModel !== undefined) unfit.addCpu(this.node, this.reservation.cpuModel);
  }

  /** A process that had not left yet dies with its deputy only if that had frozen it. */
  private reportLoss(node: number | undefined, hasLeft: boolean, reason: string): void {
    if (hasLeft) this.notifyUser(`it ran on node ${node}: ${reason}`);
    else
      this.node.after(exitDelayMs, () => {
        if (!isRunning(this.record)) this.notifyUser(`it was leaving for node ${node}: ${reason}`);
      });
  }

  private recordOwner(): void {
    const process = this.read();
    if (process === undefined) return;
    this.save({ owner: { uid: process.uids[0] ?? 0, command: process.name, leader: sessionLeaderOf(process.pid) } });
  }

  private notifyUser(reason: string): void {
    const { owner, pid } = this.record;
    if (owner !== undefined) this.node.notifyKilled({ ...owner, pid, reason });
  }

  private postponeProtection(): void {
    const { count } = this.protectionFailures;
    this.protectionFailures = { count: count + 1, retryAt: this.node.now() + protectionRetryMs * 2 ** count };
  }

  private countMove(): void {
    this.save({ moves: this.record.moves + 1, since: Date.now() });
    this.options.onChange();
  }

  private backOff(): void {
    this.backoffUntil = this.node.now() + this.nextPauseMs();
    this.setbacks += 1;
  }

  private nextPauseMs(): number {
    return Math.min(backoffMs.most, backoffMs.first * 2 ** this.setbacks);
  }

  private save(changes: Partial<AdoptionRecord>): void {
    this.record = { ...this.record, ...changes };
    writeState(this.directory, 'record', JSON.stringify(this.record));
  }
}
