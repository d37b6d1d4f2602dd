// Moves one ordinary process away from its home and back, by driving its deputy (deputy/home/home.c).
// stay/rules.ts decides what follows from each step.
//
// A move away has four steps:
//
//   inspect  finds what keeps the process at home, the protection that it needs, and the CPU features that it uses
//   reserve  asks the other node, which starts its side of the deputy, and answers with a port
//   request  writes the file `request`, records the stay, and starts the deputy or signals one that is still there
//   wait     polls the deputy's file `status`, until the process has left or the attempt has failed
//
// From then on the two deputies need no agent. `refresh` reads the status, and so notices a return that the deputy has
// decided on. To call the process home, the agent sends its deputy SIGTERM. A move between two other nodes is a return
// and a departure. If the process may as well stay where it is, the next node is reserved first, so that a refusal
// costs nothing.
//
// Three things are kept apart: `state` is the rules' own, `record` is saved for the next agent, and `estimator` judges
// whether moves pay.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { removeTree } from '../../../base/files/remove-tree.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { agentProtocol } from '../../../cluster/protocol.ts';
import type { JobOffer } from '../../balancing-rules/job-admission.ts';
import type { MoveReason } from '../../balancing-rules/situation.ts';
import type { MigrationBlocker } from '../../messages/jobs.ts';
import { jobIdOf } from '../mosrun/job-ids.ts';
import type { ThisNode } from '../node/this-node.ts';
import { sessionLeaderOf } from '../notices/kill-notices.ts';
import { featuresOfAdopted } from '../proc/instructions.ts';
import { statOf } from '../proc/processes.ts';
import { delegationWords, ownDirectories } from './common-files.ts';
import { tickMs } from './computing.ts';
import { type Consent, consentFor, protectionOf } from './consent.ts';
import { enforceCpuLimit, readCpuLimit } from './cpu-limit.ts';
import {
  deputyProgram,
  isRunning,
  missingProgramError,
  type ProcessId,
  selfContainedHint,
  signalProcess,
  startRecordedDeputy,
  whyDeputyIsUnavailable,
} from './deputy-program.ts';
import { hasNomigVariable } from './locks.ts';
import type { MosrunJobs } from './mosrun-jobs.ts';
import { MoveEstimator } from './move-estimator.ts';
import { namedBy, permittedNodes, untrustedError } from './permitted-nodes.ts';
import { type ProcessInfo, readProcessInfo } from './process-info.ts';
import type { Programs } from './programs.ts';
import { blockersOf, isGraphical, isWrittenByOthers } from './refusals.ts';
import { cancel, isRefusal, type Reservation, reserve } from './reservation.ts';
import {
  type AdoptionRecord,
  type DeputyStatus,
  type NamedNodes,
  type Protection,
  protectionNumbers,
  readDeputyStatus,
  readRepaidMs,
  readState,
  type Terms,
  writeRequest,
  writeState,
} from './state-files.ts';
import { nextPauseMs, tripRatio } from './stay/backoff.ts';
import {
  advanceStay,
  hasLeft,
  initialStayState,
  isUnprotected,
  isWatched,
  type Stay,
  type StayEffect,
  type StayEvent,
  type StayState,
} from './stay/rules.ts';
import { lacksInstruction, UnfitNodes } from './unfit-nodes.ts';

const pollIntervalMs = 25;
const maxPollIntervalMs = 250;
/** A return waits for calls that cannot be interrupted, as on a file server that is down. */
const stuckAfterMs = 120_000;
/** A process avoids a node that it has failed to reach for this many of its pauses, and tries others meanwhile. */
const pausesPerFailedNode = 8;
/** Time for a process to end after its deputy has died. */
const exitDelayMs = 1000;
/** Time for a returned process to make the system call that brought it home, and for a round to see its effect. */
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
  readonly offerOf: (process: ProcessInfo) => JobOffer;
}

export class AdoptedProcess {
  readonly id: JobId;
  /** The record for the next agent. Only the effects of the rules change its `node`, `attempt`, `moves` and `awayMs`. */
  record: AdoptionRecord;
  readonly estimator: MoveEstimator;
  /** Outcome of the user's last request, for /hpc. */
  asked = '';
  /** True if its environment says so. This is known once its program is identified. */
  descendsFromNomig = false;

