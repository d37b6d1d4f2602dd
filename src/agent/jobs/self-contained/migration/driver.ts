// Executes the effects of agent/balancing-rules/handshake.ts: sends its messages and transfers jobs. Reports `running` only
// once the job has resumed. Also serves `job.holds`.

import { errorMessage } from '../../../../base/errors.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import { callNode, serveCall } from '../../../../cluster/link/link.ts';
import type { HandshakeState, MoveEffect, MoveEvent, MoveMessage } from '../../../balancing-rules/handshake.ts';
import { advanceHandshake, busyWith, initialHandshakeState, isArriving } from '../../../balancing-rules/handshake.ts';
import type { JobOffer, RefusalReason } from '../../../balancing-rules/job-admission.ts';
import type { PendingMigrations } from '../../../balancing-rules/situation.ts';
import type { JobPresence } from '../../../messages/jobs.ts';
import { holdsCall } from '../../../messages/jobs.ts';
import { moveCall } from '../../../messages/moves.ts';
import { refusalText } from '../../node/refusals.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { versionMismatch } from '../../node/versions.ts';
import { recordFailedMigration, recordOfferedFeatures } from '../job/hosted.ts';
import type { Hosting } from '../job/hosting.ts';
import { acceptMigrations } from './acceptor.ts';
import { type BackgroundTasks, createBackgroundTasks } from './background.ts';
import { type FaultInjector, type MigrationStats, OutgoingMigration } from './outgoing-migration.ts';
import { createMigrationResolver } from './resolver.ts';

export interface DriverOptions {
  /** Increases with each agent start. */
  readonly incarnation: number;
  readonly verdict: (from: number, offered: JobOffer) => RefusalReason | undefined;
  readonly onMoved: (stats: MigrationStats) => void;
  /** Only tests and benchmarks set these two. */
  readonly fault?: FaultInjector | undefined;
  readonly precopy?: () => boolean;
}

export class MigrationDriver {
  private readonly node: ThisNode;
  private readonly hosting: Hosting;
  private readonly options: DriverOptions;
  private readonly fault: FaultInjector;
  private moves: HandshakeState;
  private readonly outgoing = new Map<number, OutgoingMigration>();
  /** Messages awaiting a reply, which are not retransmitted meanwhile. */
  private readonly inFlight = new Set<string>();
  /** Why the current migration failed, by the ID of the other node. */
  private readonly failureReasons = new Map<number, string>();
  private readonly background: BackgroundTasks;
  private readonly resolver: ReturnType<typeof createMigrationResolver>;
  private readonly incoming: ReturnType<typeof acceptMigrations>;

  constructor(node: ThisNode, hosting: Hosting, options: DriverOptions) {
    this.node = node;
    this.hosting = hosting;
    this.options = options;
    this.fault = options.fault ?? (() => {});
    this.moves = initialHandshakeState(node.self, options.incarnation);
    this.background = createBackgroundTasks(node.log);
    this.resolver = createMigrationResolver(
      node,
      () => this.moves,
      (event) => this.apply(event),
    );
    this.incoming = acceptMigrations(node, hosting, {
      background: this.background,
      fault: this.fault,
      isGranted: (from, move, job) => {
        const known = this.moves.incoming.get(from);
        return (
          known?.state === 'granted' &&
          known.move.serial === move.serial &&
          known.move.incarnation === move.incarnation &&
          known.offered.job.id === job
        );
      },
      report: (from, kind, why) => {
        if (why !== undefined) this.failureReasons.set(from, why);
        this.apply({ kind, from });
        if (why !== undefined) this.failureReasons.delete(from);
      },
      runs: (from, move) => this.send(from, { kind: 'running', move }),
    });
    serveCall(node.link, holdsCall, (_from, { job }) => ({ holds: this.holds(job) }));
    serveCall(node.link, moveCall, (from, { message, versions, detail }) => {
      if (message.kind === 'refuse') this.failureReasons.set(from, detail ?? refusalText(from, message.why));
      const verdict = (offered: JobOffer): RefusalReason | undefined => {
        const why =
          versions === undefined ? 'the source did not send its versions' : versionMismatch(node.versions, versions);
        this.failureReasons.delete(from);
        if (why === undefined) return options.verdict(from, offered);
        this.failureReasons.set(from, `node ${node.self} cannot take it: ${why}`);
        return 'version';
      };
      this.apply({ kind: 'heard', from, message, verdict });
    });
  }

  holds(id: JobId): JobPresence {
    if (this.moves.outgoing.values().some(({ state, offered }) => state === 'given' && offered.job.id === id))
      return 'stands';
    const here = this.hosting.holds(id);
    return here === 'none' && this.incoming.has(id) ? 'stands' : here;
  }

