// Checks each network of farm.yaml against the server's interfaces, routes, ARP table and firewall. Pure.
import type { Farm, Network } from '../../config/farm.ts';
import { severityIn } from '../booting-nodes.ts';
import type { ServerFacts } from '../facts.ts';
import type { Finding } from '../finding.ts';
import { firewallFindings } from '../firewall/findings.ts';
import { dhcpFindings } from '../other-dhcp/findings.ts';
import { nicFindings } from './nic.ts';
import { overlapFindings } from './overlap.ts';
import { routeFindings } from './routes.ts';

export function networkFindings(farm: Farm, facts: ServerFacts): readonly Finding[] {
  if (facts.runningLab !== undefined)
    return [
      {
        check: 'network',
        state: 'warn',
        message: 'this farm runs in a lab with a network of its own, so interfaces, DHCP and firewall were not checked',
        hint: facts.runningLab.hasServerVm
          ? "to check this machine's network, first stop the lab: farm lab down"
          : "to check the lab's network, run: farm lab shell farm doctor",
      },
    ];
  return farm.networks.flatMap((network) => [
    ...nicFindings(network, facts.nics, severityIn(farm, network)),
    ...overlapFindings(network, facts.nics),
    ...routeFindings(farm, network, facts.routes?.get(network.name)),
    ...otherDhcp(farm, network, facts),
  ]);
}

/** Where farm gives no addresses and has no nodes, a fault harms nobody. */
function otherDhcp(farm: Farm, network: Network, { otherServers, nics }: ServerFacts): readonly Finding[] {
  const served = { ...network, httpPort: farm.httpPort };
  const findings = dhcpFindings(served, otherServers.get(network.name), nics.get(network.link.interface));
  const isUsed =
    farm.nodes.length === 0 ||
    network.unknown.kind === 'register' ||
    farm.nodes.some((node) => node.network.name === network.name);
  if (network.dhcp === 'full' || isUsed) return findings;
  return findings.map((each) => (each.state === 'ok' ? each : { ...each, state: 'warn', mayStopEveryBoot: false }));
}

export function serverFirewallFindings(farm: Farm, { firewall, nics }: ServerFacts): readonly Finding[] {
  const uplinks = [...nics].flatMap(([name, { hasDefaultRoute }]) => (hasDefaultRoute === true ? name : []));
  return firewall === undefined ? [] : firewallFindings(farm, firewall, uplinks);
}

/** Beyond gc_thresh3 (arp(7)), sends fail with ENOBUFS. Reserves a tenth for other machines. */
export function arpTableFindings({ nodes: all }: Farm, { maxNeighbours }: ServerFacts): readonly Finding[] {
  // Relayed nodes are behind a router and need no neighbour table entry.
  const near = all.filter(({ network }) => network.link.kind === 'direct').length;
  if (maxNeighbours === undefined || near <= 0.9 * maxNeighbours) return [];
  return [
    {
      check: 'nodes',
      state: 'warn',
      message:
        `${near} nodes are on this server's own networks, but the kernel's ARP table has ` +
        `room for ${maxNeighbours} machines, so some will be unreachable`,
      hint: `run sysctl -w net.ipv4.neigh.default.gc_thresh3=${2 * near}, and make it persistent in /etc/sysctl.d`,
    },
  ];
}