  private state: StayState;
  private readonly failedNodes = new UnfitNodes();
  private isCheckingLimit = false;
  private readonly node: ThisNode;
  private readonly options: AdoptedProcessOptions;
  private readonly directory: string;

  constructor(node: ThisNode, options: AdoptedProcessOptions, found: ProcessId | AdoptionRecord) {
    this.node = node;
    this.options = options;
    this.record = { attempt: 0, moves: 0, awayMs: 0, began: Date.now(), since: Date.now(), ...found };
    this.state = initialStayState(node.self, this.record.node);
    this.id = jobIdOf(node.self, found);
    this.directory = join(options.directory, this.id);
    this.estimator = new MoveEstimator(node, async (process) => {
      if (await hasNomigVariable(process.pid)) this.descendsFromNomig = true;
      return await options.programs.of(process, options.jobs.of(process.pid)?.portable === true);
    });
    // The previous agent may have been killed before it announced its request.
    if (!this.isHome && this.isRequestWaiting()) signalProcess(this.record.deputy, 'SIGURG');
  }

  get stay(): Stay {
    return this.state.stay;
  }

  /** True between stays. */
  get isHome(): boolean {
    return this.stay.phase === 'home';
  }

  /** True while a deputy traces it at home. */
  get isFollowed(): boolean {
    return this.isHome && isRunning(this.record.deputy);
  }

  /** The target of the move in progress. */
  get goingTo(): number | undefined {
    return this.state.move?.to;
  }

  /** The node where it computes, unless that is its home. */
  get host(): number | undefined {
    return this.stay.phase === 'away' ? this.stay.node : undefined;
  }

  get isUnprotected(): boolean {
    return isUnprotected(this.stay);
  }

  /** True if it belongs to a mosrun job. */
  get isInJob(): boolean {
    return this.options.jobs.of(this.record.pid) !== undefined;
  }

  get isLost(): boolean {
    return this.state.isLost;
  }

  get lastReason(): string | undefined {
    return this.state.lastReason;
  }

  get backoffUntil(): number {
    return this.state.backoff.backoffUntil;
  }

  /** True if a protected stay is not worth trying. */
  get needsConsent(): boolean {
    return this.isUnprotected || this.node.now() < this.state.backoff.protectionRetryAt;
  }

  /** True if another trial would end as the last one did, at a reading of its CPU clock. */
  get readsCpuClock(): boolean {
    return this.state.backoff.readsCpuClock;
  }

  /** True if its deputy has seen it take a file lock, so that it leaves only with consent, or in a job. */
  get takesLocks(): boolean {
    return this.state.backoff.takesLocks;
  }

  /** Returns the nodes that the balancer should not choose for it, each with the reason. */
  unfitNodes(): ReadonlyMap<number, string> {
    return new Map([...this.failedNodes.reasons(this.node), ...this.estimator.program.unfit.reasons(this.node)]);
  }

  tripRatio(): number {
    return tripRatio(this.state.backoff, this.node.now());
  }

