// Explains what the DHCP server answers a machine, by asking the server's own rules (dhcp/answer.ts).
import { type Ipv4, ipv4Any } from '../../base/addresses.ts';
import type { BootPlan } from '../../boot/plan.ts';
import { answerDhcp, type DhcpAnswer, type DhcpContext } from '../../dhcp/answer.ts';
import { composeDiscover, type DiscoveringFirmware, type DiscoveringLoader, type DiscoveringMachine } from '../../dhcp/discover.ts';
import type { LeaseCopy } from '../../dhcp/leases/lease-store.ts';
import { leaseNow } from '../../dhcp/leases/lease-time.ts';
import type { DhcpQuestions } from '../../dhcp/questions.ts';
import { cidrText, type Farm, type Network, type Node } from '../config/farm.ts';
import { type IdentityKind, recognise } from '../config/places.ts';
import { durationText } from '../config/quantities.ts';
import type { Registry } from '../config/registry.ts';
import { bootKinds, bootRows, optionRows, type WhyBoot, type WhyOption } from './explain-reply.ts';

/** A machine as a person describes it. Without a relay the machine is taken to be in its own network, or in the first on a card of this server. */
export interface DhcpQuestion extends Omit<DiscoveringMachine, 'subnet'> {
  /** Firmware whose boot files are asked for; absent: every kind. */
  readonly firmware?: DiscoveringFirmware | undefined;
}

/** Everything that the server's rules look at. */
export interface AskedFarm {
  readonly farm: Farm;
  readonly registry: Registry;
  /** Questions of the server's rules, with the same answers as in the server. */
  readonly questions: DhcpQuestions;
  /** Returns the plan by which a node boots now; undefined if its image was never built. */
  readonly plan: (node: Node) => BootPlan | undefined;
  readonly leases: LeaseCopy;
}

export interface WhyStep {
  readonly about: 'network' | 'identity' | 'policy' | 'address' | 'lease';
  readonly says: string;
}

export interface DhcpWhy {
  /** Outcome. `node`: a fixed address; `lease`: an address of the dynamic range; `register`: the machine becomes a node; `silence`: no answer. */
  readonly verdict: 'node' | 'lease' | 'register' | 'silence';
  readonly node?: string | undefined;
  readonly network?: string | undefined;
  /** Address of the node, or the one that the machine would be offered now. */
  readonly address?: Ipv4;
  /** Seconds of the lease; null for a lease without end. */
  readonly leaseSeconds?: number | null;
  readonly steps: readonly WhyStep[];
  readonly options: readonly WhyOption[];
  readonly boot: readonly WhyBoot[];
}

/** Explains the answer to one machine. Nothing changes but the copy of the leases, in which the machine is offered an address. */
export function explainDhcp(asked: AskedFarm, question: DhcpQuestion): DhcpWhy {
  const { farm, registry, plan } = asked;
  const recognised = recognise(registry, question);
  const node = recognised?.node;
  const { network, says } = whereabouts(farm, registry, question, node);
  const ask = discoverer(asked, node === undefined ? withFormerClientId(asked, question, network) : question, network);
  const answers = bootKinds(question.firmware).map((kind) => ({ client: kind.client, answer: ask(kind.firmware, kind.loader) }));
  // Another server may give the addresses here, and then farm offers boot files to some kinds of client only: one offer is enough for an answer.
  const decisive = answers.find(({ answer }) => answer.kind === 'reply')?.answer ?? ask(question.firmware ?? 'bios', 'rom');
  const { event, reason, host } = decisive.exchange;
  const common = {
    node: node?.name,
    network: network?.name,
    steps: [
      { about: 'network', says } as const,
      ...identitySteps(registry, question, recognised?.by),
      ...(network === undefined ? [] : [...policySteps(farm, network, node), ...addressSteps(asked, question, network, node, decisive)]),
    ],
  };
  const system = ask(question.firmware ?? 'bios', 'system');
  const boot = decisive.kind === 'reply' || reason === 'no-boot-file' ? bootRows(answers, node !== undefined && plan(node) === undefined) : [];
  if (decisive.kind === 'silence' || host === undefined || network === undefined) {
    return { verdict: reason === 'registering' ? 'register' : 'silence', ...common, options: [], boot };
  }
  return {
    verdict: node === undefined ? 'lease' : 'node',
    ...common,
    steps: [...common.steps, ...secondCardSteps(node, system)],
    address: host.address,
    ...(event === 'dhcp.proxy-offer' ? {} : { leaseSeconds: host.leaseSeconds === Number.POSITIVE_INFINITY ? null : host.leaseSeconds }),
    options: optionRows(farm, network, node, system),
    boot,
  };
}

