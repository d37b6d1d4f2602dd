// The migration handshake, which tolerates lost, duplicated and reordered messages. Exactly one of the two nodes
// runs the job at any time, and one always has a copy. The image is sent over a separate connection.
//
// message     sent by  meaning
// offer       source   the target admits the job (accept) or not (refuse)
// (transfer)  source   begun, complete; the job keeps running at first, then is frozen
// stored      target   the complete frozen image has arrived
// yours       source   the target may run the job; the source must not resume it unless it is returned
// running     target   the source discards its frozen copy
// returned    target   instead of `running`: the restore failed and was cleaned up, so the source resumes the job
// withdraw    source   only instead of `yours`: the target drops the job
import type { JobOffer, RefusalReason } from './job-admission.ts';

/** Identifies a migration. Serials increase within an incarnation, which exposes stale messages. */
export interface MoveId {
  readonly from: number;
  readonly incarnation: number;
  readonly serial: number;
}

export type MoveMessage =
  | { readonly kind: 'offer'; readonly move: MoveId; readonly offered: JobOffer }
  | { readonly kind: 'refuse'; readonly move: MoveId; readonly why: RefusalReason }
  | { readonly kind: 'accept' | 'withdraw' | 'stored' | 'yours' | 'running' | 'returned'; readonly move: MoveId };

/** `given`: the target owns the job but has not yet confirmed that it runs. */
interface Outgoing {
  readonly state: 'offered' | 'sending' | 'given';
  readonly move: MoveId;
  readonly offered: JobOffer;
  readonly at: number;
}

/**
 * `over`: refused or dropped. `returned`: could not be run. Finished entries are retained to reply to late messages.
 */
interface Incoming {
  readonly state: 'granted' | 'begun' | 'stored' | 'running' | 'returned' | 'over';
  readonly move: MoveId;
  readonly offered: JobOffer;
  readonly at: number;
}

/** This node's migrations by peer id; at most one per peer at a time. */
export interface HandshakeState {
  readonly self: number;
  readonly incarnation: number;
  readonly serial: number;
  readonly outgoing: ReadonlyMap<number, Outgoing>;
  readonly incoming: ReadonlyMap<number, Incoming>;
  /** For each node that refused, the earliest retry time in milliseconds. */
  readonly refused: ReadonlyMap<number, number>;
}

export type MoveEvent =
  | { readonly kind: 'offer'; readonly to: number; readonly offered: JobOffer }
  | {
      readonly kind: 'heard';
      readonly from: number;
      readonly message: MoveMessage;
      readonly verdict: (offered: JobOffer) => RefusalReason | undefined;
    }
  /** From the target's driver: the transfer connected, completed or failed. */
  | { readonly kind: 'begun' | 'complete' | 'broken'; readonly from: number }
  /** `run` failed: the job never ran on the target, and its copy is deleted. */
  | { readonly kind: 'unrun'; readonly from: number }
  /** The source failed to dump or send the job. Ignored once the job has been handed over. */
  | { readonly kind: 'failed'; readonly to: number }
  /** The peer's agent restarted or its machine is off. Silence alone is not enough. */
  | { readonly kind: 'gone'; readonly node: number }
  | { readonly kind: 'tick' };

export type MoveEffect =
  | { readonly kind: 'send'; readonly to: number; readonly message: MoveMessage }
  /** At the source: start the transfer, thaw the job, or delete its frozen copy. */
  | { readonly kind: 'transfer' | 'keep' | 'discard'; readonly to: number; readonly job: string }
  /** At the target: run or delete the image. */
  | { readonly kind: 'run' | 'drop'; readonly from: number; readonly job: string }
  /** The peer is gone, so the job runs from our frozen copy, the only one known. */
  | { readonly kind: 'orphaned'; readonly node: number; readonly job: string };

export interface HandshakeStep {
  readonly moves: HandshakeState;
  readonly effects: readonly MoveEffect[];
}

