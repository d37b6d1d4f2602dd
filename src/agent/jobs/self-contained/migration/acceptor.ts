// Accepts the streams of granted migrations, closes all others, and runs or drops the received jobs.

import type { Duplex } from 'node:stream';
import { errorMessage, FarmError, WireError } from '../../../../base/errors.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import type { MoveId } from '../../../balancing-rules/handshake.ts';
import { movePurpose, pagesPurpose, readMoveHeader, readPagesHeader } from '../../../messages/moves.ts';
import type { ThisNode } from '../../node/this-node.ts';
import type { Hosting } from '../job/hosting.ts';
import type { BackgroundTasks } from './background.ts';
import { IncomingMigration } from './incoming-migration.ts';
import type { FaultInjector } from './outgoing-migration.ts';

export interface IncomingOptions {
  readonly background: BackgroundTasks;
  readonly fault: FaultInjector;
  /** Returns true if this migration was granted and has not started. */
  readonly isGranted: (from: number, move: MoveId, job: JobId) => boolean;
  /** Sends an event to the handshake. `why` explains `broken`. */
  readonly report: (from: number, kind: 'begun' | 'complete' | 'broken' | 'unrun', why?: string) => void;
  /** Called once the job has resumed here. */
  readonly runs: (from: number, move: MoveId) => void;
}

export function acceptMigrations(
  { link, log }: ThisNode,
  hosting: Hosting,
  { background, fault, isGranted, report, runs }: IncomingOptions,
) {
  /** Undecided migrations, by source node. */
  const arrivals = new Map<number, IncomingMigration>();
  /** Source nodes whose jobs are being resumed. */
  const starting = new Set<number>();

  function serve(purpose: string, handler: (from: number, header: unknown, stream: Duplex) => void): void {
    link.serve(purpose, (from, header, stream) => {
      stream.on('error', () => {}); // the reader reports the error
      try {
        handler(from, header, stream);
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
    if (!isGranted(from, header.move, id) || hosting.jobs.has(id))
      throw new FarmError('move.unknown', 'this node has not accepted that migration');
    report(from, 'begun');
    const arrival: IncomingMigration = new IncomingMigration(header, stream, {
      engine: hosting.engine,
      fault,
      after: background.cleared(id),
      onDone: (why) =>
        arrivals.get(from) === arrival ? report(from, why === undefined ? 'complete' : 'broken', why) : undefined,
    });
    arrivals.set(from, arrival);
  });

  serve(pagesPurpose, (from, header, stream) => {
    const arrival = arrivals.get(from);
    if (arrival?.header.move.serial !== readPagesHeader(header).move.serial)
      throw new FarmError('move.unknown', 'pages for an unknown migration');
    arrival.pages(stream);
  });

  async function run(from: number, arrival: IncomingMigration): Promise<void> {
    starting.add(from);
    try {
      const { job, positions } = await arrival.run();
      hosting.take(job, positions, arrival.header.luggage);
    } catch (error) {
      log('error', 'move.unrun', { job: arrival.header.spec.id, from, reason: errorMessage(error) });
      return report(from, 'unrun');
    } finally {
      starting.delete(from);
    }
    runs(from, arrival.header.move);
  }

  return {
    isStarting: (from: number): boolean => starting.has(from),
    has: (id: JobId): boolean => arrivals.values().some(({ header }) => header.spec.id === id),
    /** Applies the handshake's decision. */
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
