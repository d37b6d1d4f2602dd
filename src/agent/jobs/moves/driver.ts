// Carries out what cluster/balancing/handshake.ts decides: sends messages over the link, and moves jobs.
// The driver reports `running` only when the job does run. The driver also answers other nodes that ask what this one has of a job.

import { sentence } from '../../../base/errors.ts';
import type { MoveEffect, MoveEvent, MoveMessage } from '../../../cluster/balancing/handshake.ts';
import { advance, busyWith, noMoves, pending } from '../../../cluster/balancing/handshake.ts';
import type { Offered, RefusalReason } from '../../../cluster/balancing/job-admission.ts';
import type { UnderWay } from '../../../cluster/balancing/situation.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { answer, ask } from '../../../cluster/link/link.ts';
import type { Holds } from '../../../cluster/messages/jobs.ts';
import { holdsCall } from '../../../cluster/messages/jobs.ts';
import { moveCall } from '../../../cluster/messages/moves.ts';
import { noteOffer, stayed } from '../job/hosted.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import { mismatch } from '../job/versions.ts';
import { background } from './background.ts';
import type { Departure, Fault, MoveFigures } from './departure.ts';
import { depart } from './departure.ts';
import { takeIncoming } from './incoming.ts';
import { refusalText } from './refusals.ts';
import { settler } from './settling.ts';

export interface DriverOptions {
  /** Number of this start of the agent, larger after each. */
  readonly incarnation: number;
  readonly verdict: (from: number, offered: Offered) => RefusalReason | undefined;
  readonly onMoved: (figures: MoveFigures) => void;
  /** Only tests and benchmarks set these two. */
  readonly fault?: Fault | undefined;
  readonly precopy?: () => boolean;
}

export type Driver = ReturnType<typeof openDriver>;

