// Applies the balancing rules to the ordinary processes whose home is this node. While it is overloaded and other CPUs
// are idle, it does so several times a second.

import { errorMessage, FarmError } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { decideMigration } from '../../balancing-rules/balance.ts';
import { decisionText } from '../../balancing-rules/decision-text.ts';
import { demandOf, ExpectedLoads, type SentProcess } from '../../balancing-rules/expected-loads.ts';
import { isTransientGuest, type Job } from '../../balancing-rules/job.ts';
import { type JobOffer, projectedMachine } from '../../balancing-rules/job-admission.ts';
import { machineOf, type NodeView } from '../../balancing-rules/node-view.ts';
import type { Decision, HomeState, LocalNode, MoveReason, PendingMigrations } from '../../balancing-rules/situation.ts';
import { memoryShortage } from '../../balancing-rules/ushering.ts';
import { ownCpuTime } from '../../machine/cpu-usage.ts';
import type { ThisNode } from '../node/this-node.ts';
import type { BalancerInputs } from './local-node.ts';

/** Implemented by adoption/adoptions.ts. */
export interface AdoptableProcesses {
  /** Looks for busy processes. Returns true if one may leave now or in a moment. */
  search(state: HomeState): boolean;
  candidates(): readonly Job[];
  leaving(): PendingMigrations['leaving'];
  sent(): readonly SentProcess[];
  /** Resolves with undefined, or with an error that is already logged. */
  move(id: JobId, to: number, reason: MoveReason): Promise<unknown>;
}

/** Implemented by adoption/guests.ts. */
export interface GuestProcesses {
  jobs(): readonly Job[];
  leaving(): PendingMigrations['leaving'];
  measure(): { readonly working: number; readonly waiting: number };
  send(id: JobId, to: number, reason: MoveReason): boolean;
}

export interface AdoptionBalancerInputs extends BalancerInputs {
  /** Returns the CPUs that ordinary processes have demanded in the last second. */
  readonly demand: () => number;
  /** Returns the share of this node's CPU time that was used in the last second. */
  readonly utilization: () => number;
  /** Is told the demand of each process that has moved away. */
  readonly hasLeft: (cpu: number) => void;
  /** Returns the agent's CPU time in milliseconds. */
  readonly cpuTime?: () => number;
}

/** Ordinary processes are not scanned below this load. */
const minBackgroundCpus = 0.2;
/** Fixed cost of a move by the deputy, which needs no CRIU. */
const moveOverheadMs = 100;
/** A node's bandwidth is that of CRIU, which dumps and restores besides sending. The deputy only sends. */
const bandwidthFactor = 2;
/** A node that did not take a process is not asked again for this long. */
const refusalPauseMs = 3000;
/**
 * The most processes that leave at once. Moves share the home's network port, and each process is frozen until its own
 * is complete.
 */
const maxLeaving = 8;
/** Less demand than this, above or below a node's CPUs, is noise. */
const noiseCpus = 0.5;
/** Quick rounds use at most `cpus` of a CPU over `averaged` rounds, and go on for `lingerMs` after their cause. */
const quickRounds = { minIntervalMs: 100, cpus: 0.02, averaged: 8, lingerMs: 1500 };
const usualRoundMs = 1000;

type Clock = Pick<ThisNode, 'now' | 'after' | 'log'>;

const hasIdleCpu = (view: NodeView): boolean => demandOf(view) < view.cpus - noiseCpus;

export class AdoptionBalancer {
  private readonly node: Clock;
  private readonly processes: AdoptableProcesses;
  private readonly inputs: AdoptionBalancerInputs;
  private readonly refused = new Map<number, number>();
  private readonly loads = new ExpectedLoads();
  private overloadedUntil = 0;
  private hopefulUntil = 0;
  /** The CPU time of a round. */
  private roundMs = 0;
  private isRoundDue = false;

