// Carries the streams of a job at its home, between the FIFOs of the deputy and the job, wherever the job runs.
// The deputy is the mosrun process that the user started: it prints the job's output and reads the job's input.

import type { Duplex, Readable, Writable } from 'node:stream';
import { FarmError } from '../../../base/errors.ts';
import type { StreamPositions } from '../../../cluster/messages/luggage.ts';
import { encodeStreamFrame } from '../../../cluster/messages/stream-frames.ts';
import { type Control, type Ended, type JobEvent, readJobEvent, type StreamsHeader } from '../../../cluster/messages/streams.ts';
import type { EndpointState, HomeStreamsState } from '../job/kept-streams.ts';
import { Endpoint, type EndpointOptions } from './endpoint.ts';
import { atomicBytes, readAll } from './pipes.ts';
import { encodeLine, lineReader } from './text-lines.ts';
import { writeAndWait } from './write-and-wait.ts';

/** The agent's side of the deputy's FIFOs. */
export interface DeputyPipes {
  /** Input that the deputy has read for the job. */
  readonly input: Readable;
  readonly output: Writable;
  /** Standard error of the deputy; undefined if the job's errors go with its output. */
  readonly errors: Writable | undefined;
}

export type HomeStreams = ReturnType<typeof homeStreams>;

export interface HomeStreamsOptions {
  readonly pipes: DeputyPipes;
  readonly onStopped: () => void;
  /** Called when the job has ended and all its output has been written to the deputy. */
  readonly onEnded: (ended: Ended) => void;
  /** Called when the other side has sent something that no agent sends. */
  readonly onFault: (why: string) => void;
}

