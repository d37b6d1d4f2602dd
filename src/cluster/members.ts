// Membership table and its updates, following SWIM (Das, Gupta, Motivala, DSN 2002). A claim about a node applies to
// one (incarnation, refutation) pair, which only that node can increase.
import type { Entry, NodeFacts } from './entry.ts';
import { type Claim, type ClaimState, type Gossip, type Kind, overrides } from './gossip.ts';

/** `unknown`: in the map but never seen. `left`: announced its departure. */
export type MemberState = 'unknown' | ClaimState;

export const memberStates: readonly MemberState[] = ['unknown', 'alive', 'suspect', 'dead', 'left'];

export interface Member {
  readonly id: number;
  state: MemberState;
  /** Time of the last state change (local clock, ms). */
  since: number;
  incarnation: number;
  refutation: number;
  /** Latest facts received, if any. */
  facts: NodeFacts | undefined;
  /** Round in which the facts were collected. */
  beat: number;
  /** When the facts were collected (local clock, ms). */
  madeAt: number;
  /** Highest sequence number received in this incarnation, for replay detection. */
  sequence: number;
  /** When the node was last confirmed alive, directly or through another member. */
  confirmedAt: number;
  /** When its address last sent gossip of another protocol. Anybody can forge that, so it only explains a loss. */
  otherProtocolAt?: number;
}

/**
 * Why a datagram was rejected. `stranger`: sender not in the map; `address`: source address does not match the map;
 * `session`: meant for another incarnation of this agent.
 */
export type Refusal = 'cluster' | 'stranger' | 'address' | 'recipient' | 'own' | 'session' | 'stale';

export interface MemberChange {
  readonly id: number;
  readonly from: MemberState;
  readonly to: MemberState;
}

/** A pending liveness probe. */
export interface Probe {
  readonly id: number;
  readonly at: number;
  /** True once indirect probes have been requested. */
  isIndirect: boolean;
}

/** A member's request to probe `subject` (SWIM's ping-req). */
export interface IndirectProbe {
  readonly subject: number;
  readonly requester: number;
  readonly at: number;
}

export interface Outgoing {
  readonly kind: Kind;
  readonly recipient: number;
  readonly subject?: number;
  /** Overrides the recipient's incarnation in the table, when replying to a different one. */
  readonly echo?: number;
}

/**
 * Mutated in place, because copying 2,000 members per datagram would dominate the agent's work. Callers supply time and
 * randomness.
 */
export interface MemberTable {
  readonly cluster: string;
  readonly self: number;
  /** If the clock has gone back, this is raised above the value that peers remember. */
  incarnation: number;
  refutation: number;
  beat: number;
  beatAt: number;
  /** Last sequence number sent. */
  sequence: number;
  facts: NodeFacts;
  /** Round length in milliseconds; the same on all nodes. */
  readonly interval: number;
  tickedAt: number;
  /** Every node of the map but this one. */
  readonly members: Map<number, Member>;
  /** Members with the newest facts, newest first; at most `maxFresh`. */
  readonly fresh: number[];
  /** Ids of the members that are alive or suspect. */
  readonly live: number[];
  /** Index of each of these ids in `live`. */
  readonly liveAt: Map<number, number>;
  readonly suspects: Set<number>;
  /** FIFO queues of claims to disseminate, as id to send count. `routine` holds joins, `urgent` everything else. */
  readonly urgent: Map<number, number>;
  readonly routine: Map<number, number>;
  /** Live members, in the order in which they will be probed. */
  order: number[];
  readonly probes: Probe[];
  readonly indirectProbes: IndirectProbe[];
  /** Members marked dead despite newer facts; they will be probed directly. */
  readonly checks: Set<number>;
  /** Reply budget for this round. */
  answers: number;
  readonly refused: Record<Refusal, number>;
}

export type MemberEvent =
  /** `from` is the node that the source address maps to, aliases included. */
  | { readonly kind: 'heard'; readonly gossip: Gossip; readonly from: number | undefined }
  | { readonly kind: 'tick' }
  /** This node's own facts have changed. */
  | { readonly kind: 'facts'; readonly facts: NodeFacts }
  /** The map was read again; `ids` may include this node's own. */
  | { readonly kind: 'map'; readonly ids: Iterable<number> };

export interface Step {
  readonly send: readonly Outgoing[];
  readonly changes: readonly MemberChange[];
  readonly refusal: Refusal | undefined;
}

/** More than fit in a datagram, because some are skipped. */
const maxFresh = 24;
/** About 90 KB. Requesters beyond this can use other members. */
export const maxRepliesPerRound = 64;