  constructor(node: Clock, processes: AdoptableProcesses, inputs: AdoptionBalancerInputs) {
    this.node = node;
    this.processes = processes;
    this.inputs = inputs;
  }

  /** Returns the migrations of both jobs and ordinary processes that are in progress. */
  underWay(): PendingMigrations {
    const moves = this.inputs.underWay();
    return {
      ...moves,
      leaving: [...moves.leaving, ...this.processes.leaving()],
      refused: new Map([...this.refused, ...moves.refused]),
    };
  }

  /** Describes its decision, or returns undefined if no process may move. */
  round(): string | undefined {
    const { cpuTime = ownCpuTime } = this.inputs;
    const now = this.node.now();
    const began = cpuTime();
    const state = this.homeState();
    if (this.processes.search(state)) this.hopefulUntil = now + quickRounds.lingerMs;
    const decision = this.startMoves();
    this.roundMs += (cpuTime() - began - this.roundMs) / quickRounds.averaged;
    if (state.isOverloaded && now < this.hopefulUntil) this.scheduleRound();
    return decision;
  }

  noteCandidate(): void {
    const { isOverloaded, isShortOfMemory } = this.homeState();
    if (!isOverloaded || isShortOfMemory) return;
    this.hopefulUntil = this.node.now() + quickRounds.lingerMs;
    this.later(0, () => this.startMoves());
    this.scheduleRound();
  }

  /** A task that has ended away has freed a CPU, and the next one is probably starting. */
  noteStayEnded(): void {
    this.noteDemand(this.inputs.demand() + 1);
    this.noteCandidate();
  }

  /**
   * Returns the share of a CPU that a process away must beat to stay there. Its return gets no more work done unless a
   * CPU is idle here, so on a busy node that is the share which it would have if none had left.
   */
  shareAtHome(): number {
    const { cpus } = this.inputs.own();
    const demand = this.inputs.demand();
    return demand < cpus - noiseCpus ? 1 : cpus / this.processes.sent().reduce((sum, { cpu }) => sum + cpu, demand);
  }

  /** `host`: the node that the process is to leave, unless that is its home. */
  offerOf(job: Job, reason: MoveReason, host?: number): JobOffer {
    const { own, jobs, candidates } = this.situation();
    const { id, home, cpu, memory, traffic } = job;
    const others = [...jobs, ...candidates].filter((other) => other.id !== id);
    const moves = this.underWay();
    const pending = { ...moves, leaving: moves.leaving.filter((other) => other.job !== id) };
    const views = this.inputs.views();
    const view = views.find((each) => each.id === host);
    const source = view === undefined ? projectedMachine(own, [...others, job], pending) : sourceOf(view);
    return { job: { id, home, cpu, memory, traffic }, source, reason, nodes: views.length + 1 };
  }

  /** Returns the best node for this process, or why it should stay. */
  choose(job: Job): number | string {
    const { own, jobs, candidates } = this.situation();
    const others = candidates
      .filter(({ id }) => id !== job.id)
      .map((other) => ({ ...other, cantMove: ['nobody asked'] }));
    const all = [...jobs, ...others, { ...job, locked: false }];
    const flags = { ...own.flags, stay: false, lstay: false };
    const decision = decideMigration({ ...own, flags }, all, this.views(), this.underWay(), this.node.now());
    return decision.kind === 'move' ? decision.to : decisionText(decision);
  }

  private noteDemand(cpus: number): void {
    if (cpus > this.inputs.own().cpus + noiseCpus) this.overloadedUntil = this.node.now() + quickRounds.lingerMs;
  }

  private homeState(): HomeState {
    const own = this.inputs.own();
    const now = this.node.now();
    this.noteDemand(this.inputs.demand());
    const isCrowded = now < this.overloadedUntil;
    const isOpen = ({ id, flags }: NodeView): boolean => id !== own.id && !flags.block && !flags.expel;
    return {
      crowdedCpus: own.cpus + noiseCpus,
      isCrowded,
      isComputing: isCrowded || own.background >= minBackgroundCpus,
      isOverloaded: isCrowded && !own.flags.stay && !own.flags.lstay && this.views().filter(isOpen).some(hasIdleCpu),
      isShortOfMemory: memoryShortage(own, [], new Set()) > 0,
    };
  }

