// Judges what a network's other DHCP servers offered: who answered, and what a PC would do with it. Pure.
import { inNetwork } from '../../../base/addresses.ts';
import { cidrText, type Network } from '../../config/farm.ts';
import { isOnForeignNetwork, type NicAddresses } from '../address-advice.ts';
import type { Finding } from '../finding.ts';
import { bootVerdicts, type ServedNetwork, type Verdict } from './boot-findings.ts';
import { clientNames, type DhcpProbe, type Offer } from './offers.ts';

type Heard = Extract<DhcpProbe, { readonly kind: 'heard' }>;

/** `nic` is the server's interface in the network. */
export function dhcpFindings(
  network: ServedNetwork,
  probe: DhcpProbe | undefined,
  nic: NicAddresses | undefined,
): readonly Finding[] {
  if (probe === undefined) return [];
  const check = `other DHCP, ${network.name}`;
  if (probe.kind === 'unheard')
    return [{ check, state: 'warn', message: `farm could not look for other DHCP servers: ${probe.why}` }];
  return verdicts(network, probe, nic).map((verdict) => ({ check, ...verdict }));
}

function verdicts(network: ServedNetwork, probe: Heard, nic: NicAddresses | undefined): readonly Verdict[] {
  const local = probe.offers.find(({ server }) => nic?.addresses.some(({ address }) => address === server));
  if (local !== undefined && network.dhcp !== 'off') return [localServer(network, local)];
  // The first node that got an address stands for all. In a farm without nodes, the stranger does.
  const node = probe.nodes.find((name) => leases(probe.offers).some((each) => each.node === name)) ?? probe.nodes[0];
  const offers = probe.offers.filter((offer) => offer.node === node);
  if (network.dhcp === 'full') {
    const found = [...competition(network, probe, offers), ...bootVerdicts(network, offers)];
    return found.length > 0 ? found : [{ state: 'ok', message: 'none' }];
  }
  const romLeases = leases(offers).filter(({ client }) => client === 'bios' || client === 'uefi');
  if (romLeases.length === 0) return [noLease(network, probe, nic)];
  const outside = leases(offers).filter(({ address }) => address !== undefined && !inNetwork(network.subnet, address));
  if (outside.length > 0) return [wrongNetwork(network, outside, leases(offers))];
  // Further nodes ask only as a BIOS, which is too little to judge a loader by.
  const isFullyAsked = node === probe.nodes[0];
  return [
    addressSource(network, probe, romLeases),
    ...(isFullyAsked ? [...unansweredRoms(romLeases), ...bootVerdicts(network, offers)] : [unreservedNode(probe)]),
    ...missingSettings(network, leases(offers)),
  ];
}

function leases(offers: readonly Offer[]): readonly Offer[] {
  return offers.filter(({ address }) => address !== undefined);
}

function serversOf(offers: readonly Offer[]): string {
  return [...new Set(offers.map(({ server }) => server))].join(', ');
}

/** Describes each server's first offer, as in "10.0.0.1 offers n1 the address 10.0.0.7". */
function offersText(offers: readonly Offer[]): string {
  return offers
    .filter((offer) => offer === offers.find(({ server }) => server === offer.server))
    .map(({ server, node, address }) => `${server} offers ${node ?? 'a new PC'} the address ${address}`)
    .join(', and ');
}

function localServer({ name, link }: Network, { server }: Offer): Verdict {
  return {
    state: 'bad',
    message: `another DHCP server runs on this machine (${server}) and answers on ${link.interface}, where farm needs its port`,
    hint:
      `find it with: ss -lupn 'sport = :67'; if other machines need it, write \`dhcp: off\` in network ${name} ` +
      `and run farm doctor again, else keep it off ${link.interface}`,
  };
}

/** With `dhcp: full`. `offers` are those to the machine that stands for the farm's PCs. */
function competition(network: Network, probe: Heard, offers: readonly Offer[]): readonly Verdict[] {
  const { name, subnet, unknown, origins } = network;
  const [first] = leases(offers);
  if (first === undefined) {
    const others = leases(probe.offers);
    if (others.length === 0) return [];
    const message = `${offersText(others)}, but leaves ${probe.nodes[0]} to farm`;
    if (unknown.kind === 'ignore') return [{ state: 'ok', message }];
    const hint = `write \`unknown: ignore\` in network ${name}`;
    return [{ state: 'warn', message: `${message}; farm competes with it for other people's machines`, hint }];
  }
  const named = offers.find(({ server, boot }) => server === first.server && boot !== undefined)?.boot;
  const offered = `${offersText(leases(offers))}${named === undefined ? '' : `, with the boot file ${named.file} on ${named.host}`}`;
  const isInside = first.address !== undefined && inNetwork(subnet, first.address);
  // A key that makes this server the router needs `dhcp: full`.
  const removal = origins.router === 'router' ? '' : `, in place of \`${origins.router}\``;
  const proxy = `write \`dhcp: proxy\` in network ${name}${removal}`;
  return [
    {
      state: 'bad',
      message:
        `another DHCP server (${serversOf(leases(offers))}) gives out addresses here too, ` +
        `so a PC may take the wrong one and fail to boot: ${offered}`,
      hint: isInside
        ? `leave the addresses to it: ${proxy}, and restart the server`
        : `give the farm a switch or VLAN of its own; or move \`address\` and \`range\` into the network of ${first.address}, and ${proxy}`,
    },
  ];
}

