// Tells `farm doctor` what this server's firewall keeps from the farm's services, and how to let it in. Pure.

import { type Ipv4, ipv4Any } from '../../../base/addresses.ts';
import type { Farm, Network } from '../../config/farm.ts';
import type { Port } from '../../config/feature-settings.ts';
import { featureSettings } from '../../config/features.ts';
import { trustOf } from '../../config/trust.ts';
import type { Finding } from '../finding.ts';
import type { FilterTable } from './tables.ts';
import { blockingChain, type Packet } from './verdict.ts';

const check = 'firewall';
const tcp = (port: number): Port => ({ protocol: 'tcp', port });
const udp = (port: number): Port => ({ protocol: 'udp', port });
const both = (port: number): readonly Port[] => [tcp(port), udp(port)];

export function firewallFindings(farm: Farm, tables: readonly FilterTable[]): readonly Finding[] {
  const packets = farm.networks.flatMap((network) => neededPackets(farm, network));
  const tunnel = trustOf(farm).tunnel(farm);
  const findings = tables.flatMap((table) =>
    table.inputs.flatMap(({ chain }): readonly Finding[] => {
      const blocked = packets.filter((packet) => blockingChain(table, packet) === chain);
      if (blocked.length === 0) return [];
      const open = blocked.filter(({ nic }) => nic !== tunnel?.nic);
      const hasTunnel = tunnel !== undefined && open.length < blocked.length;
      const nics = unique(open.map(({ nic }) => nic));
      const on = (nic: string) => open.filter((packet) => packet.nic === nic);
      const what = nics.map(
        (nic) => `${unique(on(nic).map(({ port, protocol }) => `${port}/${protocol}`)).join(' ')} on ${nic}`,
      );
      const editor = editorOf(table, chain);
      const rules = nics.flatMap((nic) =>
        unique(on(nic).map(({ protocol }) => protocol)).map((protocol) => {
          const ports = on(nic).flatMap((packet) => (packet.protocol === protocol ? packet.port : []));
          return editor.allow(nic, protocol, unique(ports).join(','));
        }),
      );
      return [
        {
          check,
          state: 'warn',
          message: `${editor.name} blocks ${[...what, ...(hasTunnel ? ['the traffic through the tunnels'] : [])].join(', and ')}`,
          hint: editor.hint(unique([...rules, ...(hasTunnel ? [editor.allowAll(tunnel.nicPrefix)] : [])]).join('; ')),
        },
      ];
    }),
  );
  return findings.length > 0 ? findings : [{ check, state: 'ok', message: 'no rule was found that blocks the nodes' }];
}

/** Returns the input chains that keep nodes from a TCP port which no rule names. */
export function closedChains(farm: Farm, tables: readonly FilterTable[] = []): readonly string[] {
  const packets = farm.networks.map((network) => packetOf(farm, network, tcp(0)));
  return tables.flatMap((table) => packets.flatMap((packet) => blockingChain(table, packet) ?? []));
}

function neededPackets(farm: Farm, network: Network): readonly Packet[] {
  const { httpPort, tls } = farm;
  const ofFeatures = featureSettings().flatMap((feature) => feature.ports?.(farm, network) ?? []);
  const forAll = [
    ...(network.dhcp === 'off' ? [] : [udp(67), udp(4011)]),
    ...[udp(69), udp(123), tcp(httpPort)],
    ...(tls === undefined ? [] : [tcp(tls.port)]),
    ...ofFeatures.filter(({ isForNodes }) => isForNodes !== true),
  ];
  const forNodes = [
    ...[111, 2049, 4045, 4046].flatMap(both),
    ...ofFeatures.filter(({ isForNodes }) => isForNodes === true),
  ];
  const packets = (ports: readonly Port[]) => ports.map((port) => packetOf(farm, network, port));
  const trust = trustOf(farm);
  const tunnel = trust.tunnel(farm);
  if (tunnel === undefined) return packets([...forAll, ...forNodes]);
  const inside = { nic: tunnel.nic, destination: trust.serverAddress(network) };
  return [
    ...packets([...forAll, udp(tunnel.port)]),
    ...packets([tcp(httpPort), ...forNodes]).map((packet) => ({ ...packet, ...inside })),
  ];
}

function packetOf({ nodes }: Farm, { name, link, server, subnet }: Network, port: Port): Packet {
  const nic = link.interface;
  // A rule for the nodes' subnet does not admit a PC that has no address yet.
  if (port.port === 67 && link.kind === 'direct')
    return { ...port, nic, source: ipv4Any, sourcePort: 68, destination: '255.255.255.255' as Ipv4 };
  const source = nodes.find(({ network }) => network.name === name)?.address ?? subnet.address;
  return { ...port, nic, source, sourcePort: 1023, destination: server };
}

/** The commands of the program that manages a chain. Only nft spells the wildcard `*`. */
interface Editor {
  readonly name: string;
  readonly allow: (nic: string, protocol: string, ports: string) => string;
  /** Allows everything on the interfaces whose names begin with `prefix`. */
  readonly allowAll: (prefix: string) => string;
  readonly hint: (commands: string) => string;
}

function editorOf({ program, name, chains }: FilterTable, chain: string): Editor {
  if (name === 'inet firewalld' || chains.has('INPUT_direct')) {
    const trust = (nic: string): string => `firewall-cmd --permanent --zone=trusted --change-interface=${nic}`;
    return {
      name: 'firewalld',
      allow: trust,
      allowAll: (prefix) => trust(`${prefix}+`),
      hint: (all) => `${all}; firewall-cmd --reload`,
    };
  }
  if (chains.has('ufw-user-input'))
    return {
      name: 'ufw',
      allow: (nic, protocol, ports) => `ufw prepend allow in on ${nic} proto ${protocol} to any port ${ports}`,
      allowAll: (prefix) => `ufw prepend allow in on ${prefix}+`,
      hint: (all) => all,
    };
  const hint = (all: string): string => `run at every boot: ${all}`;
  if (program === 'nft') {
    const insert = (match: string): string => `nft 'insert rule ${name} ${chain} ${match} accept'`;
    return {
      name: `nftables' chain ${name} ${chain}`,
      allow: (nic, protocol, ports) => insert(`iifname "${nic}" ${protocol} dport { ${ports} }`),
      allowAll: (prefix) => insert(`iifname "${prefix}*"`),
      hint,
    };
  }
  return {
    name: "iptables' chain INPUT",
    allow: (nic, protocol, ports) =>
      `${program} -I INPUT -i ${nic} -p ${protocol} -m multiport --dports ${ports} -j ACCEPT`,
    allowAll: (prefix) => `${program} -I INPUT -i ${prefix}+ -j ACCEPT`,
    hint,
  };
}

function unique<T>(values: readonly T[]): readonly T[] {
  return [...new Set(values)];
}
