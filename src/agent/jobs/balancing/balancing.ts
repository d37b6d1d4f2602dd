// The balancer loop: once a second it measures local jobs, starts at most one migration and resends possibly lost
// messages. See docs/reference/balancer.md.
//
// The loop first decides on the jobs that compute here as a unit: adopted guests, and the jobs of each kind that has
// joined with `add`. Only if none of them moves does it look at this node's own processes (adoption-balancer.ts).

import type { JobId } from '../../../cluster/job-id.ts';
import { decideMigration } from '../../balancing-rules/balance.ts';
import { decisionText } from '../../balancing-rules/decision-text.ts';
import type { Job } from '../../balancing-rules/job.ts';
import { admit, type JobOffer } from '../../balancing-rules/job-admission.ts';
import type { MoveRates } from '../../balancing-rules/migration-time.ts';
import { decayRates, initialRates, updateRates } from '../../balancing-rules/migration-time.ts';
import type { NodeView } from '../../balancing-rules/node-view.ts';
import type { Decision, MoveReason, PendingMigrations } from '../../balancing-rules/situation.ts';
import type { ThisNode } from '../node/this-node.ts';
import { runPeriodically } from '../node/this-node.ts';
import type { AdoptableProcesses, GuestProcesses } from './adoption-balancer.ts';
import { AdoptionBalancer } from './adoption-balancer.ts';
import type { BalancerInputs, JobUsage, MachineSnapshot } from './local-node.ts';
import { backgroundDemand, contention, describeLocalNode, nextBackgroundLoad } from './local-node.ts';
import { createJobPlacer } from './placement.ts';

/** After a migration, background load is not sampled for this long, to exclude CRIU's and the agent's work. */
const settleTimeMs = 4000;

/** The jobs of one kind that run on this node, wherever their home is. A round calls the methods in this order. */
export interface BalancedJobs {
  jobs(): readonly Job[];
  underWay(): PendingMigrations;
  /** Samples the jobs. Returns undefined if no time has passed. `contention`: runnable tasks per running task. */
  measure(contention: number): Promise<JobUsage | undefined>;
  /** Advances the migrations in progress, and those that users have requested. */
  advance(): Promise<void>;
  /** Returns true if a user's request to move this job is waiting. */
  isRequested(id: JobId): boolean;
  /** Starts to move a job, unless it is of another kind or cannot move now. */
  offer(id: JobId, to: number, reason: MoveReason): Promise<void>;
  finishRound(): Promise<void>;
  /** Cancels the migrations that can still be cancelled. It is called once, when the agent stops. */
  withdraw(): Promise<unknown>;
}

export interface BalancerOptions {
  readonly machine: () => MachineSnapshot;
  readonly views: () => readonly NodeView[];
  /** Brings the flags of `machine` up to date when a job is offered. */
  readonly beforeVerdict?: () => void;
  /** Adoption candidates. */
  readonly processes?: AdoptableProcesses | undefined;
  /** Other nodes' adopted processes that compute here. */
  readonly guestProcesses?: GuestProcesses | undefined;
}

export type Balancer = ReturnType<typeof startBalancer>;

