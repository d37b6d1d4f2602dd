// Builds replies that grant or refuse an address, with their route and log entry.
import type { Ipv4 } from '../../base/addresses.ts';
import { usableFile } from './boot-options.ts';
import type { BootFile, DhcpHost, NothingToBoot, Pool } from './callbacks.ts';
import {
  type DhcpDecision,
  type DhcpExchange,
  type DhcpReason,
  describeExchange,
  type LocatedRequest,
} from './exchange.ts';
import type { BootClient, Writable } from './pxe.ts';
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

/** Set `commits` if the packet grants a dynamic lease. */
export function replyWith(
  kind: ReplyKind,
  incoming: LocatedRequest,
  { packet, omitted }: ComposedReply,
  more: Partial<DhcpExchange>,
  commits = false,
): DhcpDecision {
  return {
    kind: 'reply',
    packet,
    commits,
    route: replyRoute(incoming.request, kind, packet.yiaddr),
    exchange: describeExchange(replyEvents[kind], incoming, omitted.length === 0 ? more : { ...more, omitted }),
  };
}

/** Grants the address of `host`. `pool` is set only for dynamic leases. */
export function grantAddress(
  kind: LeaseReplyKind,
  incoming: LocatedRequest,
  host: DhcpHost,
  { pool, rapid = false }: { readonly pool?: Pool; readonly rapid?: boolean } = {},
): DhcpDecision {
  const { request, context, client, self } = incoming;
  const next = context.callbacks.bootFile(client, host, incoming.mac);
  const bootFile = next?.kind === 'nothing' ? undefined : next;
  const result = composeReply(kind, {
    request,
    client,
    host,
    facts: pool?.host ?? host,
    bootFile,
    server: self,
    rapid,
  });
  const file = usableFile(client, bootFile);
  const address = kind === 'inform' ? request.ciaddr : host.address;
  const more: Partial<Writable<DhcpExchange>> = { host, address };
  const without = file === undefined ? noBootFileReason(client, next) : undefined;
  if (file !== undefined) more.file = file;
  if (without !== undefined) more.detail = without;
  return replyWith(kind, incoming, result, more, pool !== undefined && (kind === 'ack' || kind === 'bootp'));
}

/** Returns undefined for an OS client, which needs no boot file. */
export function noBootFileReason(client: BootClient, next: BootFile | NothingToBoot | undefined): string | undefined {
  if (next === undefined || (client.loader === 'none' && !client.bootp)) return undefined;
  const reason = next.kind === 'nothing' ? next.reason : 'its boot file needs TFTP, and UEFI HTTP boot has none';
  return `nothing to boot: ${reason}`;
}

export function replyWithNak(
  incoming: LocatedRequest,
  address: Ipv4,
  reason: DhcpReason,
  detail: string,
  host?: DhcpHost,
): DhcpDecision {
  const more = { address, reason, detail, host };
  return replyWith('nak', incoming, composeNak(incoming.request, incoming.client, incoming.self, detail), more);
}

/** Builds the host entry for a dynamic lease. */
export function poolHost({ host }: Pool, address: Ipv4, leaseSeconds: number): DhcpHost {
  const { subnet, server, routers, nameServers, options } = host;
  const result: Writable<DhcpHost> = { address, leaseSeconds, subnet, server, routers, nameServers, options };
  if (host.domain !== undefined) result.domain = host.domain;
  if (host.rootPath !== undefined) result.rootPath = host.rootPath;
  return result;
}
