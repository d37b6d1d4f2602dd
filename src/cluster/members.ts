// The table of a cluster's members as one of them keeps it, and the ways in which it changes.
// Liveness after SWIM (Das, Gupta, Motivala, DSN 2002): a claim about a node's state holds for one (incarnation, refutation) of the node, and only the node
// itself can raise these.
import type { Entry, Facts } from './entry.ts';
import { type Claim, type ClaimState, type Gossip, type Kind, overrides } from './gossip.ts';

/** State of a node. `unknown`: the map has the node, and nobody has heard of it. `left`: the node has said that it leaves. */
export type MemberState = 'unknown' | ClaimState;

export const memberStates: readonly MemberState[] = ['unknown', 'alive', 'suspect', 'dead', 'left'];

export interface Member {
  readonly id: number;
  state: MemberState;
  /** Time at which the node came to this state, in milliseconds of this node's clock. */
  since: number;
  incarnation: number;
  refutation: number;
  /** The node's newest facts; undefined if none have come. */
  facts: Facts | undefined;
  /** Number of the round in which the node made these facts. */
  beat: number;
  /** Time at which the node made these facts, in milliseconds of this node's clock. */
  madeAt: number;
  /** Sequence of the last datagram that the node sent us in this incarnation: a datagram that is not above it is a replay. */
  sequence: number;
  /** Time of the last proof that the node lives: a datagram from it, or a member's word that there was one. */
  provedAt: number;
}

/**
 * Reasons to refuse a datagram. `stranger`: the map does not have its sender; `address`: the map has another address for the sender; `session`: the datagram
 * was not made for this start of the agent.
 */
export type Refusal = 'cluster' | 'stranger' | 'address' | 'recipient' | 'own' | 'session' | 'stale';

export interface MemberChange {
  readonly id: number;
  readonly from: MemberState;
  readonly to: MemberState;
}

/** A question to a node whether it lives. */
export interface Probe {
  readonly id: number;
  readonly at: number;
  /** True if other members have been asked for help. */
  asked: boolean;
}

/** The request of a member to find out whether `subject` lives. */
export interface Favour {
  readonly subject: number;
  readonly requester: number;
  readonly at: number;
}

export interface Outgoing {
  readonly kind: Kind;
  readonly recipient: number;
  readonly subject?: number;
  /** The recipient's incarnation, if it is not the one in the table: the datagram that is answered had another. */
  readonly echo?: number;
}

/**
 * The knowledge of a member. The rules change it in place, because copying 2,000 members for every datagram would be most of an agent's work. They have no
 * clock and no randomness of their own.
 */
export interface MemberTable {
  readonly cluster: string;
  readonly self: number;
  /** Incarnation of this node; raised above the one that others remember if this node's clock has gone back since. */
  incarnation: number;
  refutation: number;
  beat: number;
  beatAt: number;
  /** Sequence of the last datagram that this node made. */
  sequence: number;
  facts: Facts;
  /** Pause between two rounds, in milliseconds; the same on all nodes. */
  readonly interval: number;
  tickedAt: number;
  /** Every node of the map but this one. */
  readonly members: Map<number, Member>;
  /** Ids of the members with the newest facts, newest first; at most `freshMax`. */
  readonly fresh: number[];
  /** Ids of the members that are alive or suspect. */
  readonly live: number[];
  /** Index of each of these ids in `live`. */
  readonly liveAt: Map<number, number>;
  readonly suspects: Set<number>;
  /**
   * Claims to pass on, as ids with the number of times that each was sent: `urgent` ones cannot wait, `calm` ones are about newcomers. The claim whose turn
   * is the oldest comes first.
   */
  readonly urgent: Map<number, number>;
  readonly calm: Map<number, number>;
  /** Live members, in the order in which they will be probed. */
  order: number[];
  readonly probes: Probe[];
  readonly favours: Favour[];
  /** Members that are held for dead although there is newer news of them: they will be asked themselves. */
  readonly checks: Set<number>;
  /** Answers that may still be given in this round. */
  answers: number;
  readonly refused: Record<Refusal, number>;
}

