// The stays of one adopted process, as its home's agent sees them. Pure: adopted-process.ts sends the events and
// carries out the effects.
//
// phase      meaning                                                  next
// home       no stay; a deputy may still follow the process           asking, when a request is written
// asking     a following deputy gets the chance to take the request   leaving
// leaving    a deputy has the request; the process is still here      away, or home if the attempt fails
// away       the process has left, and may be on its way back         replaying, home
// replaying  its node is lost, and it repeats its latest work here    home
//
// From `leaving` on, the deputy's status decides the phase. A move is what the agent is trying to do meanwhile: one
// from node to node ends a stay and begins another, and a stay also ends without any.
//
// A stay ends in two steps, because its account is kept outside these rules. When the event `seen` shows that it is
// over, the effect `judge` asks for the account's verdict. The event `judged` brings that, and closes the stay: the
// rules then choose the reason that `why` shows, and how long the process waits before its next move (backoff.ts).
import type { MoveReason } from '../../../balancing-rules/situation.ts';
import type { Ending } from '../move-estimator.ts';
import type { Reservation } from '../reservation.ts';
import type { DeputyStatus } from '../state-files.ts';
import {
  backOff,
  isCpuUnfit,
  learnFromStay,
  learnHabits,
  type MoveBackoff,
  noBackoff,
  postponeProtection,
  type Verdict,
} from './backoff.ts';

interface Destination {
  readonly node: number;
  /** Undefined if an earlier agent has begun the stay. */
  readonly reservation: Reservation | undefined;
}

type OpenStay =
  | (Destination & { readonly phase: 'asking' | 'leaving'; readonly status: DeputyStatus | undefined })
  | (Destination & { readonly phase: 'away' | 'replaying'; readonly status: DeputyStatus });

export type Stay =
  | { readonly phase: 'home'; readonly node?: undefined; readonly reservation?: undefined; readonly status?: undefined }
  | OpenStay;

export interface StayState {
  readonly self: number;
  readonly stay: Stay;
  /** The move in progress. */
  readonly move: { readonly to: number; readonly reason: MoveReason } | undefined;
  readonly backoff: MoveBackoff;
  /** Why it came home, or did not leave. */
  readonly lastReason: string | undefined;
  /** True if it was killed because its node or its deputy failed. */
  readonly isLost: boolean;
  readonly returnedAt: number;
}

export type StayEvent =
  /** A move begins. `settled` ends it, after `failed` if it has failed. */
  | { readonly kind: 'move'; readonly to: number; readonly reason: MoveReason }
  | { readonly kind: 'failed'; readonly message: string; readonly isRefusal: boolean }
  | { readonly kind: 'settled' }
  /** Others write into its memory, so it can never be protected. */
  | { readonly kind: 'unprotectable' }
  /** The request for a stay has been written. `asked`: a following deputy has taken it, or there is none. */
  | { readonly kind: 'requested'; readonly reservation: Reservation }
  | { readonly kind: 'asked' }
  /** `status` is undefined unless the deputy has written one for this request. */
  | { readonly kind: 'seen'; readonly status: DeputyStatus | undefined; readonly hasDeputy: boolean }
  /** The answer to `judge`. `isUntrusted`: its node may no longer have it. */
  | { readonly kind: 'judged'; readonly verdict: Verdict | undefined; readonly isUntrusted: boolean };

export type StayEffect =
  /** Record that a stay has begun, or has ended after this much CPU time. */
  | { readonly kind: 'open'; readonly node: number }
  | { readonly kind: 'close'; readonly cpuMs: number }
  | { readonly kind: 'account'; readonly status: DeputyStatus }
  | { readonly kind: 'countMove' }
  /** The stay is over: close its account, and answer with `judged`. */
  | { readonly kind: 'judge'; readonly ending: Ending; readonly cpuMs: number }
  /** A move has failed at home, so its trial is over without a stay. */
  | { readonly kind: 'abandonTrial' }
  | { readonly kind: 'avoidCpu'; readonly node: number; readonly cpuModel: string | undefined }
  /** Tell its user that it has been killed; `notifyIfKilled` only if it has ended a moment later. */
  | { readonly kind: 'notify' | 'notifyIfKilled'; readonly reason: string }
  /** Announce and log the end of a stay in which the process has left. */
  | {
      readonly kind: 'lost' | 'returned';
      readonly node: number;
      readonly status: DeputyStatus;
      readonly reason: string;
    };

