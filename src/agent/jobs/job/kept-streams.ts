// The state of a job's streams, as one agent leaves it to the next on its node.
// The state contains every byte that the other side has not got, and the position of each channel.

import { amount, bytes, flag, whole } from '../../../base/fields.ts';
import type { FieldReader, Shaped } from '../../../cluster/messages/shapes.ts';
import { inner, listOf, optional, shape } from '../../../cluster/messages/shapes.ts';
import type { Channel } from '../../../cluster/messages/stream-frames.ts';
import { channelNames } from '../../../cluster/messages/stream-frames.ts';
import { readControl, readEnded } from '../../../cluster/messages/streams.ts';

/** The offset from which on bytes are kept for a checkpoint; Infinity if none are. */
const held: FieldReader<number> = (from, name) => amount(from, name, Number.POSITIVE_INFINITY);

/** Reads the sending side of a channel: streams/channel.ts says what each offset is for. `kept`: the bytes from `base` on. */
const readOutgoing = shape({ base: whole, used: whole, received: whole, repeated: whole, held, ended: flag, kept: bytes });
export type OutgoingState = ReturnType<typeof readOutgoing>;

/** Reads the receiving side of a channel. `rest`: the bytes from `used` on, which have arrived and have not been used. */
const readArriving = shape({ used: whole, end: optional(whole), isEnded: flag, rest: bytes });
export type ArrivingState = ReturnType<typeof readArriving>;

function byChannel<State>(read: (value: unknown) => State): FieldReader<Readonly<Partial<Record<Channel, State | undefined>>>> {
  return inner(Object.fromEntries(channelNames.map((channel) => [channel, optional(inner(read))])));
}

const endpoint = { sends: byChannel(readOutgoing), receives: byChannel(readArriving) };
/** The state of one end of a job's streams. */
export type EndpointState = Shaped<typeof endpoint>;

/** Reads the state at the node where the job runs. `isSure`: the numbers are those of the home, and not a guess of an agent whose predecessor was killed. */
export const readKeptStreams = shape({ ...endpoint, isSure: flag });
export type KeptStreams = ReturnType<typeof readKeptStreams>;

/** Reads the state at the job's home. */
export const readHomeStreams = shape({
  /** Absent if the job has not connected yet. */
  endpoint: optional(inner(endpoint)),
  /** Orders that the deputy has given and the job has not got. Nobody types more than this while a job begins. */
  orders: listOf(100_000, inner(readControl)),
  /** Input that was read from the deputy and not passed on. */
  input: bytes,
  ended: optional(inner(readEnded)),
});
export type HomeStreamsState = ReturnType<typeof readHomeStreams>;