function noLease(
  network: Network,
  { nodes, offers, hasRunningNode = false }: Heard,
  nic: NicAddresses | undefined,
): Verdict {
  const { name, dhcp, link, router } = network;
  const others = leases(offers);
  const who = nodes.length === 0 ? 'a new PC' : nodes.join(', ');
  if (others.some(({ node }) => node === nodes[0]))
    return {
      state: 'bad',
      message: `${serversOf(others)} answers an operating system, but gives a boot ROM no address, so no PC can boot`,
      hint: 'have that server answer clients of the vendor class PXEClient too',
    };
  if (others.length > 0)
    return {
      state: 'bad',
      message: `${offersText(others)}, but gives none to ${who}, which therefore cannot boot`,
      hint: "have that server answer the nodes' MAC addresses, which farm node list shows",
    };
  // Silence proves nothing: DHCP snooping drops a request whose frame comes from another MAC address than it names.
  const silence = `no DHCP server offered ${who} an address, but \`dhcp: ${dhcp}\` needs one`;
  const filter = "a switch or access point drops doctor's requests";
  if (hasRunningNode)
    return {
      state: 'warn',
      message: `${silence}; since nodes are up, either it has stopped, or ${filter}`,
      hint: 'restart one node, and see with farm status whether it comes up',
    };
  const mayBeAlone = router === undefined && nic !== undefined && !isOnForeignNetwork(nic);
  return {
    state: 'warn',
    mayStopEveryBoot: true,
    message: `${silence}; no PC can boot, unless ${filter}`,
    hint:
      `check that ${link.interface} is plugged into the router's network, and that the router has free addresses; ` +
      "if it answers only machines that it knows, register the PCs' MAC addresses there" +
      (mayBeAlone
        ? `; only if the farm has this network to itself, remove \`dhcp: ${dhcp}\` from network ${name}`
        : ''),
  };
}

function wrongNetwork({ name, subnet }: Network, outside: readonly Offer[], all: readonly Offer[]): Verdict {
  return {
    state: 'bad',
    message: `${offersText(outside)}, which is outside the farm's network ${cidrText(subnet)}, so a PC that takes it cannot boot`,
    hint:
      outside.length < all.length
        ? `find out why ${serversOf(outside)} answers here too; it may be a second router that was plugged in by mistake`
        : `give \`address\` in network ${name} this server's address and prefix length in that network, and move \`range\` there`,
  };
}

function addressSource({ dhcp }: Network, probe: Heard, offers: readonly Offer[]): Verdict {
  const knowsStranger = leases(probe.offers).some(({ node }) => node === undefined);
  const rest = knowsStranger ? '' : '; it ignores unknown machines, so each new PC must be registered there';
  return { state: 'ok', message: `${offersText(offers)}, as \`dhcp: ${dhcp}\` expects${rest}` };
}

function unansweredRoms(romLeases: readonly Offer[]): readonly Verdict[] {
  return (['bios', 'uefi'] as const)
    .filter((rom) => !romLeases.some(({ client }) => client === rom))
    .map((rom) => ({
      state: 'warn',
      message: `a ${clientNames[rom]} PC gets no address from ${serversOf(romLeases)}, and cannot boot`,
      hint: 'have that server answer both kinds of boot ROM',
    }));
}

function unreservedNode({ nodes, offers }: Heard): Verdict {
  const ignored = nodes.filter((name) => !leases(offers).some(({ node }) => node === name));
  return {
    state: 'warn',
    message: `no DHCP server gives an address to ${ignored.join(', ')}, which therefore cannot boot`,
    hint: `register the MAC address of each node on ${serversOf(leases(offers))}; farm node list shows them`,
  };
}

function missingSettings({ name, nameServers }: Network, offers: readonly Offer[]): readonly Verdict[] {
  const lacking = (has: (offer: Offer) => boolean): string =>
    serversOf(offers.filter(({ server }) => !offers.some((each) => each.server === server && has(each))));
  const withoutNameServer = nameServers.length === 0 ? lacking(({ hasNameServer }) => hasNameServer) : '';
  const withoutRouter = lacking(({ hasRouter }) => hasRouter);
  const found: Verdict[] = [];
  if (withoutNameServer !== '')
    found.push({
      state: 'warn',
      message: `neither the lease from ${withoutNameServer} nor farm.yaml has a name server, so nodes resolve only the farm's own names`,
      hint: `set \`name_servers\` in network ${name}`,
    });
  if (withoutRouter !== '')
    found.push({
      state: 'warn',
      message: `the lease from ${withoutRouter} names no router, so nodes reach only this network`,
      hint: `if the network has one, have ${withoutRouter} name it in option 3`,
    });
  return found;
}
