// Moves jobs between this node and others: each second it decides at most one move. docs/balancing.md.
// Each round also measures the jobs here, and repeats messages that may have been lost.
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { decide, type MoveReason, type Own } from '../../cluster/balancing/balance.ts';
import { decisionText } from '../../cluster/balancing/decision-text.ts';
import type { Job } from '../../cluster/balancing/job.ts';
import { admit, expected, type Offered } from '../../cluster/balancing/job-admission.ts';
import { type MoveRates, ratesAfter, ratesFirst, ratesNow } from '../../cluster/balancing/move-time.ts';
import type { NodeView } from '../../cluster/balancing/node-view.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { type Hosted, type HostedJobs, lookAtObstacles, ruleJob } from '../job/hosted.ts';
import type { Attach, Attached, JobEngine, RunningJob } from '../job/types.ts';
import { answer } from '../link/link.ts';
import { type Holds, holdsCall } from '../messages/jobs.ts';
import type { Luggage, Versions, Wishes } from '../messages/luggage.ts';
import type { Fault } from '../moves/departure.ts';
import { openDriver } from '../moves/driver.ts';
import { type Known, settler } from '../moves/settling.ts';
import { type HomeSide, type HomeSideOptions, homeSide } from './home-side.ts';
import { jobMeter } from './measuring.ts';
import { contention, type MachineNow, ownersPart, ownOf } from './own.ts';
import { type Placer, placer } from './place.ts';
import { type PlainProcesses, plainMoves } from './plain-moves.ts';
import { takeRequests } from './requested-moves.ts';
import { homesToTell } from './telling.ts';

/** Time after a move in which the work of criu and this agent is not taken for the owner's, in milliseconds. */
const settling = 4000;

/** Processors from which a job of the person at this node counts as working. All jobs together then keep their weight, and only the guests among them give way. */
const workingLeast = 0.1;

export interface MovesOptions extends HomeSideOptions {
  /** Number of this start of the agent, larger after each. */
  readonly incarnation: number;
  readonly engine: JobEngine;
  readonly attach: Attach;
  readonly versions: Versions;
  readonly machine: () => MachineNow;
  /** Returns how long calls to the files of each home have taken so far, in milliseconds. Default: not measured. */
  readonly callTimes?: () => ReadonlyMap<number, number>;
  readonly views: () => readonly NodeView[];
  /** Returns what gossip says of a node. */
  readonly member: (node: number) => Known | undefined;
  /** Returns what this node has of a job that the moves do not know, or not yet: one from before this agent. Throws while that is not known. */
  readonly before?: (job: JobId) => Holds;
  /** The plain processes that may be adopted; absent if none may. */
  readonly plain?: PlainProcesses | undefined;
  /** Returns true while somebody sits at this node. Default: never. */
  readonly isSeated?: () => boolean;
  /** Called when guests have come or gone. */
  readonly onGuests: () => void;
  /** Fate of a job whose only copy is here, frozen: it runs on, or is killed. Default `run`. */
  readonly policy?: 'run' | 'kill';
  /** Returns the milliseconds of a clock that does not step. */
  readonly now: () => number;
  /** Makes a step of a move fail; only in tests. */
  readonly fault?: Fault;
  readonly precopy?: boolean;
  readonly log: Log;
}

export interface Moves extends HomeSide, Placer {
  /** Takes a job of any home that has begun here: from now on it may move. */
  take(job: RunningJob, attached: Attached, wishes: Wishes): void;
  /** Takes a job that goes on here, with its history. */
  takeBack(job: RunningJob, attached: Attached, luggage: Luggage): void;
  /** Tells the job's home anew how the job is. */
  tellAgain(id: JobId): void;
  readonly jobs: HostedJobs;
  /** Counts the jobs here that have another home. */
  guests(): number;
  /** Counts the jobs that are on their way here. */
  arriving(): number;
  /** Returns the last decision of the balancer, in words. */
  thinks(): string;
  /** Moves a guest, as root of this node has asked. */
  send(id: JobId, to: number | 'balance'): void;
  /** Does one round; the timer calls it each second. */
  round(): Promise<void>;
  close(): Promise<void>;
}

