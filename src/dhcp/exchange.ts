// Types that describe one exchange: the request as the rules read it, the answer, and the reason for it.
// The log and whoever observes the service get the same description.
import { type Ipv4, ipv4Any, type Mac } from '../base/addresses.ts';
import type { DhcpPacket } from './packet.ts';
import type { BootClient, Writable } from './pxe.ts';
import type { DhcpHost, DhcpQuestions, Leases } from './questions.ts';
import type { RelayInformation } from './relay.ts';
import type { Route } from './route.ts';

export interface DhcpContext {
  /** Address of this server on the network that the request came from: the server identifier (option 54). */
  readonly server: Ipv4;
  /** Names, in lower case, by which a BOOTP request may call this server in `sname` (RFC 951 section 7.3). */
  readonly names: readonly string[];
  readonly questions: DhcpQuestions;
  readonly leases: Leases;
  /** Time in milliseconds, by the clock of the leases. */
  readonly now: number;
  /** UDP port that the request came to. 4011 is for PXE boot server requests alone. */
  readonly port: 67 | 4011;
}

/** Reason why a request got no reply, or a NAK. */
export type DhcpReason =
  /** The message is not a client's: another server's reply, or a type that servers send or that nobody here knows (DHCPLEASEQUERY). */
  | 'not-a-request'
  /** The request does not say which machine sent it: no address that a card can have, no client identifier, no UUID. */
  | 'no-mac'
  /** The machine is not registered, and its network gives strangers nothing. */
  | 'unknown-machine'
  /** An operating system asks on one card of a node, whose address another of its cards has. */
  | 'second-card'
  /** The machine is being registered; its requests after that are answered. */
  | 'registering'
  /** The machine's network has no dynamic range. */
  | 'no-pool'
  /** The machine asks from a network that the farm does not have. */
  | 'no-network'
  /** DHCP is off in the machine's network. */
  | 'off'
  /** Another server gives addresses in this network; farm only names a boot file, and only to clients that ask for one. */
  | 'proxy'
  /** The client takes another server's offer, or calls another server by name. */
  | 'other-server'
  /** The machine's address is of another network than the one that it asks from. */
  | 'wrong-network'
  /** The client wants to use an address that is not its own. */
  | 'wrong-address'
  /** The request names no address that it is about, or an impossible one. */
  | 'no-address'
  /** The server has no record of the client's lease, and another server may have one (RFC 2131 4.3.2). */
  | 'no-lease'
  /** An address is being probed for the client, which asks again. */
  | 'probing'
  /** The dynamic range has no free address. */
  | 'pool-full'
  /** The farm has nothing for the machine to boot. */
  | 'no-boot-file'
  /** An option is not as its RFC says. */
  | 'malformed';

/** An exchange in the words of the log. */
export interface DhcpExchange {
  readonly event:
    | 'dhcp.offer'
    | 'dhcp.ack'
    | 'dhcp.nak'
    | 'dhcp.inform'
    | 'bootp.reply'
    | 'dhcp.proxy-offer'
    | 'dhcp.boot-server'
    | 'dhcp.decline'
    | 'dhcp.release'
    | 'dhcp.other-server'
    | 'dhcp.ignore';
  /** Type of the request: `DISCOVER`, `REQUEST`, ..., `BOOTP`. */
  readonly asked: string;
  readonly client: BootClient;
  readonly mac?: Mac;
  readonly relay?: Ipv4;
  readonly host?: DhcpHost | undefined;
  /** Address that was given, refused, declined or released. */
  readonly address?: Ipv4;
  /** Name or URL of the boot file. */
  readonly file?: string;
  readonly reason?: DhcpReason;
  /** A clause for people. */
  readonly detail?: string;
  /** Codes of options that belong into the reply, but did not fit into the client's message size, or would make its firmware drop the reply. */
  readonly omitted?: readonly number[];
  /** Server whose offer the client took, or that sent a reply here. */
  readonly otherServer?: Ipv4;
}

export type DhcpAnswer =
  | {
      readonly kind: 'reply';
      readonly packet: DhcpPacket;
      readonly route: Route;
      /** True if the reply promises a dynamic lease: it may be sent only when the lease is on the disk. */
      readonly commits: boolean;
      readonly exchange: DhcpExchange;
    }
  | { readonly kind: 'silence'; readonly exchange: DhcpExchange };

/** A request and what its own fields say, before anything is decided. */
export interface ReadRequest {
  readonly request: DhcpPacket;
  readonly context: DhcpContext;
  readonly client: BootClient;
  readonly message: string;
  readonly mac: Mac | undefined;
}

/** A request after the relay agent's options were read. */
export interface LocatedRequest extends ReadRequest {
  readonly information: RelayInformation;
  /** An address of the network that the client asks from. */
  readonly link: Ipv4;
  /** Server identifier of the reply: this server's address, or the one that the relay agent wants (RFC 5107). */
  readonly self: Ipv4;
}

export function describeExchange(
  event: DhcpExchange['event'],
  { message: asked, client, mac, request }: ReadRequest,
  more: Partial<DhcpExchange>,
): DhcpExchange {
  const told: Writable<DhcpExchange> = { event, asked, client };
  if (mac !== undefined) told.mac = mac;
  if (request.giaddr !== ipv4Any) told.relay = request.giaddr;
  return Object.assign(told, more);
}

export function ignore(asked: ReadRequest, reason: DhcpReason, detail: string, host?: DhcpHost): DhcpAnswer {
  return { kind: 'silence', exchange: describeExchange('dhcp.ignore', asked, { reason, detail, host }) };
}
