// The source side of a migration: pre-copies a job's memory, then freezes the job and sends the rest.
// The job stays frozen here until the handshake decides which node may run it.

import type { Duplex } from 'node:stream';
import { errorMessage, FarmError } from '../../../../base/errors.ts';
import type { StreamPositions } from '../../../../cluster/messages/job-metadata.ts';
import { initialCompression } from '../../../balancing-rules/adaptive-compression.ts';
import type { MoveId } from '../../../balancing-rules/handshake.ts';
import {
  type ImagesHead,
  type MoveHeader,
  movePurpose,
  type PagesHeader,
  pagesPurpose,
  readProgress,
} from '../../../messages/moves.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { type HostedJob, hasOutgrownOffer, outgoingMetadata } from '../job/hosted.ts';
import type { FrozenJob, PageStreamHandler, PreCopyRound } from '../job/types.ts';
import { type Reader, readerOf, write } from './lines.ts';
import type { TransferCounters } from './page-frames.ts';
import { type PageSender, sendPages } from './tunnel.ts';

/** Fault injection points. */
export const steps = [
  'open',
  'ready',
  'copy',
  'freeze',
  'detach',
  'send',
  'receive',
  'restore',
  'run',
  'discard',
] as const;
export type Step = (typeof steps)[number];

/** Test hook called at each step; throwing fails the migration. */
export type FaultInjector = (step: Step, job: string) => void | Promise<void>;

/** For the log and benchmarks. */
export interface MigrationStats extends TransferCounters {
  /** Milliseconds until the local copy was removed. */
  readonly total: number;
  /** Downtime in milliseconds, until the target reported the job running. */
  readonly frozen: number;
  readonly rounds: number;
  /** Milliseconds from the start to the end of each phase. */
  readonly parts: Readonly<Partial<Record<Part, number>>>;
}

/**
 * `open`: target ready. `copy`: pre-copy done. `dump`: job frozen and all memory sent. `restore`: job restored on the
 * target, still frozen.
 */
type Part = 'open' | 'copy' | 'dump' | 'detach' | 'send' | 'restore' | 'begin' | 'discard';

export interface OutgoingMigrationOptions {
  readonly to: number;
  readonly move: MoveId;
  readonly precopy: boolean;
  readonly fault: FaultInjector;
  /** Called with the reason when the job could not be dumped or sent. */
  readonly onFailed: (why: string) => void;
}

/**
 * How far a migration has come, and so what `keep` has to undo. `running`: the job is untouched. `paused`: its input
 * and signals are queued for the node on which it continues. `detached`: its streams are closed on this node.
 */
type Phase = 'running' | 'paused' | 'detached';

/** Starts sending a job when constructed. The handshake ends it with `keep`, or with `give` and `discard`. */
export class OutgoingMigration {
  readonly hosted: HostedJob;
  private readonly node: ThisNode;
  private readonly options: OutgoingMigrationOptions;
  private phase: Phase = 'running';
  private isCancelled = false;
  /** Resolves when the transfer has succeeded or failed. */
  private readonly finished: Promise<void>;
  private frozen: FrozenJob | undefined;
  private handover: Promise<void> | undefined;

  private controlStream: Duplex | undefined;
  private pageStream: Duplex | undefined;
  private pageSender: PageSender | undefined;
  /** The sender for the first dump, opened while the target prepares. */
  private firstPageSender: Promise<PageSender> | undefined;
  private readonly compression = { now: initialCompression };

  private readonly startedAt: number;
  private frozenAt = 0;
  private readonly bytes: TransferCounters = { plain: 0, sent: 0 };
  private readonly rounds: PreCopyRound[] = [];
  private readonly timings: Partial<Record<Part, number>> = {};

  constructor(node: ThisNode, hosted: HostedJob, options: OutgoingMigrationOptions) {
    this.node = node;
    this.hosted = hosted;
    this.options = options;
    this.startedAt = node.now();
    this.finished = this.transfer().catch((error: unknown) => {
      this.controlStream?.destroy();
      options.onFailed(errorMessage(error));
    });
  }

  /** Records that the target may run the job. Must be awaited before the target is told. */
  give(): Promise<void> {
    if (this.frozen === undefined) return Promise.reject(new FarmError('move.broken', 'it is not frozen yet'));
    this.handover ??= this.frozen.give(this.options.to).catch((error: unknown) => {
      this.handover = undefined; // the handshake retries
      throw error;
    });
    return this.handover;
  }

  /** Cancels the migration. Resolves when the job runs on this node again. */
  async keep(): Promise<void> {
    this.isCancelled = true;
    this.controlStream?.destroy();
    this.pageStream?.destroy();
    this.pageSender?.close();
    await this.finished;
    this.controlStream?.destroy();
    try {
      await this.frozen?.thaw();
    } finally {
      // A job that was killed meanwhile cannot be thawed, but its home node still needs the exit status.
      if (this.phase === 'detached') this.hosted.attached.resume();
      else if (this.phase === 'paused') this.hosted.attached.unpause();
    }
  }

  /** Removes the local copy of a job that now runs on the target. */
  async discard(): Promise<MigrationStats> {
    const { now } = this.node;
    this.controlStream?.destroy(); // the target has the whole job
    await this.finished;
    this.recordTime('begin');
    const frozenMs = now() - this.frozenAt;
    await this.injectFault('discard');
    await this.frozen?.discard();
    this.recordTime('discard');
    this.hosted.attached.release();
    return {
      ...this.bytes,
      total: now() - this.startedAt,
      frozen: frozenMs,
      rounds: this.rounds.length,
      parts: this.timings,
    };
  }

  private async transfer(): Promise<void> {
    const { control, replies } = await this.connect();
    await this.precopy();
    const frozen = await this.freeze();
    const positions = await this.detachStreams();
    await this.sendImages(control, replies, frozen, positions);
  }

