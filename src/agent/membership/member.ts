// Runs cluster membership: feeds datagrams and timer ticks to the rules in cluster/ and sends the resulting messages.
import type { Socket } from 'node:dgram';
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import { errorMessage, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import { composeGossip } from '../../cluster/compose.ts';
import type { NodeFacts } from '../../cluster/entry.ts';
import { decodeGossip, encodeGossip, type Gossip } from '../../cluster/gossip.ts';
import { gossipKey } from '../../cluster/key.ts';
import type { ClusterMap } from '../../cluster/map/nodes.ts';
import { type MemberEvent, type MemberTable, newMemberTable, type Outgoing } from '../../cluster/members.ts';
import { sampleLive, step } from '../../cluster/rounds.ts';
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
  readonly tell: () => void;
  /** Announces departure and stops. */
  readonly stop: () => Promise<void>;
}

/** Runs the first round at once. Throws the `FarmError`s of openUdp. */
export async function startMembership(options: MembershipOptions): Promise<Membership> {
  const { self, log } = options;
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
    let gossip: Gossip;
    try {
      gossip = decodeGossip(bytes, options.keys().map(gossipKey));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      options.refuse(error.code, peer.address, error.message);
      return;
    }
    const address = ipv4FromPeer(peer.address);
    const refusal = apply({
      kind: 'heard',
      gossip,
      from: address === undefined ? undefined : options.map().ids.get(address),
    });
    // A session mismatch is normal on first contact, when the peer's incarnation is unknown.
    if (refusal !== undefined && refusal !== 'session') {
      options.refuse(refusal, peer.address, `it says that it is node ${gossip.sender} of cluster ${gossip.cluster}`);
    }
  });

  const round = () => {
    apply({ kind: 'facts', facts: options.facts() });
    apply({ kind: 'tick' });
  };
  round();
  const rounds = setInterval(round, options.interval);
  let isStopped = false;

  function apply(event: MemberEvent) {
    const before = table.incarnation;
    const { send, changes, refusal } = step(table, event, now(), Math.random);
    if (table.incarnation !== before) {
      log('warn', 'agent.outrun', {
        incarnation: table.incarnation,
        reason: `this clock went back, or another machine is node ${self.id} too`,
      });
    }
    for (const { id, to } of changes) log('info', `member.${to}`, { id, address: options.map().addresses.get(id) });
    if (changes.length > 0) options.onChange();
    void sendAll(send);
    return refusal;
  }

  function sendAll(outgoing: readonly Outgoing[]): Promise<unknown> {
    return Promise.all(
      outgoing.map(async (one) => {
        const [key] = options.keys();
        const bytes = encodeGossip(composeGossip(table, one, now()), gossipKey(key));
        const error = await sendTo(socket, bytes, options.port, options.map().addresses.get(one.recipient));
        if (error !== undefined) options.refuse('send', self.address, error);
      }),
    );
  }

  return {
    table,
    mapChanged: () => void apply({ kind: 'map', ids: options.map().addresses.keys() }),
    tell() {
      if (isStopped) return;
      apply({ kind: 'facts', facts: options.facts() });
      table.beat += 1; // supersedes the last round's entry
      table.beatAt = now();
      void sendAll(sampleLive(table, announceFanout, Math.random).map((recipient) => ({ kind: 'push', recipient })));
    },
    async stop() {
      isStopped = true;
      clearInterval(rounds);
      await sendAll(sampleLive(table, leaveFanout, Math.random).map((recipient) => ({ kind: 'leave', recipient })));
      socket.close();
    },
  };
}

/** Resolves with an error message rather than rejecting, since a lost datagram is not fatal. */
function sendTo(socket: Socket, bytes: Buffer, port: number, address: Ipv4 | undefined): Promise<string | undefined> {
  if (address === undefined) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    socket.send(bytes, port, address, (error) => resolve(error === null ? undefined : errorMessage(error)));
  });
}