  private scheduleRound(): void {
    const delayMs = Math.max(quickRounds.minIntervalMs, this.roundMs / quickRounds.cpus);
    if (this.isRoundDue || delayMs >= usualRoundMs) return;
    this.isRoundDue = true;
    this.later(delayMs, () => {
      this.isRoundDue = false;
      this.round();
    });
  }

  private later(delayMs: number, act: () => void): void {
    this.node.after(delayMs, () => {
      try {
        act();
      } catch (error) {
        this.node.log('error', 'move.round', { reason: errorMessage(error) });
      }
    });
  }

  private startMoves(): string | undefined {
    let first: Decision | undefined;
    for (let count = this.processes.leaving().length; count < maxLeaving; count++) {
      const { own, jobs, candidates } = this.situation();
      if (candidates.every(({ cantMove }) => cantMove.length > 0)) break;
      const views = this.views();
      const decision = decideMigration(own, [...jobs, ...candidates], views, this.moves(views), this.node.now());
      first ??= decision;
      if (decision.kind === 'stay') break;
      void this.move(decision, candidates.find(({ id }) => id === decision.job)?.cpu ?? 0);
      if (decision.reason !== 'cost') break;
    }
    return first && decisionText(first);
  }

  /** Like `underWay`, but a full node has to wait while a less loaded one is only busy with an arrival. */
  private moves(views: readonly NodeView[]): PendingMigrations {
    const moves = this.underWay();
    const receiving = new Set(this.processes.leaving().map(({ to }) => to));
    const least = Math.min(...views.filter(({ id }) => receiving.has(id)).map(({ load }) => load));
    const refused = new Map(moves.refused);
    for (const view of views)
      if (view.load > least && !hasIdleCpu(view)) refused.set(view.id, Number.POSITIVE_INFINITY);
    return { ...moves, refused };
  }

  private async move({ job, to, reason }: Decision & { kind: 'move' }, cpu: number): Promise<void> {
    const error = await this.processes.move(job, to, reason);
    const isOwnFailure = error instanceof FarmError && /^(?:process|job|checkpoint)\./.test(error.code);
    if (error === undefined) this.inputs.hasLeft(cpu);
    else if (!isOwnFailure) this.refused.set(to, this.node.now() + refusalPauseMs);
    // Free memory is measured only once a second, so the next move for memory has to wait for that.
    if (reason === 'cost' && !isOwnFailure) this.later(0, () => this.startMoves());
  }

  private views(): readonly NodeView[] {
    return this.loads.correct(this.inputs.views(), this.processes.sent(), this.node.now());
  }

  /** Returns this node with the candidates as jobs instead of background load. */
  private situation(): { readonly own: LocalNode; readonly jobs: readonly Job[]; readonly candidates: readonly Job[] } {
    const machine = this.inputs.own();
    const candidates = this.processes.candidates();
    const demand = Math.min(machine.background, this.inputs.demand());
    const others = Math.max(0, demand - candidates.reduce((sum, { cpu }) => sum + cpu, 0));
    // Many deputies that wake at once look like load, but take little from the candidates unless the CPUs are full.
    const background = others * this.inputs.utilization();
    const jobs = this.inputs
      .jobs()
      .filter((job) => !isTransientGuest(job, machine.id, this.node.now()))
      .map((job) => ({ ...job, cantMove: ['jobs have had their turn'] }));
    const rates = { bandwidth: bandwidthFactor * machine.rates.bandwidth, overhead: moveOverheadMs };
    return { own: { ...machine, background, rates }, jobs, candidates };
  }
}

const sourceOf = (view: NodeView) => machineOf({ ...view, age: 0 }, view.load);