/** Allows for retransmissions and for a first connection on a slow, loaded machine. */
const offerTimeoutMs = 10_000;
/** A grant expires if its transfer has not started: three times the link's connect timeout. */
const grantTimeoutMs = 30_000;
/** The pause after a refusal, in which gossip brings the refusing node's current load. */
const refusalBackoffMs = 3000;

export function initialHandshakeState(self: number, incarnation: number): HandshakeState {
  return { self, incarnation, serial: 0, outgoing: new Map(), incoming: new Map(), refused: new Map() };
}

/**
 * Applies one event. Send `tick` once a second to drive retransmission. Messages must come from members authenticated
 * by gossip.
 */
export function advanceHandshake(moves: HandshakeState, event: MoveEvent, now: number): HandshakeStep {
  if (event.kind === 'offer') return offer(moves, event.to, event.offered, now);
  if (event.kind === 'tick') return tick(moves, now);
  if (event.kind === 'gone') return handlePeerGone(moves, event.node, now);
  if (event.kind === 'failed') {
    const out = moves.outgoing.get(event.to);
    return out === undefined || out.state === 'given' ? noEffects(moves) : abort(moves, event.to, out, now);
  }
  if (event.kind === 'heard') {
    const { from, message } = event;
    return message.move.from === moves.self
      ? receiveAsSource(moves, from, message, now)
      : receiveAsTarget(moves, from, message, event.verdict, now);
  }
  return handleDriverEvent(moves, event.kind, event.from, now);
}

function offer(moves: HandshakeState, to: number, offered: JobOffer, now: number): HandshakeStep {
  if (
    to === moves.self ||
    busyWith(moves, to) ||
    moves.outgoing.values().some((out) => out.offered.job.id === offered.job.id)
  )
    return noEffects(moves);
  const serial = moves.serial + 1;
  const move: MoveId = { from: moves.self, incarnation: moves.incarnation, serial };
  const outgoing = new Map(moves.outgoing).set(to, { state: 'offered', move, offered, at: now });
  return { moves: { ...moves, serial, outgoing }, effects: [send(to, { kind: 'offer', move, offered })] };
}

/** Returns true if a migration to or from `node` is in progress. */
export function busyWith(moves: HandshakeState, node: number): boolean {
  const state = moves.incoming.get(node)?.state;
  return moves.outgoing.has(node) || state === 'granted' || state === 'begun' || state === 'stored';
}

function receiveAsSource(moves: HandshakeState, from: number, message: MoveMessage, now: number): HandshakeStep {
  const { kind, move } = message;
  const out = moves.outgoing.get(from);
  if (move.incarnation !== moves.incarnation) return noEffects(moves);
  // Unknown migration: withdrawn or long finished. A node already running the job ignores the reply.
  if (out === undefined || out.move.serial !== move.serial)
    return kind === 'stored' || kind === 'accept' ? reply(moves, from, { kind: 'withdraw', move }) : noEffects(moves);
  const job = out.offered.job.id;
  if (kind === 'accept' && out.state === 'offered')
    return {
      moves: setOutgoing(moves, from, { ...out, state: 'sending', at: now }),
      effects: [{ kind: 'transfer', to: from, job }],
    };
  if (kind === 'refuse' && out.state !== 'given') {
    const refused = new Map(moves.refused).set(from, now + refusalBackoffMs);
    return { moves: setOutgoing({ ...moves, refused }, from, undefined), effects: [{ kind: 'keep', to: from, job }] };
  }
  if (kind === 'stored' && out.state !== 'offered')
    return reply(setOutgoing(moves, from, { ...out, state: 'given' }), from, { kind: 'yours', move });
  if (kind === 'returned' && out.state === 'given')
    return { moves: setOutgoing(moves, from, undefined), effects: [{ kind: 'keep', to: from, job }] };
  if (kind === 'running' && out.state === 'given')
    return { moves: setOutgoing(moves, from, undefined), effects: [{ kind: 'discard', to: from, job }] };
  return noEffects(moves);
}