export interface StayStep {
  readonly state: StayState;
  readonly effects: readonly StayEffect[];
}

/** `node`: that of a stay which an earlier agent has recorded. */
export function initialStayState(self: number, node: number | undefined): StayState {
  return {
    self,
    stay:
      node === undefined ? { phase: 'home' } : { phase: 'leaving', node, reservation: undefined, status: undefined },
    move: undefined,
    backoff: noBackoff,
    lastReason: undefined,
    isLost: false,
    returnedAt: Number.NEGATIVE_INFINITY,
  };
}

/** Applies one event. An event that does not fit the phase changes nothing. */
export function advanceStay(state: StayState, event: StayEvent, now: number): StayStep {
  const { stay, backoff } = state;
  switch (event.kind) {
    case 'move':
      return noEffects({ ...state, move: { to: event.to, reason: event.reason } });
    case 'failed':
      return failMove(state, event, now);
    case 'settled':
      return noEffects({ ...state, move: undefined });
    case 'unprotectable':
      return noEffects({ ...state, backoff: { ...backoff, protectionRetryAt: Number.POSITIVE_INFINITY } });
    case 'requested':
      return stay.phase === 'home' ? open(state, event.reservation) : noEffects(state);
    case 'asked':
      return noEffects(stay.phase === 'asking' ? { ...state, stay: { ...stay, phase: 'leaving' } } : state);
    case 'seen':
      return isWatched(stay) ? see(state, stay, event) : noEffects(state);
    case 'judged':
      return isWatched(stay) ? close(state, stay, event, now) : noEffects(state);
  }
}

/** While `asking`, the recorded deputy may exit without that being the end of the stay. */
export function isWatched(stay: Stay): stay is OpenStay {
  return stay.phase !== 'home' && stay.phase !== 'asking';
}

export function hasLeft({ phase }: Stay): boolean {
  return phase === 'away' || phase === 'replaying';
}

/** Returns true while the process would die with another node. */
export function isUnprotected(stay: Stay): boolean {
  return stay.phase === 'away' && stay.status.phase === 'away' && !stay.status.isProtected;
}

function open(state: StayState, reservation: Reservation): StayStep {
  const node = reservation.to;
  return {
    state: { ...state, stay: { phase: 'asking', node, reservation, status: undefined } },
    effects: [{ kind: 'open', node }],
  };
}

function failMove(state: StayState, { message, isRefusal }: StayEvent & { kind: 'failed' }, now: number): StayStep {
  const mayTryAnotherNode = isRefusal && state.move?.reason !== 'asked';
  const backoff = mayTryAnotherNode ? state.backoff : backOff(state.backoff, now);
  return {
    state: { ...state, backoff, lastReason: `it did not move: ${message}` },
    effects: state.stay.phase === 'home' ? [{ kind: 'abandonTrial' }] : [],
  };
}

function see(state: StayState, before: OpenStay, event: StayEvent & { kind: 'seen' }): StayStep {
  const status = event.status ?? before.status;
  const stay = withStatus(before, status);
  const effects: StayEffect[] = status === undefined ? [] : [{ kind: 'account', status }];
  // Without a move, an earlier agent has begun this stay.
  if (!hasLeft(before) && hasLeft(stay) && state.move !== undefined) effects.push({ kind: 'countMove' });
  if (isOver(status, event.hasDeputy))
    effects.push({ kind: 'judge', ending: endingOf(state, stay), cpuMs: status?.cpuMs ?? 0 });
  return { state: { ...state, stay }, effects };
}

