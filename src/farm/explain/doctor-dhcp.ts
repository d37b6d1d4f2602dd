// Judges the other DHCP servers of a network, for `farm doctor`. Pure.
import type { Ipv4 } from '../../base/addresses.ts';
import type { Network } from '../config/farm.ts';
import type { Finding } from './finding.ts';

/** The DHCP servers that replied, or why the probe failed. */
export type DhcpProbe =
  | { readonly kind: 'heard'; readonly servers: readonly Ipv4[] }
  | { readonly kind: 'unheard'; readonly why: string };

export function dhcpFindings({ name, dhcp, server }: Network, probe: DhcpProbe | undefined): readonly Finding[] {
  if (probe === undefined) return [];
  const check = `other DHCP, ${name}`;
  if (probe.kind === 'unheard')
    return [{ check, state: 'warn', message: `farm could not look for other DHCP servers: ${probe.why}` }];
  const others = probe.servers.filter((address) => address !== server);
  const who = others.join(', ');
  if (dhcp === 'full' && others.length > 0) {
    return [
      {
        check,
        state: 'bad',
        message: `another DHCP server (${who}) gives out addresses here too, so a PC may take the wrong one and fail to boot`,
        hint: `switch the other DHCP server off, or keep it and write \`dhcp: proxy\` in network ${name}`,
      },
    ];
  }
  if (dhcp === 'proxy' && others.length === 0) {
    return [
      {
        check,
        state: 'bad',
        message: 'no DHCP server gives out addresses here, but `dhcp: proxy` needs one',
        hint: `start the other DHCP server, or write \`dhcp: full\` in network ${name}`,
      },
    ];
  }
  return [
    {
      check,
      state: 'ok',
      message: others.length === 0 ? 'none' : `${who} gives out the addresses, as \`dhcp: ${dhcp}\` expects`,
    },
  ];
}
