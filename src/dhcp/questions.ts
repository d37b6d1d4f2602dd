// The questions that the DHCP rules ask of the farm and of its leases.
// Numbers in brackets are the DHCP options that a field is made of, or becomes.
import type { Cidr, Ipv4, Mac } from '../base/addresses.ts';
import type { BootClient } from './pxe.ts';

/** The identifiers that a machine sends, and the network that it asks from. */
export interface DhcpAsker {
  /** Hardware address. Absent over InfiniBand, whose addresses do not fit into the field (RFC 4390). */
  readonly mac?: Mac;
  /** Client identifier (61). */
  readonly clientId?: Buffer | undefined;
  /** UUID of the machine (97). */
  readonly uuid?: string | undefined;
  /** Address of the relay agent that passed the request on: giaddr. */
  readonly relay?: Ipv4 | undefined;
  /** An address of the machine's network: RFC 3527 link selection (82.5), else RFC 3011 (118), else giaddr, else the server's own address. */
  readonly link: Ipv4;
  /** Port that the machine is plugged into (82.1), as the relay agent wrote it. */
  readonly circuitId?: Buffer | undefined;
  /** Identifier that the relay agent adds for the machine's end of the line (82.2). */
  readonly remoteId?: Buffer | undefined;
  /** Host name (12). */
  readonly hostName?: string;
  readonly client: BootClient;
}

/** An option that somebody wrote into farm.yaml. */
export interface CustomOption {
  readonly code: number;
  readonly value: Buffer;
  /** True if the option goes even to clients that do not ask for it. */
  readonly always: boolean;
}

export interface DhcpHost {
  /** Short name (12). Absent for a machine that is not registered and leases its address. */
  readonly name?: string;
  readonly address: Ipv4;
  /** Network of the machine: mask (1) and broadcast address (28). */
  readonly subnet: Cidr;
  /** The farm's address as this machine reaches it; `siaddr` when no boot file names another. */
  readonly server: Ipv4;
  /** Routers (3). */
  readonly routers: readonly Ipv4[];
  /** Name servers (6). */
  readonly nameServers: readonly Ipv4[];
  /** Domain (15). */
  readonly domain?: string;
  /** Lease time (51); `Infinity` for a lease without end. */
  readonly leaseSeconds: number;
  /** Root path (17), e.g. `10.11.0.1:/srv/root,v3`. */
  readonly rootPath?: string;
  /** Options that are sent in place of those that the fields above become; each code at most once. */
  readonly options: readonly CustomOption[];
}

/** A range of addresses that are leased to machines which are not registered. */
export interface Pool {
  readonly name: string;
  readonly first: Ipv4;
  readonly last: Ipv4;
  readonly subnet: Cidr;
  readonly leaseSeconds: number;
  /** Returns true if the address belongs to a registered machine or to the farm itself, and is never leased. */
  isReserved(address: Ipv4): boolean;
  /** Everything that the machines of the pool have in common. */
  readonly host: Omit<DhcpHost, 'address' | 'leaseSeconds' | 'name'>;
}

export type Placement =
  /** A registered machine with its address. */
  | { readonly kind: 'host'; readonly host: DhcpHost }
  /** Any other machine that may have an address. */
  | { readonly kind: 'pool'; readonly pool: Pool }
  | {
      readonly kind: 'nobody';
      readonly reason: 'unknown-machine' | 'second-card' | 'registering' | 'no-pool' | 'no-network';
      /** A clause for people. */
      readonly detail: string;
    };

export type BootFile =
  /** A file on a TFTP server: `siaddr` and `file`, and options 66 and 67 if asked for. */
  | { readonly kind: 'tftp'; readonly server: Ipv4; readonly file: string }
  /** A URL: option 67, and `file` if the URL fits. */
  | { readonly kind: 'url'; readonly url: string };

/** Reason why a machine gets an address and nothing to boot: a clause for the log. */
export interface NothingToBoot {
  readonly kind: 'nothing';
  readonly reason: string;
}

/** `full`: farm gives the addresses. `proxy`: another server does, and farm names the boot files. `off`: farm is silent. */
export type DhcpMode = 'full' | 'proxy' | 'off';

/** The farm's answers. All come at once and from memory, because they are asked for every request. */
export interface DhcpQuestions {
  /** Says who the machine is. Where strangers become nodes, a machine that is asked about can be added to farm.yaml a moment later. */
  place(asker: DhcpAsker): Placement;
  /** Returns undefined for a machine that gets an address but nothing to boot, if there is no reason to log. */
  bootFile(client: BootClient, host: DhcpHost): BootFile | NothingToBoot | undefined;
  mode(link: Ipv4): DhcpMode;
  /** Returns true if this is the farm's own address in any of its networks. */
  isServer(address: Ipv4): boolean;
}

/** A client that asks for a dynamic address. */
export interface LeaseClaim {
  /** Client identifier (61) in hex, else hardware type and address (RFC 2131 section 4.2). */
  readonly key: string;
  readonly mac?: Mac;
  readonly pool: Pool;
  /** Address that the client would like (50). */
  readonly wanted?: Ipv4;
  readonly hostName?: string;
  /** True for rapid commit (80): the offer is the lease. */
  readonly rapid?: boolean;
}

export type LeaseOffer =
  | { readonly kind: 'address'; readonly address: Ipv4 /** `Infinity` for a lease without end. */; readonly seconds: number }
  /** An address is being probed; the client asks again. */
  | { readonly kind: 'wait'; readonly why: string }
  | { readonly kind: 'full'; readonly why: string };

export type LeaseGrant =
  | { readonly kind: 'granted'; readonly address: Ipv4; readonly seconds: number }
  | { readonly kind: 'refused'; readonly why: string }
  /** No record of this client was found: RFC 2131 4.3.2 wants silence in INIT-REBOOT. */
  | { readonly kind: 'unknown' };

/** Dynamic leases as the rules see them: state without I/O. `now` is in milliseconds. */
export interface Leases {
  offer(claim: LeaseClaim, now: number): LeaseOffer;
  request(claim: LeaseClaim & { readonly address: Ipv4 }, now: number): LeaseGrant;
  /** Returns the address that the client was offered last, or else has or had; undefined if there is none. */
  offered(claim: LeaseClaim, now: number): Ipv4 | undefined;
  /** Returns false if the lease was not this client's to give back. */
  release(claim: LeaseClaim & { readonly address: Ipv4 }, now: number): boolean;
  decline(claim: LeaseClaim & { readonly address: Ipv4 }, now: number): boolean;
  /** Notes that a client took another server's offer of this address, which is therefore in use. */
  overheard(address: Ipv4, server: Ipv4, now: number): void;
}
