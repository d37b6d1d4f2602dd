// The job's end of its streams, including handover for migrations, checkpoints and agent restarts.
//
// A job's input, output and signals pass between its own pipes and the mosrun process at its home:
//
//   the job <-> job-pipes.ts <-> Endpoint <== link ==> Endpoint <-> home-streams.ts <-> FIFOs <-> mosrun
//                                |- output, errors, events ->|
//                                |<- input, control ---------|
//
// Each of the five channels numbers its bytes from the job's start (channel.ts). The receiver acknowledges how far it
// has received them, and how far it has written them to their destination. The sender keeps every byte until it is
// written, and reads no more than a pipe's worth ahead. So a connection may break at any time: the job's node connects
// again (home-connection.ts), and both sides go on from the receiver's offsets.
//
// The same offsets serve every handover:
//
//   migration        `detach` waits until the home has all output, and returns the offsets for the next node.
//                    The home sends the unused input again.
//   checkpoint       The home keeps the input from the checkpoint's offsets on. A restored job gets it again,
//                    and the output that it repeats is skipped.
//   agent restarts   `leave` saves the offsets and the buffered bytes for the next agent.
//   agent is killed  The next agent asks the home for the offsets. Bytes that were only buffered may be lost.

import { FarmError } from '../../../../base/errors.ts';
import type { Log } from '../../../../base/log.ts';
import type { Link } from '../../../../cluster/link/link.ts';
import type { StreamPositions } from '../../../../cluster/messages/job-metadata.ts';
import { readControl } from '../../../messages/streams.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { notifyJobKilled, unwantedReason } from '../job/kill-notice.ts';
import type { Attach, AttachedStreams, RunningJob } from '../job/types.ts';
import { homeConnection } from './home-connection.ts';
import { jobPipes } from './job-pipes.ts';
import { JobStreams } from './job-streams.ts';
import { atomicWriteBytes } from './pipes.ts';
import { encodeLine, lineReader } from './text-lines.ts';

/** Time for the home node to receive the output of a frozen job. */
const drainTimeoutMs = 15_000;
/** Time for the home node to receive the output of an exited job, when the agent stops. */
const exitFlushTimeoutMs = 5000;

export interface AttachOptions {
  readonly link: Pick<Link, 'open' | 'call'>;
  readonly log: Log;
  readonly notifyKilled: ThisNode['notifyKilled'];
  /** Returns true if the job's foreground process group is stopped; called after Ctrl-Z. */
  readonly isStopped: (job: RunningJob) => Promise<boolean>;
}

/** Returns a function that connects a local job to its home node. */
export function createStreamAttacher(options: AttachOptions): Attach {
  return (job, from) => attach(job, from, options);
}

function attach(
  job: RunningJob,
  from: Parameters<Attach>[1],
  { link, log, notifyKilled, isStopped }: AttachOptions,
): AttachedStreams {
  const { spec } = job;
  const { promise: over, resolve: markFinished } = Promise.withResolvers<void>();
  const streams: JobStreams = new JobStreams(job, from, (at) => ({
    sends: { output: at.output, errors: at.errors, events: at.events ?? 0 },
    again: (spec.life ?? 0) > 0 ? { output: 'repeats', errors: 'repeats', events: 'follows' } : {},
    receives: {
      // Pipe writes of this size are atomic.
      input: {
        from: at.input,
        sink: (bytes) => pipes.write(bytes),
        onEnd: () => pipes.endInput(),
        chunkBytes: atomicWriteBytes,
      },
      control: { from: at.control ?? 0, sink: lineReader(readControl, (message) => pipes.obey(message)) },
    },
    onWritable: () => pipes.pull(),
    onGone: (channel) => pipes.close(channel),
    onUnknown() {
      release();
      if (streams.jobEnded) return;
      log('warn', 'job.unwanted', { job: spec.id, home: spec.home });
      notifyJobKilled(notifyKilled, job, unwantedReason(job));
      void pipes.obey({ signal: 'SIGKILL' });
    },
    onProgress() {
      streams.progress();
      streams.savePositions();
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
    endpoint.write('events', encodeLine({ ended }));
    endpoint.end('events');
  });
  void connection.open();

  function finish(): void {
    streams.stage = 'over';
    markFinished();
    connection.stop();
    endpoint.drop();
  }

  /** Disconnects an obsolete copy of the job. */
  function release(): void {
    finish();
    pipes.discard();
  }

  function unpause(): void {
    endpoint.unpause();
    pipes.pull();
  }

  function pausedPositions(): StreamPositions {
    if (!streams.isSure)
      throw new FarmError(
        'job.streams',
        `its home, node ${spec.home}, has not yet confirmed how much of its output has arrived`,
        `check that its home is up: mosctl status ${spec.home}`,
      );
    pipes.pullAll();
    return streams.positions();
  }

  /** Returns the number of bytes up to these positions that the home has not received. */
  function missing(to: StreamPositions, channels: readonly ('output' | 'errors' | 'events')[]): number {
    return channels.reduce(
      (sum, channel) => sum + Math.max(0, (to[channel] ?? 0) - endpoint.sending(channel).received),
      0,
    );
  }

  function delivered(to: StreamPositions, timeoutMs = drainTimeoutMs): Promise<void> {
    return streams.until(() => streams.isSure && missing(to, ['output', 'errors', 'events']) === 0, timeoutMs);
  }

  async function detach(): Promise<StreamPositions> {
    endpoint.pause();
    try {
      // The home node resends undelivered input and control messages to the next node. If its agent crashed, it must
      // first get them back through a reconnect.
      await streams.until(
        () => endpoint.isConnected || endpoint.unused('input').length + endpoint.unused('control').length === 0,
        drainTimeoutMs,
      );
      await delivered(pausedPositions());
    } catch (error) {
      endpoint.unpause();
      throw error;
    }
    streams.stage = 'detached';
    const at = pausedPositions();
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
    // An exited job is not handed to the next agent, so flush it now.
    const to = streams.positions();
    if (streams.jobEnded)
      await delivered(to, exitFlushTimeoutMs).catch(() =>
        log('warn', 'job.unheard', { job: spec.id, home: spec.home, lost: missing(to, ['output', 'errors']) }),
      );
    await endpoint.quiesce();
    if (streams.isIn('over')) return;
    const { output, errors } = job.handOver();
    endpoint.write('output', output);
    endpoint.write('errors', errors);
    const left = endpoint.state();
    finish();
    if (!streams.jobEnded) job.notes.keep({ ...left, isSure: streams.isSure });
  }

  return { over, pause: () => endpoint.pause(), unpause, pausedPositions, delivered, detach, resume, release, leave };
}
