// Follows a packet through a filter table, as nft(8) describes it. Pure.
import { type Ipv4, inNetwork, ipv4Number, parseCidr } from '../../base/addresses.ts';
import type { BaseChain, FilterTable } from './tables.ts';

export interface Packet {
  readonly nic: string;
  readonly source: Ipv4;
  readonly destination: Ipv4;
  readonly protocol: 'tcp' | 'udp';
  readonly sourcePort: number;
  readonly port: number;
  /** True if it belongs to an established connection, and false for the first of a connection. */
  readonly isReply: boolean;
}

export interface Block {
  /** False if a rule with a condition that is unknown here, such as a mark or a MAC address, may accept the packet. */
  readonly isCertain: boolean;
  /** The chains that the packet has entered. */
  readonly path: readonly string[];
}

/** The deepest nesting of chains: NFT_JUMP_STACK_SIZE. */
const maxDepth = 16;

/** A selector that is part of a concatenation (`ip saddr . tcp dport`), a mask or a comparison is unknown. */
const conditions =
  /(?<!\. )\b([io]ifname|[io]if|ip [sd]addr|ip protocol|meta (?:l4|nf)proto|(?:tcp|udp|th) [sd]port|ct state|fib daddr type) (!= )?(\{[^}]*\}|[^\s.&<>!]\S*)/g;

/** No packet for farm meets these conditions. */
const foreignConditions = /(?<!with )\b(?:icmp(?:v6)?|igmp|ip6|sctp|dccp|esp|ah) [a-z]|\bct status dnat\b/;

/** These statements let a single packet go on to the verdict. */
const neutral =
  /\bcounter packets \d+ bytes \d+|\blog\b(?: prefix "[^"]*"| (?:level|flags|group) \S+)*|\blimit rate \d+\/\w+(?: burst \d+ packets)?/g;

const verdicts = /(?:^| )(accept|drop|reject|return|jump|goto)(?: (\S+)|$)/;

/** Returns undefined if the chain accepts the packet. */
export function findBlock(table: FilterTable, base: BaseChain, packet: Packet): Block | undefined {
  const path: string[] = [];
  const isAccepted = (isHopeful: boolean): boolean =>
    accepts({ table, packet, isHopeful, path }, base.chain, 0) ?? base.acceptsRest;
  return isAccepted(false) ? undefined : { path: [...path], isCertain: !isAccepted(true) };
}

interface Walk {
  readonly table: FilterTable;
  readonly packet: Packet;
  /** If true, a rule with an unknown condition applies where it accepts the packet. Otherwise it never applies. */
  readonly isHopeful: boolean;
  /** Receives the chains that are entered. */
  readonly path: string[];
}

/** Returns undefined if the chain leaves the decision to its caller. */
function accepts(walk: Walk, chain: string, depth: number): boolean | undefined {
  if (depth > maxDepth) return undefined;
  walk.path.push(chain);
  for (const rule of walk.table.chains.get(chain) ?? []) {
    const { verdict, target = '', isSure = false } = verdictOf(rule, walk.packet) ?? {};
    if (verdict === undefined || !(isSure || walk.isHopeful)) continue;
    if (verdict === 'return') return undefined;
    const isJump = verdict === 'jump' || verdict === 'goto';
    const decided = isJump ? accepts(walk, target, depth + 1) : verdict === 'accept';
    if (decided === true || (isSure && (decided === false || verdict === 'goto'))) return decided;
  }
  return undefined;
}

/** Returns undefined if the rule has no verdict for the packet. `isSure` is false if it has an unknown condition. */
function verdictOf(rule: string, packet: Packet) {
  const plain = rule.replace(neutral, '');
  const otherProtocol = packet.protocol === 'tcp' ? 'udp' : 'tcp';
  const isUnmet = plain.matchAll(conditions).some(([, selector = '', not, values = '']) => {
    const isListed = (values.match(/[^\s{},"]+/g) ?? []).some((value) => has(packet, selector, value));
    return selector.startsWith(otherProtocol) || isListed !== (not === undefined);
  });
  if (isUnmet || foreignConditions.test(plain)) return undefined;
  const found = verdicts.exec(plain.replace(conditions, '').trim());
  return found === null ? undefined : { verdict: found[1], target: found[2], isSure: found.index === 0 };
}

function has(packet: Packet, selector: string, value: string): boolean {
  switch (selector) {
    case 'iif':
    case 'iifname':
    case 'oif':
    case 'oifname':
      return value.endsWith('*') ? packet.nic.startsWith(value.slice(0, -1)) : packet.nic === value;
    case 'ip saddr':
    case 'ip daddr':
      return hasAddress(value, selector === 'ip saddr' ? packet.source : packet.destination);
    case 'ip protocol':
    case 'meta l4proto':
      return value === packet.protocol;
    case 'meta nfproto':
      return value === 'ipv4';
    case 'ct state':
      return value === (packet.isReply ? 'established' : 'new');
    case 'fib daddr type':
      return value === (packet.destination === '255.255.255.255' ? 'broadcast' : 'local');
    default: {
      const [first, last = first] = value.split('-');
      const port = selector.endsWith('sport') ? packet.sourcePort : packet.port;
      return Number(first) <= port && port <= Number(last);
    }
  }
}

/** `value` is an address, a network, or a range of addresses. */
function hasAddress(value: string, address: Ipv4): boolean {
  const [first, last] = value.split('-').map((part) => parseCidr(part.includes('/') ? part : `${part}/32`));
  if (first === undefined) return false;
  if (last === undefined) return inNetwork(first, address);
  return ipv4Number(first.address) <= ipv4Number(address) && ipv4Number(address) <= ipv4Number(last.address);
}
