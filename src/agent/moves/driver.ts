// Carries out what cluster/balancing/handshake.ts decides: sends messages over the link, and moves jobs.
// It reports `running` only when the job does run.
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { UnderWay } from '../../cluster/balancing/balance.ts';
import { advance, busyWith, type MoveEffect, type MoveEvent, type MoveId, type MoveMessage, noMoves } from '../../cluster/balancing/handshake.ts';
import type { Offered, RefusalReason } from '../../cluster/balancing/job-admission.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { type HostedJobs, hostedFrom, noteOffer, stayed, writeDown } from '../job/hosted.ts';
import type { Attach, Attached, JobEngine, RunningJob } from '../job/types.ts';
import { lacking, mismatch } from '../job/versions.ts';
import { answer, ask, type Link } from '../link/link.ts';
import type { Luggage, Versions } from '../messages/luggage.ts';
import { moveCall } from '../messages/moves.ts';
import type { Arrival } from './arrival.ts';
import { type Background, background } from './background.ts';
import { type Departure, depart, type Fault, type MoveFigures } from './departure.ts';
import { takeIncoming } from './incoming.ts';
import { refusalText } from './refusals.ts';
import { type OpenMove, openMoves, settlement, underWay } from './under-way.ts';

export interface DriverOptions {
  readonly self: number;
  /** Number of this start of the agent, larger after each. */
  readonly incarnation: number;
  readonly link: Link;
  readonly engine: JobEngine;
  readonly attach: Attach;
  readonly jobs: HostedJobs;
  readonly versions: Versions;
  readonly verdict: (from: number, offered: Offered) => RefusalReason | undefined;
  readonly precopy: boolean;
  readonly now: () => number;
  readonly fault: Fault;
  /** Fate of a frozen job whose other side is certainly gone, so that the copy here is the only one: it runs on, or is killed. */
  readonly policy: 'run' | 'kill';
  readonly log: Log;
  /** Called when a job has come, gone, or stayed after all. */
  readonly onChange: (job: JobId) => void;
  readonly onMoved: (job: JobId, to: number, figures: MoveFigures) => void;
}

export interface Driver {
  /** Offers a job to a node. Returns true if the offer was sent: not while a move with that node, or of that job, is under way. */
  offer(to: number, offered: Offered): boolean;
  underWay(): UnderWay;
  /** Returns what this node has of a job: it runs here, stands here during a move, or neither. */
  holds(job: JobId): 'runs' | 'stands' | 'none';
  /** Repeats messages that may have been lost. */
  tick(): void;
  open(): readonly OpenMove[];
  /** Goes on with a move by what other nodes said of `node`: it is gone, or it has the job after all. */
  settle(node: number, found: 'gone' | 'runs-there'): void;
  /** Takes a job that begins here, or comes by another way than a move. */
  take(job: RunningJob, attached: Attached, luggage: Luggage): void;
  /** Withdraws the moves of jobs that were not given to anybody yet, because this agent ends: they run on here. */
  withdraw(): void;
  /** Settles when nothing is under way that this side alone can end. */
  readonly idle: Background['idle'];
}

