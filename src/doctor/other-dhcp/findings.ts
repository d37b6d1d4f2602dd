// Judges what a network's other DHCP servers offered: who answered, and what a PC would do with it. Pure.
import { inNetwork } from '../../base/addresses.ts';
import type { Network } from '../../config/farm.ts';
import type { Finding } from '../finding.ts';
import { isOnForeignNetwork, type NicAddresses } from '../network/address-advice.ts';
import { bootVerdicts, type ServedNetwork, type Verdict } from './boot-findings.ts';
import { serverAddressOffered, wrongNetmask, wrongNetwork } from './lease-findings.ts';
import { clientNames, type DhcpProbe, type Offer, offersText, serversOf } from './offers.ts';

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
  const clash = serverAddressOffered(network, leases(probe.offers), nic);
  const clashes = clash === undefined ? [] : [clash];
  if (network.dhcp === 'full') {
    const found = [...competition(network, probe, offers), ...clashes, ...bootVerdicts(network, offers)];
    return found.length > 0 ? found : [{ state: 'ok', message: 'none' }];
  }
  const romLeases = leases(offers).filter(({ client }) => client === 'bios' || client === 'uefi');
  if (romLeases.length === 0) return [noLease(network, probe, nic), ...clashes];
  const outside = wrongNetwork(network, leases(offers));
  if (outside !== undefined) return [outside, ...clashes];
  const netmask = wrongNetmask(network, leases(offers));
  const isOwnAddress = serverAddressOffered(network, romLeases, nic) !== undefined;
  // Further nodes ask only as a BIOS, which is too little to judge a loader by.
  const isFullyAsked = node === probe.nodes[0];
  return [
    ...(isOwnAddress ? [] : [addressSource(network, probe, romLeases)]),
    ...clashes,
    ...(netmask === undefined ? [] : [netmask]),
    ...(isFullyAsked ? [...unansweredRoms(romLeases), ...bootVerdicts(network, offers)] : [unreservedNode(probe)]),
    ...missingSettings(network, leases(offers)),
  ];
}

function leases(offers: readonly Offer[]): readonly Offer[] {
  return offers.filter(({ address }) => address !== undefined);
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

function addressSource({ dhcp }: Network, probe: Heard, offers: readonly Offer[]): Verdict {
  const knowsStranger = leases(probe.offers).some(({ node }) => node === undefined);
  const rest = knowsStranger
    ? ''
    : '; a new PC gets none: either its pool is full, or it ignores unknown machines, which must be registered there';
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
    hint:
      `if the pool of ${serversOf(leases(offers))} is full, make it larger; ` +
      'otherwise register the MAC address of each node there, which farm node list shows',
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