export function newMemberTable(
  cluster: string,
  self: number,
  ids: Iterable<number>,
  incarnation: number,
  facts: NodeFacts,
  interval: number,
  now: number,
): MemberTable {
  const table: MemberTable = {
    cluster,
    self,
    incarnation,
    refutation: 0,
    beat: 0,
    beatAt: now,
    sequence: 0,
    facts,
    interval,
    tickedAt: now,
    members: new Map(),
    fresh: [],
    live: [],
    liveAt: new Map(),
    suspects: new Set(),
    urgent: new Map(),
    routine: new Map(),
    order: [],
    probes: [],
    indirectProbes: [],
    checks: new Set(),
    answers: maxRepliesPerRound,
    refused: { cluster: 0, stranger: 0, address: 0, recipient: 0, own: 0, session: 0, stale: 0 },
  };
  replaceMap(table, ids, now);
  return table;
}

/** Drops members no longer in the map and adds new ones as unknown. */
export function replaceMap(table: MemberTable, ids: Iterable<number>, now: number): void {
  const wanted = new Set(ids);
  for (const id of table.members.keys()) {
    if (wanted.has(id)) continue;
    setLive(table, id, false);
    table.members.delete(id);
    for (const set of [table.suspects, table.urgent, table.routine, table.checks]) set.delete(id);
    const at = table.fresh.indexOf(id);
    if (at >= 0) table.fresh.splice(at, 1);
  }
  for (const id of wanted) {
    if (id === table.self || table.members.has(id)) continue;
    const never = Number.NEGATIVE_INFINITY;
    const nothing = {
      incarnation: 0,
      refutation: 0,
      facts: undefined,
      beat: 0,
      madeAt: never,
      sequence: 0,
      confirmedAt: never,
    };
    table.members.set(id, { id, state: 'unknown', since: now, ...nothing });
  }
}

/** Applies a claim and returns true if it overrides the known state. */
export function applyClaim(table: MemberTable, claim: Claim, now: number, changes: MemberChange[]): boolean {
  const member = table.members.get(claim.id);
  if (member === undefined) return false;
  const { state, incarnation, refutation } = member;
  if (state !== 'unknown' && !overrides(claim, { state, incarnation, refutation })) return false;
  setState(table, member, claim, now, changes);
  queueClaim(table, claim);
  return true;
}

/** Records a claim, whatever the known state is. */
export function setState(table: MemberTable, member: Member, claim: Claim, now: number, changes: MemberChange[]): void {
  if (claim.incarnation !== member.incarnation) {
    member.sequence = 0;
    member.beat = 0;
  }
  const from = member.state;
  member.incarnation = claim.incarnation;
  member.refutation = claim.refutation;
  if (from !== claim.state) {
    member.state = claim.state;
    member.since = now;
    changes.push({ id: claim.id, from, to: claim.state });
  }
  const isLive = claim.state === 'alive' || claim.state === 'suspect';
  setLive(table, claim.id, isLive);
  if (claim.state === 'suspect') table.suspects.add(claim.id);
  else table.suspects.delete(claim.id);
  if (claim.state === 'alive') table.checks.delete(claim.id);
}

/** Joins are numerous and can wait; failures and refutations cannot. */
function queueClaim(table: MemberTable, { id, state, refutation }: Claim): void {
  table.urgent.delete(id);
  table.routine.delete(id);
  (state === 'alive' && refutation === 0 ? table.routine : table.urgent).set(id, 0);
}

function setLive(table: MemberTable, id: number, live: boolean): void {
  const at = table.liveAt.get(id);
  if ((at !== undefined) === live) return;
  if (at === undefined) {
    table.liveAt.set(id, table.live.length);
    table.live.push(id);
    return;
  }
  const last = table.live.pop();
  table.liveAt.delete(id);
  if (last === undefined || last === id) return;
  table.live[at] = last;
  table.liveAt.set(last, at);
}

/** Stores an entry if it is newer than the known facts. */
export function applyEntry(table: MemberTable, entry: Entry, now: number, changes: MemberChange[]): void {
  const member = table.members.get(entry.id);
  if (member === undefined) return;
  const madeAt = now - entry.age;
  const { incarnation, refutation } = entry;
  applyClaim(table, { id: entry.id, state: 'alive', incarnation, refutation }, now, changes);
  if (incarnation !== member.incarnation || entry.beat <= member.beat) return;
  member.beat = entry.beat;
  member.facts = entry.facts;
  member.madeAt = madeAt;
  updateFreshList(table, member);
  // The node produced this entry after it was declared dead, so probe it to let it refute that. The margin of one gossip
  // interval covers the error in relayed ages.
  if (member.state === 'dead' && madeAt > member.since + table.interval) table.checks.add(entry.id);
}

/** Inserts a member into the sorted `fresh` list. */
function updateFreshList(table: MemberTable, member: Member): void {
  const { fresh, members } = table;
  const old = fresh.indexOf(member.id);
  if (old >= 0) fresh.splice(old, 1);
  let at = fresh.length;
  while (at > 0 && (members.get(fresh[at - 1] ?? 0)?.madeAt ?? Number.NEGATIVE_INFINITY) < member.madeAt) at -= 1;
  if (at >= maxFresh) return;
  fresh.splice(at, 0, member.id);
  if (fresh.length > maxFresh) fresh.pop();
}
