// Carries out what cluster/balancing/handshake.ts decides: sends messages over the link, and moves jobs.
// The driver reports `running` only when the job does run. The driver also answers other nodes that ask what this one has of a job.

import { sentence } from '../../../base/errors.ts';
import type { MoveEffect, MoveEvent, MoveMessage, Moves } from '../../../cluster/balancing/handshake.ts';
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
import { type Background, background } from './background.ts';
import { type Fault, type MoveFigures, OutgoingMigration } from './departure.ts';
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

export class MigrationDriver {
  private readonly node: ThisNode;
  private readonly hosting: Hosting;
  private readonly options: DriverOptions;
  private readonly fault: Fault;
  private moves: Moves;
  private readonly outgoing = new Map<number, OutgoingMigration>();
  /** Messages whose answers have not come yet. A message that is due each second is not sent again before that. */
  private readonly unanswered = new Set<string>();
  /** Why the current migration failed, by the ID of the other node. */
  private readonly failureReasons = new Map<number, string>();
  private readonly background: Background;
  private readonly settling: ReturnType<typeof settler>;
  private readonly incoming: ReturnType<typeof takeIncoming>;

  constructor(node: ThisNode, hosting: Hosting, options: DriverOptions) {
    this.node = node;
    this.hosting = hosting;
    this.options = options;
    this.fault = options.fault ?? (() => {});
    this.moves = noMoves(node.self, options.incarnation);
    this.background = background(node.log);
    this.settling = settler(
      node,
      () => this.moves,
      (event) => this.apply(event),
    );
    this.incoming = takeIncoming(node, hosting, {
      background: this.background,
      fault: this.fault,
      isGranted: (from, move, job) => {
        const known = this.moves.incoming.get(from);
        return known?.state === 'granted' && known.move.serial === move.serial && known.move.incarnation === move.incarnation && known.offered.job.id === job;
      },
      report: (from, kind, why) => {
        if (why !== undefined) this.failureReasons.set(from, why);
        this.apply({ kind, from });
        if (why !== undefined) this.failureReasons.delete(from);
      },
      runs: (from, move) => this.send(from, { kind: 'running', move }),
    });
    answer(node.link, holdsCall, (_from, { job }) => ({ holds: this.holds(job) }));
    answer(node.link, moveCall, (from, { message, versions, detail }) => {
      if (message.kind === 'refuse') this.failureReasons.set(from, detail ?? refusalText(from, message.why));
      const verdict = (offered: Offered): RefusalReason | undefined => {
        const why = versions === undefined ? 'no word of what the source is' : mismatch(node.versions, versions, offered.job.home === node.self);
        this.failureReasons.delete(from);
        if (why === undefined) return options.verdict(from, offered);
        this.failureReasons.set(from, `node ${node.self} cannot take it: ${why}`);
        return 'version';
      };
      this.apply({ kind: 'heard', from, message, verdict });
    });
  }

  holds(id: JobId): Holds {
    if ([...this.moves.outgoing.values()].some(({ state, offered }) => state === 'given' && offered.job.id === id)) return 'stands';
    const here = this.hosting.holds(id);
    return here === 'none' && this.incoming.has(id) ? 'stands' : here;
  }

  /** Offers a job to a node. Returns true if the offer was sent: not while a move with that node, or of that job, is under way. */
  offer(to: number, offered: Offered): boolean {
    const hosted = this.hosting.jobs.get(offered.job.id);
    if (hosted === undefined || hosted.goingTo !== undefined || hosted.checkpoint.isBusy || busyWith(this.moves, to) || to === this.node.self) return false;
    hosted.goingTo = to;
    noteOffer(hosted, this.node.versions.features);
    this.node.log('info', 'move.offered', { job: offered.job.id, to, reason: offered.reason });
    this.apply({ kind: 'offer', to, offered });
    this.hosting.changed(offered.job.id);
    return true;
  }

  underWay(): UnderWay {
    return {
      leaving: [...this.moves.outgoing].map(([to, { offered }]) => ({ to, job: offered.job.id })),
      arriving: [...this.moves.incoming]
        .filter(([, known]) => pending(known))
        .map(([from, { offered }]) => ({ from, cpu: offered.job.cpu, memory: offered.job.memory })),
      refused: this.moves.refused,
    };
  }

  /** Repeats messages that may have been lost, and settles moves whose other side is gone; once a second. */
  async round(): Promise<void> {
    this.apply({ kind: 'tick' });
    await this.settling.round();
  }

  /** Withdraws the moves of jobs that were not given to anybody yet: they run on here. Settles when nothing is under way that this side alone can end. */
  async withdraw(): Promise<void> {
    for (const [to, { state }] of this.moves.outgoing) {
      if (state === 'given') continue;
      this.failureReasons.set(to, `the agent of node ${this.node.self} ends`);
      this.apply({ kind: 'failed', to });
    }
    await this.background.idle();
  }

