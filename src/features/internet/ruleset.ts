// The nftables table behind `internet: true`: NAT for the nodes, and no way in. See nft(8). Pure.
import { FarmError } from '../../base/errors.ts';
import { cidrText, type Farm, type Network } from '../../config/farm.ts';

export interface Routing {
  /** The networks with `internet: true`. */
  readonly networks: readonly Pick<Network, 'link' | 'subnet' | 'server' | 'internet'>[];
  /** Interfaces with a default route. */
  readonly uplinks: readonly string[];
  /** Interfaces that forward only because of farm. The table records them for the next server, in case this one is killed. */
  readonly opened: readonly string[];
}

export function tableName({ name }: Pick<Farm, 'name'>): string {
  return `farm-${name}`;
}

/** Returns a script that atomically replaces the table. Its `accept` overrides no other table's `drop`. */
export function rulesetText(table: string, { networks, uplinks, opened }: Routing): string {
  const outbound = networks.map((network) => `${sourceMatch(network)} oifname @uplinks`);
  const forward = [
    'ct state established,related accept',
    // Port forwardings of other tables.
    'ct status dnat accept',
    ...outbound.map((match) => `${match} ct state new accept`),
    ...networks.flatMap(({ link }) => [
      `iifname ${quoted(link.interface)} oifname @uplinks drop`,
      `iifname @uplinks oifname ${quoted(link.interface)} drop`,
    ]),
    // With br_netfilter, frames within a bridge pass this hook too.
    ...opened.map((nic) => `iifname ${quoted(nic)} oifname != ${quoted(nic)} drop`),
  ];
  const masquerade = networks.map(({ subnet }) => `ip saddr ${cidrText(subnet)} oifname @uplinks masquerade`);
  // dnsmasq is bound to the server's address, which the machines behind its other NICs can reach too.
  const strangersQueries = networks
    .filter(({ internet }) => internet?.hasResolver === true)
    .flatMap(({ link, server }) =>
      ['udp', 'tcp'].map(
        (protocol) =>
          `iifname != "lo" iifname != ${quoted(link.interface)} ip daddr ${server} ${protocol} dport 53 drop`,
      ),
    );
  return [
    removalText(table),
    `table ip ${table} {`,
    interfaceSet('uplinks', uplinks),
    interfaceSet('opened', opened),
    chain('input', 'type filter hook input priority filter', strangersQueries),
    chain('forward', 'type filter hook forward priority filter', forward),
    chain('postrouting', 'type nat hook postrouting priority srcnat', masquerade),
    '}\n',
  ].join('\n');
}

/** Matches the packets of a network's nodes. nft lists it in the same words. */
export function sourceMatch({ link, subnet }: Pick<Network, 'link' | 'subnet'>): string {
  return `iifname ${quoted(link.interface)} ip saddr ${cidrText(subnet)}`;
}

/** Adds the table first, because deleting a missing one is an error. */
export function removalText(table: string): string {
  return `add table ip ${table}\ndelete table ip ${table}\n`;
}

/** Reads `opened` from the output of `nft list table`. */
export function openedIn(listing: string): readonly string[] {
  const [, elements = ''] = /set opened \{[^}]*elements = \{([^}]*)\}/.exec(listing) ?? [];
  return [...elements.matchAll(/"([^"]+)"/g)].flatMap(([, name]) => name ?? []);
}

function interfaceSet(name: string, nics: readonly string[]): string {
  const elements = nics.length === 0 ? '' : ` elements = { ${nics.map(quoted).join(', ')} };`;
  return `set ${name} { type ifname;${elements} }`;
}

function chain(name: string, hook: string, rules: readonly string[]): string {
  return [`chain ${name} {`, `${hook}; policy accept;`, ...rules, '}'].join('\n');
}

function quoted(nic: string): string {
  if (/["*\\]/.test(nic))
    throw new FarmError('internet.interface', `nftables cannot name the interface ${nic}`, 'rename the interface');
  return `"${nic}"`;
}
