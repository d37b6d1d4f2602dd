// Joins the pipes of a job with its streams: hands the job what its home sends, and reads the job's output for the home.

import type { Readable } from 'node:stream';
import { sentence } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { Channel } from '../../../cluster/messages/stream-frames.ts';
import type { Control } from '../../../cluster/messages/streams.ts';
import type { RunningJob } from '../job/types.ts';
import type { JobStreams } from './job-streams.ts';
import { readAll } from './pipes.ts';
import { encodeLine } from './text-lines.ts';
import { writeAndWait } from './write-and-wait.ts';

/** The byte that a terminal sends for Ctrl-Z, and the pauses before each look at the terminal after it, in milliseconds. */
const [suspendByte, suspendLooks] = [0x1a, [100, 250, 600]] as const;

/** `isStopped` returns true if the foreground of the job's terminal is stopped. */
export function jobPipes(streams: JobStreams, isStopped: (job: RunningJob) => Promise<boolean>, log: Log) {
  const { job, endpoint } = streams;
  const { spec, input } = job;
  const sources = new Map<Channel, Readable>([['output', job.output]]);
  if (job.errors === undefined) endpoint.end('errors');
  else sources.set('errors', job.errors);

  for (const [channel, stream] of sources) {
    stream.on('readable', pull);
    stream.on('error', () => stream.destroy());
    for (const event of ['end', 'close']) stream.on(event, () => end(channel));
  }
  for (const event of ['error', 'close']) input.on(event, () => endpoint.discard('input'));
  if (streams.inputEnded) input.end();

  /** The pipes of a frozen job may close with it, but its output goes on at the next node. */
  function end(channel: Channel): void {
    if (streams.isIn('running')) endpoint.end(channel);
  }

  /** Reads as much of the job's output as there is room for. */
  function pull(): void {
    if (!streams.isIn('running')) return;
    for (const [channel, stream] of sources) {
      endpoint.fill(channel, stream);
      if (stream.readableEnded || stream.destroyed) end(channel);
    }
  }

  /**
   * Tells the home if Ctrl-Z has stopped the job. Nothing reports this, so the terminal is looked at several times. Two looks in a row must agree, because a
   * shell in the job takes its terminal back when its program stops.
   */
  async function watchForStop(): Promise<void> {
    let before = false;
    for (const pause of suspendLooks) {
      await new Promise((resolve) => setTimeout(resolve, pause));
      if (!streams.isIn('running') || endpoint.sending('events').ended) return;
      const now = await isStopped(job).catch(() => false);
      if (now && before) return endpoint.give('events', encodeLine({ stopped: true }));
      before = now;
    }
  }

  return {
    pull,
    /** Reads the rest of the output of a job that stands still, even if there is no room for it. */
    pullAll(): void {
      for (const [channel, stream] of sources) endpoint.give(channel, readAll(stream));
    },
    /** Closes a pipe whose reader at home is gone, so that the job's next write raises SIGPIPE. */
    close: (channel: Channel): void => void sources.get(channel)?.destroy(),
    /** Reads and drops the output from now on: the end of an unread pipe would never be seen. */
    discard(): void {
      for (const stream of sources.values()) stream.off('readable', pull).resume();
    },
    /** Writes bytes to the job's standard input, and settles when they are in the pipe or nobody reads it any more. */
    async write(bytes: Buffer): Promise<void> {
      if (!input.writableEnded) await writeAndWait(input, bytes);
      streams.note();
      if (spec.streams === 'terminal' && bytes.includes(suspendByte)) void watchForStop();
    },
    endInput(): void {
      streams.inputEnded = true;
      input.end();
    },
    /** Sends a signal to the job, or sets the size of its window. */
    async obey(order: Control): Promise<void> {
      const done = 'signal' in order ? job.signal(order.signal) : job.resize(order.window);
      await done.catch((error: unknown) => log('warn', 'job.control', { job: spec.id, reason: sentence(error) }));
    },
  };
}
