// Connects the streams of a job with its home, and tries again after each failure.

import { FarmError, WireError } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { Link } from '../../../cluster/link/link.ts';
import { ask } from '../../../cluster/link/link.ts';
import { positionsCall } from '../../../cluster/messages/jobs.ts';
import { type StreamsHeader, streamsPurpose } from '../../../cluster/messages/streams.ts';
import type { JobStreams } from './job-streams.ts';

/** First pause between attempts to reach the home, in milliseconds; doubled after each attempt. */
const retryFirst = 200;
const retryMost = 3000;
/**
 * Most bytes of a channel that are sent to the home because the job has not used them yet: two channels fit into one header. There are more only where much is
 * sent again after a checkpoint.
 */
const unusedMax = 256 * 1024;

/** `begins`: the job begins here, so its home has no streams of it yet. */
export function homeConnection(streams: JobStreams, link: Pick<Link, 'open' | 'call'>, log: Log, begins: boolean) {
  const { job, endpoint } = streams;
  const { spec } = job;
  let isOpening = false;
  let retry = retryFirst;
  let timer: NodeJS.Timeout | undefined;

  /** Connects now, unless an attempt is under way. */
  async function open(): Promise<void> {
    if (isOpening || !streams.isIn('running')) return;
    isOpening = true;
    try {
      if (!streams.isSure) await askHome();
      const [toRead, toDo] = [unusedOf('input'), unusedOf('control')];
      const stream = await link.open(spec.home, streamsPurpose, {
        id: spec.id,
        begins,
        at: { ...streams.confirmed(), input: toRead.from, control: toDo.from },
        unused: { input: toRead.bytes, control: toDo.bytes },
        inputEnded: streams.inputEnded,
        life: spec.life ?? 0,
      } satisfies StreamsHeader);
      if (!streams.isIn('running')) stream.destroy();
      else {
        retry = retryFirst;
        endpoint.connect(stream);
      }
    } catch (error) {
      if (!(error instanceof FarmError || error instanceof WireError)) throw error;
      openLater();
    } finally {
      isOpening = false;
    }
  }

  function openLater(): void {
    if (!streams.isIn('running') || timer !== undefined) return;
    timer = setTimeout(() => {
      timer = undefined;
      retry = Math.min(retryMost, 2 * retry);
      void open();
    }, retry);
    timer.unref();
  }

  /** Asks the home how far the streams are; needed if the previous agent of this node was killed. */
  async function askHome(): Promise<void> {
    const there = await ask(link, spec.home, positionsCall, { job: spec.id }).catch((error: unknown) => {
      if (!(error instanceof FarmError && error.code === 'job.unknown')) throw error;
      return undefined;
    });
    const noted = streams.positions();
    if (there?.input !== undefined) {
      for (const channel of ['output', 'errors', 'events'] as const) endpoint.sending(channel).goOnAt(there[channel] ?? 0);
      // The note of the previous agent may be newer than the last word that the home got.
      for (const channel of ['input', 'control'] as const) endpoint.receiving(channel).goOnAt(Math.max(there[channel] ?? 0, noted[channel] ?? 0));
    }
    streams.isSure = true;
    const { output, errors, input } = streams.confirmed();
    const lost = Math.max(0, noted.output - endpoint.sending('output').end) + Math.max(0, noted.errors - endpoint.sending('errors').end);
    const known = there !== undefined && there.input === undefined ? 'here' : 'there';
    log('warn', 'job.doubtful', { job: spec.id, home: spec.home, known, input, output, errors, lost });
    streams.progress();
  }

  function unusedOf(channel: 'input' | 'control'): { readonly from: number; readonly bytes: string } {
    const bytes = endpoint.unused(channel).subarray(-unusedMax);
    return { from: endpoint.receiving(channel).received - bytes.length, bytes: bytes.toString('base64') };
  }

  return { open, openLater, stop: (): void => clearTimeout(timer) };
}
