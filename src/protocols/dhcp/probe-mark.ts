// Marks the requests of farm's own probe, so that a farm's server does not take them for a PC that boots.
import { type Ipv4, parseIpv4 } from '../../base/addresses.ts';
import { option, readText, textValue } from './options.ts';
import type { DhcpPacket } from './packet.ts';

/** A site-specific option (RFC 3942), which other servers ignore. */
const markOption = 250;
const markPrefix = 'farm-probe ';

/** `server` is the address of the farm that sends the probe. */
export function probeMark(server: Ipv4): readonly [code: number, value: Buffer] {
  return [markOption, textValue(`${markPrefix}${server}`)];
}

/**
 * Returns true if a server must drop the request unseen. It does answer another farm's probe where that imitates no
 * boot ROM, so that a farm which leases addresses can be found.
 */
export function isProbeToDrop({ options }: DhcpPacket, isServer: (address: Ipv4) => boolean): boolean {
  const mark = readText(options, markOption);
  const sender = mark?.startsWith(markPrefix) === true ? parseIpv4(mark.slice(markPrefix.length)) : undefined;
  return sender !== undefined && (isServer(sender) || options.has(option.vendorClass));
}