export type MemberEvent =
  /** A datagram has come. `from` is the node that the map has at the datagram's source address, aliases included. */
  | { readonly kind: 'heard'; readonly gossip: Gossip; readonly from: number | undefined }
  | { readonly kind: 'tick' }
  /** This node's own facts have changed. */
  | { readonly kind: 'facts'; readonly facts: Facts }
  /** The map was read again; `ids` may include this node's own. */
  | { readonly kind: 'map'; readonly ids: Iterable<number> };

export interface Step {
  readonly send: readonly Outgoing[];
  readonly changes: readonly MemberChange[];
  readonly refusal: Refusal | undefined;
}

/** Length of the list of newest facts: more than fit into a datagram, because some of them are left out. */
const freshMax = 24;
/** Answers that a node gives in a round, 90 KB, if many nodes ask at once; the others have other members to ask. */
export const answersMax = 64;

export function newTable(cluster: string, self: number, ids: Iterable<number>, incarnation: number, facts: Facts, interval: number, now: number): MemberTable {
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
    calm: new Map(),
    order: [],
    probes: [],
    favours: [],
    checks: new Set(),
    answers: answersMax,
    refused: { cluster: 0, stranger: 0, address: 0, recipient: 0, own: 0, session: 0, stale: 0 },
  };
  replaceMap(table, ids, now);
  return table;
}

/** Takes over another list of nodes: forgets members that the map no longer has, and adds new ones as unknown. */
export function replaceMap(table: MemberTable, ids: Iterable<number>, now: number): void {
  const wanted = new Set(ids);
  for (const id of table.members.keys()) {
    if (wanted.has(id)) continue;
    setLive(table, id, false);
    table.members.delete(id);
    for (const set of [table.suspects, table.urgent, table.calm, table.checks]) set.delete(id);
    const at = table.fresh.indexOf(id);
    if (at >= 0) table.fresh.splice(at, 1);
  }
  for (const id of wanted) {
    if (id === table.self || table.members.has(id)) continue;
    const never = Number.NEGATIVE_INFINITY;
    const nothing = { incarnation: 0, refutation: 0, facts: undefined, beat: 0, madeAt: never, sequence: 0, provedAt: never };
    table.members.set(id, { id, state: 'unknown', since: now, ...nothing });
  }
}

/** Takes over a claim if it overrides the known state of that node. Returns true if it does. */
export function believe(table: MemberTable, claim: Claim, now: number, changes: MemberChange[]): boolean {
  const member = table.members.get(claim.id);
  if (member === undefined || (member.state !== 'unknown' && !overrides(claim, { ...member, state: member.state }))) return false;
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
  tellOthers(table, claim);
  return true;
}

/** Queues a claim for the other members. News of newcomers can wait, and comes in large numbers; a report of a death and its denial cannot wait. */
function tellOthers(table: MemberTable, { id, state, refutation }: Claim): void {
  table.urgent.delete(id);
  table.calm.delete(id);
  (state === 'alive' && refutation === 0 ? table.calm : table.urgent).set(id, 0);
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

/** Takes over an entry if it is newer than the known facts of that node. */
export function learn(table: MemberTable, entry: Entry, now: number, changes: MemberChange[]): void {
  const member = table.members.get(entry.id);
  if (member === undefined) return;
  const madeAt = now - entry.age;
  const { incarnation, refutation } = entry;
  believe(table, { id: entry.id, state: 'alive', incarnation, refutation }, now, changes);
  if (incarnation !== member.incarnation || entry.beat <= member.beat) return;
  member.beat = entry.beat;
  member.facts = entry.facts;
  member.madeAt = madeAt;
  freshen(table, member);
  // The node has said something since it was taken for dead, so it is asked, and can deny that itself. The age of an entry has the error of its way through
  // other members.
  if (member.state === 'dead' && madeAt > member.since + table.interval) table.checks.add(entry.id);
}

/** Puts a member into the list of the newest facts, and keeps the list in order. */
function freshen(table: MemberTable, member: Member): void {
  const { fresh, members } = table;
  const old = fresh.indexOf(member.id);
  if (old >= 0) fresh.splice(old, 1);
  let at = fresh.length;
  while (at > 0 && (members.get(fresh[at - 1] ?? 0)?.madeAt ?? Number.NEGATIVE_INFINITY) < member.madeAt) at -= 1;
  if (at >= freshMax) return;
  fresh.splice(at, 0, member.id);
  if (fresh.length > freshMax) fresh.pop();
}