export function startBalancer(node: ThisNode, options: BalancerOptions) {
  const { self, now } = node;
  const kinds: BalancedJobs[] = [];
  const background = { value: 0, latest: 0, quietUntil: 0 };
  let learned = { rates: initialRates, at: 0 };
  let lastDecision = 'nothing yet';
  let isClosed = false;

  const rates = (): MoveRates => decayRates(learned.rates, now() - learned.at);
  const inputs: BalancerInputs = {
    own: () => describeLocalNode(self, options.machine(), background.value, rates()),
    jobs: () => [...kinds.flatMap((kind) => kind.jobs()), ...(options.guestProcesses?.jobs() ?? [])],
    views: options.views,
    underWay: () => joinMigrations(kinds.map((kind) => kind.underWay())),
  };
  const adoption =
    options.processes &&
    new AdoptionBalancer(node, options.processes, {
      ...inputs,
      demand: () => background.latest,
      utilization,
      hasLeft: processHasLeft,
    });
  const underWay = (): PendingMigrations => (adoption ?? inputs).underWay();
  function isMoving(): boolean {
    const { leaving, arriving } = underWay();
    return leaving.length + arriving.length > 0;
  }

  async function round(): Promise<void> {
    await sample();
    for (const kind of kinds) await kind.advance();
    await balance();
    for (const kind of kinds) await kind.finishRound();
  }

  async function sample(): Promise<void> {
    const machine = options.machine();
    const usages = await Promise.all(kinds.map((kind) => kind.measure(contention(machine))));
    usages.push(options.guestProcesses?.measure() ?? { working: 0, waiting: 0 });
    if (isMoving()) letLoadSettle();
    if (!usages.every((usage) => usage !== undefined)) return;
    const sum = (name: keyof JobUsage): number => usages.reduce((total, usage) => total + usage[name], 0);
    const usage = { working: sum('working'), waiting: sum('waiting') };
    background.latest = backgroundDemand(machine, usage);
    if (now() >= background.quietUntil) background.value = nextBackgroundLoad(background.value, machine, usage);
  }

  async function balance(): Promise<void> {
    const decision = decideOnJobs();
    lastDecision = decisionText(decision);
    if (decision.kind === 'move') await offer(decision.job, decision.to, decision.reason);
    else if (!isClosed) lastDecision = adoption?.round() ?? lastDecision;
  }

  function decideOnJobs(): Decision {
    const jobs = inputs.jobs();
    if (jobs.length === 0) return { kind: 'stay', why: 'no-job' };
    const isRequested = ({ id }: Job): boolean => kinds.some((kind) => kind.isRequested(id));
    const free = jobs.map((job) =>
      isRequested(job) ? { ...job, cantMove: ['a user has requested its migration'] } : job,
    );
    const moves = underWay();
    const leaving = [...moves.leaving, ...(options.guestProcesses?.leaving() ?? [])];
    return decideMigration(inputs.own(), free, inputs.views(), { ...moves, leaving }, now());
  }

  async function offer(id: JobId, to: number, reason: MoveReason): Promise<void> {
    if (options.guestProcesses?.send(id, to, reason)) return;
    for (const kind of kinds) await kind.offer(id, to, reason);
  }

  function letLoadSettle(): void {
    background.quietUntil = now() + settleTimeMs;
  }

  function utilization(): number {
    const { working, cpus } = options.machine();
    return Math.min(1, working / cpus);
  }

  function processHasLeft(cpu: number): void {
    background.value = Math.max(0, background.value - cpu);
  }

  runPeriodically(node, 1000, round, (reason) => node.log('error', 'move.round', { reason }));

  const place = createJobPlacer(node, inputs);
  // Adopted processes at home are part of the background, whose average lags. Other nodes' loads rise at once.
  const placeProcess: typeof place = (spec, jobOptions) => place(spec, jobOptions, background.latest);

  return {
    /** Includes the jobs of another kind in every later round. */
    add: (kind: BalancedJobs): void => void kinds.push(kind),
    inputs,
    place,
    placeProcess,
    adoption,
    /** Returns the reason to refuse a job that another node offers, or undefined to accept it. */
    verdict(from: number, offered: JobOffer) {
      options.beforeVerdict?.();
      return isClosed ? 'late' : admit(inputs.own(), inputs.jobs(), inputs.underWay(), from, offered);
    },
    /** Returns true while a job or process is arriving or leaving. */
    isMoving,
    /** Ignores the next seconds' background load. Call it when a job has started, ended or moved. */
    letLoadSettle,
    /** Learns the speed of migrations from one that has completed. */
    noteMove(move: Parameters<typeof updateRates>[1]): void {
      learned = { rates: updateRates(rates(), move), at: now() };
    },
    /** Describes the last decision. */
    lastDecision: (): string => lastDecision,
    isClosed: (): boolean => isClosed,
    /** Stops starting and accepting migrations, and cancels those that still can be. */
    async close(): Promise<void> {
      isClosed = true;
      await Promise.all(kinds.map((kind) => kind.withdraw()));
    },
  };
}

function joinMigrations(all: readonly PendingMigrations[]): PendingMigrations {
  return {
    leaving: all.flatMap(({ leaving }) => leaving),
    arriving: all.flatMap(({ arriving }) => arriving),
    refused: new Map(all.flatMap(({ refused }) => [...refused])),
  };
}
