// Tracks this node's ordinary processes: which are CPU-bound, which have been adopted, and what users ask of them. The
// balancer, /hpc and the server treat them as jobs. See docs/jobs/adoption.md.

import { freemem } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { serveCall } from '../../../cluster/link/link.ts';
import type { JobListed } from '../../../cluster/messages/server/jobs.ts';
import { mosrunNames } from '../../../cluster/mosrun-names.ts';
import { agentProtocol } from '../../../cluster/protocol.ts';
import type { SentProcess } from '../../balancing-rules/expected-loads.ts';
import type { Job } from '../../balancing-rules/job.ts';
import type { JobOffer } from '../../balancing-rules/job-admission.ts';
import type { HomeState, MoveReason } from '../../balancing-rules/situation.ts';
import type { HpcJob } from '../../hpc/info.ts';
import { type MoveOnRequest, moveOnCall } from '../../messages/adoption.ts';
import { commandOf, jobIdOf } from '../mosrun/job-ids.ts';
import type { ThisNode } from '../node/this-node.ts';
import { statOf } from '../proc/processes.ts';
import { AdoptedProcess, type AdoptedProcessOptions } from './adopted-process.ts';
import { Candidates, type CandidatesOptions } from './candidates.ts';
import { consentFor } from './consent.ts';
import { isRunning, type ProcessId, signalProcess } from './deputy-program.ts';
import { type Hold, otherWaysHint } from './holds.ts';
import { JobOrphans } from './job-orphans.ts';
import { JobPlacement } from './job-placement.ts';
import { type Locks, openLocks } from './locks.ts';
import { describePermitted, inBoth, namedBy, noPermittedNode } from './permitted-nodes.ts';
import { ancestorsOf, type ProcessInfo } from './process-info.ts';
import { Programs } from './programs.ts';
import { createStayRevoker, type RevocableStay } from './revocation.ts';
import { findRecords, readAdoptionRecord } from './state-files.ts';
import { describeStay } from './stay/text.ts';

/** A host that asks to move a guest learns of a refusal that comes within this time. */
const refusalWaitMs = 1000;
/** `why` mentions the delay of trips from this ratio on. */
const notableTripRatio = 0.25;
/** `why` names at most this many unfit nodes. */
const maxUnfitNotes = 5;

export type AdoptionsOptions = Omit<AdoptedProcessOptions, 'programs' | 'onStayEnded'> &
  Pick<CandidatesOptions, 'which' | 'networkRate'>;

/** The balancer's part in a move. */
export interface Placer {
  offerOf(job: Job, reason: MoveReason, host?: number): JobOffer;
  noteCandidate(): void;
  noteStayEnded(): void;
  shareAtHome(): number;
  /** Returns the best node for a job that is at home, or why it should stay. */
  choose(job: Job): number | string;
}

export class Adoptions {
  private readonly known = new Map<number, AdoptedProcess>();
  private readonly node: ThisNode;
  private readonly options: AdoptionsOptions & AdoptedProcessOptions;
  private readonly locks: Locks;
  private readonly busy: Candidates;
  private readonly orphans: JobOrphans;
  private readonly placement: JobPlacement;
  private readonly revokeStays: (stays: readonly RevocableStay[]) => void;
  /** The processes that must stay at home for now, with their descendants. */
  readonly pinned = new Set<number>();
  private placer: Placer | undefined;

  constructor(node: ThisNode, options: AdoptionsOptions) {
    this.node = node;
    this.options = {
      ...options,
      programs: new Programs(),
      onStayEnded: ({ record, goingTo }) => {
        // A process that was called home is measured for seconds before it leaves again.
        if (goingTo === node.self) this.busy.forget(record.pid);
        else this.busy.noteReturn(record.pid);
        this.placer?.noteStayEnded();
      },
    };
    this.revokeStays = createStayRevoker(() => true, node.now);
    this.locks = openLocks(join(options.directory, '..', 'locked'));
    this.orphans = new JobOrphans(node.log, (pid) => this.busy.noteReturn(pid));
    this.busy = new Candidates(node, {
      ...options,
      track: ({ pid, start }) => {
        const one =
          this.known.get(pid)?.record.start === start && options.which !== 'off'
            ? this.known.get(pid)
            : this.track(pid);
        if (one === undefined && options.which === 'off') void this.orphans.examine({ pid, start });
        return one?.record.start === start ? one : undefined;
      },
      isLocked: (pid) => this.isLocked(pid),
      onCandidate: () => this.placer?.noteCandidate(),
    });
    this.placement = new JobPlacement(node, options.jobs, {
      track: (pid) => this.track(pid),
      isAway: (pid) => this.isAway(pid),
      isLocked: (pid) => this.isLocked(pid),
      move: (id, to, namingUid) => this.moveAsAsked(id, to, namingUid),
    });
    for (const record of findRecords(options.directory, readAdoptionRecord)) {
      const one = new AdoptedProcess(node, this.options, record);
      this.known.set(record.pid, one);
      if (record.node !== undefined) node.log('info', 'adoption.settled', { job: one.id, adopted: true });
    }
    this.refresh();
  }

