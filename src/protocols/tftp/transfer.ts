// State machine for a read request (RFC 1350), with OACK (RFC 2347) and windows (RFC 7440). Avoids the "Sorcerer's
// Apprentice" bug (RFC 1123 4.2.3.1).
import { blocksAhead, maxWireBlock, type Rollover } from './block-numbers.ts';
import { blockCount, type DownloadOptions } from './negotiation.ts';
import { errorCodes, type TftpPacket } from './packet.ts';
import { afterRetransmitAck, backedOff, firstRoundTrip, type RoundTrip, withRttSample } from './roundtrip.ts';

/** Block indexes start at 1 and do not wrap; see `wireBlock`. */
export interface Transfer {
  readonly settings: DownloadOptions;
  /** `offering`: the OACK was sent. `sending`: DATA was sent. */
  readonly phase: 'new' | 'offering' | 'sending' | 'ended';
  /** Highest acknowledged block. */
  readonly acked: number;
  /** Highest block sent so far. */
  readonly sent: number;
  /** Value of `sent` at the last retransmission, or -1. */
  readonly repairedTo: number;
  readonly roundTrip: RoundTrip;
  /**
   * What was sent last. `flight`: the window after the client's ACK. `last`: only its final block, resent. `guess`: the
   * whole window, resent on a timeout.
   */
  readonly out: 'flight' | 'last' | 'guess';
  /** When the latest DATA packets or the OACK were sent. */
  readonly sentAt: number;
  /** Time waited since the last progress, in milliseconds. */
  readonly waited: number;
  readonly retransmits: number;
  /**
   * DATA packets sent back to back (rounded down). Shrinks after a loss, since the client's receive ring may be small.
   */
  readonly burst: number;
  readonly rollover: Rollover;
  /** Timeouts on the block after 65535. */
  readonly turns: number;
}

export type TransferEvent =
  | { readonly kind: 'start' }
  | { readonly kind: 'packet'; readonly packet: TftpPacket }
  | { readonly kind: 'timer' }
  /** The client has repeated its request, and has not replied to anything. */
  | { readonly kind: 'request' }
  /** The client's port is closed (ICMP) or reused for another request. Nothing more may be sent. */
  | { readonly kind: 'gone'; readonly reason: string }
  /** Aborts with an ERROR packet. */
  | { readonly kind: 'stop'; readonly message: string };

export type TransferOutcome =
  /** `confirmed` is false without the final ACK, which some ROMs omit. */
  | { readonly kind: 'done'; readonly confirmed: boolean }
  /** The client only wanted to know the size, as EDK2 does before every download. */
  | { readonly kind: 'probe' }
  | { readonly kind: 'failed'; readonly reason: string };

export type TransferEffect =
  | { readonly kind: 'send'; readonly packet: TftpPacket }
  /**
   * Sends blocks `from` to `to` inclusive, using the new state's `burst` and `rollover`. Supersedes any unsent blocks.
   */
  | { readonly kind: 'blocks'; readonly from: number; readonly to: number }
  /** Resends the window's last block, unless it is still queued. */
  | { readonly kind: 'last' }
  /** Restarts the timer; `after` is in milliseconds. */
  | { readonly kind: 'timer'; readonly after: number }
  | { readonly kind: 'end'; readonly outcome: TransferOutcome };

export interface TransferStep {
  readonly state: Transfer;
  readonly effects: readonly TransferEffect[];
}

/** The silence that ends a transfer, which is longer than any ROM waits before it starts over. */
const idleTimeoutMs = 90_000;

/** The smallest burst, which fits in any receive ring. */
const minBurstPackets = 4;
/** Growth per loss-free window. Slow, since a burst that overflowed once probably will again. */
const burstGrowth = 1 / 8;

/** A request that is repeated sooner after the reply has probably crossed it. iPXE first retries after 250 ms. */
const crossingMs = 200;

const retriesBeforeRolloverSwitch = 2;

export function newTransfer(settings: DownloadOptions): Transfer {
  const roundTrip = firstRoundTrip(settings.timeout);
  const counters = { acked: 0, sent: 0, repairedTo: -1, sentAt: 0, waited: 0, retransmits: 0, turns: 0 } as const;
  return { settings, phase: 'new', roundTrip, out: 'flight', burst: settings.windowsize, rollover: 0, ...counters };
}

