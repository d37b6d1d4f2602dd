// Chooses the address and the pool of a lab's router.

import * as z from 'zod';
import {
  broadcastAddress,
  type Cidr,
  type Ipv4,
  ipv4FromNumber,
  ipv4Number,
  networkAddress,
  parseIpv4,
} from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';

export const ipv4Schema = z.custom<Ipv4>((value) => typeof value === 'string' && parseIpv4(value) !== undefined);

export const routerSchema = z.object({
  address: ipv4Schema,
  pool: z.object({ first: ipv4Schema, last: ipv4Schema }),
  leaseSeconds: z.number(),
  /** Further options of dnsmasq. */
  options: z.array(z.string()).readonly(),
});

export type RouterPlan = Readonly<z.infer<typeof routerSchema>>;

/** The smallest network whose halves each have room for a router, the server and some PCs. */
const maxPrefix = 28;

/** The default of dnsmasq. */
const leaseSeconds = 3600;

/**
 * The router gets `address`, or else the last one of the network that is not the server's. The pool is the half of the
 * network that does not have the server's address. Throws `FarmError` `lab.router`.
 */
export function planRouter(server: Cidr, address?: Ipv4): RouterPlan {
  if (server.prefix > maxPrefix) {
    throw new FarmError(
      'lab.router',
      `the network of ${server.address}/${server.prefix} has no room for a router and its pool`,
      `give the network's \`address\` in farm.yaml a prefix length of ${maxPrefix} or less`,
    );
  }
  if (address === server.address) {
    throw new FarmError(
      'lab.router',
      `the server is the router of this network, at ${address}`,
      'start the lab without --router, or remove `internet` and `router` from the network in farm.yaml',
    );
  }
  const first = ipv4Number(networkAddress(server)) + 1;
  const last = ipv4Number(broadcastAddress(server)) - 1;
  const middle = (first + last + 1) / 2;
  const own = ipv4Number(server.address);
  // dnsmasq never leases its own address, so that may lie in the pool.
  const pool = own < middle ? { first: middle, last } : { first, last: middle - 1 };
  return {
    address: address ?? ipv4FromNumber(own === last ? first : last),
    pool: { first: ipv4FromNumber(pool.first), last: ipv4FromNumber(pool.last) },
    leaseSeconds,
    options: [],
  };
}