  /** Allows moves from now on. */
  start(placer: Placer): void {
    this.placer = placer;
    serveCall(this.node.link, moveOnCall, (from, request) => {
      const { job } = request;
      const one = this.find(job);
      if (one?.stay.node !== from) throw new FarmError('job.unknown', `job ${job} does not run on node ${from}`);
      return this.moveOn(one, request);
    });
    this.placement.start();
  }

  /** Notices the processes that have returned or ended. Called once a second. */
  refresh(): void {
    for (const job of this.options.jobs.prune()) {
      this.node.log('info', 'job.ended', { job: jobIdOf(this.node.self, job) });
      this.options.onChange();
    }
    for (const [pid, one] of this.known) {
      const hasEnded = !isRunning(one.record);
      one.refresh();
      this.recallIfBarred(one);
      this.recallIfLosing(one);
      void one.checkCpuLimit();
      if (!hasEnded || !one.isHome || one.goingTo !== undefined) continue;
      one.forget();
      one.estimator.noteExit();
      this.busy.noteExit(pid);
      this.known.delete(pid);
    }
    this.orphans.prune();
    this.recallFromUntrusted();
  }

  search(state: HomeState): boolean {
    const onTrial = this.away().filter(({ estimator }) => estimator.account?.isGaining === false);
    for (const one of onTrial) {
      one.refresh();
      this.recallIfLosing(one);
    }
    return this.busy.search(state);
  }

  candidates(): readonly Job[] {
    return this.placer === undefined ? [] : this.busy.jobs();
  }

  sent(): readonly SentProcess[] {
    return [...this.known.values()].flatMap((one) => {
      const to = one.goingTo ?? one.host ?? this.node.self;
      return to === this.node.self ? [] : { job: one.id, to, cpu: this.busy.activityOf(one)?.cpu ?? 0 };
    });
  }

  /** Returns the moves away from here that are in progress. */
  leaving(): readonly { readonly job: JobId; readonly to: number }[] {
    return [...this.known.values()].flatMap(({ id, goingTo }) =>
      goingTo === undefined || goingTo === this.node.self ? [] : [{ job: id, to: goingTo }],
    );
  }

  /** Resolves with the error if the move fails, which is then logged and shown by `why`. */
  async move(id: JobId, to: number, reason: MoveReason): Promise<unknown> {
    const one = this.find(id);
    const placer = this.placer;
    try {
      if (one === undefined) throw new FarmError('job.unknown', `job ${id} has ended`);
      if (placer === undefined) throw new FarmError('process.immovable', 'the agent is starting or stopping');
      const isPinned = [one.record.pid, ...ancestorsOf(one.record.pid)].some((pid) => this.pinned.has(pid));
      if (isPinned && to !== this.node.self)
        throw new FarmError('checkpoint.busy', 'a checkpoint of it is being made', 'try again when it has finished');
      const { host } = one;
      this.busy.noteLeaving(one);
      await one.move({ to, reason, offerOf: (process) => placer.offerOf(this.busy.jobOf(one, process), reason, host) });
      if (!one.isHome) this.busy.forget(one.record.pid);
      return undefined;
    } catch (error) {
      return error;
    }
  }

  /** Like `move`, to a node that a person has named. The process takes its descendants along. */
  moveOnRequest(id: JobId, to: number): Promise<unknown> {
    const one = this.find(id);
    return one === undefined ? this.move(id, to, 'asked') : this.placement.moveOnRequest(one, to, 'user');
  }