function receiveAsTarget(
  moves: HandshakeState,
  from: number,
  message: MoveMessage,
  verdict: (offered: JobOffer) => RefusalReason | undefined,
  now: number,
): HandshakeStep {
  const { kind, move } = message;
  if (move.from !== from) return noEffects(moves);
  const known = moves.incoming.get(from);
  if (kind === 'offer') return receiveOffer(moves, from, message, known, verdict, now);
  if (known === undefined || known.move.serial !== move.serial || known.move.incarnation !== move.incarnation)
    return noEffects(moves);
  const job = known.offered.job.id;
  if (kind === 'yours' && known.state === 'stored') {
    return {
      moves: setIncoming(moves, from, { ...known, state: 'running' }),
      effects: [{ kind: 'run', from, job }, send(from, { kind: 'running', move })],
    };
  }
  if (kind === 'yours' && (known.state === 'running' || known.state === 'returned'))
    return reply(moves, from, { kind: known.state, move });
  if (kind === 'withdraw' && isArriving(known))
    return { moves: setIncoming(moves, from, { ...known, state: 'over' }), effects: [{ kind: 'drop', from, job }] };
  return noEffects(moves);
}

function receiveOffer(
  moves: HandshakeState,
  from: number,
  { move, offered }: MoveMessage & { readonly kind: 'offer' },
  known: Incoming | undefined,
  verdict: (offered: JobOffer) => RefusalReason | undefined,
  now: number,
): HandshakeStep {
  if (known !== undefined && known.move.incarnation === move.incarnation) {
    if (known.move.serial === move.serial && known.state === 'granted')
      return reply(moves, from, { kind: 'accept', move });
    if (known.move.serial === move.serial && known.state === 'over')
      return reply(moves, from, { kind: 'refuse', move, why: 'late' });
    if (known.move.serial >= move.serial) return noEffects(moves);
  }
  // The offer is from an older incarnation, or we still hold a job from this peer (cleared by `handlePeerGone`).
  if (known !== undefined && (known.move.incarnation > move.incarnation || isArriving(known)))
    return reply(moves, from, { kind: 'refuse', move, why: 'pair' });
  const why = moves.outgoing.has(from) ? 'pair' : verdict(offered);
  const state = why === undefined ? 'granted' : 'over';
  const message: MoveMessage = why === undefined ? { kind: 'accept', move } : { kind: 'refuse', move, why };
  return reply(setIncoming(moves, from, { state, move, offered, at: now }), from, message);
}

function handleDriverEvent(
  moves: HandshakeState,
  kind: 'begun' | 'complete' | 'broken' | 'unrun',
  from: number,
  now: number,
): HandshakeStep {
  const known = moves.incoming.get(from);
  if (known === undefined) return noEffects(moves);
  const { move, state } = known;
  if (kind === 'begun' && state === 'granted')
    return noEffects(setIncoming(moves, from, { ...known, state: 'begun', at: now }));
  if (kind === 'complete' && state === 'begun')
    return reply(setIncoming(moves, from, { ...known, state: 'stored', at: now }), from, { kind: 'stored', move });
  if (kind === 'unrun' && state === 'running')
    return reply(setIncoming(moves, from, { ...known, state: 'returned' }), from, { kind: 'returned', move });
  if (kind === 'broken' && (state === 'granted' || state === 'begun')) return expireGrant(moves, from, known);
  return noEffects(moves);
}

function expireGrant(moves: HandshakeState, from: number, known: Incoming): HandshakeStep {
  const { move, offered } = known;
  const effects: readonly MoveEffect[] = [
    { kind: 'drop', from, job: offered.job.id },
    send(from, { kind: 'refuse', move, why: 'late' }),
  ];
  return { moves: setIncoming(moves, from, { ...known, state: 'over' }), effects };
}

