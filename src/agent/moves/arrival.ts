// Receives a job that moves here, and keeps it frozen until the handshake says which node may run it.
// The pages go into criu's page server; then the images come, and the job is restored.
import type { Duplex } from 'node:stream';
import { FarmError, sentence, systemCode, WireError } from '../../base/errors.ts';
import type { MoveId } from '../../cluster/balancing/handshake.ts';
import type { ArrivingJob, JobEngine, RunningJob } from '../job/types.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import type { Luggage, StreamPositions } from '../messages/luggage.ts';
import { progressLine, readImagesHead } from '../messages/moves.ts';
import type { Fault } from './departure.ts';
import { readerOf, write } from './lines.ts';
import { receivePages } from './tunnel.ts';

export interface Arrival {
  readonly move: MoveId;
  readonly spec: JobSpec;
  readonly luggage: Luggage;
  /** Takes a stream of the job's pages. */
  pages(stream: Duplex): void;
  /** Lets the job run here. Rejects if it could not be run; nothing is left then. */
  run(): Promise<{ readonly job: RunningJob; readonly positions: StreamPositions }>;
  /** Gives up the job. Settles when nothing is left of it here. */
  drop(): Promise<void>;
}

export interface ArrivalOptions {
  readonly engine: JobEngine;
  readonly move: MoveId;
  readonly spec: JobSpec;
  readonly luggage: Luggage;
  readonly stream: Duplex;
  readonly fault: Fault;
  /** Settles when an older copy of the job has been cleared away here. */
  readonly after: Promise<unknown> | undefined;
  /** Called when the whole job is here, and stands. */
  readonly onComplete: () => void;
  /** Called with the reason when the job cannot be received. */
  readonly onBroken: (why: string) => void;
}

export function arrive({ engine, move, spec, luggage, stream, fault, after, onComplete, onBroken }: ArrivalOptions): Arrival {
  let arriving: ArrivingJob | undefined;
  let positions: StreamPositions | undefined;
  let ended: Promise<unknown> | undefined;

  const begin = async (): Promise<ArrivingJob> => {
    await after;
    await fault('receive', spec.id);
    arriving = await engine.receive(spec);
    return arriving;
  };
  const begun = begin();
  const receive = async (): Promise<void> => {
    stream.on('error', () => {}); // the reader reports the error
    const standing = await begun;
    await write(stream, progressLine({ ok: true }));
    const reader = readerOf(stream);
    const head = await reader.line(readImagesHead);
    const images = await reader.block(head.images);
    const unread = await reader.block(head.unread);
    await fault('restore', spec.id);
    arriving = undefined; // if it cannot be restored nothing is left to be dropped
    const large = head.large.map((image) => ({ ...image, pieces: () => reader.pieces(image.bytes) }));
    await standing.restore(images, unread, large);
    arriving = standing;
    ({ positions } = head);
  };
  const over = receive().then(
    async () => {
      onComplete();
      // The answer goes out last: a source that hears it must not find this node without the job.
      await write(stream, progressLine({ ok: true })).catch(() => {}); // the handshake tells the source, too
      closeStream();
    },
    async (error: unknown) => {
      const code = error instanceof FarmError || error instanceof WireError ? error.code : (systemCode(error) ?? 'move.broken');
      await write(stream, progressLine({ ok: false, code, why: sentence(error) })).catch(() => {}); // the source has gone
      closeStream();
      onBroken(sentence(error));
    },
  );

  /** Closes the stream after the last answer. Nobody reads from it any more, so this node would never see the source close its end. */
  function closeStream(): void {
    stream.end(() => stream.destroy());
  }

  return {
    move,
    spec,
    luggage,
    pages(pages) {
      carry(pages).catch(() => pages.destroy()); // criu at the source sees that nobody listens
    },
    run() {
      const work = async () => {
        await over;
        if (arriving === undefined || positions === undefined) throw new FarmError('move.broken', 'it is not here');
        try {
          await fault('run', spec.id);
          return { job: await arriving.run(), positions };
        } catch (error) {
          await arriving.drop();
          throw error;
        }
      };
      const running = work();
      ended = running.catch(() => {});
      return running;
    },
    drop() {
      ended ??= (async () => {
        stream.destroy();
        await over;
        await arriving?.drop();
      })();
      return ended.then(() => {});
    },
  };

  async function carry(pages: Duplex): Promise<void> {
    pages.on('error', () => {}); // the reader of the pages gets the error
    await begun;
    if (arriving === undefined || ended !== undefined) throw new FarmError('move.broken', 'no job is awaited');
    await receivePages(pages, await arriving.listen());
  }
}