/** Returns the next state and its effects. `now` is in milliseconds, with any epoch. */
export function stepTransfer(state: Transfer, event: TransferEvent, now: number): TransferStep {
  if (state.phase === 'ended') return { state, effects: [] };
  switch (event.kind) {
    case 'start':
      return state.settings.reply.length === 0 ? sendWindow(state, 0, state.roundTrip, now) : sendOack(state, now);
    case 'packet':
      return onPacket(state, event.packet, now);
    case 'timer':
      return onTimeout(state, now);
    case 'request':
      return onRepeatedRequest(state, now);
    case 'gone':
      return end(state, outcomeOnDisconnect(state, event.reason));
    case 'stop':
      return giveUp(state, { kind: 'failed', reason: event.message });
  }
}

/** Replies again at once. The timer backs off to several seconds, in which a ROM would use up its retries. */
function onRepeatedRequest(state: Transfer, now: number): TransferStep {
  if (state.acked > 0 || now - state.sentAt < crossingMs) return { state, effects: [] };
  return state.phase === 'offering' ? sendOack(state, now) : sendWindow(state, 0, state.roundTrip, now, 'guess');
}

function onPacket(state: Transfer, packet: TftpPacket, now: number): TransferStep {
  switch (packet.op) {
    case 'ack':
      return onAck(state, packet.block, now);
    case 'error': {
      if (state.phase === 'offering' && wasRequested(state.settings, 'tsize')) return end(state, { kind: 'probe' });
      const text = packet.message.replace(/[^\x20-\x7e]/g, '?');
      return end(state, { kind: 'failed', reason: `client: error ${packet.code}${text === '' ? '' : `, ${text}`}` });
    }
    default:
      return { state, effects: [] }; // other packets are invalid in a download
  }
}

function onAck(before: Transfer, wire: number, now: number): TransferStep {
  if (before.phase === 'offering') {
    // The client accepts an OACK with ACK 0 (RFC 2347).
    return wire === 0 ? sendWindow(before, 0, roundTripAfter(before, 0, now), now) : { state: before, effects: [] };
  }
  const state =
    before.turns >= retriesBeforeRolloverSwitch && isAtRollover(before) ? withRollover(before, wire) : before;
  const ahead = blocksAhead(wire, state.acked, state.rollover);
  const block = state.acked + ahead;
  if (block > state.sent) return { state, effects: [] }; // a stale ACK, which wraps around to look far ahead
  if (ahead === 0) {
    // In lock step, ignore duplicate ACKs and rely on the timer (RFC 1123 4.2.3.1). In a window, one means that the
    // first block was lost (RFC 7440 4). Act once per window, and not if an earlier retransmission may have caused it.
    const missing = state.settings.windowsize > 1 && (state.out === 'last' || state.acked > state.repairedTo);
    return missing
      ? sendWindow(state, state.acked, roundTripAfter(state, state.acked, now), now)
      : { state, effects: [] };
  }
  if (block === blockCount(state.settings)) return end({ ...state, acked: block }, { kind: 'done', confirmed: true });
  // Clients acknowledge duplicate blocks while the rest are still in flight. Resending now would cause more duplicates
  // and multiply all remaining traffic, so wait for the timer.
  if (block < state.sent && mayAnswerDuplicate(state, block)) {
    const updated = { ...state, acked: block, waited: 0, roundTrip: roundTripAfter(state, block, now) };
    return { state: updated, effects: [timer(updated)] };
  }
  // A partial ACK means that the next block was lost and later ones were discarded (RFC 7440 4).
  return sendWindow(state, block, roundTripAfter(state, block, now), now);
}

/** True if the latest packets may have repeated blocks that the client had. A probe asks for this very ACK. */
function mayAnswerDuplicate({ out, repairedTo }: Transfer, block: number): boolean {
  return out === 'guess' || (out === 'flight' && block <= repairedTo);
}

/** True at the first rollover in lock step, when it is unknown whether the client expects 0 or 1. */
function isAtRollover(state: Transfer): boolean {
  return state.acked === maxWireBlock && state.settings.windowsize === 1;
}

function withRollover(state: Transfer, wire: number): Transfer {
  return wire === 0 || wire === 1 ? { ...state, rollover: wire } : state;
}

function roundTripAfter(state: Transfer, block: number, now: number): RoundTrip {
  const took = now - state.sentAt;
  return block > state.repairedTo ? withRttSample(state.roundTrip, took) : afterRetransmitAck(state.roundTrip, took);
}