  /** Moves a process at its user's request, and records the outcome for /hpc. Throws `FarmError` `job.unknown`. */
  request(pid: number, target: number | 'balance'): void {
    const one = this.track(pid);
    const process = one?.read();
    if (one === undefined || process === undefined) throw new FarmError('job.unknown', `job ${pid} has ended`);
    const to = target === 'balance' ? this.choose(one, process) : target;
    one.asked = typeof to === 'number' ? 'moving' : `done: ${to}`;
    if (typeof to !== 'number') return;
    void this.placement.moveOnRequest(one, to, target === 'balance' ? 'balancer' : 'user').then((error) => {
      one.asked = error === undefined ? 'done' : `failed: ${errorMessage(error)}`;
    });
  }

  /** Calls all processes home. */
  bring(): void {
    for (const job of this.options.jobs.all()) this.options.jobs.assign(job, undefined);
    for (const { id } of this.away()) void this.move(id, this.node.self, 'bring');
  }

  away(): readonly AdoptedProcess[] {
    return [...this.known.values()].filter(({ isHome }) => !isHome);
  }

  stays(processes = this.away()): readonly RevocableStay[] {
    return processes.flatMap(({ record: { deputy }, stay: { node, status } }) =>
      node === undefined || status?.isNodeLost ? [] : [{ node, deputy }],
    );
  }

  find(id: JobId): AdoptedProcess | undefined {
    return this.known.values().find((one) => one.id === id);
  }

  lock(pid: number, locked: boolean): void {
    this.locks.set(pid, locked);
    this.busy.noteLocksChanged();
  }

  /** A signal to a mosrun job reaches all its processes. */
  signal(id: JobId, signal: NodeJS.Signals): void {
    const { jobs } = this.options;
    const record = this.find(id)?.record;
    const others = record && jobs.startedAs(record.pid) ? jobs.processesFrom(record.pid).slice(1).map(statOf) : [];
    for (const process of [record, ...others]) signalProcess(process, signal);
  }

  /** Describes an ordinary process in /hpc's job format; undefined for an unknown pid. */
  describe(pid: number): Omit<HpcJob, 'thinks'> | undefined {
    const one = this.track(pid);
    one?.refresh();
    const process = one?.read();
    if (one === undefined || process === undefined) return undefined;
    const job = this.options.jobs.startedAs(pid);
    // mosrun is about to become a job, or is the deputy of a self-contained one.
    if (job === undefined && mosrunNames.includes(process.name)) return undefined;
    const { record, goingTo, asked } = one;
    const { status } = one.stay;
    const node = one.host ?? this.node.self;
    const obstacles = one.blockersOf(process);
    const isFree = obstacles.length === 0 && status === undefined;
    const locked = this.isLocked(pid);
    const hold = isFree && !locked && goingTo === undefined ? this.busy.holdOf(one, process) : undefined;
    return {
      pid,
      uid: process.uids[0] ?? 0,
      command: job === undefined ? process.name : commandOf(job.args),
      node,
      atHome: node === this.node.self,
      moves: record.moves,
      goingTo,
      locked,
      cpu: (status === undefined ? this.busy.activityAtHome(pid) : this.busy.activityOf(one))?.cpu ?? 0,
      memory: status?.memory || process.memory,
      used: one.usedMs(process),
      obstacles,
      holds: hold === undefined ? [] : [hold.message],
      asked,
      saved: [...this.notesOf(one, hold), ...describePermitted(isFree ? one.permittedNodes() : undefined, node, pid)],
      protection: this.protectionOf(one),
      isPlain: job === undefined && record.moves === 0,
    };
  }

  /** Describes the mosrun jobs, and the processes that have moved at least once. */
  jobs(): readonly Omit<HpcJob, 'thinks'>[] {
    const moved = [...this.known.values()].map(({ record }) => record).filter(({ moves }) => moves > 0);
    const pids = new Set([...this.options.jobs.all(), ...moved].map(({ pid }) => pid));
    return [...pids].flatMap((pid) => this.describe(pid) ?? []).filter(({ isPlain }) => !isPlain);
  }

  /** Describes the same for the server. */
  listed(): readonly JobListed[] {
    return this.jobs().flatMap(({ pid, uid, command, node, cpu, memory, used, moves, goingTo, locked, obstacles }) => {
      const one = this.known.get(pid);
      if (one === undefined) return [];
      const { args = [command], directory = '', began = one.record.began } = this.options.jobs.startedAs(pid) ?? {};
      return {
        id: one.id,
        home: this.node.self,
        node,
        pid,
        uid,
        command,
        cpu,
        memory,
        used,
        moves,
        goingTo,
        locked,
        args,
        directory,
        state: statOf(pid)?.state === 'T' ? 'stopped' : 'running',
        began,
        since: one.record.since,
        cannotMove: obstacles.map(({ message }) => message),
      };
    });
  }

