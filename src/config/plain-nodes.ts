// Validates nodes with only common keys, without the schema, which is slow for thousands of nodes. With
// node-lines.ts, 1,000 nodes take 37 ms, and 417 ms with the libraries alone, in every command.
import { type Mac, parseIpv4 } from '../base/addresses.ts';
import { hostLabelPattern } from './farm.ts';
import { idMax, type NodeConfig, tagNamePattern } from './schema.ts';

/** A unicast MAC address (even first byte, IEEE 802) as `farm add-node` writes it. */
const ownMac = /^(?!00:00:00:00:00:00)[0-9a-f][02468ace](?::[0-9a-f]{2}){5}$/;

/** Returns what `nodeSchema` would for a simple, valid node; otherwise undefined, and the caller runs the schema. */
export function plainNode(name: string, fields: Readonly<Record<string, unknown>>): NodeConfig | undefined {
  if (!hostLabelPattern.test(name)) return undefined;
  for (const key of Object.keys(fields)) if (!knownKeys.has(key)) return undefined;
  const { id, mac, ip, profile = 'default', room, tags = [] } = fields;
  if (typeof id !== 'number' || !Number.isInteger(id) || id < 1 || id > idMax) return undefined;
  if (typeof mac !== 'string' || !ownMac.test(mac) || typeof ip !== 'string' || typeof profile !== 'string')
    return undefined;
  if (room !== undefined && (typeof room !== 'string' || !hostLabelPattern.test(room))) return undefined;
  const address = parseIpv4(ip);
  if (address === undefined || !areTags(tags)) return undefined;
  return {
    id,
    mac: [mac as Mac],
    ip: address,
    profile,
    ...(room !== undefined && { room }),
    tags: tags.length === 0 ? none : [...new Set(tags)],
    options: none,
  };
}

const knownKeys: ReadonlySet<string> = new Set(['id', 'mac', 'ip', 'profile', 'room', 'tags']);
const none: readonly never[] = [];

function areTags(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((tag) => typeof tag === 'string' && tagNamePattern.test(tag));
}
