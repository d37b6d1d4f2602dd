// Node discovery without a map, modelled on omdiscd (src/agent/openmosix.md 2): nodes announce themselves and
// peers reply. Unlike omdiscd, it expires dead nodes, announces departures, resolves id collisions and trusts a peer
// only after it echoes our incarnation.
import { type Ipv4, ipv4Number } from '../../base/addresses.ts';
import { maxNodeId } from '../../cluster/map/map-entry.ts';
import { type Hello, maxHelloPeers } from './hello.ts';

export const helloIntervalMs = 5000;
/** A peer expires after this many, unless gossip reports it alive. */
const maxMissedHellos = 6;
/** Limits traffic when many nodes join at once. */
const maxRepliesPerInterval = 64;
/** The most discovered peers. Each peer becomes a map entry. */
const maxPeers = 4096;

export interface Peer {
  readonly id: number;
  readonly addresses: readonly Ipv4[];
  readonly incarnation: number;
  readonly sequence: number;
  readonly heardAt: number;
}

/** The state of discovery; the rules change it in place, like the table of cluster/members.ts. */
export interface Discovery {
  readonly cluster: string;
  readonly id: number;
  readonly addresses: readonly [Ipv4, ...Ipv4[]];
  readonly incarnation: number;
  sequence: number;
  readonly peers: Map<number, Peer>;
  replies: number;
  /** Where the next datagram's peer list starts. */
  peerOffset: number;
}

export interface OutgoingHello {
  readonly kind: Hello['kind'];
  /** Recipient; undefined to send by multicast and to the seeds. */
  readonly to: Ipv4 | undefined;
  readonly echo: number;
}

export interface DiscoveryResult {
  readonly send: readonly OutgoingHello[];
  /** True if the result of `discoveredNodes` changed. */
  readonly changed: boolean;
  /** Two nodes have the same id. `ours` is true if this node is one of them; `winner` keeps the id. */
  readonly collision:
    | { readonly id: number; readonly winner: Ipv4; readonly loser: Ipv4; readonly ours: boolean }
    | undefined;
  /** The new id that this node must switch to. */
  readonly renumber: number | undefined;
}

const emptyResult: DiscoveryResult = { send: [], changed: false, collision: undefined, renumber: undefined };

/**
 * Returns the id that omdiscd gave a node: the last two octets of its address. For x.y.0.0, which would be 0, it is
 * 65535.
 */
export function idOfAddress(address: Ipv4): number {
  return ipv4Number(address) & 0xffff || maxNodeId;
}

export function newDiscovery(
  cluster: string,
  id: number,
  addresses: readonly [Ipv4, ...Ipv4[]],
  incarnation: number,
): Discovery {
  return {
    cluster,
    id,
    addresses,
    incarnation,
    sequence: 0,
    peers: new Map(),
    replies: maxRepliesPerInterval,
    peerOffset: 0,
  };
}

/** Expires silent peers, except those that gossip reports `alive`, and returns the next announcement. */
export function discoveryTick(discovery: Discovery, now: number, alive: (id: number) => boolean): DiscoveryResult {
  discovery.replies = maxRepliesPerInterval;
  let changed = false;
  for (const [id, peer] of discovery.peers) {
    if (now - peer.heardAt <= maxMissedHellos * helloIntervalMs || alive(id)) continue;
    discovery.peers.delete(id);
    changed = true;
  }
  return { ...emptyResult, changed, send: [{ kind: 'announce', to: undefined, echo: 0 }] };
}

export function receiveHello(discovery: Discovery, hello: Hello, from: Ipv4, now: number): DiscoveryResult {
  if (hello.cluster !== discovery.cluster || !hello.addresses.includes(from)) return emptyResult;
  if (hello.incarnation === discovery.incarnation) return emptyResult; // our own announcement, looped back
  const known = discovery.peers.get(hello.id);
  const samePeer = known?.incarnation === hello.incarnation ? known : undefined;
  if (samePeer !== undefined && hello.sequence <= samePeer.sequence) return emptyResult;
  if (hello.kind === 'leave')
    return samePeer === undefined ? emptyResult : { ...emptyResult, changed: discovery.peers.delete(hello.id) };
  if (samePeer !== undefined) discovery.peers.set(hello.id, { ...samePeer, sequence: hello.sequence, heardAt: now });
  if (hello.echo === discovery.incarnation) return addVerifiedPeer(discovery, hello, from, now, known);
  // Possibly a replay until the sender echoes our incarnation.
  return samePeer === undefined
    ? { ...emptyResult, send: reply(discovery, 'answer', from, hello.incarnation) }
    : emptyResult;
}