  private apply(event: MoveEvent): void {
    const step = advance(this.moves, event, this.node.now());
    this.moves = step.moves;
    this.settling.note();
    for (const effect of step.effects) this.execute(effect);
  }

  private execute(effect: MoveEffect): void {
    if (effect.kind === 'send') this.send(effect.to, effect.message);
    else if (effect.kind === 'transfer') this.transfer(effect.to, effect.job);
    else if (effect.kind === 'keep') this.keep(effect.to, effect.job);
    else if (effect.kind === 'discard') this.discard(effect.to, effect.job);
    else if (effect.kind === 'run' || effect.kind === 'drop') this.incoming.end(effect.from, effect.kind);
    else if (effect.kind === 'orphaned') {
      // The other side is certainly gone, so the frozen copy here is the only one, and runs.
      this.node.log('warn', 'move.orphaned', { job: effect.job, node: effect.node });
      if (this.outgoing.has(effect.node)) this.keep(effect.node, effect.job);
      else this.incoming.end(effect.node, 'run');
    }
  }

  private send(to: number, message: MoveMessage): void {
    if (message.kind === 'running' && this.incoming.isStarting(to)) return; // `runs` says it once the job runs
    const key = `${to} ${message.kind} ${message.move.from} ${message.move.serial}`;
    if (this.unanswered.has(key)) return;
    this.unanswered.add(key);
    const detail = message.kind === 'refuse' ? this.failureReasons.get(to) : undefined;
    const features = message.kind === 'offer' ? (this.hosting.jobs.get(message.offered.job.id)?.offeredFeatures ?? this.node.versions.features) : undefined;
    const before = message.kind === 'yours' ? this.outgoing.get(to)?.give() : undefined;
    Promise.resolve(before)
      .then(() => ask(this.node.link, to, moveCall, { message: inOldWords(message), versions: features && { ...this.node.versions, features }, detail }))
      .catch((error: unknown) => this.node.log('debug', 'move.unheard', { to, message: message.kind, reason: sentence(error) })) // repeated next second
      .finally(() => this.unanswered.delete(key));
  }

  private transfer(to: number, id: JobId): void {
    const hosted = this.hosting.jobs.get(id);
    const move = this.moves.outgoing.get(to)?.move;
    if (hosted === undefined || move === undefined) {
      this.apply({ kind: 'failed', to }); // the job has ended meanwhile
      return;
    }
    const onFailed = (why: string): void => {
      this.failureReasons.set(to, why);
      if (this.moves.outgoing.get(to)?.move.serial === move.serial) this.apply({ kind: 'failed', to });
    };
    this.outgoing.set(to, new OutgoingMigration(this.node, hosted, { to, move, fault: this.fault, precopy: this.options.precopy?.() ?? true, onFailed }));
  }

  /** Forgets the move to a node. Returns its departure if the transfer had begun. */
  private removeOutgoing(to: number): OutgoingMigration | undefined {
    const departure = this.outgoing.get(to);
    this.outgoing.delete(to);
    this.failureReasons.delete(to);
    return departure;
  }

  private keep(to: number, id: JobId): void {
    const hosted = this.hosting.jobs.get(id);
    const why = this.failureReasons.get(to) ?? `node ${to} did not answer`;
    const departure = this.removeOutgoing(to);
    const stays = (): void => {
      if (hosted === undefined) return;
      hosted.goingTo = undefined;
      stayed(hosted, why, departure !== undefined, this.node.now());
      if (departure === undefined) this.node.log('info', 'move.refused', { job: id, to, reason: why });
      else this.node.log('warn', 'move.failed', { job: id, to, reason: why });
      this.hosting.changed(id);
    };
    if (departure === undefined) stays();
    else this.background.work(departure.keep().finally(stays));
  }

  private discard(to: number, id: JobId): void {
    const departure = this.removeOutgoing(to);
    if (departure === undefined) return;
    this.hosting.forget(departure.hosted);
    const done = (figures: MoveFigures): void => {
      const { total, frozen, rounds, plain, sent, parts } = figures;
      this.node.log('info', 'move.done', { job: id, to, ms: Math.round(total), frozen: Math.round(frozen), rounds, bytes: plain, sent, parts });
      this.options.onMoved(figures);
    };
    this.background.work(departure.discard().then(done), id);
  }
}

/** Returns a message that an agent of any version can read. `slower` is newer than the first ones, and a home admits it as it does `memory`. */
function inOldWords(message: MoveMessage): MoveMessage {
  return message.kind === 'offer' && message.offered.reason === 'slower' ? { ...message, offered: { ...message.offered, reason: 'memory' } } : message;
}
