// Runs cluster membership: feeds datagrams and timer ticks to the rules in gossip/ and sends the resulting messages.

import { ipv4FromPeer } from '../../base/addresses.ts';
import { errorMessage, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import type { NodeFacts } from '../../cluster/entry.ts';
import { decodeGossip, encodeGossip, type Gossip } from '../../cluster/gossip.ts';
import { gossipKey, type PairKeys } from '../../cluster/key.ts';
import type { ClusterMap } from '../../cluster/map/nodes.ts';
import { type MemberEvent, type MemberTable, newMemberTable, type Outgoing } from '../../cluster/members.ts';
import { composeGossip } from '../gossip/compose.ts';
import { composeFirstHand, firstHandStep, forgetIncarnation } from '../gossip/first-hand.ts';
import { sampleLive, step } from '../gossip/rounds.ts';
import { every } from '../ticks.ts';
import type { Self } from './own-node.ts';

/** Recipients spread the leave message, so its cost is independent of cluster size. */
const leaveFanout = 8;
/** Members notified at once of an administrative change. Gossip reaches the rest. */
const announceFanout = 3;

export interface MembershipOptions {
  readonly cluster: string;
  readonly port: number;
  /** Gossip interval in milliseconds. */
  readonly interval: number;
  readonly self: Self;
  readonly incarnation: number;
  readonly map: () => ClusterMap;
  /** Returns the current farm keys; the first signs. */
  readonly keys: () => readonly [Buffer, ...Buffer[]];
  /** In a sealed farm, these replace `keys`, and only first-hand news counts. */
  readonly pairKeys?: PairKeys | undefined;
  /** Returns the facts that this node announces about itself; called once a round. */
  readonly facts: () => NodeFacts;
  /** Called when a datagram was refused. */
  readonly refuse: (reason: string, from: string, detail: string) => void;
  /** Called when the state of a member has changed. */
  readonly onChange: () => void;
  readonly log: Log;
}

export interface Membership {
  readonly table: MemberTable;
  /** Call after reloading the map. */
  readonly mapChanged: () => void;
  /** Call when this node's facts change, to push them to some members at once. */
  readonly announce: () => void;
  /** Announces departure and stops. */
  readonly stop: () => Promise<void>;
}

/** Runs the first round at once. Throws the `FarmError`s of openUdp. */
export async function startMembership(options: MembershipOptions): Promise<Membership> {
  const { self, pairKeys, log } = options;
  const [applyEvent, compose] = pairKeys === undefined ? [step, composeGossip] : [firstHandStep, composeFirstHand];
  const now = () => performance.now(); // monotonic
  const table = newMemberTable(
    options.cluster,
    self.id,
    options.map().addresses.keys(),
    options.incarnation,
    options.facts(),
    options.interval,
    now(),
  );
  const socket = await openUdp({ address: self.address, port: options.port });
  socket.on('error', (error) => log('error', 'cluster.socket', { reason: errorMessage(error) }));
  socket.on('message', (bytes, peer) => {
    const address = ipv4FromPeer(peer.address);
    const from = address === undefined ? undefined : options.map().ids.get(address);
    let gossip: Gossip;
    try {
      gossip = decodeGossip(bytes, keysFor(from));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (from !== undefined) pairKeys?.refreshIfDue();
      const sender = from === undefined ? undefined : table.members.get(from);
      if (sender !== undefined && error.code === 'gossip.version') sender.otherProtocolAt = now();
      options.refuse(error.code, peer.address, error.message);
      return;
    }
    const refusal = apply({ kind: 'heard', gossip, from });
    // A session mismatch is normal on first contact, when the peer's incarnation is unknown.
    if (refusal !== undefined && refusal !== 'session') {
      options.refuse(refusal, peer.address, `it says that it is node ${gossip.sender} of cluster ${gossip.cluster}`);
    }
  });

  pairKeys?.onEnded((id) => forgetIncarnation(table, id));
  const round = () => {
    apply({ kind: 'facts', facts: options.facts() });
    apply({ kind: 'tick' });
  };
  round();
  const endRounds = every(options.interval, round);
  let isStopped = false;

  /** Returns the keys for datagrams to and from a node; the first signs. */
  function keysFor(node: number | undefined): readonly Buffer[] {
    if (pairKeys === undefined) return options.keys().map(gossipKey);
    const key = node === undefined ? undefined : pairKeys.of(node);
    return key === undefined ? [] : [gossipKey(key)];
  }

  function apply(event: MemberEvent) {
    const before = table.incarnation;
    const { send, changes, refusal } = applyEvent(table, event, now(), Math.random);
    if (table.incarnation !== before) {
      log('warn', 'agent.outrun', {
        incarnation: table.incarnation,
        reason: `either this node's clock went back, or another machine also uses node id ${self.id}`,
      });
    }
    for (const { id, to } of changes) log('info', `member.${to}`, { id, address: options.map().addresses.get(id) });
    if (changes.length > 0) options.onChange();
    for (const outgoing of send) sendOne(outgoing);
    return refusal;
  }

  /** Returns the nodes that get an announcement. In a sealed farm nobody passes it on. */
  function audience(fanout: number): readonly number[] {
    return pairKeys === undefined ? sampleLive(table, fanout, Math.random) : table.live;
  }

  /** Calls `onDone` when the datagram has left or is lost, which is not fatal. */
  function sendOne(outgoing: Outgoing, onDone?: () => void): void {
    const [key] = keysFor(outgoing.recipient);
    const address = options.map().addresses.get(outgoing.recipient);
    // A node that has not booted has no key.
    if (key === undefined || address === undefined) onDone?.();
    else
      socket.send(encodeGossip(compose(table, outgoing, now()), key), options.port, address, (error) => {
        if (error !== null) options.refuse('send', self.address, errorMessage(error));
        onDone?.();
      });
  }

  return {
    table,
    mapChanged: () => void apply({ kind: 'map', ids: options.map().addresses.keys() }),
    announce() {
      if (isStopped) return;
      apply({ kind: 'facts', facts: options.facts() });
      table.beat += 1; // supersedes the last round's entry
      table.beatAt = now();
      for (const recipient of audience(announceFanout)) sendOne({ kind: 'push', recipient });
    },
    async stop() {
      isStopped = true;
      endRounds();
      const leave = (recipient: number) => new Promise<void>((done) => sendOne({ kind: 'leave', recipient }, done));
      await Promise.all(audience(leaveFanout).map(leave));
      socket.close();
    },
  };
}
