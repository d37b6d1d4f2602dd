// Decides which job leaves this node next, and to which node: openMosix's balancing without a master.
// Each node runs these rules once a round about its own jobs, with the facts that gossip has brought. docs/reference/openmosix.md 5.3 (Kerrighed, Barak, Amir
// et al.); docs/jobs/balancing.md for people, docs/decisions/balancing.md for the reasons.

import { type Demand, type Machine, marginal, minus, plus, released, type Scale, scaleOf } from './cost.ts';
import { isPassing, type Job, residencyOf } from './job.ts';
import { moveTime } from './move-time.ts';
import type { NodeView } from './node-view.ts';
import type { Decision, Own, UnderWay } from './situation.ts';
import { comesBack, open, pairs, type Situation, type Target, targetsOf } from './situation.ts';
import { roomFor, shortage, usher } from './ushering.ts';

/** Factor by which a job counts more on the node that it would go to, so that jobs do not go back and forth (Kerrighed's 1.30). */
export const stability = 1.3;
/** Processors that a job wants more when it is away from its partner, in units of its traffic: messages take the place of calls, on both sides. */
const remotePenalty = 1;

/** Makes one decision: at most one new move in a round, and one move at a time for each pair of nodes. `now` is in milliseconds. */
export function decide(own: Own, jobs: readonly Job[], views: readonly NodeView[], underWay: UnderWay, now: number): Decision {
  const leaving = new Set(underWay.leaving.map(({ job }) => job));
  const here = jobs.filter(({ id }) => !leaving.has(id));
  const movable = here.filter((job) => job.cantMove.length === 0);
  if (movable.length === 0) return { kind: 'stay', why: 'no-job' };
  const targets = targetsOf(own, views, underWay, now);
  const self = plus(ownMachine(own, here), sum(underWay.arriving));
  const scale = scaleOf(views.length + 1, [self, ...targets.map(({ machine }) => machine)]);
  const situation: Situation = { own, self, movable, targets, scale, underWay, now };
  const forced = bring(situation) ?? expel(situation);
  if (forced !== undefined) return forced;
  if (own.flags.stay) return { kind: 'stay', why: 'no-job' };
  const free = movable.filter((job) => !job.locked && mayMove(job, own, now));
  if (free.length === 0) return { kind: 'stay', why: 'no-job' };
  if (targets.length === 0) return { kind: 'stay', why: 'no-node' };
  const rest = { ...situation, movable: free };
  // Moving jobs away because memory is short (memory ushering) comes first and alone: until that is over, moves for load would compete for the same network.
  if (shortage(own, jobs, leaving) > 0) return usher(rest, shortage(own, jobs, leaving)) ?? { kind: 'stay', why: 'no-node' };
  // No job leaves its home to make room for a guest that may soon go on itself.
  const alone = movable.filter((job) => isPassing(job, own.id, now)).reduce((machine, job) => minus(machine, demandAt(job, own.id)), self);
  const guests = { ...rest, movable: free.filter(({ home }) => home !== own.id) };
  const atHome = { ...rest, self: alone, movable: free.filter(({ home }) => home === own.id) };
  return clearForOwner(rest) ?? regret(rest) ?? lighten(guests) ?? lighten(atHome) ?? { kind: 'stay', why: 'settled' };
}

/** Returns false if the job has to stay because it has come only lately, or because of the flag lstay. */
function mayMove(job: Job, own: Own, now: number): boolean {
  if (own.flags.lstay && job.home === own.id) return false;
  return now - job.since >= residencyOf(job.moves);
}

/** Sends jobs home that their home has called back, whatever that costs; the deputy is there, so the home cannot refuse. */
function bring({ own, movable, underWay, now }: Situation): Decision | undefined {
  const busy = pairs(underWay);
  const job = movable.find(({ recalled, home }) => recalled && home !== own.id && !busy.has(home) && now >= (underWay.refused.get(home) ?? now));
  return job && { kind: 'move', job: job.id, to: job.home, reason: 'bring' };
}

