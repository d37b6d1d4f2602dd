// Decentralized load balancing as in openMosix: decides which job to migrate next, and where. Each node applies these
// rules to its own jobs once per round, using gossip data. See docs/reference/balancer.md (rules),
// src/agent/balancing-rules/README.md (rationale) and src/agent/openmosix.md 5.3 (Kerrighed, Barak, Amir et al.).
//
// The first of these rules that finds a move decides:
//
//   bring               a job that its user has recalled goes home
//   expel               guests leave a node that wants none
//   usher               a node that is short of memory sends a job away; the rules below are then skipped
//   clearForOwner       guests leave a node whose own programs use all its CPUs
//   returnIoBoundGuest  a guest goes home if it waits so long for its home that it would be faster there
//   reduceCost          a job moves if that lowers the cluster's cost (cost.ts) by a margin, and is worth its freeze
//
// Only the first two override `stay`, a job's lock and its minimum time on a node. A decision is only an offer: the
// target checks it against its own, newer figures (job-admission.ts).

import {
  addDemand,
  type CostScale,
  type Demand,
  type Machine,
  marginalCost,
  releasedCost,
  removeDemand,
  scaleOf,
} from './cost.ts';
import { isTransientGuest, type Job, residencyOf } from './job.ts';
import { estimateMigrationTime } from './migration-time.ts';
import type { NodeView } from './node-view.ts';
import type { Decision, LocalNode, PendingMigrations } from './situation.ts';
import { acceptsJob, busyPeers, recentlyLeft, type Situation, type Target, targetsOf } from './situation.ts';
import { memoryShortage, requiredMemory, usher } from './ushering.ts';

/** Extra weight of a job on the target node, to prevent oscillation (Kerrighed's 1.30). */
export const stabilityFactor = 1.3;
/**
 * Extra CPU demand per unit of traffic when a job is away from its partner node: local calls become messages on both
 * sides.
 */
const remotePenalty = 1;

/** Starts at most one migration per round, and one at a time per node pair. `now` is in milliseconds. */
export function decideMigration(
  own: LocalNode,
  jobs: readonly Job[],
  views: readonly NodeView[],
  underWay: PendingMigrations,
  now: number,
): Decision {
  const leaving = new Set(underWay.leaving.map(({ job }) => job));
  const here = jobs.filter(({ id }) => !leaving.has(id));
  const movable = here.filter((job) => job.cantMove.length === 0);
  if (movable.length === 0) return { kind: 'stay', why: 'no-job' };
  const targets = targetsOf(own, views, underWay, now);
  const self = addDemand(ownMachine(own, here), sum(underWay.arriving));
  const scale = scaleOf(views.length + 1, [self, ...targets.map(({ machine }) => machine)]);
  const situation: Situation = { own, self, movable, targets, scale, underWay, now };
  const forced = bring(situation) ?? expel(situation);
  if (forced !== undefined) return forced;
  if (own.flags.stay) return { kind: 'stay', why: 'no-job' };
  const free = movable.filter((job) => !job.locked && mayMove(job, own, now));
  if (free.length === 0) return { kind: 'stay', why: 'no-job' };
  if (targets.length === 0) return { kind: 'stay', why: 'no-node' };
  const rest = { ...situation, movable: free };
  // Memory ushering excludes load balancing, which would compete with it for the network.
  if (memoryShortage(own, jobs, leaving) > 0)
    return usher(rest, memoryShortage(own, jobs, leaving)) ?? { kind: 'stay', why: 'no-node' };
  // Do not displace a job from its home node for a guest that may soon leave.
  const alone = movable
    .filter((job) => isTransientGuest(job, own.id, now))
    .reduce((machine, job) => removeDemand(machine, demandAt(job, own.id)), self);
  const guests = { ...rest, movable: free.filter(({ home }) => home !== own.id) };
  const atHome = { ...rest, self: alone, movable: free.filter(({ home }) => home === own.id) };
  return (
    clearForOwner(rest) ??
    returnIoBoundGuest(rest) ??
    reduceCost(guests) ??
    reduceCost(atHome) ?? { kind: 'stay', why: 'settled' }
  );
}

/** Returns false if the job arrived too recently or is held by lstay. */
function mayMove(job: Job, own: LocalNode, now: number): boolean {
  if (own.flags.lstay && job.home === own.id) return false;
  return now - job.since >= residencyOf(job.moves);
}

