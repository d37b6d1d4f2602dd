// Makes the answers that give an address or refuse one: the reply's packet, its route, and its line of log.
import type { Ipv4 } from '../base/addresses.ts';
import { usableFile } from './boot-options.ts';
import { type DhcpAnswer, type DhcpExchange, type DhcpReason, describeExchange, type LocatedRequest } from './exchange.ts';
import type { BootClient, Writable } from './pxe.ts';
import type { BootFile, DhcpHost, NothingToBoot, Pool } from './questions.ts';
import { type ComposedReply, composeNak, composeReply, type LeaseReplyKind } from './reply.ts';
import { type ReplyKind, replyRoute } from './route.ts';

const replyEvents = {
  offer: 'dhcp.offer',
  ack: 'dhcp.ack',
  nak: 'dhcp.nak',
  inform: 'dhcp.inform',
  bootp: 'bootp.reply',
  'proxy-offer': 'dhcp.proxy-offer',
  'boot-server': 'dhcp.boot-server',
} as const;

/** Returns the answer that sends a composed packet. `commits`: true if the packet promises a dynamic lease. */
export function answerWith(
  kind: ReplyKind,
  asked: LocatedRequest,
  { packet, omitted }: ComposedReply,
  more: Partial<DhcpExchange>,
  commits = false,
): DhcpAnswer {
  return {
    kind: 'reply',
    packet,
    commits,
    route: replyRoute(asked.request, kind, packet.yiaddr),
    exchange: describeExchange(replyEvents[kind], asked, omitted.length === 0 ? more : { ...more, omitted }),
  };
}

/** Gives the client the address of `host`. `pool` is the pool that the address is leased from; absent for a registered machine. */
export function give(
  kind: LeaseReplyKind,
  asked: LocatedRequest,
  host: DhcpHost,
  { pool, rapid = false }: { readonly pool?: Pool; readonly rapid?: boolean } = {},
): DhcpAnswer {
  const { request, context, client, self } = asked;
  const next = context.questions.bootFile(client, host);
  const bootFile = next?.kind === 'nothing' ? undefined : next;
  const made = composeReply(kind, { request, client, host, facts: pool?.host ?? host, bootFile, server: self, rapid });
  const file = usableFile(client, bootFile);
  const address = kind === 'inform' ? request.ciaddr : host.address;
  const more: Partial<Writable<DhcpExchange>> = { host, address };
  const without = file === undefined ? whyNothing(client, next) : undefined;
  if (file !== undefined) more.file = file;
  if (without !== undefined) more.detail = without;
  return answerWith(kind, asked, made, more, pool !== undefined && (kind === 'ack' || kind === 'bootp'));
}

/** Returns the reason why the client gets no boot file; undefined for the client of an operating system, which boots nothing. */
export function whyNothing(client: BootClient, next: BootFile | NothingToBoot | undefined): string | undefined {
  if (next === undefined || (client.loader === 'none' && !client.bootp)) return undefined;
  const reason = next.kind === 'nothing' ? next.reason : 'its boot file needs TFTP, and UEFI HTTP boot has none';
  return `nothing to boot: ${reason}`;
}

/** Answers with a NAK. */
export function refuse(asked: LocatedRequest, address: Ipv4, reason: DhcpReason, detail: string, host?: DhcpHost): DhcpAnswer {
  const more = { address, reason, detail, host };
  return answerWith('nak', asked, composeNak(asked.request, asked.client, asked.self, detail), more);
}

/** Returns the description of a machine that leases `address`. */
export function poolHost({ host }: Pool, address: Ipv4, leaseSeconds: number): DhcpHost {
  const { subnet, server, routers, nameServers, options } = host;
  const made: Writable<DhcpHost> = { address, leaseSeconds, subnet, server, routers, nameServers, options };
  if (host.domain !== undefined) made.domain = host.domain;
  if (host.rootPath !== undefined) made.rootPath = host.rootPath;
  return made;
}