/**
 * Sends guests to the node where they cost least, or home if no other node is known to take them. A locked job goes home: nobody has said that it may be
 * elsewhere.
 */
function expel(situation: Situation): Decision | undefined {
  const { own, movable, underWay, now } = situation;
  if (!own.flags.expel) return undefined;
  const busy = pairs(underWay);
  for (const job of movable.filter(({ home }) => home !== own.id)) {
    const to = (job.locked ? undefined : cheapest(job, situation, 1)?.view.id) ?? job.home;
    if (!busy.has(to) && now >= (underWay.refused.get(to) ?? now)) return { kind: 'move', job: job.id, to, reason: 'expel' };
  }
  return undefined;
}

/** Sends guests away if the owner's own programs fill the processors: to a node where they are not worse off, or else home. */
function clearForOwner(situation: Situation): Decision | undefined {
  const { own, movable, targets, now } = situation;
  if (own.background < own.cpus) return undefined;
  for (const job of movable.filter(({ home }) => home !== own.id)) {
    const best = cheapest(job, situation, 1);
    const home = targets.find(({ view }) => view.id === job.home && !comesBack(job, view.id, now));
    const to = best !== undefined && gain(job, best, situation, 1) > 0 ? best : home;
    if (to !== undefined && to.machine.memory.usable >= roomFor(job, 'owner')) return { kind: 'move', job: job.id, to: to.view.id, reason: 'owner' };
  }
  return undefined;
}

/** Part of its time that a guest has to wait for its home's files before that sends it home, and the most that is believed. */
const waiting = { least: 0.25, most: 0.95 };

/** Sends a guest home that waits so much for its home's files that it would be faster there, beside all that runs there. It may just have come from there. */
function regret({ own, self, movable, targets }: Situation): Decision | undefined {
  for (const job of movable.filter(({ home, traffic }) => home !== own.id && traffic.node === home)) {
    // The guests of one home are charged equal parts of the waiting, but none has waited while it computed.
    const waits = Math.min(job.traffic.ratio, 1 - job.cpu, waiting.most);
    const home = targets.find(({ view }) => view.id === job.home)?.machine;
    if (waits < waiting.least || home === undefined || home.memory.usable < roomFor(job, 'memory')) continue;
    // Waiting takes no processor, so the job's own traffic is taken out of this node's load.
    const here = self.speed * Math.min(1, self.cpus / (self.wanted - job.traffic.ratio * remotePenalty)) * (1 - waits);
    const there = pace(job, plus(home, { cpu: Math.max(1, job.cpu), memory: 0 }));
    if (there > stability * here) return { kind: 'move', job: job.id, to: job.home, reason: 'slower' };
  }
  return undefined;
}

/** Finds the move after which the cluster costs less. The second most loaded job comes first: the most loaded would take the trouble along (Kerrighed). */
function lighten(situation: Situation): Decision | undefined {
  const { own, self } = situation;
  const movable = situation.movable.filter((job) => lasts(job, own, self) >= moveTime(job, own.rates).frozen);
  let looked = 0;
  for (const job of secondFirst(movable).slice(0, triedMax)) {
    const best = cheapest(job, situation, stability);
    if (best === undefined) continue; // this job has nowhere to go, which says little about the others
    if (pays(job, best, situation) && helps(job, best, situation) && gain(job, best, situation, stability) > 0) {
      return { kind: 'move', job: job.id, to: best.view.id, reason: 'cost' };
    }
    looked += 1;
    if (looked === candidatesMax) break;
  }
  return undefined;
}

/**
 * Returns true if some program runs faster after the move: programs wait for a processor here, or the job itself is faster there. Without that, a lower cost
 * exists on paper only.
 */
function helps(job: Job, { machine }: Target, { own, self }: Situation): boolean {
  const there = plus(machine, demandAt(job, machine.id));
  return self.wanted > own.cpus || pace(job, there) > pace(job, self);
}