  consent(): Consent {
    const { pid, chosenNode } = this.record;
    const job = this.options.jobs.of(pid);
    return {
      allowsUnprotected: job?.allowsUnprotected === true,
      jobNodes: job?.named === undefined ? [] : namedBy(this.read()?.uids[0], job.named),
      chosenNode,
      alwaysOn: this.options.alwaysOn(),
    };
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

  /** Returns the other nodes that may host this process. Undefined stands for all. */
  permittedNodes(): ReadonlySet<number> | undefined {
    const trusted = this.node.trust.trusted();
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
    return this.host !== undefined && this.node.trust.isKnown() && !this.isPermittedOn(this.host);
  }

  /** Applies its limit on CPU time to the time used on all nodes, and logs its errors. */
  async checkCpuLimit(): Promise<void> {
    const { pid, hasCpuLimit } = this.record;
    const limit = this.limitCountsStays() && !this.isCheckingLimit ? readCpuLimit(pid) : undefined;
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
  read(): ProcessInfo | undefined {
    const process = readProcessInfo(this.record.pid);
    return process?.start === this.record.start && process.state !== 'Z' ? process : undefined;
  }

  /** Returns its CPU time on all nodes. */
  usedMs({ ticks }: ProcessInfo): number {
    const { awayMs } = this.record;
    const uncountedMs = awayMs === 0 ? 0 : Math.max(0, awayMs - readRepaidMs(this.directory));
    return ticks * tickMs + uncountedMs + (this.stay.status?.cpuMs ?? 0);
  }

  blockersOf(process: ProcessInfo): readonly MigrationBlocker[] {
    if (!existsSync(deputyProgram())) {
      const { message, hint = '' } = missingProgramError();
      return [{ code: 'deputy', message, remedy: hint }];
    }
    const unavailable = whyDeputyIsUnavailable(this.node.versions.kernel);
    if (unavailable !== undefined)
      return [{ code: 'deputy', message: `this node ${unavailable}`, remedy: selfContainedHint }];
    const blockers = blockersOf(process, this.record.deputy?.pid, this.isInJob);
    return [...this.node.trust.blockersOf(process), ...blockers];
  }

  /** Reads the deputy's status, and notices the end of a stay. */
  refresh(): void {
    const follower = this.isFollowed && this.record.deputy && statOf(this.record.deputy.pid);
    if (follower) this.estimator.noteTracing(follower.ticks * tickMs);
    if (!isWatched(this.stay)) return;
    // In this order, the status of a deputy that has exited is its last.
    const hasDeputy = isRunning(this.record.deputy);
    const status = this.readStatus();
    this.apply({ kind: 'seen', hasDeputy, status: status?.attempt === this.record.attempt ? status : undefined });
  }

  /**
   * Moves the process to a node, by way of its home. Throws `FarmError`. The process then runs at home, or where it
   * was if it need not leave there and the next node has refused.
   */
  async move(move: Move): Promise<void> {
    const { to, reason } = move;
    if (this.goingTo !== undefined)
      throw new FarmError('job.moving', `it is on its way to node ${this.goingTo} already`, 'try again in a second');
    if (to === (this.stay.node ?? this.node.self)) return;
    this.apply({ kind: 'move', to, reason });
    try {
      if (to === this.node.self) await this.recall();
      else await this.moveAway(move);
    } catch (error) {
      this.apply({ kind: 'failed', message: errorMessage(error), isRefusal: isRefusal(error) });
      this.node.log('info', 'adoption.failed', { pid: this.record.pid, reason: errorMessage(error) });
      throw error;
    } finally {
      this.apply({ kind: 'settled' });
    }
  }

  /** Deletes its files. */
  forget(): void {
    // biome-ignore lint/plugin/recursiveDeletion: the agent has made it in the node's /run
    removeTree(this.directory);
  }

  /** Between stays, this is the status of the last one. */
  private readStatus(): DeputyStatus | undefined {
    return readState(this.directory, 'status', readDeputyStatus);
  }

  /**
   * A limit that appears long after a stay is left to the kernel unless a deputy corrects the program's clocks, since it
   * may be relative to them.
   */
  private limitCountsStays(): boolean {
    const hasJustReturned = this.node.now() - this.state.returnedAt < lastCallMs;
    return this.record.hasCpuLimit || this.isFollowed || hasLeft(this.stay) || hasJustReturned;
  }

  private async recall(): Promise<void> {
    const began = this.node.now();
    if (!this.isHome) signalProcess(this.record.deputy, 'SIGTERM');
    for (this.refresh(); !this.isHome; this.refresh()) {
      if (this.node.now() - began > stuckAfterMs) {
        const reason = `it has not returned from node ${this.stay.node} in ${stuckAfterMs / 1000} s`;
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
      const needs = this.stay.phase === 'away' ? this.stay.reservation?.neededFeatures : undefined;
      if (needs !== undefined && mayStayIfRefused(reason))
        reservation = await this.reserve(to, offerOf(this.readOrThrow()), needs);
      if (!this.isHome) await this.recall();
      const began = this.node.now();
      const process = this.readOrThrow();
      const offer = reservation?.offer ?? offerOf(process);
      const mustPay = mustSaveCpuTime(reason, offer, this.node.self);
      if (mustPay) this.estimator.beginTrial(this.id, process);
      const { protection, neededFeatures } = await this.inspect(process, move);
      if (reservation === undefined || isOutdated(reservation, neededFeatures, this.node.now())) {
        if (reservation !== undefined) await cancel(this.node, reservation);
        reservation = await this.reserve(to, offer, neededFeatures, process);
      }
      const isAsked = reason === 'asked';
      const { isInJob } = this;
      const terms = { isTrial: mustPay && !isInJob, avoidsLocks: !isAsked && !isInJob && !this.hasConsentFor(to) };
      await this.depart(reservation, protection, isAsked, terms);
      const ms = Math.round(this.node.now() - began);
      this.node.log('info', 'adoption.done', { job: this.id, user: reservation.identity.uid, processes: 1, to, ms });
    } catch (error) {
      if (reservation !== undefined && this.stay.node !== to) void cancel(this.node, reservation);
      if (!(error instanceof FarmError)) this.readOrThrow(); // its files in /proc vanish when it ends
      throw error;
    }
  }

  private readOrThrow(): ProcessInfo {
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
    await this.node.trust.confirm();
    this.requirePermitted(to);
    const { pid, name: command, uids, gids } = process;
    const [uid = 0] = uids;
    const [gid = 0] = gids;
    const identity = { pid, uid, gid, command, moves: this.record.moves + 1, used: this.usedMs(process) };
    return await reserve(this.node, to, { offer, identity, neededFeatures }, this.estimator.program.unfit);
  }

  /** Returns the terms on which a process at home can leave. Throws `FarmError` if it cannot. */
  private async inspect(process: ProcessInfo, move: Move) {
    const { pid } = process;
    const job = this.options.jobs.of(pid);
    const [blocker] = this.blockersOf(process);
    if (blocker !== undefined) throw new FarmError('process.immovable', blocker.message, blocker.remedy);
    // A deputy that has followed the process since before an upgrade would take the request.
    if (isRunning(this.record.deputy) && this.readStatus()?.protocol !== agentProtocol)
      throw new FarmError(
        'process.immovable',
        'it is still controlled by a helper process of another version of farm',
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

  private async depart(
    reservation: Reservation,
    protection: Protection,
    isAsked: boolean,
    terms: Terms,
  ): Promise<void> {
    const { to, port, key, directories, identity } = reservation;
    this.requirePermitted(to); // the other node decides how long its reservation takes
    const { awayMs, moves } = this.record;
    const attempt = this.record.attempt + 1;
    const request = [
      attempt,
      this.options.addressOf(to),
      port,
      key,
      awayMs,
      protectionNumbers[protection],
      Number(isAsked),
    ];
    if (directories !== undefined && this.node.trust.sharesFiles) {
      const home = { id: this.node.self, directories: ownDirectories(this.node.versions.image) };
      request.push(...delegationWords(home, { id: to, directories }));
    }
    this.recordOwner();
    const failuresBefore = this.state.backoff.protectionFailures;
    await this.requestStay(request.join(' '), terms, reservation);
    if (this.record.moves > moves) return;
    const reason = this.lastReason ?? 'its deputy has ended';
    if (!isRunning(this.record)) throw new FarmError('process.changed', `process ${identity.pid} has ended`);
    if (this.state.backoff.protectionFailures > failuresBefore) throw new FarmError('process.unprotected', reason);
    this.failedNodes.add(this.node, to, reason, pausesPerFailedNode * nextPauseMs(this.state.backoff));
    throw new FarmError('process.immovable', reason);
  }

  /** Throws `FarmError` `process.unprotected`. */
  private protectionFor({ to, reason }: Move, maps: string): Protection {
    const canBeProtected = !isWrittenByOthers(maps);
    if (!canBeProtected) this.apply({ kind: 'unprotectable' });
    const protection = protectionOf({ hasConsent: this.hasConsentFor(to), canBeProtected, reason });
    if (protection !== undefined) return protection;
    throw new FarmError(
      'process.unprotected',
      'it is part of an MPI program, whose other processes write into its memory',
    );
  }

  /** Hands the request to the deputy, and waits until the process has left or the attempt has failed. */
  private async requestStay(request: string, terms: Terms, reservation: Reservation): Promise<void> {
    const { pid, start, deputy: follower } = this.record;
    writeRequest(this.directory, request, terms);
    try {
      // The record comes first, or an agent that is killed now would leave a stay that the next one does not know.
      this.apply({ kind: 'requested', reservation });
      // A deputy that follows the process at home takes the request, unless it is just exiting.
      signalProcess(follower, 'SIGURG');
      while (this.isRequestWaiting() && isRunning(follower)) await delay(pollIntervalMs);
    } finally {
      this.apply({ kind: 'asked' });
    }
    const args = ['home', String(pid), String(start), ...this.node.trust.deputyArgs(reservation.identity.uid)];
    if (this.isRequestWaiting())
      startRecordedDeputy(this.directory, args, (deputy) => this.save({ deputy })).once('exit', () =>
        this.noteDeputyExit(),
      );
    const began = this.node.now();
    while (this.stay.phase === 'leaving') {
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

  private apply(event: StayEvent): void {
    const { state, effects } = advanceStay(this.state, event, this.node.now());
    this.state = state;
    for (const effect of effects) this.carryOut(effect);
  }

  private carryOut(effect: StayEffect): void {
    const { record, estimator, node } = this;
    switch (effect.kind) {
      case 'open':
        this.save({ attempt: record.attempt + 1, node: effect.node });
        break;
      case 'close':
        this.save({ node: undefined, awayMs: record.awayMs + effect.cpuMs });
        break;
      case 'account':
        estimator.noteStatus(effect.status);
        break;
      case 'countMove':
        this.save({ moves: record.moves + 1, since: Date.now() });
        this.options.onChange();
        break;
      case 'judge': {
        const isLosing = estimator.account?.isLosing;
        const mayLeave = estimator.endTrial(effect.ending, effect.cpuMs);
        const verdict = isLosing === undefined ? undefined : { isLosing, mayLeave };
        this.apply({ kind: 'judged', verdict, isUntrusted: this.isOnUntrustedNode });
        break;
      }
      case 'abandonTrial':
        estimator.endTrial();
        break;
      case 'avoidCpu':
        estimator.program.unfit.add(node, effect.node, lacksInstruction);
        if (effect.cpuModel !== undefined) estimator.program.unfit.addCpu(node, effect.cpuModel);
        break;
      case 'notify':
        this.notifyUser(effect.reason);
        break;
      case 'notifyIfKilled':
        node.after(exitDelayMs, () => isRunning(this.record) || this.notifyUser(effect.reason));
        break;
      default:
        this.announceEnd(effect);
    }
  }

  private announceEnd({ kind, node, status, reason }: StayEffect & { kind: 'lost' | 'returned' }): void {
    const { id: job } = this;
    const { cpuMs, workMs, lostMs, homeCpuMs: homeMs, trips, isNodeLost } = status;
    const figures = { cpuMs, workMs, lostMs, homeMs, trips };
    this.options.onChange();
    this.options.onStayEnded(this);
    if (kind === 'lost') this.node.log('error', 'adoption.lost', { job, node, reason });
    else this.node.log(isNodeLost ? 'warn' : 'info', 'adoption.returned', { job, node, ...figures, reason });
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

  private save(changes: Partial<AdoptionRecord>): void {
    this.record = { ...this.record, ...changes };
    writeState(this.directory, 'record', JSON.stringify(this.record));
  }
}

function mayStayIfRefused(reason: MoveReason): boolean {
  return reason === 'cost' || reason === 'asked';
}

/** Returns false for a move that a user has asked for, that frees memory, or that leads to the process's files. */
function mustSaveCpuTime(reason: MoveReason, offer: JobOffer, home: number): boolean {
  return reason !== 'asked' && reason !== 'memory' && offer.job.traffic.node === home;
}

function isOutdated(reservation: Reservation, neededFeatures: readonly string[], now: number): boolean {
  return reservation.neededFeatures.join() !== neededFeatures.join() || now > reservation.validUntil;
}
