// Finds the default routes in the kernel's table /proc/net/route (proc(5)).
import { readFileSync } from 'node:fs';
import { type Ipv4, ipv4FromBytes } from '../addresses.ts';
import { unlessError } from '../errors.ts';

export interface DefaultGateway {
  readonly nic: string;
  /** 0.0.0.0 for a route without a gateway. */
  readonly address: Ipv4;
}

/** Returns the interfaces with a default route, in table order; empty if /proc/net/route is missing. */
export function defaultRouteInterfaces(): readonly string[] {
  return defaultGateways().map(({ nic }) => nic);
}

/** Returns the gateway of each default route, in table order; empty if /proc/net/route is missing. */
export function defaultGateways(): readonly DefaultGateway[] {
  return unlessError(['ENOENT'], () => defaultRoutesIn(readFileSync('/proc/net/route', 'latin1'))) ?? [];
}

/** Parses the table. Column 1 is the interface; 2, 3 and 8 are the destination, gateway and netmask. */
export function defaultRoutesIn(table: string): readonly DefaultGateway[] {
  return table
    .split('\n')
    .slice(1)
    .map((line) => line.split('\t'))
    .flatMap(([nic, target, gateway = '', , , , , mask]) =>
      nic !== undefined && target === '00000000' && mask === '00000000' ? [{ nic, address: addressOf(gateway) }] : [],
    );
}

/** The kernel prints the four bytes of an address as one hex number in the CPU's byte order. */
function addressOf(hex: string): Ipv4 {
  return ipv4FromBytes(Buffer.from(Uint32Array.of(Number.parseInt(hex, 16)).buffer));
}
