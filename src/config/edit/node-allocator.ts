// Tracks used names, ids, addresses and identifiers, and allocates free ones.

import { existsSync } from 'node:fs';
import { type Ipv4, ipv4FromNumber, ipv4Number, looksReserved } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { type Neighbour, namedAddresses } from '../addresses/named-addresses.ts';
import { identitiesOf, nodeAddressProblem } from '../consistency.ts';
import { addressInRange } from '../devices/interfaces.ts';
import { privateDirectory } from '../directory.ts';
import type { NodeIdentity } from '../farm.ts';
import { type Farm, identityText, type Network } from '../farm.ts';
import { networkFinder } from '../registry.ts';
import { idMax } from '../schema.ts';
import type { ImportedSetting } from './imported-settings.ts';
import type { NodeChange } from './nodes-text.ts';

/** A machine to add. Needs at least one identifier; missing name, address and id are allocated. */
export interface NewNode extends NodeIdentity {
  /** File and line of the machine in a list, such as hosts.csv:3, for messages. */
  readonly place?: string | undefined;
  readonly name?: string | undefined;
  readonly address?: Ipv4 | undefined;
  readonly id?: number | undefined;
  readonly profile?: string | undefined;
  readonly tags?: readonly string[] | undefined;
  /** Additional farm.yaml settings for the node. */
  readonly extra?: NodeChange;
  /** Settings that an import adds as far as they are valid. */
  readonly importedSettings?: readonly ImportedSetting[] | undefined;
  /** The network to allocate from. Defaults to the first with a free address. */
  readonly network?: string | undefined;
  /** Addresses that are allocated only if the network has no other free one. */
  readonly avoided?: ReadonlySet<Ipv4> | undefined;
}

/** Detects files left by a removed node, which another machine must not inherit by accident. */
export function hasPrivateTree(directory: string, name: string): boolean {
  return existsSync(privateDirectory(directory, name));
}

/** Returns true if the server corrects the node's `ip` when it boots, which takes its MAC address. */
export function hasPlaceholder({ mac }: NodeIdentity, network: Network): boolean {
  return network.checksMacs && mac !== undefined;
}

export class NodeAllocator {
  /** Notes on the ids and addresses that were left to other machines. */
  readonly skipped = new Set<string>();
  private readonly farm: Farm;
  private readonly findNetwork: (address: Ipv4) => Network | undefined;
  private readonly holders = new Map<string, NewNode>();
  /** The addresses of file servers and other machines, which are never allocated. */
  private readonly named: ReadonlyMap<Ipv4, Neighbour>;
  /** Searches resume at the last allocation; nothing below it is free. */
  private lastId = 0;
  private lastNumber = 0;
  private readonly lastAddress = new Map<Network, number>();

  constructor(farm: Farm) {
    this.farm = farm;
    this.named = namedAddresses(farm);
    this.findNetwork = networkFinder(farm.networks);
    for (const node of farm.nodes) this.add({ ...node, profile: undefined, network: undefined });
  }

  /** Reserves a machine's values. */
  add(machine: NewNode): void {
    for (const { word } of claimsOf(machine)) this.holders.set(word, machine);
  }

  /** Returns one error per conflicting node, plus any address error. */
  conflicts(machine: NewNode): readonly FarmError[] {
    const held = new Map<NewNode, FarmError>();
    for (const { word, text } of claimsOf(machine)) {
      const holder = this.holders.get(word);
      if (holder === undefined || held.has(holder)) continue;
      const hint = word === `ip ${machine.address}` ? this.placeholderHint(holder) : undefined;
      held.set(holder, duplicateError(text, holder, hint));
    }
    const misplaced = machine.address === undefined ? undefined : this.addressError(machine.address, machine.network);
    return [...held.values(), ...(misplaced === undefined ? [] : [misplaced])];
  }

  /** Says how to free the address of `holder`, if that is only a placeholder. */
  private placeholderHint(holder: NewNode): string | undefined {
    const { name, address } = holder;
    const network = address === undefined ? undefined : this.findNetwork(address);
    if (network === undefined || !hasPlaceholder(holder, network)) return undefined;
    const command = `farm node set ${name} ip=${this.nextFreeIn(network) ?? 'ADDRESS'}`;
    return `leave the address out, since the other DHCP server chooses it, or give ${name} another placeholder: ${command}`;
  }

  private addressError(address: Ipv4, network: string | undefined): FarmError | undefined {
    const found = this.findNetwork(address);
    if (found === undefined) {
      const all = this.farm.networks
        .map((each) => `${each.name} ${each.subnet.address}/${each.subnet.prefix}`)
        .join(', ');
      return new FarmError('node.address', `${address} is in none of the farm's networks`, `networks: ${all}`);
    }
    if (network !== undefined && found.name !== network) {
      return new FarmError(
        'node.address',
        `${address} is in network ${found.name}, not in ${network}`,
        'leave out either the address or the network',
      );
    }
    const why = nodeAddressProblem(found, address);
    if (why === undefined) return undefined;
    const { range } = found;
    return new FarmError(
      'node.address',
      `${address} ${why}`,
      range === undefined ? 'choose another address' : `choose one of ${range.first}-${range.last}`,
    );
  }