  /** Starts no further moves. Those in progress need no agent. */
  close(): void {
    this.placer = undefined;
  }

  private isLocked(pid: number): boolean {
    return this.locks.of(pid) ?? this.known.get(pid)?.descendsFromNomig ?? false;
  }

  private isAway(pid: number): boolean {
    return this.known.get(pid)?.isHome === false;
  }

  private stemsFromMosrun(process: ProcessId): boolean {
    return this.options.jobs.of(process.pid) !== undefined || this.orphans.has(process);
  }

  /** Returns undefined if the process has ended, or adoption is off and no mosrun has started it. */
  track(pid: number): AdoptedProcess | undefined {
    const start = statOf(pid)?.start;
    if (start === undefined) return undefined;
    if (this.options.which === 'off' && !this.isAway(pid) && !this.stemsFromMosrun({ pid, start })) return undefined;
    if (this.known.get(pid)?.record.start !== start) {
      this.known.get(pid)?.forget();
      this.known.set(pid, new AdoptedProcess(this.node, this.options, { pid, start }));
    }
    return this.known.get(pid);
  }

  /** Returns the balancer's choice for a process, or why it stays. */
  private choose(one: AdoptedProcess, process: ProcessInfo): number | string | undefined {
    if (!one.isHome) return `it runs on node ${one.stay.node}, whose balancer decides`;
    if (this.busy.lacksPermittedNode(one)) return noPermittedNode;
    const job = this.busy.jobOf(one, process);
    return this.placer?.choose({ ...job, allowed: inBoth(job.allowed, one.permittedNodes()) });
  }

  /** Answers the host's request to move a guest. One that must leave there, but may not go to `to`, comes home. */
  private async moveOn(one: AdoptedProcess, { to, reason, waits }: MoveOnRequest) {
    const { self, others } = this.node;
    const locked = this.isLocked(one.record.pid);
    const started = this.options.jobs.of(one.record.pid);
    const openNodes = () => inBoth(this.busy.nodesOpenTo(one), one.permittedNodes());
    const isOpen = (node: number, unfit = one.unfitNodes(), open = openNodes()): boolean =>
      (node === self || (open?.has(node) ?? true)) && !unfit.has(node) && (started?.allowed?.includes(node) ?? true);
    // The request comes from root on the host, and not from the user.
    const mayGo = reason === 'asked' ? one.isPermittedOn(to) : !locked && isOpen(to);
    const { account } = one.estimator;
    const isWorthIt = one.estimator.isWorthMovingOn(one.stay.status?.memory ?? 0);
    const isBetterAway = account?.isGaining === true && 1 - waits > (this.placer?.shareAtHome() ?? 1);
    const refusesOtherNode = reason === 'cost' && !(mayGo && isWorthIt);
    const refusesHome = reason === 'slower' && (locked || isBetterAway);
    let stays = refusesOtherNode || refusesHome;
    if (!stays) {
      this.options.jobs.assign(started, undefined);
      const moved = this.move(one.id, mayGo ? to : self, reason);
      stays = reason === 'cost' && (await Promise.race([moved, delay(refusalWaitMs)])) !== undefined;
    }
    const unfit = one.unfitNodes();
    const open = openNodes();
    return { locked, stays, avoided: others().filter((node) => !isOpen(node, unfit, open)) };
  }

