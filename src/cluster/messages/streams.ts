// The messages between a job and its home besides the job's bytes: the header, the home's orders, the job's events.

import { amount, fields, flag, whole, word } from '../../base/fields.ts';
import { readJobId } from '../job-id.ts';
import type { Window } from './job-spec.ts';
import { readWindow } from './job-spec.ts';
import { inner, shape, tested, textUpTo, wholeIn, withDefault } from './shapes.ts';

export const streamsPurpose = 'job.streams';

/** The frame with the header has at most 1 MiB. */
const base64 = withDefault(textUpTo(2 ** 20), '');

/** Reads the header of the connection that the job's node opens to the home: it says how far all channels are. */
export const readStreamsHeader = shape({
  id: readJobId,
  /** True if the job has just been started for this home, which waits for it. */
  begins: flag,
  at: inner({ input: whole, control: whole, output: whole, errors: whole, events: whole }),
  /**
   * Bytes that arrived at the node after the offsets in `at` and have not reached the job. A home whose agent was killed does not have them any more, and the
   * job may need them on the node to which it moves.
   */
  unused: withDefault(inner({ input: base64, control: base64 }), { input: '', control: '' }),
  inputEnded: flag,
  /** Number of the job's life that this copy belongs to, as in JobSpec. */
  life: withDefault(whole, 0),
});
export type StreamsHeader = ReturnType<typeof readStreamsHeader>;

/** An order of the home: one line on the channel `control`. */
export type Control = { readonly signal: NodeJS.Signals } | { readonly window: Window };

const size = tested(inner(readWindow), ({ columns, rows }) => columns > 0 && rows > 0, 'no size');

export function readControl(value: unknown): Control {
  const from = fields(value, 'an order');
  return from.has('signal') ? { signal: word(from, 'signal', /^SIG[A-Z0-9]{2,8}$/) as NodeJS.Signals } : { window: size(from, 'window') };
}

/** Reads the end of a job. `status`: 128 and the signal's number for a job that was killed. `cpuTime`: what the job has used, in milliseconds. */
export const readEnded = shape({ status: wholeIn(0, 255), cpuTime: amount });
export type Ended = ReturnType<typeof readEnded>;

/** An event of the job: one line on the channel `events`. */
export type JobEvent = { readonly stopped: true } | { readonly ended: Ended };

export function readJobEvent(value: unknown): JobEvent {
  const from = fields(value, 'an event');
  return from.has('stopped') ? { stopped: true } : { ended: readEnded(from.get('ended')) };
}