export function openDriver(options: DriverOptions): Driver {
  const { self, link, engine, jobs, now, fault, log } = options;
  let moves = noMoves(self, options.incarnation);
  const departures = new Map<number, Departure>();
  const arrivals = new Map<number, Arrival>();
  /** Jobs that were told to run here and do not yet, by the node from which they come. */
  const starting = new Map<number, JobId>();
  /** Messages whose answers have not come yet. A message that is due each second is not sent again before that. */
  const unanswered = new Set<string>();
  const reasons = new Map<number, string>();
  const { work, clear, clearing, idle } = background(log);

  const apply = (event: MoveEvent): void => {
    const step = advance(moves, event, now());
    ({ moves } = step);
    for (const effect of step.effects) carryOut(effect);
  };

  function carryOut(effect: MoveEffect): void {
    if (effect.kind === 'send') say(effect.to, effect.message);
    else if (effect.kind === 'transfer') transfer(effect.to, effect.job);
    else if (effect.kind === 'keep') keep(effect.to, effect.job);
    else if (effect.kind === 'discard') discard(effect.to, effect.job);
    else if (effect.kind === 'run') run(effect.from, effect.job);
    else if (effect.kind === 'drop') drop(effect.from, effect.job);
    else if (effect.kind === 'orphaned') orphaned(effect.node, effect.job);
  }

  function say(to: number, message: MoveMessage): void {
    if (message.kind === 'running' && starting.has(to)) return; // `run` reports it once the job runs
    const key = `${to} ${message.kind} ${message.move.from} ${message.move.serial}`;
    if (unanswered.has(key)) return;
    unanswered.add(key);
    const detail = message.kind === 'refuse' ? reasons.get(to) : undefined;
    const features = message.kind === 'offer' ? jobs.get(message.offered.job.id)?.offeredFeatures : undefined;
    const versions = message.kind === 'offer' ? { ...options.versions, features: features ?? options.versions.features } : undefined;
    const before = message.kind === 'yours' ? departures.get(to)?.give() : undefined;
    Promise.resolve(before)
      .then(() => ask(link, to, moveCall, { message: inOldWords(message), versions, detail }))
      .catch((error: unknown) => log('debug', 'move.unheard', { to, message: message.kind, reason: sentence(error) })) // repeated next second
      .finally(() => unanswered.delete(key));
  }

  function transfer(to: number, id: JobId): void {
    const hosted = jobs.get(id);
    const move = moves.outgoing.get(to)?.move;
    if (hosted === undefined || move === undefined) {
      apply({ kind: 'failed', to }); // the job has ended meanwhile
      return;
    }
    const departure = depart({
      ...{ link, to, move, hosted, now, fault, precopy: options.precopy },
      onFailed(why) {
        reasons.set(to, why);
        if (isCurrent(to, move)) apply({ kind: 'failed', to });
      },
    });
    departures.set(to, departure);
  }

  function isCurrent(to: number, move: MoveId): boolean {
    return moves.outgoing.get(to)?.move.serial === move.serial;
  }

  function keep(to: number, id: JobId): void {
    const departure = departures.get(to);
    departures.delete(to);
    const hosted = jobs.get(id);
    const why = reasons.get(to) ?? `node ${to} did not answer`;
    reasons.delete(to);
    const stays = (): void => {
      if (hosted === undefined) return;
      hosted.goingTo = undefined;
      stayed(hosted, why, departure !== undefined, now());
      if (departure === undefined) log('info', 'move.refused', { job: id, to, reason: why });
      else log('warn', 'move.failed', { job: id, to, reason: why });
      options.onChange(id);
    };
    if (departure === undefined) stays();
    else work(departure.keep().finally(stays));
  }

  function discard(to: number, id: JobId): void {
    const departure = departures.get(to);
    departures.delete(to);
    reasons.delete(to);
    jobs.delete(id);
    options.onChange(id);
    if (departure === undefined) return;
    clear(
      id,
      departure.discard().finally(() => {
        const figures = departure.figures();
        log('info', 'move.done', { job: id, to, ...rounded(figures) });
        options.onMoved(id, to, figures);
      }),
    );
  }

  function run(from: number, id: JobId): void {
    const arrival = arrivals.get(from);
    const known = moves.incoming.get(from);
    arrivals.delete(from);
    if (arrival === undefined || known === undefined) {
      apply({ kind: 'unrun', from });
      return;
    }
    starting.set(from, id);
    const begin = async (): Promise<void> => {
      try {
        const { job, positions } = await arrival.run();
        take(job, options.attach(job, positions), arrival.luggage);
      } catch (error) {
        log('error', 'move.unrun', { job: id, from, reason: sentence(error) });
        starting.delete(from);
        return apply({ kind: 'unrun', from });
      }
      starting.delete(from);
      say(from, { kind: 'running', move: known.move });
    };
    work(begin());
  }

  function take(job: RunningJob, attached: Attached, luggage: Luggage): void {
    const { id } = job.spec;
    const hosted = hostedFrom(job, attached, luggage, now());
    if (luggage.features !== undefined && lacking(luggage.features, options.versions.features).length > 0) hosted.fewerFeatures = luggage.features;
    jobs.set(id, hosted);
    writeDown(hosted, now());
    void job.ended.then(() => {
      if (jobs.get(id) !== hosted) return;
      jobs.delete(id);
      options.onChange(id);
    });
    options.onChange(id);
  }

  function drop(from: number, id: JobId): void {
    const arrival = arrivals.get(from);
    arrivals.delete(from);
    if (arrival !== undefined) clear(id, arrival.drop());
  }

  function orphaned(node: number, id: JobId): void {
    log('warn', 'move.orphaned', { job: id, node, policy: options.policy });
    const departure = departures.get(node);
    if (departure !== undefined) {
      if (options.policy === 'run') keep(node, id);
      else discard(node, id);
      return;
    }
    const arrival = arrivals.get(node);
    arrivals.delete(node);
    if (arrival === undefined) return;
    if (options.policy === 'kill') clear(id, arrival.drop());
    else work(arrival.run().then(({ job, positions }) => take(job, options.attach(job, positions), arrival.luggage)));
  }

  answer(link, moveCall, (from, { message, versions, detail }) => {
    if (message.kind === 'refuse') reasons.set(from, detail ?? refusalText(from, message.why));
    const verdict = (offered: Offered): RefusalReason | undefined => {
      const why = versions === undefined ? 'no word of what the source is' : mismatch(options.versions, versions, offered.job.home === self);
      reasons.delete(from);
      if (why === undefined) return options.verdict(from, offered);
      reasons.set(from, `node ${self} cannot take it: ${why}`);
      return 'version';
    };
    apply({ kind: 'heard', from, message, verdict });
  });

  takeIncoming({
    ...{ link, engine, fault, log, arrivals, clearing },
    isGranted(from, move, job) {
      const known = moves.incoming.get(from);
      const isThis = known?.state === 'granted' && known.move.serial === move.serial && known.move.incarnation === move.incarnation;
      return isThis && known.offered.job.id === job && !jobs.has(job);
    },
    begun: (from) => apply({ kind: 'begun', from }),
    complete: (from) => apply({ kind: 'complete', from }),
    broken(from, why) {
      reasons.set(from, why);
      apply({ kind: 'broken', from });
      reasons.delete(from);
    },
  });

  return {
    offer(to, offered) {
      const hosted = jobs.get(offered.job.id);
      if (hosted === undefined || hosted.goingTo !== undefined || hosted.checkpoint.isBusy || busyWith(moves, to) || to === self) return false;
      hosted.goingTo = to;
      noteOffer(hosted, options.versions.features);
      log('info', 'move.offered', { job: offered.job.id, to, reason: offered.reason });
      apply({ kind: 'offer', to, offered });
      options.onChange(offered.job.id);
      return true;
    },
    underWay: () => underWay(moves),
    holds(id) {
      const leaving = [...moves.outgoing.values()].find(({ offered }) => offered.job.id === id);
      if (leaving?.state === 'given') return 'stands';
      if (jobs.has(id)) return 'runs';
      const arrived = [...arrivals.values()].some(({ spec }) => spec.id === id);
      return arrived || [...starting.values()].includes(id) ? 'stands' : 'none';
    },
    tick: () => apply({ kind: 'tick' }),
    open: () => openMoves(moves),
    settle(node, found) {
      const event = settlement(moves, node, found);
      if (event !== undefined) apply(event);
    },
    take,
    withdraw() {
      for (const [to, { state }] of [...moves.outgoing]) {
        if (state === 'given') continue;
        reasons.set(to, `the agent of node ${self} ends`);
        apply({ kind: 'failed', to });
      }
    },
    idle,
  };
}

/** Returns a message that an agent of any version can read. `slower` is newer than the first ones, and a home admits it as it does `memory`. */
function inOldWords(message: MoveMessage): MoveMessage {
  return message.kind === 'offer' && message.offered.reason === 'slower' ? { ...message, offered: { ...message.offered, reason: 'memory' } } : message;
}

function rounded({ total, frozen, rounds, plain, sent, parts }: MoveFigures): Record<string, unknown> {
  return { ms: Math.round(total), frozen: Math.round(frozen), rounds, bytes: plain, sent, parts };
}
