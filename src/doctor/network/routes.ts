// Checks that the server and the nodes of a network have a route to each other, for `farm doctor`. Pure.
import type { Route } from '../../base/network/route-lookup.ts';
import { cidrText, type Farm, type Network } from '../../config/farm.ts';
import { severityIn } from '../booting-nodes.ts';
import type { Finding } from '../finding.ts';

/** The DHCP options `routers` and `classless-static-routes`. */
const routeOptions = [3, 121];

/** `route` leads from the server to a node; undefined if it is unknown, or if running nodes prove that it works. */
export function routeFindings(farm: Farm, network: Network, route: Route | undefined): readonly Finding[] {
  const state = severityIn(farm, network);
  return [...missingRouter(farm, network), ...(route === undefined ? [] : wrongRoute(farm, network, route))].map(
    (problem) => ({ check: `network ${network.name}`, state, ...problem }),
  );
}

type Problem = Pick<Finding, 'message' | 'hint'> & { readonly state?: 'warn' };

function missingRouter(farm: Farm, network: Network): readonly Problem[] {
  const { name, link, dhcp, router, server } = network;
  if (link.kind === 'direct' || dhcp !== 'full' || router !== undefined) return [];
  const ofNodes = farm.nodes.flatMap((node) => (node.network.name === name ? node.profile.options : []));
  if ([...farm.options, ...network.options, ...ofNodes].some(({ code }) => routeOptions.includes(code))) return [];
  return [
    {
      message: `its PCs are given no router, so they cannot reach this server at ${server}`,
      hint: `set \`router\` of network ${name} in farm.yaml to the router's address in ${cidrText(network.subnet)}`,
    },
  ];
}

function wrongRoute(farm: Farm, network: Network, route: Route): readonly Problem[] {
  const nic = network.link.interface;
  const subnet = cidrText(network.subnet);
  if (route.kind === 'none')
    return [{ message: `this server has no route to ${subnet}`, hint: routeHint(farm, network) }];
  if (route.nic === nic) return [];
  const message = `this server's route to ${subnet} leaves by ${route.nic}, but requests from there arrive on ${nic}`;
  if (route.isDefault) return [{ message, hint: routeHint(farm, network) }];
  // Somebody has chosen this route, and other traffic may depend on it.
  if (route.hasGateway)
    return [{ state: 'warn', message, hint: `if PCs there stop at TFTP or HTTP, ${routeHint(farm, network)}` }];
  // `overlapFindings` reports this for a direct network.
  if (network.link.kind === 'direct') return [];
  return [{ message, hint: `${route.nic} is in a network with the same addresses: give one of the two others` }];
}

function routeHint({ networks }: Farm, { link, subnet, server }: Network): string {
  const persist = "and make it persistent in this server's network configuration";
  const target = cidrText(subnet);
  if (link.kind === 'direct') return `run ip route add ${target} dev ${link.interface}, ${persist}`;
  const { router } = networks.find(({ name }) => name === link.via) ?? {};
  const isKnown = router !== undefined && router !== server;
  const command = `ip route add ${target} via ${isKnown ? router : 'ROUTER'} dev ${link.interface}`;
  return isKnown
    ? `run ${command}, or name the router in network ${link.via} that leads there, ${persist}`
    : `run ${command}, where ROUTER is the address in network ${link.via} of the router that leads there, ${persist}`;
}
