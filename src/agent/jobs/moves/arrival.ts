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

export type Arrival = ReturnType<typeof arrive>;

export interface ArrivalOptions {
  readonly engine: Pick<JobEngine, 'receive'>;
  readonly fault: Fault;
  /** Settles when older copies of the job have been cleared away here. */
  readonly after: Promise<unknown>;
  /** Called when the whole job is here and stands, or with the reason why it cannot be received. */
  readonly onOver: (why?: string) => void;
}

export function arrive(header: MoveHeader, stream: Duplex, { engine, fault, after, onOver }: ArrivalOptions) {
  const { spec } = header;
  let arriving: ArrivingJob | undefined;
  let positions: StreamPositions | undefined;
  let isSettled = false;

  const begun = after.then(async () => {
    await fault('receive', spec.id);
    arriving = await engine.receive(spec);
    return arriving;
  });

  async function receive(): Promise<void> {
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
  }

  /** Closes the stream after this answer: nobody reads from it any more, so this node would never see the source close its end. */
  async function answerLast(progress: Progress): Promise<void> {
    await write(stream, progressLine(progress)).catch(() => {}); // the handshake tells the source, too
    stream.end(() => stream.destroy());
  }

  const over = receive().then(
    async () => {
      onOver();
      await answerLast({ ok: true }); // a source that hears this must not find this node without the job
    },
    async (error: unknown) => {
      const code = error instanceof FarmError || error instanceof WireError ? error.code : (systemCode(error) ?? 'move.broken');
      await answerLast({ ok: false, code, why: sentence(error) });
      onOver(sentence(error));
    },
  );

  async function carry(pages: Duplex): Promise<void> {
    await begun;
    if (arriving === undefined || isSettled) throw new FarmError('move.broken', 'no job is awaited');
    await receivePages(pages, await arriving.listen());
  }

  return {
    ...header,
    /** Takes a stream of the job's pages. If that fails, criu at the source sees that nobody listens. */
    pages: (pages: Duplex): void => void carry(pages).catch(() => pages.destroy()),
    /** Lets the job run here. Rejects if it could not be run; nothing is left then. */
    async run(): Promise<{ readonly job: RunningJob; readonly positions: StreamPositions }> {
      isSettled = true;
      await over;
      if (arriving === undefined || positions === undefined) throw new FarmError('move.broken', 'it is not here');
      try {
        await fault('run', spec.id);
        return { job: await arriving.run(), positions };
      } catch (error) {
        await arriving.drop();
        throw error;
      }
    },
    /** Gives up the job, in place of `run`. Settles when nothing is left of it here. */
    async drop(): Promise<void> {
      isSettled = true;
      stream.destroy();
      await over;
      await arriving?.drop();
    },
  };
}