/** Returns a function that has the rules answer the machine's DISCOVER, as the service on the card of `network` would. */
function discoverer({ questions, leases }: AskedFarm, question: DhcpQuestion, network: Network | undefined) {
  const context: DhcpContext = {
    server: network?.server ?? ipv4Any,
    names: [],
    questions,
    leases: leases.table,
    now: leaseNow(leases.time),
    port: 67,
  };
  const machine = question.relay === undefined && network !== undefined ? { ...question, subnet: network.subnet.address } : question;
  return (firmware: DiscoveringFirmware, loader: DiscoveringLoader): DhcpAnswer => answerDhcp(composeDiscover(machine, firmware, loader), context);
}

/**
 * Adds the client id of the machine's last lease in this network, if the question has none: leases are kept by client id, and many systems send another
 * one than the address of their card.
 */
function withFormerClientId({ registry, leases }: AskedFarm, question: DhcpQuestion, network: Network | undefined): DhcpQuestion {
  if (question.clientId !== undefined) return question;
  const known = leases.table.book.list(leaseNow(leases.time)).filter((lease) => lease.network === network?.name && lease.mac === question.mac);
  const { key } = known.find(({ state }) => state === 'leased') ?? known.at(-1) ?? {};
  return key === undefined || registry.byClientId.has(key) ? question : { ...question, clientId: Buffer.from(key, 'hex') };
}

/** Returns the policies of farm.yaml for this network: for all its machines, then for those that are no nodes. */
function policySteps(farm: Farm, { name, dhcp, unknown }: Network, node: Node | undefined): readonly WhyStep[] {
  const policy = (says: string): WhyStep => ({ about: 'policy', says });
  if (dhcp === 'off') return [policy(`networks.${name}.dhcp is off: farm says nothing there`)];
  if (dhcp === 'proxy') {
    const mode = policy(`networks.${name}.dhcp is proxy: another server gives the addresses, farm adds what is to be booted`);
    return node === undefined ? [mode, policy('machines that are in no registry get nothing here')] : [mode];
  }
  if (node !== undefined) return [];
  const whose = unknown === farm.unknown ? 'unknown' : `networks.${name}.unknown`;
  if (unknown.kind === 'ignore') return [policy(`${whose} is ignore: machines that are in no registry get no answer`)];
  if (unknown.kind === 'lease') return [policy(`${whose} is lease: machines that are in no registry get an address for a time`)];
  const { limit, windowSeconds, profile } = unknown;
  const time = windowSeconds === Number.POSITIVE_INFINITY ? 'as long as farm serve runs' : `${durationText(windowSeconds)} from the start of farm serve`;
  return [
    policy(
      `${whose} is register: machines that boot from the network become nodes of profile ${profile.name}, up to ${limit}, for ${time}; the log says register.closed when that is over`,
    ),
  ];
}

/** Returns the address and the lease that the answer gives, with their keys in farm.yaml, or the reason why it gives none. */
function addressSteps(asked: AskedFarm, question: DhcpQuestion, network: Network, node: Node | undefined, decisive: DhcpAnswer): readonly WhyStep[] {
  const address = (says: string): WhyStep => ({ about: 'address', says });
  const { event, reason, detail = '', host } = decisive.exchange;
  if (decisive.kind === 'silence' || host === undefined) {
    if (reason === 'registering') return [address(`the next free one of ${rangeText(network, 'range')}`)];
    // The steps before this one, or the boot files after it, give these reasons already.
    return reason === 'off' || reason === 'unknown-machine' || reason === 'no-boot-file' ? [] : [address(`none: ${detail}`)];
  }
  if (event === 'dhcp.proxy-offer') {
    const own = node?.network === network ? `it ${host.address}, nodes.${node.name}.ip` : 'it one';
    return [address(`none from farm: the other server has to give ${own}`)];
  }
  if (node !== undefined) {
    return [address(`${host.address}, nodes.${node.name}.ip`), { about: 'lease', says: 'without end: the address is its own, and its root hangs on it' }];
  }
  const origin = network.leaseSeconds === asked.farm.leaseSeconds ? 'lease_time' : `networks.${network.name}.lease_time`;
  return [address(leaseText(asked.leases, question, network, host.address)), { about: 'lease', says: `${durationText(host.leaseSeconds)}, ${origin}` }];
}