export function openDriver(node: ThisNode, hosting: Hosting, options: DriverOptions) {
  const { self, link, now, log } = node;
  const { jobs } = hosting;
  const { fault = () => {} } = options;
  let moves = noMoves(self, options.incarnation);
  const departures = new Map<number, Departure>();
  /** Messages whose answers have not come yet. A message that is due each second is not sent again before that. */
  const unanswered = new Set<string>();
  /** The reasons for which moves with other nodes have come to nothing. */
  const reasons = new Map<number, string>();
  const behind = background(log);
  const settling = settler(node, () => moves, apply);

  const incoming = takeIncoming(node, hosting, {
    ...{ background: behind, fault },
    isGranted(from, move, job) {
      const known = moves.incoming.get(from);
      return known?.state === 'granted' && known.move.serial === move.serial && known.move.incarnation === move.incarnation && known.offered.job.id === job;
    },
    report(from, kind, why) {
      if (why !== undefined) reasons.set(from, why);
      apply({ kind, from });
      if (why !== undefined) reasons.delete(from);
    },
    runs: (from, move) => say(from, { kind: 'running', move }),
  });

  function apply(event: MoveEvent): void {
    const step = advance(moves, event, now());
    ({ moves } = step);
    settling.note();
    for (const effect of step.effects) carryOut(effect);
  }

  function carryOut(effect: MoveEffect): void {
    if (effect.kind === 'send') say(effect.to, effect.message);
    else if (effect.kind === 'transfer') transfer(effect.to, effect.job);
    else if (effect.kind === 'keep') keep(effect.to, effect.job);
    else if (effect.kind === 'discard') discard(effect.to, effect.job);
    else if (effect.kind === 'run' || effect.kind === 'drop') incoming.end(effect.from, effect.kind);
    else if (effect.kind === 'orphaned') {
      // The other side is certainly gone, so the frozen copy here is the only one, and runs.
      log('warn', 'move.orphaned', { job: effect.job, node: effect.node });
      if (departures.has(effect.node)) keep(effect.node, effect.job);
      else incoming.end(effect.node, 'run');
    }
  }

  function say(to: number, message: MoveMessage): void {
    if (message.kind === 'running' && incoming.isStarting(to)) return; // `runs` says it once the job runs
    const key = `${to} ${message.kind} ${message.move.from} ${message.move.serial}`;
    if (unanswered.has(key)) return;
    unanswered.add(key);
    const detail = message.kind === 'refuse' ? reasons.get(to) : undefined;
    const features = message.kind === 'offer' ? (jobs.get(message.offered.job.id)?.offeredFeatures ?? node.versions.features) : undefined;
    const before = message.kind === 'yours' ? departures.get(to)?.give() : undefined;
    Promise.resolve(before)
      .then(() => ask(link, to, moveCall, { message: inOldWords(message), versions: features && { ...node.versions, features }, detail }))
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
    const onFailed = (why: string): void => {
      reasons.set(to, why);
      if (moves.outgoing.get(to)?.move.serial === move.serial) apply({ kind: 'failed', to });
    };
    departures.set(to, depart(node, hosted, { to, move, fault, precopy: options.precopy?.() ?? true, onFailed }));
  }

  /** Forgets the move to a node. Returns its departure if the transfer had begun. */
  function endOf(to: number): Departure | undefined {
    const departure = departures.get(to);
    departures.delete(to);
    reasons.delete(to);
    return departure;
  }

  function keep(to: number, id: JobId): void {
    const hosted = jobs.get(id);
    const why = reasons.get(to) ?? `node ${to} did not answer`;
    const departure = endOf(to);
    const stays = (): void => {
      if (hosted === undefined) return;
      hosted.goingTo = undefined;
      stayed(hosted, why, departure !== undefined, now());
      if (departure === undefined) log('info', 'move.refused', { job: id, to, reason: why });
      else log('warn', 'move.failed', { job: id, to, reason: why });
      hosting.changed(id);
    };
    if (departure === undefined) stays();
    else behind.work(departure.keep().finally(stays));
  }

  function discard(to: number, id: JobId): void {
    const departure = endOf(to);
    if (departure === undefined) return;
    hosting.forget(departure.hosted);
    const done = (figures: MoveFigures): void => {
      const { total, frozen, rounds, plain, sent, parts } = figures;
      log('info', 'move.done', { job: id, to, ms: Math.round(total), frozen: Math.round(frozen), rounds, bytes: plain, sent, parts });
      options.onMoved(figures);
    };
    behind.work(departure.discard().then(done), id);
  }

  function holds(id: JobId): Holds {
    if ([...moves.outgoing.values()].some(({ state, offered }) => state === 'given' && offered.job.id === id)) return 'stands';
    const here = hosting.holds(id);
    return here === 'none' && incoming.has(id) ? 'stands' : here;
  }

  answer(link, holdsCall, (_from, { job }) => ({ holds: holds(job) }));

  answer(link, moveCall, (from, { message, versions, detail }) => {
    if (message.kind === 'refuse') reasons.set(from, detail ?? refusalText(from, message.why));
    const verdict = (offered: Offered): RefusalReason | undefined => {
      const why = versions === undefined ? 'no word of what the source is' : mismatch(node.versions, versions, offered.job.home === self);
      reasons.delete(from);
      if (why === undefined) return options.verdict(from, offered);
      reasons.set(from, `node ${self} cannot take it: ${why}`);
      return 'version';
    };
    apply({ kind: 'heard', from, message, verdict });
  });

  return {
    holds,
    /** Offers a job to a node. Returns true if the offer was sent: not while a move with that node, or of that job, is under way. */
    offer(to: number, offered: Offered): boolean {
      const hosted = jobs.get(offered.job.id);
      if (hosted === undefined || hosted.goingTo !== undefined || hosted.checkpoint.isBusy || busyWith(moves, to) || to === self) return false;
      hosted.goingTo = to;
      noteOffer(hosted, node.versions.features);
      log('info', 'move.offered', { job: offered.job.id, to, reason: offered.reason });
      apply({ kind: 'offer', to, offered });
      hosting.changed(offered.job.id);
      return true;
    },
    underWay: (): UnderWay => ({
      leaving: [...moves.outgoing].map(([to, { offered }]) => ({ to, job: offered.job.id })),
      arriving: [...moves.incoming]
        .filter(([, known]) => pending(known))
        .map(([from, { offered }]) => ({ from, cpu: offered.job.cpu, memory: offered.job.memory })),
      refused: moves.refused,
    }),
    /** Repeats messages that may have been lost, and settles moves whose other side is gone; once a second. */
    async round(): Promise<void> {
      apply({ kind: 'tick' });
      await settling.round();
    },
    /** Withdraws the moves of jobs that were not given to anybody yet: they run on here. Settles when nothing is under way that this side alone can end. */
    async withdraw(): Promise<void> {
      for (const [to, { state }] of moves.outgoing) {
        if (state === 'given') continue;
        reasons.set(to, `the agent of node ${self} ends`);
        apply({ kind: 'failed', to });
      }
      await behind.idle();
    },
  };
}

/** Returns a message that an agent of any version can read. `slower` is newer than the first ones, and a home admits it as it does `memory`. */
function inOldWords(message: MoveMessage): MoveMessage {
  return message.kind === 'offer' && message.offered.reason === 'slower' ? { ...message, offered: { ...message.offered, reason: 'memory' } } : message;
}
