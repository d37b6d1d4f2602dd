// Reads where a client is from the options of relay agents: option 82 (RFC 3046, 3527, 5107), 118 (RFC 3011).
import { type Ipv4, ipv4Any, ipv4FromBytes } from '../base/addresses.ts';
import { WireError } from '../base/errors.ts';
import { option, readAddress, subOptions } from './options.ts';
import type { DhcpPacket } from './packet.ts';

export interface RelayInformation {
  /** Port that the client is plugged into, as the relay agent calls it (82.1). */
  readonly circuitId?: Buffer | undefined;
  /** Identifier that the relay agent adds for the client's end of the line (82.2). */
  readonly remoteId?: Buffer | undefined;
  /**
   * An address of the client's network: RFC 3527 link selection (82.5), else RFC 3011 subnet selection (118), else giaddr; absent if the client is on the
   * server's own.
   */
  readonly link?: Ipv4 | undefined;
  /** Address that the reply is to have as server identifier, so that renewals pass the relay agent too (82.11, RFC 5107). */
  readonly signAs?: Ipv4 | undefined;
}

const circuitId = 1;
const remoteId = 2;
const linkSelection = 5;
const serverIdentifierOverride = 11;

const nothing: RelayInformation = {};

/** Reads the options. Throws `WireError` `dhcp.option` for an address that has not 4 bytes. */
export function relayInformation(request: DhcpPacket): RelayInformation {
  const selected = readAddress(request.options, option.subnetSelection);
  const relay = request.giaddr === ipv4Any ? undefined : request.giaddr;
  const container = request.options.get(option.relayAgentInformation);
  if (container === undefined) {
    const link = selected ?? relay;
    return link === undefined ? nothing : { link };
  }
  const parts = subOptions(container);
  const circuit = parts.get(circuitId);
  const remote = parts.get(remoteId);
  // A switch that only marks its ports leaves giaddr at zero; only relay agents may name networks and servers.
  const link = (relay === undefined ? undefined : address(parts, linkSelection)) ?? selected ?? relay;
  const signAs = relay === undefined ? undefined : address(parts, serverIdentifierOverride);
  return {
    circuitId: circuit,
    remoteId: remote,
    link,
    signAs,
  };
}

/** Returns the address of a sub-option; undefined for 0.0.0.0 too, which stands for no address. */
function address(parts: ReadonlyMap<number, Buffer>, code: number): Ipv4 | undefined {
  const value = parts.get(code);
  if (value === undefined) return undefined;
  if (value.length !== 4) throw new WireError('dhcp.option', 0, `relay sub-option ${code} has ${value.length} bytes, 4 wanted`);
  const found = ipv4FromBytes(value);
  return found === ipv4Any ? undefined : found;
}
