// Receives a job that moves here, and keeps it frozen until the handshake says which node may run it.
// The pages go into criu's page server; then the images come, and the job is restored.

import type { Duplex } from 'node:stream';
import { FarmError, sentence, systemCode, WireError } from '../../../base/errors.ts';
import type { StreamPositions } from '../../../cluster/messages/luggage.ts';
import type { MoveHeader, Progress } from '../../../cluster/messages/moves.ts';
import { progressLine, readImagesHead } from '../../../cluster/messages/moves.ts';
import type { ArrivingJob, JobEngine, RunningJob } from '../job/types.ts';
import type { Fault } from './departure.ts';
import { readerOf, write } from './lines.ts';
import { receivePages } from './tunnel.ts';

export interface IncomingMigrationOptions {
  readonly engine: Pick<JobEngine, 'receive'>;
  readonly fault: Fault;
  /** Settles when older copies of the job have been cleared away here. */
  readonly after: Promise<unknown>;
  /** Called when the job is restored and frozen, or with the reason why it cannot be received. */
  readonly onOver: (why?: string) => void;
}

/** Starts receiving a job when constructed. The handshake ends it with `run` or `drop`. */
export class IncomingMigration {
  readonly header: MoveHeader;
  private readonly stream: Duplex;
  private readonly options: IncomingMigrationOptions;
  private arriving: ArrivingJob | undefined;
  private positions: StreamPositions | undefined;
  /** True once `run` or `drop` has been called. */
  private isDecided = false;
  /** Resolves when the engine is ready for pages. */
  private readonly prepared: Promise<ArrivingJob>;
  /** Resolves when the job is restored and frozen, or the transfer has failed. */
  private readonly finished: Promise<void>;

  constructor(header: MoveHeader, stream: Duplex, options: IncomingMigrationOptions) {
    this.header = header;
    this.stream = stream;
    this.options = options;
    this.prepared = options.after.then(async () => {
      await options.fault('receive', header.spec.id);
      this.arriving = await options.engine.receive(header.spec);
      return this.arriving;
    });
    this.finished = this.receive().then(
      async () => {
        options.onOver();
        await this.sendFinalReply({ ok: true }); // only now: the source may act on this reply at once
      },
      async (error: unknown) => {
        const code = error instanceof FarmError || error instanceof WireError ? error.code : (systemCode(error) ?? 'move.broken');
        await this.sendFinalReply({ ok: false, code, why: sentence(error) });
        options.onOver(sentence(error));
      },
    );
  }

  /** Takes a stream of the job's pages. If that fails, criu at the source sees that nobody listens. */
  pages(pages: Duplex): void {
    void this.forwardPages(pages).catch(() => pages.destroy());
  }

  /** Resumes the job on this node. On failure, discards it and rejects. */
  async run(): Promise<{ readonly job: RunningJob; readonly positions: StreamPositions }> {
    this.isDecided = true;
    await this.finished;
    if (this.arriving === undefined || this.positions === undefined) throw new FarmError('move.broken', 'it is not here');
    try {
      await this.options.fault('run', this.header.spec.id);
      return { job: await this.arriving.run(), positions: this.positions };
    } catch (error) {
      await this.arriving.drop();
      throw error;
    }
  }

  /** Discards the job instead of running it. Resolves when the cleanup is complete. */
  async drop(): Promise<void> {
    this.isDecided = true;
    this.stream.destroy();
    await this.finished;
    await this.arriving?.drop();
  }

  private async receive(): Promise<void> {
    const job = await this.prepared;
    await write(this.stream, progressLine({ ok: true }));
    const reader = readerOf(this.stream);
    const head = await reader.line(readImagesHead);
    const images = await reader.block(head.images);
    const unread = await reader.block(head.unread);
    await this.options.fault('restore', this.header.spec.id);
    this.arriving = undefined; // a failed restore cleans up after itself
    const large = head.large.map((image) => ({ ...image, pieces: () => reader.pieces(image.bytes) }));
    await job.restore(images, unread, large);
    this.arriving = job;
    this.positions = head.positions;
  }

  /** Closes the stream after this answer: nobody reads from it any more, so this node would never see the source close its end. */
  private async sendFinalReply(progress: Progress): Promise<void> {
    await write(this.stream, progressLine(progress)).catch(() => {}); // the handshake tells the source, too
    this.stream.end(() => this.stream.destroy());
  }

  private async forwardPages(pages: Duplex): Promise<void> {
    await this.prepared;
    if (this.arriving === undefined || this.isDecided) throw new FarmError('move.broken', 'no job is awaited');
    await receivePages(pages, await this.arriving.listen());
  }
}