/** Says what the operating system of a node gets on this card if another of the node's cards has the address. */
function secondCardSteps(node: Node | undefined, { exchange: { reason, detail, host } }: DhcpAnswer): readonly WhyStep[] {
  if (node === undefined || host?.name === node.name) return [];
  if (reason === 'second-card') return [{ about: 'address', says: `none for its operating system: ${detail}` }];
  return host === undefined ? [] : [{ about: 'address', says: `${host.address} for its operating system: another of its cards has ${node.address}` }];
}

function rangeText(network: Network, key: 'range' | 'dynamic'): string {
  const range = network[key];
  return `${range === undefined ? '' : `${range.first}-${range.last}, `}networks.${network.name}.${key}`;
}

/**
 * Returns where the address comes from. The server may have offered or probed addresses since it wrote its leases down, so only an address that is leased is
 * certain.
 */
function leaseText({ table, time }: LeaseCopy, { mac, clientId }: DhcpQuestion, network: Network, address: Ipv4): string {
  const lease = table.book.list(leaseNow(time)).find((each) => each.address === address);
  if (lease?.state === 'leased') return `${address}, leased to it (farm leases)`;
  const range = rangeText(network, 'dynamic');
  const isFormer = lease !== undefined && (lease.mac === mac || lease.key === clientId?.toString('hex'));
  return isFormer ? `${address}, which it had, if it is free; else one of ${range}` : `${address}, if it is free; else one of ${range}`;
}

function whereabouts(farm: Farm, registry: Registry, { relay }: DhcpQuestion, node: Node | undefined): { readonly network?: Network; readonly says: string } {
  if (relay !== undefined) {
    const network = registry.networkOf(relay);
    if (network === undefined) return { says: `none: the relay ${relay} is in none of the farm's networks` };
    return { network, says: `${networkText(network)}: the relay ${relay} is in it` };
  }
  if (node !== undefined) {
    return { network: node.network, says: `${networkText(node.network)}: taken to be asking in its own network (--relay names another)` };
  }
  const network = farm.networks.find(({ link }) => link.kind === 'direct');
  if (network === undefined) return { says: 'none: the farm has no network on a card of this server' };
  return { network, says: `${networkText(network)}: the first one on a card of this server (--relay names another)` };
}

function networkText({ name, subnet, link }: Network): string {
  return `${name} ${cidrText(subnet)}, ${link.kind === 'direct' ? `on ${link.interface}` : `behind a relay, by way of ${link.via}`}`;
}

/** Returns each identifier of the machine in the order in which the server tries them, up to the one that a node is recognised by. */
function identitySteps(
  registry: Registry,
  { mac, clientId, uuid, circuitId, remoteId, relay }: DhcpQuestion,
  by: IdentityKind | undefined,
): readonly WhyStep[] {
  const port = { ...(circuitId === undefined ? {} : { circuitId }), ...(remoteId === undefined ? {} : { remoteId }) };
  const tried: readonly (readonly [IdentityKind, string, Parameters<typeof recognise>[1]])[] = [
    ['mac', `MAC address ${mac}`, { mac }],
    ...(clientId === undefined ? [] : [['client-id', `client id ${clientId.toString('hex')}`, { clientId }] as const]),
    ...(uuid === undefined ? [] : [['uuid', `GUID ${uuid}`, { uuid }] as const]),
    ...(Object.keys(port).length === 0 ? [] : [['relay-port', 'relay port', relay === undefined ? port : { ...port, relay }] as const]),
  ];
  const last = tried.findIndex(([kind]) => kind === by);
  return tried.slice(0, last === -1 ? undefined : last + 1).map(([, text, identifier]) => {
    const node = recognise(registry, identifier)?.node;
    return { about: 'identity', says: node === undefined ? `${text} is no node's` : `${text} is ${node.name}'s` };
  });
}