  private async connect(): Promise<{ control: Duplex; replies: Reader }> {
    const { link, now, whyJobsStay } = this.node;
    const { to, move } = this.options;
    const { spec } = this.hosted.job;
    await this.injectFault('open');
    if (whyJobsStay !== undefined && spec.home === link.self) throw new FarmError('job.immovable', whyJobsStay);
    const header: MoveHeader = { move, spec, luggage: outgoingMetadata(this.hosted, link.self, now()) };
    const control = await link.open(to, movePurpose, header);
    this.controlStream = control;
    control.on('error', () => {}); // the reader reports the error
    this.throwIfCancelled();
    const replies = readerOf(control);
    this.firstPageSender = this.openPageSender();
    this.firstPageSender.catch(() => {}); // `dumpToTarget` gets the error, unless the target reports one first
    await expectSuccess(replies);
    this.recordTime('open');
    await this.injectFault('ready');
    return { control, replies };
  }

  private async precopy(): Promise<void> {
    const { hosted, node, rounds } = this;
    while (this.options.precopy && shouldPrecopyAgain(hosted.memory, rounds) && hosted.job.mayBeCopied?.() !== false) {
      await this.injectFault('copy');
      const before = node.now();
      const round = await this.dumpToTarget((pages) => hosted.job.copy(pages));
      rounds.push(round);
      const elapsedMs = node.now() - before;
      if (elapsedMs > 0) hosted.dirtyRate = (1000 * round.written) / elapsedMs;
    }
    this.recordTime('copy');
  }

  private async freeze(): Promise<FrozenJob> {
    const { hosted, node } = this;
    await this.injectFault('freeze');
    this.throwIfCancelled();
    this.phase = 'paused';
    hosted.attached.pause(); // a signal delivered during the dump would be lost with the local copy
    const onFrozen = (): void => {
      this.frozenAt = node.now();
    };
    this.frozen = await this.dumpToTarget((pages) => hosted.job.freeze(pages, onFrozen));
    this.recordTime('dump');
    if (await hasOutgrownOffer(hosted))
      throw new FarmError('job.immovable', 'it has just started a program, which may use all instructions of this CPU');
    return this.frozen;
  }

  private async detachStreams(): Promise<StreamPositions> {
    await this.injectFault('detach');
    this.throwIfCancelled();
    this.phase = 'detached';
    const positions = await this.hosted.attached.detach();
    this.recordTime('detach');
    return positions;
  }

  private async sendImages(
    control: Duplex,
    replies: Reader,
    frozen: FrozenJob,
    positions: StreamPositions,
  ): Promise<void> {
    await this.injectFault('send');
    this.throwIfCancelled();
    const { images, unread, large = [] } = frozen;
    const header: ImagesHead = { positions, images: images.length, unread: unread.length, large };
    await write(control, `${JSON.stringify(header)}\n`);
    await write(control, images);
    await write(control, unread);
    const sendLarge = async (): Promise<void> => {
      for (const image of large) for await (const chunk of image.chunks()) await write(control, chunk);
      this.recordTime('send');
    };
    // Read the reply concurrently: a target without space for the large images reports that and stops reading.
    await Promise.all([expectSuccess(replies), sendLarge()]);
    this.recordTime('restore');
  }

  /** Runs one CRIU dump or pre-dump, and streams its pages to the target. */
  private async dumpToTarget<Value>(dump: (pages: PageStreamHandler) => Promise<Value>): Promise<Value> {
    this.throwIfCancelled();
    const opening = this.firstPageSender ?? this.openPageSender();
    this.firstPageSender = undefined;
    this.pageSender = await opening;
    try {
      this.throwIfCancelled();
      return await dump(this.pageSender.take);
    } finally {
      this.pageSender.close();
      this.pageSender = undefined;
    }
  }

  private async openPageSender(): Promise<PageSender> {
    const { to, move } = this.options;
    this.throwIfCancelled();
    this.pageStream = await this.node.link.open(to, pagesPurpose, { move } satisfies PagesHeader);
    if (this.isCancelled) this.pageStream.destroy();
    return sendPages(this.pageStream, this.bytes, this.compression, this.node.now);
  }

  private throwIfCancelled(): void {
    if (this.isCancelled) throw new FarmError('move.withdrawn', 'the move was withdrawn');
  }

  private recordTime(part: Part): void {
    this.timings[part] = Math.round(this.node.now() - this.startedAt);
  }

  private injectFault(step: Step): void | Promise<void> {
    return this.options.fault(step, this.hosted.job.spec.id);
  }
}

/** Waits for the target's next reply, and throws the error that it reports. */
async function expectSuccess(replies: Reader): Promise<void> {
  const reply = await replies.line(readProgress);
  if (!reply.ok) throw new FarmError(reply.code, reply.why);
}

/** Sending less than this takes less time than the freeze of a criu pre-dump. */
const minRoundBytes = 8 * 2 ** 20;
/** A round that shrinks less than this is not converging. */
const requiredShrinkRatio = 0.7;
/** A job that dirties memory at network speed would never converge. */
const maxRounds = 5;

/**
 * Returns true if another round of copying should precede the freeze. Rounds continue while the dirty set clearly
 * shrinks (Theimer, Lantz, Cheriton 1985, V system). `memory` is the job's size in bytes; `rounds` gives the bytes sent
 * and dirtied in each round.
 */
export function shouldPrecopyAgain(
  memory: number,
  rounds: readonly { readonly sent: number; readonly written: number }[],
): boolean {
  const last = rounds.at(-1);
  if (last === undefined) return memory > minRoundBytes;
  return rounds.length < maxRounds && last.written > minRoundBytes && last.written < last.sent * requiredShrinkRatio;
}
