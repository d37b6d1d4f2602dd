// Connects each job whose home is this node with its deputy, the process that waits for the job's end. A job connects in the same way wherever it runs.

import type { Duplex } from 'node:stream';
import { FarmError, sentence } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { answer } from '../../../cluster/link/link.ts';
import { homeCall, positionsCall } from '../../../cluster/messages/jobs.ts';
import type { StreamsHeader } from '../../../cluster/messages/streams.ts';
import { readStreamsHeader, streamsPurpose } from '../../../cluster/messages/streams.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { HomeStreams } from '../streams/home-streams.ts';
import { sayUnknown } from '../streams/home-streams.ts';
import type { Deputy } from './deputy.ts';
import type { Last } from './home-table.ts';
import { openHomeTable } from './home-table.ts';

/** Exit status of a deputy whose job was lost: as after SIGKILL. */
export const lostStatus: number = 128 + 9;

export type Home = ReturnType<typeof openHome>;

/** Throws what `openHomeTable` throws. */
export function openHome(node: ThisNode, directory: string) {
  const { link, log } = node;
  const table = openHomeTable(node, directory);
  /** The deputies that have come to this agent, also those whose job has not begun. */
  const deputies = new Map<JobId, Deputy>();
  let isClosed = false;

  /** Returns the streams of a job. Throws `FarmError` `job.unknown`, `job.starting`. */
  function streamsOf(id: JobId): HomeStreams {
    const streams = deputies.get(table.get(id).spec.id)?.streams;
    if (streams === undefined) throw new FarmError('job.starting', 'its deputy is not back yet', 'ask again in a second');
    return streams;
  }

  /** Removes a job. Its end, `last`, is kept for as long as the deputy's process is there. */
  function drop(id: JobId, last: Last): void {
    const isThere = isClosed || deputies.get(id)?.isGone !== true;
    deputies.delete(id);
    table.remove(id, isThere ? last : undefined);
  }

  /** Gives up a job: its deputy ends as if the job had been killed. An agent that is ending leaves that decision to the next one. */
  function giveUp(id: JobId, why: string): void {
    if (isClosed) return;
    log('warn', 'job.lost', { job: id, reason: why });
    const error = new FarmError('job.lost', `the job is lost: ${why}`);
    deputies.get(id)?.end(lostStatus, error);
    drop(id, { status: lostStatus, why: error.message });
  }

  /** Takes the streams of a job. A node whose stream is just closed tries again; one that hears `unknown` kills its copy of the job. */
  function connect(from: number, header: StreamsHeader, stream: Duplex): void {
    const job = table.jobs.get(header.id);
    const streams = deputies.get(header.id)?.streams;
    // A job that was started twice, because the answer to the first call was lost, begins on a node where its home does not expect it.
    if (job === undefined || header.life !== (job.spec.life ?? 0) || (header.begins && job.node !== from)) sayUnknown(stream);
    else if (streams === undefined || isClosed) stream.destroy();
    else if (!streams.canFollow(header)) {
      sayUnknown(stream);
      giveUp(header.id, 'what it had been given since its checkpoint is not kept any more');
    } else {
      table.seenAt(job, from);
      if (job.state === 'starting') table.change(job, { state: 'running' });
      streams.connect(stream, header);
    }
  }

  /** Takes no more streams, and gives up no more jobs. */
  function stop(): void {
    isClosed = true;
  }

  /** Leaves the streams to the next agent; called after `stop`. */
  async function leave(): Promise<void> {
    for (const [id, deputy] of deputies) {
      try {
        const left = await deputy.leave();
        if (left !== undefined) table.leave(id, left);
      } catch (error) {
        log('warn', 'job.unkept', { job: id, reason: sentence(error) }); // the streams of the other jobs are kept all the same
      }
    }
  }

  link.serve(streamsPurpose, (from, header, stream) => connect(from, readStreamsHeader(header), stream));
  answer(link, positionsCall, (_from, { job }) => streamsOf(job).positions() ?? {});
  answer(link, homeCall, (_from, { job }) => ({ known: table.jobs.has(job), where: table.jobs.get(job)?.node }));

  return { table, deputies, streamsOf, drop, giveUp, stop, leave };
}