/** Sends recalled jobs home regardless of cost. The home node runs the deputy and cannot refuse. */
function bring({ own, movable, underWay, now }: Situation): Decision | undefined {
  const busy = busyPeers(underWay);
  const job = movable.find(
    ({ recalled, home }) =>
      recalled && home !== own.id && !busy.has(home) && now >= (underWay.refused.get(home) ?? now),
  );
  return job && { kind: 'move', job: job.id, to: job.home, reason: 'bring' };
}

/** Sends guests to the cheapest node, or home if there is none. Locked jobs always go home. */
function expel(situation: Situation): Decision | undefined {
  const { own, movable, underWay, now } = situation;
  if (!own.flags.expel) return undefined;
  const busy = busyPeers(underWay);
  for (const job of movable.filter(({ home }) => home !== own.id)) {
    const to = (job.locked ? undefined : cheapestTarget(job, situation, 1)?.view.id) ?? job.home;
    if (!busy.has(to) && now >= (underWay.refused.get(to) ?? now))
      return { kind: 'move', job: job.id, to, reason: 'expel' };
  }
  return undefined;
}

/** Evicts guests when the owner's programs use all CPUs: to a cheaper node, or else home. */
function clearForOwner(situation: Situation): Decision | undefined {
  const { own, movable, targets, now } = situation;
  if (own.background < own.cpus) return undefined;
  for (const job of movable.filter(({ home }) => home !== own.id)) {
    const best = cheapestTarget(job, situation, 1);
    const home = targets.find(({ view }) => view.id === job.home && !recentlyLeft(job, view.id, now));
    const to = best !== undefined && gain(job, best, situation, 1) > 0 ? best : home;
    if (to !== undefined && to.machine.memory.usable >= requiredMemory(job, 'owner'))
      return { kind: 'move', job: job.id, to: to.view.id, reason: 'owner' };
  }
  return undefined;
}

/**
 * Fraction of time a guest waits for files on its home node: the threshold for sending it home, and a cap on the
 * measurement.
 */
const ioWaitLimits = { least: 0.25, most: 0.95 };

/** Sends a guest home if remote file I/O makes it faster there despite the load, even if it just came from there. */
function returnIoBoundGuest({ own, self, movable, targets }: Situation): Decision | undefined {
  for (const job of movable.filter(({ home, traffic }) => home !== own.id && traffic.node === home)) {
    // Wait time is split evenly among a home node's guests, but cannot overlap a job's CPU time.
    const waits = Math.min(job.traffic.ratio, 1 - job.cpu, ioWaitLimits.most);
    const home = targets.find(({ view }) => view.id === job.home)?.machine;
    if (waits < ioWaitLimits.least || home === undefined || home.memory.usable < requiredMemory(job, 'memory'))
      continue;
    // Waiting uses no CPU, so subtract the job's traffic from this node's load.
    const here = self.speed * Math.min(1, self.cpus / (self.wanted - job.traffic.ratio * remotePenalty)) * (1 - waits);
    const there = effectiveSpeed(job, addDemand(home, { cpu: Math.max(1, job.cpu), memory: 0 }));
    if (there > stabilityFactor * here) return { kind: 'move', job: job.id, to: job.home, reason: 'slower' };
  }
  return undefined;
}

/**
 * Finds a migration that lowers the cluster's cost. Tries the second busiest job first, since the busiest would only
 * move the overload (Kerrighed).
 */
function reduceCost(situation: Situation): Decision | undefined {
  const { own, self } = situation;
  const movable = situation.movable.filter(
    (job) => expectedRuntimeMs(job, own, self) >= estimateMigrationTime(job, own.rates).frozen,
  );
  let evaluated = 0;
  for (const job of secondFirst(movable).slice(0, maxJobsTried)) {
    const best = cheapestTarget(job, situation, stabilityFactor);
    if (best === undefined) continue; // no target for this job, but others may have one
    if (
      paysOff(job, best, situation) &&
      improvesSpeed(job, best, situation) &&
      gain(job, best, situation, stabilityFactor) > 0
    ) {
      return { kind: 'move', job: job.id, to: best.view.id, reason: 'cost' };
    }
    evaluated += 1;
    if (evaluated === maxCandidates) break;
  }
  return undefined;
}