export function startMoves(options: MovesOptions): Moves {
  const { self, link, engine, now, log } = options;
  const jobs: HostedJobs = new Map();
  const background = { value: 0, quietUntil: 0 };
  let learned = { rates: ratesFirst, at: 0 };
  let thinks = 'nothing yet';
  const measureJobs = jobMeter({ self, jobs, now, log, callTimes: options.callTimes ?? (() => new Map()) });
  let ended = false;
  let guestsBefore = 0;
  let wasSeated = false;

  const driver = openDriver({
    ...{ self, incarnation: options.incarnation, link, engine, attach: options.attach, jobs, versions: options.versions, now, log },
    verdict: (from, offered) => admit(own(), ruleJobs(), driver.underWay(), from, offered),
    precopy: options.precopy ?? true,
    fault: options.fault ?? (() => {}),
    policy: options.policy ?? 'run',
    onChange(id) {
      told.forget(id);
      background.quietUntil = now() + settling;
      if (guests() !== guestsBefore) options.onGuests();
      guestsBefore = guests();
      void told.tell(thinks);
    },
    onMoved(_job, _to, { plain, total }) {
      learned = { rates: ratesAfter(rates(), { bytes: plain, total }), at: now() };
    },
  });

  const told = homesToTell({ jobs, link, now, log, runsHere: (id) => driver.holds(id) === 'runs' });
  const openMoves = settler({ self, link, log, driver, now, member: options.member });

  function own(): Own {
    return ownOf(self, options.machine(), background.value, rates());
  }

  function rates(): MoveRates {
    return ratesNow(learned.rates, now() - learned.at);
  }

  function ruleJobs(): readonly Job[] {
    return [...jobs.values()].map((hosted) => ruleJob(hosted, now()));
  }

  function guests(): number {
    return [...jobs.values()].filter(({ job }) => job.spec.home !== self).length;
  }

  /** Lets the person at this node go before the guests that have not left yet, or cannot. A guest that leaves keeps its speed, or its move would crawl. */
  function giveWay(): void {
    const isSeated = options.isSeated?.() ?? false;
    const staying = [...jobs.values()].filter(({ job, goingTo, checkpoint }) => job.spec.home !== self && goingTo === undefined && !checkpoint.isBusy);
    if (isSeated || wasSeated) {
      const { leaving, arriving } = (plain ?? driver).underWay();
      const isCriuAtWork = leaving.length + arriving.length > 0 || [...jobs.values()].some(({ checkpoint }) => checkpoint.isBusy);
      const isOwnAtWork = [...jobs.values()].some(({ job, cpu }) => job.spec.home === self && cpu >= workingLeast);
      engine.giveWay?.(isSeated && staying.length > 0 && !isCriuAtWork && !isOwnAtWork);
      for (const { job } of staying) job.giveWay(isSeated);
    }
    wasSeated = isSeated;
  }

  async function round(): Promise<void> {
    await sample();
    driver.tick();
    await openMoves.round();
    await requested.obey();
    await balance();
    giveWay();
    await told.tell(thinks);
    home.recall();
  }

  async function sample(): Promise<void> {
    const machine = options.machine();
    const had = await measureJobs(contention(machine));
    const { leaving, arriving } = (plain ?? driver).underWay();
    if (leaving.length + arriving.length > 0) background.quietUntil = now() + settling;
    if (had !== undefined && now() >= background.quietUntil) background.value = ownersPart(background.value, machine, had);
  }

  async function balance(): Promise<void> {
    const free = ruleJobs().map((job) => (requested.has(job.id) ? { ...job, cantMove: ['somebody has said where it is to go'] } : job));
    const decision = decide(own(), free, options.views(), (plain ?? driver).underWay(), now());
    thinks = decisionText(decision);
    if (decision.kind !== 'move') {
      // Jobs go first: they need no adoption.
      thinks = (ended ? undefined : plain?.round()) ?? thinks;
      return;
    }
    const hosted = jobs.get(decision.job);
    if (hosted === undefined || hosted.goingTo !== undefined || ended) return;
    const obstacles = await lookAtObstacles(hosted, now());
    if (obstacles.length === 0 && !requested.has(decision.job)) offer(hosted, decision.to, decision.reason);
  }

  function offer(hosted: Hosted, to: number, reason: MoveReason): boolean {
    hosted.job.giveWay(false);
    return driver.offer(to, offeredOf(ruleJob(hosted, now()), reason));
  }

  function adopted(id: JobId, to: number, cpu: number): void {
    background.value = Math.max(0, background.value - cpu);
    const hosted = jobs.get(id);
    if (hosted !== undefined && !ended && !requested.has(id)) offer(hosted, to, 'cost');
  }

  async function looked(id: JobId): Promise<void> {
    const hosted = jobs.get(id);
    if (hosted !== undefined) await lookAtObstacles(hosted, now());
  }

  function offeredOf({ id, home, cpu, memory, traffic }: Job, reason: MoveReason): Offered {
    const source = expected(own(), ruleJobs(), driver.underWay());
    return { job: { id, home, cpu, memory, traffic }, source, reason, nodes: options.views().length + 1 };
  }

  const plain = options.plain && plainMoves({ ...options, plain: options.plain, own, ruleJobs, underWay: driver.underWay, adopted, looked });
  const home = homeSide({ ...options });
  const start = placer({ ...options, own, ruleJobs });
  const requested = takeRequests({ ...options, jobs, own, ruleJobs, offer, underWay: driver.underWay, changed: (id) => told.forget(id) });

  answer(link, holdsCall, (_from, { job }) => {
    const holds = driver.holds(job);
    return { holds: holds === 'none' ? (options.before?.(job) ?? holds) : holds };
  });
  let rounding = false;
  let cancel = options.timers.after(1000, tick);
  function tick(): void {
    if (ended) return;
    cancel = options.timers.after(1000, tick);
    if (rounding) return; // criu, or a node that does not answer, takes longer than a second
    rounding = true;
    round()
      .catch((error: unknown) => log('error', 'move.round', { reason: sentence(error) }))
      .finally(() => {
        rounding = false;
      });
  }

  return {
    thinks: () => thinks,
    arriving: () => driver.underWay().arriving.length,
    ...{ jobs, guests, round, ...home, ...start },
    takeBack: (job, attached, luggage) => driver.take(job, attached, luggage),
    tellAgain: (id) => told.forget(id),
    take: (job, attached, wishes) => driver.take(job, attached, { moves: 0, used: 0, cpu: 1, dirtyRate: 0, left: [], wishes, recalled: false }),
    send: requested.send,
    async close() {
      ended = true;
      cancel();
      driver.withdraw();
      await driver.idle();
    },
  };
}
