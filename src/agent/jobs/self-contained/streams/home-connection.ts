// Connects a job's streams to its home node, reconnecting on failure.

import { FarmError, WireError } from '../../../../base/errors.ts';
import type { Log } from '../../../../base/log.ts';
import type { Link } from '../../../../cluster/link/link.ts';
import { callNode } from '../../../../cluster/link/link.ts';
import { positionsCall } from '../../../messages/jobs.ts';
import { type StreamsHeader, streamsPurpose } from '../../../messages/streams.ts';
import type { JobStreams } from './job-streams.ts';

/** The first delay of a retry, which doubles after each attempt. */
const minRetryDelayMs = 200;
const maxRetryDelayMs = 3000;
/**
 * Per-channel limit on unconsumed bytes returned to the home node, so that two channels fit in the header. Only
 * checkpoint replay exceeds it.
 */
const maxUnconsumedBytes = 256 * 1024;

/** `begins`: the job is new, so its home node has no stream state. */
export function homeConnection(streams: JobStreams, link: Pick<Link, 'open' | 'call'>, log: Log, begins: boolean) {
  const { job, endpoint } = streams;
  const { spec } = job;
  let isOpening = false;
  let retry = minRetryDelayMs;
  let timer: NodeJS.Timeout | undefined;

  /** Connects now, unless an attempt is under way. */
  async function open(): Promise<void> {
    if (isOpening || !streams.isIn('running')) return;
    isOpening = true;
    try {
      if (!streams.isSure) await syncOffsetsFromHome();
      const pendingInput = unusedOf('input');
      const pendingControl = unusedOf('control');
      const stream = await link.open(spec.home, streamsPurpose, {
        id: spec.id,
        begins,
        at: { ...streams.confirmed(), input: pendingInput.from, control: pendingControl.from },
        unused: { input: pendingInput.bytes, control: pendingControl.bytes },
        inputEnded: streams.inputEnded,
        life: spec.life ?? 0,
      } satisfies StreamsHeader);
      if (!streams.isIn('running')) stream.destroy();
      else {
        retry = minRetryDelayMs;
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
      retry = Math.min(maxRetryDelayMs, 2 * retry);
      void open();
    }, retry);
    timer.unref();
  }

  /** Needed if this node's previous agent was killed. */
  async function syncOffsetsFromHome(): Promise<void> {
    const homeOffsets = await callNode(link, spec.home, positionsCall, { job: spec.id }).catch((error: unknown) => {
      if (!(error instanceof FarmError && error.code === 'job.unknown')) throw error;
      return undefined;
    });
    const saved = streams.positions();
    if (homeOffsets?.input !== undefined) {
      for (const channel of ['output', 'errors', 'events'] as const)
        endpoint.sending(channel).resumeAt(homeOffsets[channel] ?? 0);
      // The saved offsets may be newer than the last acknowledgement that the home node received.
      for (const channel of ['input', 'control'] as const)
        endpoint.receiving(channel).resumeAt(Math.max(homeOffsets[channel] ?? 0, saved[channel] ?? 0));
    }
    streams.isSure = true;
    const { output, errors, input } = streams.confirmed();
    const lost =
      Math.max(0, saved.output - endpoint.sending('output').end) +
      Math.max(0, saved.errors - endpoint.sending('errors').end);
    const known = homeOffsets !== undefined && homeOffsets.input === undefined ? 'here' : 'there';
    log('warn', 'job.doubtful', { job: spec.id, home: spec.home, known, input, output, errors, lost });
    streams.progress();
  }

  function unusedOf(channel: 'input' | 'control'): { readonly from: number; readonly bytes: string } {
    const bytes = endpoint.unused(channel).subarray(-maxUnconsumedBytes);
    return { from: endpoint.receiving(channel).received - bytes.length, bytes: bytes.toString('base64') };
  }

  return { open, openLater, stop: (): void => clearTimeout(timer) };
}
