// Sends and receives the streams of a job at one end: at the job's home, or at the node where the job runs.
// An endpoint outlives its connections. Bytes that the other side did not receive before a break are sent again over the next connection.

import type { Duplex, Readable } from 'node:stream';
import { WireError } from '../../../base/errors.ts';
import { type Channel, encodeStreamFrame, pieceMax, type StreamFrame, streamFrames } from '../../../cluster/messages/stream-frames.ts';
import type { EndpointState } from '../job/kept-streams.ts';
import { Arriving, type Sink } from './arriving.ts';
import { type Again, type Incoming, Outgoing } from './channel.ts';

export interface EndpointOptions {
  /** Channels that go out from here, each with the offset at which it begins. */
  readonly sends: Readonly<Partial<Record<Channel, number>>>;
  /** Says how a channel goes on if its job was made again from a checkpoint. */
  readonly again?: Readonly<Partial<Record<Channel, Again>>>;
  /** Channels that arrive here, each with the offset at which it begins. `sink` gets at most `piece` bytes at once. */
  readonly receives: Readonly<Partial<Record<Channel, { readonly from: number; readonly sink: Sink; readonly onEnd?: () => void; readonly piece?: number }>>>;
  /** Called when a channel may have room for more bytes. */
  readonly onRoom: () => void;
  /** Called when the other side does not read this channel any more. */
  readonly onGone: (channel: Channel) => void;
  /** Called when the other side does not know the job. */
  readonly onUnknown?: () => void;
  /** Called when the other side has said how far it is. */
  readonly onProgress?: () => void;
  /** Called when the connection has ended and was not replaced. `why` is set if the other side broke the protocol. */
  readonly onLost: (why: string | undefined) => void;
}

export class Endpoint {
  private readonly out = new Map<Channel, Outgoing>();
  private readonly arriving = new Map<Channel, Arriving>();
  private readonly options: EndpointOptions;
  private stream: Duplex | undefined;
  /** Channels whose receiver has said on this connection how far it is. Nothing is sent on a channel before that. */
  private readonly ready = new Set<Channel>();
  /** Channels whose end was sent on this connection. */
  private readonly endsSent = new Set<Channel>();
  /** Channels for which `tellSoon` is about to call `tell`. */
  private readonly toTell = new Set<Channel>();

  /**
   * `before`: the state of the endpoint of the previous agent. It replaces the offsets in `options`, and nothing that has arrived is handed on until
   * `unpause`.
   */
  constructor(options: EndpointOptions, before?: EndpointState) {
    this.options = options;
    for (const [name, from] of Object.entries(options.sends)) {
      const [channel, state] = [name as Channel, before?.sends[name as Channel]];
      this.out.set(channel, state === undefined ? new Outgoing(from, options.again?.[channel]) : Outgoing.from(state, options.again?.[channel]));
    }
    for (const [name, { from, sink, onEnd = () => {}, piece = pieceMax }] of Object.entries(options.receives)) {
      const channel = name as Channel;
      this.arriving.set(channel, new Arriving({ from, sink, onEnd, piece, onUsed: () => this.tellSoon(channel) }, before?.receives[channel]));
    }
  }

  state(): EndpointState {
    return {
      sends: Object.fromEntries([...this.out].map(([channel, out]) => [channel, out.state()])),
      receives: Object.fromEntries([...this.arriving].map(([channel, here]) => [channel, here.state()])),
    };
  }

  /** Throws `WireError` `job.frame` if nothing goes out on this channel. */
  sending(channel: Channel): Outgoing {
    const out = this.out.get(channel);
    if (out === undefined) throw new WireError('job.frame', 1, `nothing goes out on ${channel}`);
    return out;
  }

  /** Throws `WireError` `job.frame` if nothing arrives on this channel. */
  receiving(channel: Channel): Incoming {
    return this.arrivingOn(channel).incoming;
  }

  /** Returns the bytes that have arrived on this channel and that the sink has not finished. */
  unused(channel: Channel): Buffer {
    return this.arrivingOn(channel).state().rest;
  }

  /** True once the other side has answered on this connection. */
  get isConnected(): boolean {
    return this.ready.size > 0;
  }

