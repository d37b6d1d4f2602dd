// Writes nodes as reservations for dnsmasq(8) and for Kea's DHCPv4 server: their names, addresses and identifiers.
import { macsOf, type Node } from '../../../config/farm.ts';
import { foldNames } from '../../../config/host-range.ts';
import { isName } from '../dnsmasq.ts';

interface Warning {
  readonly message: string;
  readonly hint: string;
}

export interface Reservations {
  readonly text: string;
  readonly warnings: readonly Warning[];
}

/** Returns a `dhcp-host` line for each node. dnsmasq gives the address to whichever of its identifiers asks. */
export function dnsmasqReservations(nodes: readonly Node[]): Reservations {
  const lines = nodes.flatMap((node) => {
    const identifiers = dnsmasqIdentifiers(node);
    // Without the dot, dnsmasq would read names such as 12h, 007 and ignore as a lease time or a keyword.
    const name = isName(node.name) ? node.name : `${node.name}.`;
    return identifiers.length === 0 ? [] : [`dhcp-host=${[...identifiers, node.address, name].join(',')}\n`];
  });
  const unknown = nodes.filter((node) => dnsmasqIdentifiers(node).length === 0);
  return {
    text: lines.join(''),
    warnings: [
      ...omissionWarnings(unknown, 'dnsmasq reserves only by MAC address or client id'),
      ...placeholderWarnings(nodes),
      repetitionWarning(
        'dnsmasq does not start if its configuration reserves an address twice',
        'give it these lines as a dhcp-hostsfile',
      ),
    ],
  };
}

function dnsmasqIdentifiers(node: Node): readonly string[] {
  return [...macsOf(node), ...(node.clientId === undefined ? [] : [`id:${hexText(node.clientId)}`])];
}

/** Returns the value of a subnet's `reservations`, which has an entry for each identifier of a node. */
export function keaReservations(nodes: readonly Node[]): Reservations {
  const entries = nodes.flatMap((node) =>
    keaIdentifiers(node).map((identifier) => ({ ...identifier, 'ip-address': node.address, hostname: node.name })),
  );
  const unknown = nodes.filter((node) => keaIdentifiers(node).length === 0);
  const warnings = [
    ...omissionWarnings(unknown, 'Kea reserves only by MAC address, client id or a circuit id alone'),
    ...placeholderWarnings(nodes),
    repetitionWarning(
      'Kea does not start if a subnet reserves a machine or an address twice',
      'check the change with kea-dhcp4 -t first',
    ),
  ];
  const repeated = nodes.filter((node) => keaIdentifiers(node).length > 1);
  if (repeated.length > 0)
    warnings.push({
      message: `${namesOf(repeated)}: several reservations have one address, which Kea refuses by default`,
      hint: 'set "ip-reservations-unique": false in Dhcp4',
    });
  const networks = [...new Set(nodes.map(({ network }) => network.name))];
  if (networks.length > 1)
    warnings.push({
      message: `the nodes are in the networks ${networks.join(', ')}, and a subnet of Kea takes only its own addresses`,
      hint: `export each network by itself: farm node export --format kea --network ${networks[0]}`,
    });
  return { text: `${JSON.stringify(entries, undefined, 2)}\n`, warnings };
}

/** A circuit id without its remote id or relay would also match the ports of other switches. */
function keaIdentifiers(node: Node): readonly Readonly<Record<string, string>>[] {
  const { circuit, remote, relay } = node.relayPort ?? {};
  return [
    ...macsOf(node).map((mac) => ({ 'hw-address': mac })),
    ...(node.clientId === undefined ? [] : [{ 'client-id': hexText(node.clientId) }]),
    ...(circuit === undefined || (remote ?? relay) !== undefined ? [] : [{ 'circuit-id': hexText(circuit) }]),
  ];
}

/** The nodes may have been imported from the very server that gets the export. */
function repetitionWarning(message: string, advice: string): Warning {
  return { message, hint: `${advice} (farm docs reference/commands/node#farm-node-export)` };
}

function omissionWarnings(nodes: readonly Node[], why: string): readonly Warning[] {
  const [first] = nodes;
  if (first === undefined) return [];
  return [
    {
      message: `${namesOf(nodes)}: not exported, because ${why}`,
      hint: `add the MAC address: farm node set ${first.name} mac=MAC`,
    },
  ];
}

/** Where another server gives out the addresses, farm does not know which ones are free. */
function placeholderWarnings(nodes: readonly Node[]): readonly Warning[] {
  if (nodes.every(({ network }) => network.dhcp === 'full')) return [];
  return [
    {
      message: 'a node that has not booted yet may have a placeholder address, which another device may be using',
      hint: 'before you reserve the addresses, boot each node once, or check that they are free',
    },
  ];
}

function namesOf(nodes: readonly Node[]): string {
  return foldNames(nodes.map(({ name }) => name));
}

function hexText(bytes: Buffer): string {
  return bytes.toString('hex').replace(/..(?=.)/g, '$&:');
}