/** Returns how fast `job` runs on `machine`; `wanted` of the machine includes the job. */
function pace(job: Job, { id, speed, cpus, wanted }: Machine): number {
  const messages = 1 + (job.traffic.node === id ? 0 : job.traffic.ratio * remotePenalty);
  return (speed * Math.min(1, cpus / wanted)) / messages;
}

/** Jobs of one kind that are looked at in a round: equal jobs have equal answers. */
const candidatesMax = 4;
/** Jobs that are looked at in a round, with those that have nowhere to go: each is compared with all nodes. */
const triedMax = 16;

function secondFirst(jobs: readonly Job[]): readonly Job[] {
  const [first, second, ...others] = [...jobs].sort((a, b) => b.cpu - a.cpu || a.memory - b.memory);
  return [second, first, ...others].filter((job) => job !== undefined);
}

/**
 * Returns true if the move pays for the job. A job is expected to want as much processor time again as it has had (Harchol-Balter and Downey, ACM TOCS 15(3),
 * 1997). It has to get that time sooner on the other machine, with the time that it stands still; or, where the move is for the good of others, it must have
 * run for as long as it will stand still. Two jobs on one processor both give the same answer.
 */
function pays(job: Job, { machine }: Target, { own, self }: Situation): boolean {
  const { frozen } = moveTime(job, own.rates);
  return job.used >= frozen || lasts(job, own, self) >= frozen + lasts(job, own, plus(machine, demandAt(job, machine.id)));
}

/** Returns the milliseconds that the job needs on `machine` for as much processor time as it has had so far; `wanted` of the machine includes the job. */
function lasts(job: Job, { speed }: Own, machine: Machine): number {
  return (job.used * speed) / pace(job, machine);
}

/** Returns the node where the job costs least, with room for it; among equals, the node with the freshest news. */
function cheapest(job: Job, { targets, scale, now }: Situation, margin: number): Target | undefined {
  let best: Target | undefined;
  let least = Number.POSITIVE_INFINITY;
  for (const target of targets) {
    if (!open(job, target) || comesBack(job, target.view.id, now)) continue;
    const price = priceAt(job, target.machine, scale, margin);
    if (price < least || (price === least && best !== undefined && target.view.age < best.view.age)) [best, least] = [target, price];
  }
  return best;
}

/** Returns what the job wants of a node: more if the job is away from its partner. */
export function demandAt(job: Pick<Job, 'cpu' | 'memory' | 'traffic'>, node: number): Demand {
  const away = job.traffic.node === node ? 0 : job.traffic.ratio * remotePenalty;
  return { cpu: job.cpu + away, memory: job.memory };
}

/** Returns the cost of `job` on `machine`, as if a part (`margin` - 1) of the job ran there already. */
function priceAt(job: Job, machine: Machine, scale: Scale, margin: number): number {
  const demand = demandAt(job, machine.id);
  return marginal(plus(machine, { cpu: (margin - 1) * demand.cpu, memory: 0 }), demand, scale);
}

/** Returns how much less the cluster costs with the job at `target`: what the job frees here, less what it costs there. */
function gain(job: Job, target: Target, { own, self, scale }: Situation, margin: number): number {
  return released(self, demandAt(job, own.id), scale) - priceAt(job, target.machine, scale, margin);
}

/** Returns this node with these jobs and its owner's programs. */
export function ownMachine({ id, cpus, speed, background, memory }: Own, jobs: readonly Job[]): Machine {
  const wanted = jobs.reduce((total, job) => total + demandAt(job, id).cpu, background);
  return { id, cpus, speed, wanted, memory };
}

function sum(demands: readonly Demand[]): Demand {
  return demands.reduce((total, { cpu, memory }) => ({ cpu: total.cpu + cpu, memory: total.memory + memory }), { cpu: 0, memory: 0 });
}