  /** Goes on over `stream`, which replaces the previous connection. */
  connect(stream: Duplex): void {
    this.drop();
    this.stream = stream;
    const cut = streamFrames();
    const lost = (why?: string) => {
      if (this.stream !== stream) return;
      this.drop();
      this.options.onLost(why);
    };
    stream.on('error', () => lost());
    stream.on('close', () => lost());
    if (stream.destroyed) {
      lost();
      return;
    }
    stream.on('end', () => lost());
    stream.on('drain', () => this.pump());
    stream.on('data', (chunk: Buffer) => {
      if (this.stream !== stream) return;
      try {
        for (const frame of cut(chunk)) this.handle(frame);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        lost(error.message);
      }
    });
    for (const [channel, { isGone }] of this.arriving) {
      this.tell(channel);
      if (isGone) this.send({ kind: 'gone', channel });
    }
  }

  /** Ends the connection, if there is one. */
  drop(): void {
    const { stream } = this;
    this.stream = undefined;
    this.ready.clear();
    this.endsSent.clear();
    stream?.destroy();
  }

  give(channel: Channel, bytes: Buffer): void {
    if (bytes.length === 0) return;
    this.sending(channel).give(bytes);
    this.pump();
  }

  /** Reads from a stream as much as the channel has room for. */
  fill(channel: Channel, from: Readable): void {
    while (this.sending(channel).room > 0) {
      const chunk: Buffer | null = from.read();
      if (chunk === null) return;
      this.give(channel, chunk);
    }
  }

  end(channel: Channel): void {
    this.sending(channel).ended = true;
    this.pump();
  }

  /** Drops everything that arrives on this channel from now on, and tells the other side. */
  discard(channel: Channel): void {
    const here = this.arrivingOn(channel);
    if (here.isGone) return;
    this.send({ kind: 'gone', channel });
    here.discard();
  }

  /** Hands nothing more to the sinks until `unpause`. */
  pause(): void {
    for (const here of this.arriving.values()) here.pause();
  }

  /** Pauses, and settles when the writes of the sinks that are finished by now have been counted, which takes two turns of the event loop. */
  async quiet(): Promise<void> {
    this.pause();
    for (let turn = 0; turn < 2; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  }

  unpause(): void {
    for (const here of this.arriving.values()) here.unpause();
  }

  private send(frame: StreamFrame): boolean {
    return this.stream?.write(encodeStreamFrame(frame)) ?? false;
  }

  private handle(frame: StreamFrame): void {
    switch (frame.kind) {
      case 'data':
        this.arrivingOn(frame.channel).take(frame.offset, frame.bytes);
        this.tellSoon(frame.channel);
        return;
      case 'have': {
        const out = this.sending(frame.channel);
        if (this.ready.has(frame.channel)) out.acknowledge(frame.received, frame.used);
        else out.restart(frame.received, frame.used);
        this.ready.add(frame.channel);
        this.options.onProgress?.();
        this.pump();
        this.options.onRoom();
        return;
      }
      case 'end':
        this.arrivingOn(frame.channel).finish(frame.offset);
        return;
      case 'gone':
        this.sending(frame.channel); // throws if the frame names a wrong channel
        this.options.onGone(frame.channel);
        return;
      case 'unknown':
        this.options.onUnknown?.();
        return;
    }
  }

  /** Tells the other side soon how far this channel is: once for everything that happens until then. */
  private tellSoon(channel: Channel): void {
    if (this.toTell.size === 0) {
      setImmediate(() => {
        const channels = [...this.toTell];
        this.toTell.clear();
        if (this.stream !== undefined) for (const each of channels) this.tell(each);
      });
    }
    this.toTell.add(channel);
  }

  private tell(channel: Channel): void {
    const { received, used } = this.receiving(channel);
    this.send({ kind: 'have', channel, received, used });
  }

  private pump(): void {
    for (const [channel, out] of this.out) {
      if (!this.ready.has(channel)) continue;
      while (this.stream !== undefined && !this.stream.writableNeedDrain) {
        const piece = out.next(pieceMax);
        if (piece === undefined) break;
        this.send({ kind: 'data', channel, ...piece });
      }
      if (!out.ended || out.sent < out.end || this.endsSent.has(channel) || this.stream === undefined) continue;
      this.endsSent.add(channel);
      this.send({ kind: 'end', channel, offset: out.end });
    }
  }

  /** Throws `WireError` `job.frame` if nothing arrives on this channel. */
  private arrivingOn(channel: Channel): Arriving {
    const here = this.arriving.get(channel);
    if (here === undefined) throw new WireError('job.frame', 1, `nothing comes on ${channel}`);
    return here;
  }
}