function withStatus({ node, reservation }: Destination, status: DeputyStatus | undefined): OpenStay {
  if (!status?.hasLeft) return { phase: 'leaving', node, reservation, status };
  return { phase: status.isNodeLost ? 'replaying' : 'away', node, reservation, status };
}

/** Unless it follows the process, the stay lasts until the deputy has exited, which detaches it. */
function isOver(status: DeputyStatus | undefined, hasDeputy: boolean): boolean {
  return !hasDeputy || (status?.phase === 'home' && status.isFollowed);
}

function endingOf({ move }: StayState, { node, status }: OpenStay): Ending {
  if (isCpuUnfit(status) || status?.isNodeLost) return 'interrupted';
  if (move !== undefined && move.to !== node) return move.reason === 'slower' ? 'finished' : 'interrupted';
  return status?.phase === 'home' && !status.needsConsent ? 'returned' : 'finished';
}

function close(state: StayState, stay: OpenStay, event: StayEvent & { kind: 'judged' }, now: number): StayStep {
  const { node, reservation, status } = stay;
  const reason = whyEnded(state, status, event);
  const effects: StayEffect[] = [{ kind: 'close', cpuMs: status?.cpuMs ?? 0 }];
  if (isCpuUnfit(status)) effects.unshift({ kind: 'avoidCpu', node, cpuModel: reservation?.cpuModel });
  const known = learnHabits(state.backoff, status);
  const backoff = status?.needsConsent ? postponeProtection(known, now) : known;
  const closed: StayState = { ...state, stay: { phase: 'home' }, backoff, lastReason: reason };
  if (!status?.hasLeft) {
    // A process that has not left dies with its deputy only if that had frozen it.
    if (hasFailed(status))
      effects.push({ kind: 'notifyIfKilled', reason: `it was leaving for node ${node}: ${reason}` });
    return { state: closed, effects };
  }

  const isLost = hasFailed(status);
  const finished = { status, verdict: event.verdict, endedBy: state.move?.reason };
  const next = { ...closed, isLost, backoff: learnFromStay(backoff, finished, now) };
  if (isLost) effects.push({ kind: 'notify', reason: `it ran on node ${node}: ${reason}` });
  effects.push({ kind: isLost ? 'lost' : 'returned', node, status, reason });
  if (status.phase !== 'home') return { state: next, effects };

  if (!isPassingThrough(state)) effects.push({ kind: 'countMove' });
  const how = status.isNodeLost ? 'it was recovered at home after its stay on' : 'it came home from';
  return { state: { ...next, lastReason: `${how} node ${node}: ${reason}`, returnedAt: now }, effects };
}

/** For a stay that is over. A deputy that is killed leaves its last status behind, or none. */
function wasDeputyKilled(status: DeputyStatus | undefined): boolean {
  return status === undefined || status.phase === 'away';
}

function hasFailed(status: DeputyStatus | undefined): boolean {
  return wasDeputyKilled(status) || status?.phase === 'lost';
}

/** A move from node to node counts once, on arrival. */
function isPassingThrough({ self, move }: StayState): boolean {
  return move !== undefined && move.to !== self;
}

/** The deputy knows only that it was told to return, so the agent's own reason takes the place of that. */
function whyEnded(
  { move }: StayState,
  status: DeputyStatus | undefined,
  { verdict, isUntrusted }: StayEvent & { kind: 'judged' },
): string {
  if (status === undefined || wasDeputyKilled(status)) return 'its deputy was killed';
  if (status.phase !== 'home') return status.reason;
  if (move?.reason === 'bring' && isUntrusted) return 'that node is not trusted';
  if (move?.reason !== 'slower' || status.isNodeLost || status.needsConsent) return status.reason;
  return verdict?.isLosing
    ? 'being there cost it or its home more than it saved'
    : 'it waited so long for its home that it is faster there';
}

function noEffects(state: StayState): StayStep {
  return { state, effects: [] };
}