function tick(moves: HandshakeState, now: number): HandshakeStep {
  let next: HandshakeState = { ...moves, refused: new Map([...moves.refused].filter(([, until]) => until > now)) };
  const effects: MoveEffect[] = [];
  const then = (step: HandshakeStep) => {
    next = step.moves;
    effects.push(...step.effects);
  };
  for (const [to, out] of moves.outgoing) {
    // Keep resending the offer during the transfer, so that a target that has aborted repeats its refusal.
    if (out.state === 'offered' && now - out.at >= offerTimeoutMs) then(abort(next, to, out, now));
    else if (out.state !== 'given') then(reply(next, to, { kind: 'offer', move: out.move, offered: out.offered }));
    if (out.state === 'given') then(reply(next, to, { kind: 'yours', move: out.move }));
  }
  for (const [from, known] of moves.incoming) {
    if (known.state === 'granted' && now - known.at >= grantTimeoutMs) then(expireGrant(next, from, known));
    // Prompts a source that gave up to resend `withdraw`; an outage may have lost both that and the transfer's close.
    if (known.state === 'begun' && now - known.at >= offerTimeoutMs)
      then(reply(next, from, { kind: 'accept', move: known.move }));
    if (known.state === 'stored') then(reply(next, from, { kind: 'stored', move: known.move }));
  }
  return { moves: next, effects };
}

function abort(moves: HandshakeState, to: number, { move, offered }: Outgoing, now: number): HandshakeStep {
  const refused = new Map(moves.refused).set(to, now + refusalBackoffMs);
  return {
    moves: setOutgoing({ ...moves, refused }, to, undefined),
    effects: [{ kind: 'keep', to, job: offered.job.id }, send(to, { kind: 'withdraw', move })],
  };
}

function handlePeerGone(moves: HandshakeState, node: number, now: number): HandshakeStep {
  const out = moves.outgoing.get(node);
  const known = moves.incoming.get(node);
  const effects: MoveEffect[] = [];
  if (out !== undefined)
    effects.push(
      out.state === 'given'
        ? { kind: 'orphaned', node, job: out.offered.job.id }
        : { kind: 'keep', to: node, job: out.offered.job.id },
    );
  if (known !== undefined && isArriving(known)) {
    effects.push(
      known.state === 'stored'
        ? { kind: 'orphaned', node, job: known.offered.job.id }
        : { kind: 'drop', from: node, job: known.offered.job.id },
    );
  }
  const over =
    known === undefined
      ? moves
      : setIncoming(moves, node, { ...known, state: known.state === 'running' ? 'running' : 'over' });
  // Back off, or a job that can only go to this node would be retried immediately and starve the others.
  const refused = out === undefined ? moves.refused : new Map(moves.refused).set(node, now + refusalBackoffMs);
  return { moves: setOutgoing({ ...over, refused }, node, undefined), effects };
}

export function isArriving({ state }: Incoming): boolean {
  return state === 'granted' || state === 'begun' || state === 'stored';
}

function setOutgoing(moves: HandshakeState, to: number, out: Outgoing | undefined): HandshakeState {
  const outgoing = new Map(moves.outgoing);
  if (out === undefined) outgoing.delete(to);
  else outgoing.set(to, out);
  return { ...moves, outgoing };
}

function setIncoming(moves: HandshakeState, from: number, known: Incoming): HandshakeState {
  return { ...moves, incoming: new Map(moves.incoming).set(from, known) };
}

function send(to: number, message: MoveMessage): MoveEffect {
  return { kind: 'send', to, message };
}

function reply(moves: HandshakeState, to: number, message: MoveMessage): HandshakeStep {
  return { moves, effects: [send(to, message)] };
}

function noEffects(moves: HandshakeState): HandshakeStep {
  return { moves, effects: [] };
}