/** Sends the window after block `acked`. */
function sendWindow(
  state: Transfer,
  acked: number,
  roundTrip: RoundTrip,
  now: number,
  out: 'flight' | 'guess' = 'flight',
): TransferStep {
  const to = Math.min(acked + state.settings.windowsize, blockCount(state.settings));
  const repeated = Math.max(0, state.sent - acked);
  const progress = acked > state.acked || state.phase !== 'sending';
  // Hot path: in V8, a spread with overridden fields takes microseconds.
  const advanced: Transfer = {
    settings: state.settings,
    phase: 'sending',
    acked,
    sent: to,
    repairedTo: repeated > 0 ? state.sent : state.repairedTo,
    roundTrip,
    out,
    sentAt: now,
    waited: progress ? 0 : state.waited,
    retransmits: state.retransmits + repeated,
    burst:
      repeated > 0
        ? Math.max(minBurstPackets, state.burst / 2)
        : Math.min(state.settings.windowsize, state.burst + burstGrowth),
    rollover: state.rollover,
    turns: progress ? 0 : state.turns,
  };
  return { state: advanced, effects: [{ kind: 'blocks', from: acked + 1, to }, timer(advanced)] };
}

function sendOack(state: Transfer, now: number): TransferStep {
  const again = state.phase === 'offering';
  const offered: Transfer = {
    ...state,
    phase: 'offering',
    sentAt: now,
    repairedTo: again ? 0 : state.repairedTo, // a second OACK causes a duplicate ACK 0, which is not a loss
    retransmits: state.retransmits + (again ? 1 : 0),
  };
  return {
    state: offered,
    effects: [{ kind: 'send', packet: { op: 'oack', options: state.settings.reply } }, timer(offered)],
  };
}

function onTimeout(before: Transfer, now: number): TransferStep {
  const waited = before.waited + before.roundTrip.wait;
  if (waited >= idleTimeoutMs)
    return giveUp(before, outcomeOnDisconnect(before, `no answer for ${Math.round(waited / 1000)} s`));
  const isWindow = before.phase === 'sending' && before.sent > before.acked + 1;
  // No backoff on a window's first timeout, which resends only one packet.
  const roundTrip = isWindow && before.waited === 0 ? before.roundTrip : backedOff(before.roundTrip);
  const state: Transfer = { ...before, waited, roundTrip };
  if (isWindow && state.out !== 'last') return resendLastBlock(state, now);
  if (state.phase === 'offering') return sendOack(state, now);
  return sendWindow(isAtRollover(state) ? alternateRollover(state) : state, state.acked, state.roundTrip, now, 'guess');
}

/**
 * On a timeout, resends only the window's last block, whose ACK shows what is missing (RFC 7440 4). If that times out
 * too, the whole window is resent, since atftp reports a gap only once.
 */
function resendLastBlock(state: Transfer, now: number): TransferStep {
  const burst = Math.max(minBurstPackets, state.burst / 2);
  const waiting: Transfer = {
    ...state,
    out: 'last',
    sentAt: now,
    repairedTo: state.sent,
    retransmits: state.retransmits + 1,
    burst,
  };
  return { state: waiting, effects: [{ kind: 'last' }, timer(waiting)] };
}

/** Alternates between 0 and 1 until the client acknowledges one. */
function alternateRollover(state: Transfer): Transfer {
  const turns = state.turns + 1;
  return { ...state, turns, rollover: turns >= retriesBeforeRolloverSwitch && turns % 2 === 0 ? 1 : 0 };
}

/** The outcome depends on how much had been sent. */
function outcomeOnDisconnect(state: Transfer, reason: string): TransferOutcome {
  if (state.phase === 'offering' && wasRequested(state.settings, 'tsize')) return { kind: 'probe' };
  if (state.phase === 'sending' && state.sent === blockCount(state.settings)) return { kind: 'done', confirmed: false };
  return { kind: 'failed', reason };
}

/** Ends the transfer, sending an ERROR packet on failure. */
function giveUp(state: Transfer, outcome: TransferOutcome): TransferStep {
  const { state: ended, effects } = end(state, outcome);
  if (outcome.kind !== 'failed') return { state: ended, effects };
  return {
    state: ended,
    effects: [
      { kind: 'send', packet: { op: 'error', code: errorCodes.undefined, message: outcome.reason } },
      ...effects,
    ],
  };
}

function end(state: Transfer, outcome: TransferOutcome): TransferStep {
  return { state: { ...state, phase: 'ended' }, effects: [{ kind: 'end', outcome }] };
}

function timer(state: Transfer): TransferEffect {
  return { kind: 'timer', after: state.roundTrip.wait };
}

function wasRequested(settings: DownloadOptions, option: string): boolean {
  return settings.reply.some(({ name }) => name.toLowerCase() === option);
}