export function homeStreams({ pipes, onStopped, onEnded, onFault }: HomeStreamsOptions) {
  let endpoint: Endpoint | undefined;
  let ended: Ended | undefined;
  let inputEnded = false;
  /** Input that the previous agent had read and not sent: it goes before everything that is read now. */
  let early: Buffer = Buffer.alloc(0);
  let inputGone = false;
  const orders: Control[] = [];
  /** Channels whose end has not arrived yet. */
  const openOutputs = new Set<'output' | 'errors'>(['output', 'errors']);

  const outputs = { output: pipes.output, errors: pipes.errors ?? pipes.output } as const;
  for (const channel of ['output', 'errors'] as const) {
    for (const event of ['error', 'close']) outputs[channel].on(event, () => endpoint?.discard(channel));
  }
  pipes.input.on('readable', pull);
  pipes.input.on('error', () => pipes.input.destroy());
  for (const event of ['end', 'close']) pipes.input.on(event, endInput);

  function newEndpoint({ at }: Pick<StreamsHeader, 'at'>, before?: EndpointState): Endpoint {
    const options: EndpointOptions = {
      sends: { input: at.input, control: at.control },
      receives: {
        output: { from: at.output, sink: (bytes) => writeAndWait(outputs.output, bytes), onEnd: () => endOutput('output'), piece: atomicBytes },
        errors: { from: at.errors, sink: (bytes) => writeAndWait(outputs.errors, bytes), onEnd: () => endOutput('errors'), piece: atomicBytes },
        events: { from: at.events, sink: lineReader(readJobEvent, handle) },
      },
      onRoom: pull,
      onGone(channel) {
        if (channel !== 'input' || inputGone) return;
        inputGone = true; // whoever writes into the deputy's input shall notice
        pipes.input.destroy();
      },
      onLost(why) {
        if (why !== undefined) onFault(why);
      },
    };
    const made = new Endpoint(options, before);
    for (const channel of ['output', 'errors'] as const) if (outputs[channel].destroyed) made.discard(channel);
    return made;
  }

  /** Reads as much of the deputy's input as there is room for. */
  function pull(): void {
    if (endpoint === undefined || inputGone) return;
    if (early.length > 0) endpoint.give('input', early);
    early = Buffer.alloc(0);
    endpoint.fill('input', pipes.input);
    if (pipes.input.readableEnded) endInput();
  }

  function endInput(): void {
    if (!inputGone && !pipes.input.readableEnded && !pipes.input.destroyed) return;
    if (inputEnded || endpoint === undefined) return;
    inputEnded = true;
    endpoint.end('input');
  }

  async function handle(event: JobEvent): Promise<void> {
    if ('stopped' in event) onStopped();
    else if (ended === undefined) {
      // The end of the job is the last event. The end of the channel may never arrive: the job's node closes the connection once this event is acknowledged.
      ({ ended } = event);
      endIfOver();
    }
  }

  function endOutput(channel: 'output' | 'errors'): void {
    if (openOutputs.delete(channel)) endIfOver();
  }

  function endIfOver(): void {
    if (openOutputs.size === 0 && ended !== undefined) onEnded(ended);
  }

  return {
    /** Goes on over a connection that the job's node has opened. */
    connect(stream: Duplex, header: StreamsHeader): void {
      if (endpoint === undefined) {
        endpoint = newEndpoint(header);
        for (const channel of ['input', 'control'] as const) endpoint.give(channel, Buffer.from(header.unused[channel], 'base64'));
      }
      endpoint.connect(stream);
      pull();
      endInput();
      for (const order of orders.splice(0)) endpoint.give('control', encodeLine(order));
    },
    control(order: Control): void {
      if (endpoint === undefined) orders.push(order);
      else endpoint.give('control', encodeLine(order));
    },
    /** Keeps the input and the orders from these offsets on, for a job that may go back to a checkpoint. `undefined`: all that is still kept. */
    keep(from: { readonly input: number; readonly control: number } | undefined): void {
      if (endpoint === undefined) throw new FarmError('job.starting', 'the job is not connected with its home yet', 'say it again in a second');
      for (const channel of ['input', 'control'] as const) endpoint.sending(channel).hold(from?.[channel] ?? 0);
    },
    /** Returns the offsets at which a job goes on whose node does not know them. Undefined if the job has not connected with this home yet. */
    positions(): StreamPositions | undefined {
      const from = endpoint;
      if (from === undefined) return undefined;
      const used = (channel: 'input' | 'control') => from.sending(channel).used;
      const received = (channel: 'output' | 'errors' | 'events') => from.receiving(channel).received;
      const [input, control] = [used('input'), used('control')];
      return { input, control, inputEnded: false, output: received('output'), errors: received('errors'), events: received('events') };
    },
    /** Returns true if this home still has all bytes that a job at these offsets needs. */
    canFollow: ({ at }: StreamsHeader): boolean =>
      endpoint === undefined || (['input', 'control'] as const).every((channel) => endpoint?.sending(channel).reaches(at[channel])),
    /** True if the job has ended and all its output has arrived here; the deputy may still have to take some of it. */
    get isComplete(): boolean {
      const isHere = (channel: 'output' | 'errors') => endpoint !== undefined && endpoint.receiving(channel).end === endpoint.receiving(channel).received;
      return ended !== undefined && [...openOutputs].every(isHere);
    },
    /** Ends the connection. The FIFOs stay open. */
    close(): void {
      endpoint?.drop();
    },
    /** Takes over the state that the previous agent left; called before the job connects. */
    goOn(state: HomeStreamsState): void {
      ({ ended } = state);
      orders.unshift(...state.orders);
      early = state.input;
      if (state.endpoint === undefined) return;
      for (const channel of openOutputs) if (state.endpoint.receives[channel]?.isEnded === true) openOutputs.delete(channel);
      inputEnded = state.endpoint.sends.input?.ended === true;
      endpoint = newEndpoint({ at: { input: 0, control: 0, output: 0, errors: 0, events: 0 } }, state.endpoint);
      endpoint.unpause();
      pull();
    },
    /**
     * Ends the streams for this agent, and returns their state for the next one. `unread` closes the FIFOs, and returns the bytes that lie in the FIFO of the
     * input.
     */
    async leave(unread: () => Buffer): Promise<HomeStreamsState> {
      await endpoint?.quiet();
      const taken = inputGone ? [early] : [early, readAll(pipes.input)];
      const state = { endpoint: endpoint?.state(), orders, ended };
      endpoint?.drop();
      endpoint = undefined;
      return { ...state, input: Buffer.concat([...taken, unread()]) };
    },
  };
}

/** Tells a node that this home does not know the job, or expects it at another node. */
export function sayUnknown(stream: Duplex): void {
  stream.on('error', () => stream.destroy());
  stream.resume();
  stream.end(encodeStreamFrame({ kind: 'unknown' }));
}
