// Moves jobs between this node and others: each second it decides at most one move. docs/jobs/balancing.md.
// Each round also measures the jobs here, and repeats messages that may have been lost.

import { decide } from '../../../cluster/balancing/balance.ts';
import { decisionText } from '../../../cluster/balancing/decision-text.ts';
import { admit, expected } from '../../../cluster/balancing/job-admission.ts';
import type { MoveRates } from '../../../cluster/balancing/move-time.ts';
import { ratesAfter, ratesFirst, ratesNow } from '../../../cluster/balancing/move-time.ts';
import type { NodeView } from '../../../cluster/balancing/node-view.ts';
import type { MoveReason, UnderWay } from '../../../cluster/balancing/situation.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import type { Hosted } from '../job/hosted.ts';
import { lookAtObstacles, ruleJob } from '../job/hosted.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import { rounds } from '../job/this-node.ts';
import { type DriverOptions, MigrationDriver } from '../moves/driver.ts';
import { jobMeter } from './measuring.ts';
import type { MachineNow, Scene } from './own.ts';
import { contention, ownersPart, ownOf } from './own.ts';
import { placer } from './place.ts';
import type { PlainProcesses } from './plain-moves.ts';
import { plainMoves } from './plain-moves.ts';
import { takeRequests } from './requested-moves.ts';
import { homesToTell } from './telling.ts';

/** Time after a move in which the work of criu and this agent is not taken for the owner's, in milliseconds. */
const settling = 4000;
/** Processors from which a job of the person at this node counts as working. All jobs together then keep their weight, and only the guests among them give way. */
const workingLeast = 0.1;

export interface BalancerOptions extends Pick<DriverOptions, 'incarnation' | 'fault'> {
  readonly machine: () => MachineNow;
  readonly views: () => readonly NodeView[];
  /** Returns how long calls to the files of each home have taken so far, in milliseconds. */
  readonly callTimes: () => ReadonlyMap<number, number>;
  /** Returns true while somebody sits at this node. */
  readonly isSeated: () => boolean;
  /** The plain processes that may be adopted; absent if none may. */
  readonly plain?: PlainProcesses | undefined;
}

export type Balancer = ReturnType<typeof startBalancer>;

export function startBalancer(node: ThisNode, hosting: Hosting, options: BalancerOptions) {
  const { self, now } = node;
  const { jobs } = hosting;
  const background = { value: 0, quietUntil: 0 };
  let learned = { rates: ratesFirst, at: 0 };
  let thinks = 'nothing yet';
  let ended = false;
  let wasSeated = false;

  const rates = (): MoveRates => ratesNow(learned.rates, now() - learned.at);
  const scene: Scene = {
    own: () => ownOf(self, options.machine(), background.value, rates()),
    jobs: () => [...jobs.values()].map((hosted) => ruleJob(hosted, now())),
    views: options.views,
    underWay: () => driver.underWay(),
  };
  const driver: MigrationDriver = new MigrationDriver(node, hosting, {
    incarnation: options.incarnation,
    fault: options.fault,
    verdict: (from, offered) => (ended ? 'late' : admit(scene.own(), scene.jobs(), scene.underWay(), from, offered)),
    onMoved({ plain, total }) {
      learned = { rates: ratesAfter(rates(), { bytes: plain, total }), at: now() };
    },
  });
  const measureJobs = jobMeter(node, jobs, options.callTimes);
  const tellHomes = homesToTell(node, jobs, (id) => driver.holds(id) === 'runs');
  const requested = takeRequests(node, hosting, scene, offer);
  const plain = options.plain && plainMoves(node, options.plain, scene, adopted);
  const underWay = (): UnderWay => (plain ?? scene).underWay();
  const isMoving = (): boolean => underWay().leaving.length + underWay().arriving.length > 0;

  hosting.onChange(() => {
    background.quietUntil = now() + settling;
    void tellHomes(thinks);
  });

  async function round(): Promise<void> {
    await sample();
    await driver.round();
    await requested.obey();
    await balance();
    giveWay();
    await tellHomes(thinks);
  }

  async function sample(): Promise<void> {
    const machine = options.machine();
    const had = await measureJobs(contention(machine));
    if (isMoving()) background.quietUntil = now() + settling;
    if (had !== undefined && now() >= background.quietUntil) background.value = ownersPart(background.value, machine, had);
  }

  async function balance(): Promise<void> {
    const free = scene.jobs().map((job) => (jobs.get(job.id)?.request ? { ...job, cantMove: ['somebody has said where it is to go'] } : job));
    const decision = decide(scene.own(), free, scene.views(), underWay(), now());
    thinks = decisionText(decision);
    // Jobs go first: they need no adoption.
    if (decision.kind === 'move') await offerIfFree(decision.job, decision.to, decision.reason);
    else if (!ended) thinks = plain?.round() ?? thinks;
  }

  async function offerIfFree(id: JobId, to: number, reason: MoveReason): Promise<void> {
    const hosted = jobs.get(id);
    if (hosted === undefined || hosted.goingTo !== undefined) return;
    if ((await lookAtObstacles(hosted, now())).length === 0 && hosted.request === undefined) offer(hosted, to, reason);
  }

  function offer(hosted: Hosted, to: number, reason: MoveReason): boolean {
    if (ended) return false;
    hosted.job.giveWay(false);
    const { id, home, cpu, memory, traffic } = ruleJob(hosted, now());
    const source = expected(scene.own(), scene.jobs(), scene.underWay());
    return driver.offer(to, { job: { id, home, cpu, memory, traffic }, source, reason, nodes: scene.views().length + 1 });
  }

  function adopted(id: JobId, to: number, cpu: number): Promise<void> {
    background.value = Math.max(0, background.value - cpu);
    return offerIfFree(id, to, 'cost');
  }

  /** Lets the person at this node go before the guests that have not left yet, or cannot. A guest that leaves keeps its speed, or its move would crawl. */
  function giveWay(): void {
    const isSeated = options.isSeated();
    if (isSeated || wasSeated) {
      const staying = hosting.guests().filter(({ goingTo, checkpoint }) => goingTo === undefined && !checkpoint.isBusy);
      const isCriuAtWork = isMoving() || [...jobs.values()].some(({ checkpoint }) => checkpoint.isBusy);
      const isOwnAtWork = [...jobs.values()].some(({ job, cpu }) => job.spec.home === self && cpu >= workingLeast);
      hosting.engine.giveWay?.(isSeated && staying.length > 0 && !isCriuAtWork && !isOwnAtWork);
      for (const { job } of staying) job.giveWay(isSeated);
    }
    wasSeated = isSeated;
  }

  rounds(node, 1000, round, (reason) => node.log('error', 'move.round', { reason }));

  return {
    place: placer(node, scene),
    send: requested.send,
    /** Returns the last decision, in words. */
    thinks: (): string => thinks,
    /** Counts the jobs that are on their way here. */
    arriving: (): number => scene.underWay().arriving.length,
    /** Begins and accepts no more moves, and withdraws those that can still be withdrawn. */
    async close(): Promise<void> {
      ended = true;
      await driver.withdraw();
    },
  };
}