  /** Skips an id whose place in the range of one of the profile's interfaces is another machine's address. */
  nextFreeId(profileName = 'default'): number {
    const interfaces = this.farm.profiles.find(({ name }) => name === profileName)?.interfaces ?? [];
    const addressesOf = (id: number): readonly Ipv4[] =>
      interfaces.flatMap(({ range }) => addressInRange(range, id)?.address ?? []);
    do this.lastId++;
    while (
      this.holders.has(`id ${this.lastId}`) ||
      this.skips(addressesOf(this.lastId), `id ${this.lastId}`, `id ${this.lastId + 1}`)
    );
    if (this.lastId > idMax)
      throw new FarmError('node.full', `all ${idMax} node ids are taken`, 'remove a node that no longer exists');
    return this.lastId;
  }

  /** Returns `n<id>`, or the first free `n<number>` if that is taken. */
  nextFreeName(id: number): string {
    const isFree = (name: string): boolean =>
      !this.holders.has(`name ${name}`) && !hasPrivateTree(this.farm.directory, name);
    if (isFree(`n${id}`)) return `n${id}`;
    do this.lastNumber++;
    while (!isFree(`n${this.lastNumber}`));
    return `n${this.lastNumber}`;
  }

  /** Returns the first free address in the `range` of a network. */
  nextFreeAddress(networkName: string | undefined, avoided?: ReadonlySet<Ipv4>): Ipv4 {
    const networks = this.farm.networks.filter(
      ({ name, range }) => range !== undefined && (networkName === undefined || name === networkName),
    );
    for (const network of networks) {
      const address = this.nextFreeIn(network, avoided);
      if (address !== undefined) return address;
    }
    if (networks.length === 0) {
      const which = networkName === undefined ? 'no network' : `network ${networkName}`;
      throw new FarmError(
        'node.full',
        `${which}${networkName === undefined ? ' has' : ' has no'} \`range\` to take an address from`,
        'add `range` to the network in farm.yaml, or give the node an address',
      );
    }
    const ranges = networks.map(({ name, range }) => `${name} ${range?.first}-${range?.last}`).join(', ');
    throw new FarmError('node.full', `no address is free in ${ranges}`, 'widen `range` in farm.yaml');
  }

  private nextFreeIn(network: Network, avoided?: ReadonlySet<Ipv4>): Ipv4 | undefined {
    const { range } = network;
    if (range === undefined) return undefined;
    const last = ipv4Number(range.last);
    let firstFree: Ipv4 | undefined;
    for (let number = this.lastAddress.get(network) ?? ipv4Number(range.first); number <= last; number++) {
      if (firstFree === undefined) this.lastAddress.set(network, number);
      if (looksReserved(network.subnet, number)) continue;
      const address = ipv4FromNumber(number);
      if (this.holders.has(`ip ${address}`) || nodeAddressProblem(network, address) !== undefined) continue;
      if (this.skips([address], 'an address', `ip ${ipv4FromNumber(number + 1)}`)) continue;
      if (avoided?.has(address) !== true) return address;
      firstFree ??= address;
    }
    return firstFree;
  }

  /** Returns true if another machine has one of `addresses`. A gap before the claim `next` was explained when it arose. */
  private skips(addresses: readonly Ipv4[], what: string, next: string): boolean {
    const address = addresses.find((each) => this.named.has(each));
    if (address !== undefined && !this.holders.has(next))
      this.skipped.add(`${what} is skipped, because ${address} belongs to ${this.named.get(address)?.role}`);
    return address !== undefined;
  }
}

/** Returns a machine's values that must be unique. `word` is the comparison key; `text` is for messages. */
function claimsOf(machine: NewNode): readonly { readonly word: string; readonly text: string }[] {
  const { name, address, id } = machine;
  return [
    ...identitiesOf(machine),
    ...(name === undefined ? [] : [{ word: `name ${name.toLowerCase()}`, text: `name ${name}` }]),
    ...(address === undefined ? [] : [{ word: `ip ${address}`, text: `address ${address}` }]),
    ...(id === undefined ? [] : [{ word: `id ${id}`, text: `id ${id}` }]),
  ];
}

/** `nodeHint` applies if the holder is a node of farm.yaml. */
function duplicateError(
  text: string,
  holder: NewNode,
  nodeHint = 'choose another, or change that node in farm.yaml',
): FarmError {
  const { name, id, address, place } = holder;
  if (place !== undefined) {
    return new FarmError(
      'node.duplicate',
      `${text} belongs to ${name ?? identityText(holder)} already (${place})`,
      'change one of the two, or leave it out',
    );
  }
  if (name === undefined || id === undefined || address === undefined)
    return new FarmError('node.duplicate', `${text} is given twice`, 'leave one of them out');
  const held = `belongs to ${name} already (id ${id}, ${identityText(holder)}, ${address})`;
  return new FarmError('node.duplicate', `${text} ${held}`, nodeHint);
}
