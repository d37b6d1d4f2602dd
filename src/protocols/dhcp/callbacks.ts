// Interfaces through which the DHCP rules query the farm and its leases. Numbers in parentheses are DHCP option codes.
import type { Cidr, Ipv4, Mac } from '../../base/addresses.ts';
import type { BootClient } from './pxe.ts';

/** A client's identifiers and network. */
export interface DhcpClientIdentity {
  /** Hardware address. Absent over InfiniBand, whose addresses do not fit into the field (RFC 4390). */
  readonly mac?: Mac;
  /** Client identifier (61). */
  readonly clientId?: Buffer | undefined;
  /** UUID of the machine (97). */
  readonly uuid?: string | undefined;
  /** giaddr. */
  readonly relay?: Ipv4 | undefined;
  /**
   * An address of the machine's network: RFC 3527 link selection (82.5), else RFC 3011 (118), else giaddr, else the
   * server's own address.
   */
  readonly link: Ipv4;
  /** Agent Circuit ID (82.1): the client's switch port. */
  readonly circuitId?: Buffer | undefined;
  /** Agent Remote ID (82.2). */
  readonly remoteId?: Buffer | undefined;
  /** Host name (12). */
  readonly hostName?: string;
  readonly client: BootClient;
}

/** An option from farm.yaml. */
export interface CustomOption {
  readonly code: number;
  readonly value: Buffer;
  /** Send even when not requested. */
  readonly always: boolean;
}

export interface DhcpHost {
  /** Short host name (12). Absent for an unregistered machine with a dynamic lease. */
  readonly name?: string;
  readonly address: Ipv4;
  /** Network of the machine: mask (1) and broadcast address (28). */
  readonly subnet: Cidr;
  /** The server address as seen from this machine; the default `siaddr`. */
  readonly server: Ipv4;
  /** Routers (3). */
  readonly routers: readonly Ipv4[];
  /** Name servers (6). */
  readonly nameServers: readonly Ipv4[];
  /** Domain (15). */
  readonly domain?: string;
  /** Lease time (51); may be `Infinity`. */
  readonly leaseSeconds: number;
  /** Root path (17), e.g. `10.11.0.1:/srv/root,v3`. */
  readonly rootPath?: string;
  /** Override the options derived from the fields above. Codes are unique. */
  readonly options: readonly CustomOption[];
}

/** A dynamic range for unregistered machines. */
export interface Pool {
  readonly name: string;
  readonly first: Ipv4;
  readonly last: Ipv4;
  readonly subnet: Cidr;
  readonly leaseSeconds: number;
  /** Returns true if the address belongs to a registered machine or to the farm itself, and is never leased. */
  isReserved(address: Ipv4): boolean;
  /** Settings shared by all machines in the pool. */
  readonly host: Omit<DhcpHost, 'address' | 'leaseSeconds' | 'name'>;
}

export type Placement =
  /** A registered machine with its address. */
  | { readonly kind: 'host'; readonly host: DhcpHost }
  /** An unregistered machine that is eligible for a dynamic address. */
  | { readonly kind: 'pool'; readonly pool: Pool }
  | {
      readonly kind: 'nobody';
      readonly reason: 'unknown-machine' | 'second-card' | 'registering' | 'no-pool' | 'no-network';
      /** Human-readable explanation. */
      readonly detail: string;
    };

export type BootFile =
  /** A file on a TFTP server: `siaddr` and `file`, and options 66 and 67 if asked for. */
  | { readonly kind: 'tftp'; readonly server: Ipv4; readonly file: string }
  /** A URL: option 67, and `file` if the URL fits. */
  | { readonly kind: 'url'; readonly url: string };

/** Why a machine gets no boot file, for the log. */
export interface NothingToBoot {
  readonly kind: 'nothing';
  readonly reason: string;
}

/** `full`: farm assigns addresses. `proxy`: farm only supplies boot files. `off`: farm does not reply. */
export type DhcpMode = 'full' | 'proxy' | 'off';

/** Called for every request, so they must be synchronous and do no I/O. */
export interface DhcpCallbacks {
  /** Looks up the machine. With `unknown: register`, may add it to farm.yaml asynchronously. */
  place(identity: DhcpClientIdentity): Placement;
  /** Returns undefined if there is no boot file and no reason worth logging. */
  bootFile(client: BootClient, host: DhcpHost, mac?: Mac): BootFile | NothingToBoot | undefined;
  mode(link: Ipv4): DhcpMode;
  /** Returns true if this is the farm's own address in any of its networks. */
  isServer(address: Ipv4): boolean;
}

/** A request for a dynamic address. */
export interface LeaseClaim {
  /** Client identifier (61) in hex, else hardware type and address (RFC 2131 section 4.2). */
  readonly key: string;
  readonly mac?: Mac;
  readonly pool: Pool;
  /** Requested address (50). */
  readonly wanted?: Ipv4;
  readonly hostName?: string;
  /** True for rapid commit (80), which grants the lease without a separate offer. */
  readonly rapid?: boolean;
}

export type LeaseOffer =
  | { readonly kind: 'address'; readonly address: Ipv4 /** May be `Infinity`. */; readonly seconds: number }
  /** An address is being probed; the client will retry. */
  | { readonly kind: 'wait'; readonly why: string }
  | { readonly kind: 'full'; readonly why: string };

export type LeaseGrant =
  | { readonly kind: 'granted'; readonly address: Ipv4; readonly seconds: number }
  | { readonly kind: 'refused'; readonly why: string }
  /** No record of this client. RFC 2131 4.3.2 forbids a reply in INIT-REBOOT. */
  | { readonly kind: 'unknown' };

/** The in-memory lease table used by the DHCP rules; performs no I/O. `now` is in milliseconds. */
export interface Leases {
  offer(claim: LeaseClaim, now: number): LeaseOffer;
  request(claim: LeaseClaim & { readonly address: Ipv4 }, now: number): LeaseGrant;
  /** Returns the client's latest offer, or else its current or previous address. */
  offered(claim: LeaseClaim, now: number): Ipv4 | undefined;
  /** Returns false if the client does not hold the lease. */
  release(claim: LeaseClaim & { readonly address: Ipv4 }, now: number): boolean;
  decline(claim: LeaseClaim & { readonly address: Ipv4 }, now: number): boolean;
  /** Records that another server assigned this address. */
  recordForeignLease(address: Ipv4, server: Ipv4, now: number): void;
}