  /** Offers a job to a node. Returns false if either is already involved in a migration. */
  offer(to: number, offered: JobOffer): boolean {
    const hosted = this.hosting.jobs.get(offered.job.id);
    if (
      hosted === undefined ||
      hosted.goingTo !== undefined ||
      hosted.checkpoint.isBusy ||
      busyWith(this.moves, to) ||
      to === this.node.self
    )
      return false;
    hosted.goingTo = to;
    recordOfferedFeatures(hosted, this.node.versions.features);
    this.node.log('info', 'move.offered', { job: offered.job.id, to, reason: offered.reason });
    this.apply({ kind: 'offer', to, offered });
    this.hosting.changed(offered.job.id);
    return true;
  }

  underWay(): PendingMigrations {
    return {
      leaving: [...this.moves.outgoing].map(([to, { offered }]) => ({ to, job: offered.job.id })),
      arriving: [...this.moves.incoming]
        .filter(([, known]) => isArriving(known))
        .map(([from, { offered }]) => ({ from, cpu: offered.job.cpu, memory: offered.job.memory })),
      refused: this.moves.refused,
    };
  }

  /** Retransmits messages and resolves migrations whose peer is gone. Called once a second. */
  async round(): Promise<void> {
    this.apply({ kind: 'tick' });
    await this.resolver.round();
  }

  /** Cancels outgoing migrations not yet handed over, and waits for local cleanup. */
  async withdraw(): Promise<void> {
    for (const [to, { state }] of this.moves.outgoing) {
      if (state === 'given') continue;
      this.failureReasons.set(to, `the agent of node ${this.node.self} is stopping`);
      this.apply({ kind: 'failed', to });
    }
    await this.background.idle();
  }

  private apply(event: MoveEvent): void {
    const step = advanceHandshake(this.moves, event, this.node.now());
    this.moves = step.moves;
    this.resolver.note();
    for (const effect of step.effects) this.execute(effect);
  }

  private execute(effect: MoveEffect): void {
    if (effect.kind === 'send') this.send(effect.to, effect.message);
    else if (effect.kind === 'transfer') this.transfer(effect.to, effect.job);
    else if (effect.kind === 'keep') this.keep(effect.to, effect.job);
    else if (effect.kind === 'discard') this.discard(effect.to, effect.job);
    else if (effect.kind === 'run' || effect.kind === 'drop') this.incoming.end(effect.from, effect.kind);
    else if (effect.kind === 'orphaned') {
      // The peer is known to be gone, so resume the only remaining copy.
      this.node.log('warn', 'move.orphaned', { job: effect.job, node: effect.node });
      if (this.outgoing.has(effect.node)) this.keep(effect.node, effect.job);
      else this.incoming.end(effect.node, 'run');
    }
  }

  private send(to: number, message: MoveMessage): void {
    if (message.kind === 'running' && this.incoming.isStarting(to)) return; // sent by `runs` once the job has resumed
    const key = `${to} ${message.kind} ${message.move.from} ${message.move.serial}`;
    if (this.inFlight.has(key)) return;
    this.inFlight.add(key);
    const detail = message.kind === 'refuse' ? this.failureReasons.get(to) : undefined;
    const features =
      message.kind === 'offer'
        ? (this.hosting.jobs.get(message.offered.job.id)?.offeredFeatures ?? this.node.versions.features)
        : undefined;
    const before = message.kind === 'yours' ? this.outgoing.get(to)?.give() : undefined;
    Promise.resolve(before)
      .then(() =>
        callNode(this.node.link, to, moveCall, {
          message,
          versions: features && { ...this.node.versions, features },
          detail,
        }),
      )
      // The message is resent a second later.
      .catch((error: unknown) =>
        this.node.log('debug', 'move.unheard', { to, message: message.kind, reason: errorMessage(error) }),
      )
      .finally(() => this.inFlight.delete(key));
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
    this.outgoing.set(
      to,
      new OutgoingMigration(this.node, hosted, {
        to,
        move,
        fault: this.fault,
        precopy: this.options.precopy?.() ?? true,
        onFailed,
      }),
    );
  }

  /** Returns the removed migration if its transfer had started. */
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
    const recordStay = (): void => {
      if (hosted === undefined) return;
      hosted.goingTo = undefined;
      recordFailedMigration(hosted, why, departure !== undefined, this.node.now());
      if (departure === undefined) this.node.log('info', 'move.refused', { job: id, to, reason: why });
      else this.node.log('warn', 'move.failed', { job: id, to, reason: why });
      this.hosting.changed(id);
    };
    if (departure === undefined) recordStay();
    else this.background.work(departure.keep().finally(recordStay));
  }

  private discard(to: number, id: JobId): void {
    const departure = this.removeOutgoing(to);
    if (departure === undefined) return;
    this.hosting.forget(departure.hosted);
    const done = (stats: MigrationStats): void => {
      const { total, frozen, rounds, plain, sent, parts } = stats;
      this.node.log('info', 'move.done', {
        job: id,
        to,
        ms: Math.round(total),
        frozen: Math.round(frozen),
        rounds,
        bytes: plain,
        sent,
        parts,
      });
      this.options.onMoved(stats);
    };
    this.background.work(departure.discard().then(done), id);
  }
}