  private notesOf(one: AdoptedProcess, hold: Hold | undefined): readonly string[] {
    const { pid } = one.record;
    const { node, status, reservation } = one.stay;
    if (status !== undefined && node !== undefined)
      return describeStay({
        pid,
        node,
        status,
        hasLeftForFiles: reservation?.offer.job.traffic.node === node,
        isProtected: !one.isUnprotected,
        isUntrusted: one.isOnUntrustedNode,
        consent: consentFor(one.consent(), node),
      });
    const data = this.busy.activityAtHome(pid)?.data;
    const waits = data && `it spends ${Math.round(100 * data.ratio)} % of its time on files in /mfs/${data.node}`;
    const isHeldByMemory = this.busy.isShortOfMemory && this.protectionOf(one) === 'needs-consent';
    const memory = isHeldByMemory
      ? 'this node is short of memory, but moving it would free none: its protection needs a copy here'
      : undefined;
    const threads = this.busy.isCostlyToProtect(one)
      ? 'it has several busy threads and makes regular system calls, so its protection would take too much time'
      : undefined;
    const isSlowAway = one.tripRatio() >= notableTripRatio;
    const trips = isSlowAway
      ? `by its last stay, trips home would make it take ${Math.round(100 * one.tripRatio())} % longer on another node`
      : undefined;
    const traced = one.isFollowed
      ? 'it is traced, to add its time away to its CPU clocks or to end a call; that slows its system calls, and keeps debuggers out'
      : undefined;
    const unfit = [...one.unfitNodes()].slice(0, maxUnfitNotes).map(([id, why]) => `it avoids node ${id}: ${why}`);
    const hint = hold?.isUnsuited || isSlowAway || one.needsConsent || threads ? otherWaysHint : undefined;
    return [one.lastReason, traced, waits, memory, threads, trips, ...unfit, hint].filter((note) => note !== undefined);
  }

  private protectionOf(one: AdoptedProcess): HpcJob['protection'] {
    if (one.host !== undefined) return one.isUnprotected ? 'unprotected' : 'protected';
    return this.busy.lacksProtection(one) && !one.consent().allowsUnprotected ? 'needs-consent' : undefined;
  }

  /**
   * Naming a node is a user's consent for it, which replaces an earlier one unless the move fails. `uid` is undefined if
   * she has left the choice to the balancer.
   */
  private async moveAsAsked(id: JobId, to: number, uid: number | undefined): Promise<unknown> {
    const one = this.find(id);
    const { chosenNode: before, named } = one?.record ?? {};
    const isNamed = uid !== undefined && uid === one?.read()?.uids[0];
    one?.chooseNode(uid === undefined ? undefined : to);
    // Until it has moved, it may also stay where it is.
    if (isNamed) one?.setNamed({ uid, nodes: [...namedBy(uid, named), to] });
    const error = await this.move(id, to, 'asked');
    if (error !== undefined) this.find(id)?.chooseNode(before);
    if (isNamed) this.find(id)?.setNamed(error === undefined ? { uid, nodes: [to] } : named);
    return error;
  }

  /**
   * Ends the stays on nodes that are no longer trusted. A node that does not return a protected process is cut off from
   * it. That would kill an unprotected one, and so might a return to a home that has no room for it.
   */
  private recallFromUntrusted(): void {
    if (this.placer === undefined) return;
    const misplaced = this.away().filter((one) => one.isOnUntrustedNode && one.stay.status?.phase === 'away');
    for (const one of misplaced)
      if (one.goingTo === undefined && hasRoomAtHome(one)) void this.move(one.id, this.node.self, 'bring');
    this.revokeStays(this.stays(misplaced.filter(({ stay }) => stay.status?.isProtected === true)));
  }

  /**
   * Ends an unprotected stay whose consent has been withdrawn, and any stay that an agent with another protocol has
   * begun. A process that does not fit into its home is safer where it is.
   */
  private recallIfBarred(one: AdoptedProcess): void {
    const { host, isUnprotected, goingTo, stay } = one;
    if (host === undefined || goingTo !== undefined) return;
    const lacksConsent = isUnprotected && !one.hasConsentFor(host) && !stay.status?.isEnding;
    if (!lacksConsent && stay.status?.protocol === agentProtocol) return;
    if (this.placer !== undefined && hasRoomAtHome(one)) void this.move(one.id, this.node.self, 'bring');
  }

  /** Ends a stay that costs this node more than it saves, unless its user wants the process there. */
  private recallIfLosing(one: AdoptedProcess): void {
    const { estimator, goingTo, record, host } = one;
    if (!estimator.account?.isLosing || goingTo !== undefined || host === undefined) return;
    if (host === record.chosenNode || this.isLocked(record.pid)) return;
    if (hasRoomAtHome(one)) void this.move(one.id, this.node.self, 'slower');
  }
}

/** A protected process has kept its memory at home. */
function hasRoomAtHome({ isUnprotected, stay }: AdoptedProcess): boolean {
  return !isUnprotected || (stay.status?.memory ?? 0) < freemem();
}
