// The target's side of moves: takes the streams of those that were agreed on, and runs or drops the jobs that have come. Any other stream is closed.

import type { Duplex } from 'node:stream';
import { FarmError, sentence, WireError } from '../../../base/errors.ts';
import type { MoveId } from '../../../cluster/balancing/handshake.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { movePurpose, pagesPurpose, readMoveHeader, readPagesHeader } from '../../../cluster/messages/moves.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import { IncomingMigration } from './arrival.ts';
import type { Background } from './background.ts';
import type { Fault } from './departure.ts';

export interface IncomingOptions {
  readonly background: Background;
  readonly fault: Fault;
  /** Returns true if this move was granted for this job, and has not begun. */
  readonly isGranted: (from: number, move: MoveId, job: JobId) => boolean;
  /** Tells the handshake what has happened. `why`: the reason for which a move is broken. */
  readonly report: (from: number, kind: 'begun' | 'complete' | 'broken' | 'unrun', why?: string) => void;
  /** Called when the job of a move runs here. */
  readonly runs: (from: number, move: MoveId) => void;
}

export function takeIncoming({ link, log }: ThisNode, hosting: Hosting, { background, fault, isGranted, report, runs }: IncomingOptions) {
  /** Jobs that have come, and are not settled, by the node from which they come. */
  const arrivals = new Map<number, IncomingMigration>();
  /** The nodes whose jobs were told to run here, and do not yet. */
  const starting = new Set<number>();

  function serve(purpose: string, take: (from: number, header: unknown, stream: Duplex) => void): void {
    link.serve(purpose, (from, header, stream) => {
      stream.on('error', () => {}); // the reader reports the error
      try {
        take(from, header, stream);
      } catch (error) {
        if (!(error instanceof FarmError || error instanceof WireError)) throw error;
        log('warn', 'move.foreign', { code: error.code, reason: error.message });
        stream.destroy();
      }
    });
  }

  serve(movePurpose, (from, value, stream) => {
    const header = readMoveHeader(value);
    const { id } = header.spec;
    if (!isGranted(from, header.move, id) || hosting.jobs.has(id)) throw new FarmError('move.unknown', 'no such move was agreed on');
    report(from, 'begun');
    const arrival: IncomingMigration = new IncomingMigration(header, stream, {
      engine: hosting.engine,
      fault,
      after: background.cleared(id),
      onOver: (why) => (arrivals.get(from) === arrival ? report(from, why === undefined ? 'complete' : 'broken', why) : undefined),
    });
    arrivals.set(from, arrival);
  });

  serve(pagesPurpose, (from, header, stream) => {
    const arrival = arrivals.get(from);
    if (arrival?.header.move.serial !== readPagesHeader(header).move.serial) throw new FarmError('move.unknown', 'pages of no move');
    arrival.pages(stream);
  });

  async function run(from: number, arrival: IncomingMigration): Promise<void> {
    starting.add(from);
    try {
      const { job, positions } = await arrival.run();
      hosting.take(job, positions, arrival.header.luggage);
    } catch (error) {
      log('error', 'move.unrun', { job: arrival.header.spec.id, from, reason: sentence(error) });
      return report(from, 'unrun');
    } finally {
      starting.delete(from);
    }
    runs(from, arrival.header.move);
  }

  return {
    isStarting: (from: number): boolean => starting.has(from),
    has: (id: JobId): boolean => [...arrivals.values()].some(({ header }) => header.spec.id === id),
    /** Ends the move from a node, as the handshake has decided. */
    end(from: number, how: 'run' | 'drop'): void {
      const arrival = arrivals.get(from);
      arrivals.delete(from);
      if (arrival === undefined) {
        if (how === 'run') report(from, 'unrun');
      } else if (how === 'run') background.work(hosting.expecting(arrival.header.spec.id, () => run(from, arrival)));
      else background.work(arrival.drop(), arrival.header.spec.id);
    },
  };
}
