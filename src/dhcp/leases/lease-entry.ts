// The lines of the lease journal. Each gives the whole state of one address, so the last line about it counts.
import { type Ipv4, type Mac, parseIpv4, parseMac } from '../../base/addresses.ts';

/** The address `lease` of network `net` was leased to the client `key`. Times are lease time in milliseconds. */
export interface LeaseLine {
  readonly lease: Ipv4;
  readonly net: string;
  readonly key: string;
  readonly mac?: Mac | undefined;
  readonly host?: string | undefined;
  readonly at: number;
  /** End of the lease; null for a lease without end. */
  readonly end: number | null;
  /** True if the lease ended because its owner gave it back. */
  readonly released?: true;
}

/** A client found the address `declined` in use. The address belongs to nobody and is not given before `end`. */
export interface DeclineLine {
  readonly declined: Ipv4;
  readonly net: string;
  readonly at: number;
  readonly end: number;
}

export type LeaseEntry = LeaseLine | DeclineLine;

/** Reads one line; returns undefined if the value is no line of a lease journal. */
export function parseLeaseEntry(value: unknown): LeaseEntry | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const field = (name: string): unknown => Reflect.get(value, name);
  const net = field('net');
  const at = field('at');
  const end = field('end');
  if (typeof net !== 'string' || !isTime(at) || (end !== null && !isTime(end))) return undefined;
  const declined = address(field('declined'));
  if (declined !== undefined) return end === null ? undefined : { declined, net, at, end };
  const lease = address(field('lease'));
  const key = field('key');
  const mac = field('mac');
  const host = field('host');
  if (lease === undefined || typeof key !== 'string') return undefined;
  const macAddress = typeof mac === 'string' ? parseMac(mac) : undefined;
  return {
    lease,
    net,
    key,
    mac: macAddress,
    ...(typeof host === 'string' ? { host } : {}),
    at,
    end,
    ...(field('released') === true ? { released: true } : {}),
  };
}

function isTime(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value);
}

function address(value: unknown): Ipv4 | undefined {
  return typeof value === 'string' ? parseIpv4(value) : undefined;
}