/**
 * Returns true if this node is overloaded or the job is faster on the target. Otherwise a lower cost speeds nothing up.
 */
function improvesSpeed(job: Job, { machine }: Target, { own, self }: Situation): boolean {
  const there = addDemand(machine, demandAt(job, machine.id));
  return self.wanted > own.cpus || effectiveSpeed(job, there) > effectiveSpeed(job, self);
}

/** Returns the job's speed on a machine whose CPU demand (`wanted`) already includes the job. */
function effectiveSpeed(job: Job, { id, speed, cpus, wanted }: Machine): number {
  const messages = 1 + (job.traffic.node === id ? 0 : job.traffic.ratio * remotePenalty);
  return (speed * Math.min(1, cpus / wanted)) / messages;
}

/** Jobs with a target evaluated per round; similar jobs give the same result. */
const maxCandidates = 4;
/** Jobs tried per round, including those without a target. Each is compared with every node. */
const maxJobsTried = 16;

function secondFirst(jobs: readonly Job[]): readonly Job[] {
  const [first, second, ...others] = [...jobs].sort((a, b) => b.cpu - a.cpu || a.memory - b.memory);
  return [second, first, ...others].filter((job) => job !== undefined);
}

/**
 * Returns true if migrating is worth the freeze time. A job's expected remaining CPU time equals what it has used
 * (Harchol-Balter and Downey, ACM TOCS 15(3), 1997). It must either finish sooner on the target, freeze included, or
 * (when others benefit) have run at least as long as the freeze. Both tests agree for two jobs on one CPU.
 */
function paysOff(job: Job, { machine }: Target, { own, self }: Situation): boolean {
  const { frozen } = estimateMigrationTime(job, own.rates);
  return (
    job.used >= frozen ||
    expectedRuntimeMs(job, own, self) >=
      frozen + expectedRuntimeMs(job, own, addDemand(machine, demandAt(job, machine.id)))
  );
}

/** Time to repeat the job's work so far on `machine`, whose `wanted` includes the job. */
function expectedRuntimeMs(job: Job, { speed }: LocalNode, machine: Machine): number {
  return (job.used * speed) / effectiveSpeed(job, machine);
}

/** Returns the cheapest node that can take the job. Ties go to the freshest gossip. */
function cheapestTarget(job: Job, { targets, scale, now }: Situation, margin: number): Target | undefined {
  let best: Target | undefined;
  let least = Number.POSITIVE_INFINITY;
  for (const target of targets) {
    if (!acceptsJob(job, target) || recentlyLeft(job, target.view.id, now)) continue;
    const price = priceAt(job, target.machine, scale, margin);
    if (price < least || (price === least && best !== undefined && target.view.age < best.view.age))
      [best, least] = [target, price];
  }
  return best;
}

/** Returns the job's demand on a node, which is higher away from its partner. */
export function demandAt(job: Pick<Job, 'cpu' | 'memory' | 'traffic'>, node: number): Demand {
  const away = job.traffic.node === node ? 0 : job.traffic.ratio * remotePenalty;
  return { cpu: job.cpu + away, memory: job.memory };
}

/** Returns the marginal cost of `job` on `machine`, after adding (`margin` - 1) times its CPU demand as extra load. */
function priceAt(job: Job, machine: Machine, scale: CostScale, margin: number): number {
  const demand = demandAt(job, machine.id);
  return marginalCost(addDemand(machine, { cpu: (margin - 1) * demand.cpu, memory: 0 }), demand, scale);
}

/** Returns the cost saved here minus the cost added at `target`. */
function gain(job: Job, target: Target, { own, self, scale }: Situation, margin: number): number {
  return releasedCost(self, demandAt(job, own.id), scale) - priceAt(job, target.machine, scale, margin);
}

/** Models this node, loaded with `jobs` and the owner's programs. */
export function ownMachine({ id, cpus, speed, background, memory }: LocalNode, jobs: readonly Job[]): Machine {
  const wanted = jobs.reduce((total, job) => total + demandAt(job, id).cpu, background);
  return { id, cpus, speed, wanted, memory };
}

function sum(demands: readonly Demand[]): Demand {
  return demands.reduce((total, { cpu, memory }) => ({ cpu: total.cpu + cpu, memory: total.memory + memory }), {
    cpu: 0,
    memory: 0,
  });
}
