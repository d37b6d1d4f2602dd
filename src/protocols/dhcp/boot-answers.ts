// ProxyDHCP and boot server (port 4011) replies: PXE 2.1 sections 2.2.3 and 3. See proxy.ts for the message sequence.
import { usableFile } from './boot-options.ts';
import type { DhcpClientIdentity, DhcpHost } from './callbacks.ts';
import { type DhcpDecision, ignore, type LocatedRequest } from './exchange.ts';
import { noBootFileReason, poolHost, replyWith } from './grant.ts';
import { acceptsProxyOffer, composeBootServerAck, composeProxyOffer } from './proxy.ts';

/** Returns the client's host entry, or a decision to ignore it. */
function bootHost(incoming: LocatedRequest, identity: DhcpClientIdentity): DhcpHost | DhcpDecision {
  const placement = incoming.context.callbacks.place(identity);
  if (placement.kind === 'nobody') return ignore(incoming, placement.reason, placement.detail);
  return placement.kind === 'host'
    ? placement.host
    : poolHost(placement.pool, incoming.request.ciaddr, placement.pool.leaseSeconds);
}

/** Handles only DISCOVER; other messages are for the real DHCP server. */
export function onProxy(
  incoming: LocatedRequest,
  identity: DhcpClientIdentity,
  message: string | undefined,
): DhcpDecision {
  if (message !== 'DISCOVER')
    return ignore(incoming, 'proxy', `${incoming.message} is for the server that gives addresses here`);
  return replyWithBootFile('proxy-offer', incoming, identity);
}

/**
 * Handles a unicast PXE boot server request. The reply goes to the source address, since some ROMs leave ciaddr empty.
 */
export function onBootServer(
  incoming: LocatedRequest,
  identity: DhcpClientIdentity,
  message: string | undefined,
): DhcpDecision {
  if (message !== 'REQUEST' && message !== 'INFORM')
    return ignore(incoming, 'not-a-request', `message ${incoming.message} is not for a boot server`);
  return replyWithBootFile('boot-server', incoming, identity);
}

function replyWithBootFile(
  kind: 'proxy-offer' | 'boot-server',
  incoming: LocatedRequest,
  identity: DhcpClientIdentity,
): DhcpDecision {
  const { client, context } = incoming;
  if (!acceptsProxyOffer(client))
    return ignore(incoming, 'proxy', 'the client does not ask to boot: it is neither a PXEClient nor an HTTPClient');
  const host = bootHost(incoming, identity);
  if ('kind' in host) return host;
  const next = context.callbacks.bootFile(client, host, incoming.mac);
  const bootFile = next?.kind === 'nothing' ? undefined : next;
  const file = usableFile(client, bootFile);
  if (bootFile === undefined || file === undefined)
    return ignore(
      incoming,
      'no-boot-file',
      noBootFileReason(client, next) ?? 'there is nothing for this client to boot',
      host,
    );
  const compose = kind === 'proxy-offer' ? composeProxyOffer : composeBootServerAck;
  return replyWith(kind, incoming, compose(incoming, bootFile), { host, file });
}