/** Adds a node that has echoed our current incarnation. */
function addVerifiedPeer(
  discovery: Discovery,
  hello: Hello,
  from: Ipv4,
  now: number,
  known: Peer | undefined,
): DiscoveryResult {
  const { id, addresses, incarnation, sequence } = hello;
  const peer: Peer = { id, addresses, incarnation, sequence, heardAt: now };
  if (id === discovery.id) return resolveOwnCollision(discovery, peer, from);
  const send = hello.peers.flatMap(({ id: other, address }) =>
    other === discovery.id || discovery.peers.has(other) || discovery.addresses.includes(address)
      ? []
      : reply(discovery, 'announce', address, 0),
  );
  if (known?.incarnation === incarnation) return { ...emptyResult, send };
  const collision = resolvePeerCollision(peer, known);
  if (collision?.loser === addresses[0] || (known === undefined && discovery.peers.size >= maxPeers))
    return { ...emptyResult, send, collision };
  discovery.peers.set(id, peer);
  // The reply lets the peer verify us.
  return {
    ...emptyResult,
    send: [...send, ...reply(discovery, 'answer', from, incarnation)],
    changed: true,
    collision,
  };
}

function reply(discovery: Discovery, kind: 'announce' | 'answer', to: Ipv4, echo: number): OutgoingHello[] {
  if (discovery.replies <= 0) return [];
  discovery.replies -= 1;
  return [{ kind, to, echo }];
}

/** Resolves a collision on this node's id. The other machine learns of it from our reply. */
function resolveOwnCollision(discovery: Discovery, peer: Peer, from: Ipv4): DiscoveryResult {
  const ours = isEarlier(discovery, peer);
  const [winner, loser] = ours ? [discovery.addresses[0], from] : [from, discovery.addresses[0]];
  const send = reply(discovery, 'answer', from, peer.incarnation);
  return {
    ...emptyResult,
    send: ours ? send : [],
    collision: { id: peer.id, winner, loser, ours: true },
    renumber: ours ? undefined : nextFreeId(discovery),
  };
}

/** Resolves an id collision between two peers. The same address means a restart, not a collision. */
function resolvePeerCollision(peer: Peer, known: Peer | undefined): DiscoveryResult['collision'] {
  const theirs = known?.addresses[0];
  const mine = peer.addresses[0];
  if (known === undefined || theirs === undefined || mine === undefined || theirs === mine) return undefined;
  const [winner, loser] = isEarlier(known, peer) ? [theirs, mine] : [mine, theirs];
  return { id: peer.id, winner, loser, ours: false };
}

/** Returns true if `a` keeps the id. The older node wins, since it already runs jobs; ties go to the lower address. */
function isEarlier(a: Pick<Peer, 'incarnation' | 'addresses'>, b: Pick<Peer, 'incarnation' | 'addresses'>): boolean {
  if (a.incarnation !== b.incarnation) return a.incarnation < b.incarnation;
  const first = ({ addresses }: Pick<Peer, 'addresses'>) => (addresses[0] === undefined ? 0 : ipv4Number(addresses[0]));
  return first(a) < first(b);
}

function nextFreeId(discovery: Discovery): number {
  for (let step = 1; step < maxNodeId; step += 1) {
    const id = ((discovery.id - 1 + step) % maxNodeId) + 1;
    if (!discovery.peers.has(id)) return id;
  }
  return discovery.id;
}

/** Builds a datagram, rotating through the known peers. */
export function composeHello(discovery: Discovery, { kind, echo }: OutgoingHello): Hello {
  discovery.sequence += 1;
  const all = [...discovery.peers.values()];
  const peers = Array.from(
    { length: Math.min(maxHelloPeers, all.length) },
    (_, i) => all[(discovery.peerOffset + i) % all.length],
  );
  discovery.peerOffset += peers.length;
  const { cluster, id, incarnation, sequence, addresses } = discovery;
  const advertised = peers.flatMap((peer) =>
    peer?.addresses[0] === undefined ? [] : [{ id: peer.id, address: peer.addresses[0] }],
  );
  return { kind, cluster, id, incarnation, echo, sequence, addresses, peers: advertised };
}

/** Returns all nodes including this one, sorted by id, primary address first. */
export function discoveredNodes({
  id,
  addresses,
  peers,
}: Discovery): { readonly id: number; readonly addresses: readonly Ipv4[] }[] {
  return [{ id, addresses }, ...peers.values().map((peer) => ({ id: peer.id, addresses: peer.addresses }))].sort(
    (a, b) => a.id - b.id,
  );
}
