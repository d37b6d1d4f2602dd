// Carries the streams of a job between its pipes and its home, at the node where the job runs.
// The streams are handed over on a move, to a checkpoint, and to the next agent.
// A byte of output is read from the pipe (job-pipes.ts), waits in a numbered channel (channel.ts) until the home has used it, and goes over a connection that
// may break (endpoint.ts, home-connection.ts). At the home, home-streams.ts writes it into the FIFO of the deputy, the mosrun process that prints it.

import { FarmError } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { Link } from '../../../cluster/link/link.ts';
import type { StreamPositions } from '../../../cluster/messages/luggage.ts';
import { readControl } from '../../../cluster/messages/streams.ts';
import type { Attach, Attached, RunningJob } from '../job/types.ts';
import { homeConnection } from './home-connection.ts';
import { jobPipes } from './job-pipes.ts';
import { JobStreams } from './job-streams.ts';
import { atomicBytes } from './pipes.ts';
import { encodeLine, lineReader } from './text-lines.ts';

/** Time for which a move waits until the home has all output of the frozen job, and an ending agent for that of an ended job, in milliseconds. */
const [drainPatience, endPatience] = [15_000, 5000];

export interface AttachOptions {
  readonly link: Pick<Link, 'open' | 'call'>;
  readonly log: Log;
  /** Returns true if the foreground of the job's terminal is stopped; called after Ctrl-Z. */
  readonly isStopped: (job: RunningJob) => Promise<boolean>;
}

/** Returns the function that connects a job of this node with its home. */
export function attacher(options: AttachOptions): Attach {
  return (job, from) => attach(job, from, options);
}

function attach(job: RunningJob, from: Parameters<Attach>[1], { link, log, isStopped }: AttachOptions): Attached {
  const { spec } = job;
  let isFinished = (): void => {};
  const over = new Promise<void>((resolve) => {
    isFinished = resolve;
  });
  const streams: JobStreams = new JobStreams(job, from, (at) => ({
    sends: { output: at.output, errors: at.errors, events: at.events ?? 0 },
    again: (spec.life ?? 0) > 0 ? { output: 'repeats', errors: 'repeats', events: 'follows' } : {},
    receives: {
      // A pipe takes such pieces whole or not at all.
      input: { from: at.input, sink: (bytes) => pipes.write(bytes), onEnd: () => pipes.endInput(), piece: atomicBytes },
      control: { from: at.control ?? 0, sink: lineReader(readControl, (order) => pipes.obey(order)) },
    },
    onRoom: () => pipes.pull(),
    onGone: (channel) => pipes.close(channel),
    onUnknown() {
      release();
      if (streams.jobEnded) return;
      log('warn', 'job.unwanted', { job: spec.id, home: spec.home });
      void pipes.obey({ signal: 'SIGKILL' });
    },
    onProgress() {
      streams.progress();
      streams.note();
      const events = endpoint.sending('events');
      if (events.ended && events.base === events.end) finish();
    },
    onLost(why) {
      if (why !== undefined) log('warn', 'job.streams', { job: spec.id, reason: why });
      connection.openLater();
    },
  }));
  const { endpoint } = streams;
  const pipes = jobPipes(streams, isStopped, log);
  const connection = homeConnection(streams, link, log, from === undefined);
  endpoint.unpause();

  void job.ended.then((ended) => {
    streams.jobEnded = true;
    if (streams.isIn('over')) return;
    endpoint.give('events', encodeLine({ ended }));
    endpoint.end('events');
  });
  void connection.open();

  function finish(): void {
    streams.stage = 'over';
    isFinished();
    connection.stop();
    endpoint.drop();
  }

  /** Lets go of a copy of the job that nobody wants any more. */
  function release(): void {
    finish();
    pipes.discard();
  }

  function unpause(): void {
    endpoint.unpause();
    pipes.pull();
  }

  function standing(): StreamPositions {
    if (!streams.isSure)
      throw new FarmError('job.streams', `its home, node ${spec.home}, has not said yet how far its streams are`, 'is its home reachable? mosctl status');
    pipes.pullAll();
    return streams.positions();
  }

  /** Returns the number of bytes up to these positions that the home has not received. */
  function missing(to: StreamPositions, channels: readonly ('output' | 'errors' | 'events')[]): number {
    return channels.reduce((sum, channel) => sum + Math.max(0, (to[channel] ?? 0) - endpoint.sending(channel).received), 0);
  }

  function delivered(to: StreamPositions, patience = drainPatience): Promise<void> {
    return streams.until(() => streams.isSure && missing(to, ['output', 'errors', 'events']) === 0, patience);
  }

  async function detach(): Promise<StreamPositions> {
    endpoint.pause();
    try {
      // The home sends input and orders that have not reached the job again, to the node where the job goes on. A home whose agent has just been killed has
      // lost them, and gets them back when this node connects.
      await streams.until(() => endpoint.isConnected || endpoint.unused('input').length + endpoint.unused('control').length === 0, drainPatience);
      await delivered(standing());
    } catch (error) {
      endpoint.unpause();
      throw error;
    }
    streams.stage = 'detached';
    const at = standing();
    endpoint.drop();
    return at;
  }

  function resume(): void {
    if (streams.isIn('over')) return;
    streams.stage = 'running';
    unpause();
    void connection.open();
  }

  async function leave(): Promise<void> {
    // Nothing of a job that has ended is kept for the next agent, so its home has to get all of it now.
    const to = streams.positions();
    if (streams.jobEnded)
      await delivered(to, endPatience).catch(() => log('warn', 'job.unheard', { job: spec.id, home: spec.home, lost: missing(to, ['output', 'errors']) }));
    await endpoint.quiet();
    if (streams.isIn('over')) return;
    const { output, errors } = job.letBe();
    endpoint.give('output', output);
    endpoint.give('errors', errors);
    const left = endpoint.state();
    finish();
    if (!streams.jobEnded) job.notes.keep({ ...left, isSure: streams.isSure });
  }

  return { over, pause: () => endpoint.pause(), unpause, standing, delivered, detach, resume, release, leave };
}
