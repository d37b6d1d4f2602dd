// Reads machines from the host reservations of Kea's DHCPv4 server: global ones, and those of subnets and shared
// networks. Its API may also answer with leases.

import type { NewNode } from '../../config/edit/node-allocator.ts';
import { identityFromMacs, macsOf } from '../../config/farm.ts';
import { parseClientId, parseRelayId } from '../../config/identifiers.ts';
import {
  type Imported,
  type IsFarmAddress,
  importedAddress,
  importedMac,
  MachineList,
  paddedHex,
  tagNames,
  wrongValue,
} from './imported.ts';
import type { ReadIncluded } from './includes.ts';
import { type KeaValue, keaValues } from './kea-syntax.ts';
import { answeredLease, importKeaLeases, keaLeasesSignature } from './servers/kea-leases.ts';
import { addLoggedLeases, type LoggedLease } from './servers/leases.ts';

const identifiers = ['hw-address', 'client-id', 'circuit-id'];
const foreignIdentifiers = ['duid', 'flex-id'];
const handledKeys = new Set([...identifiers, 'hostname', 'ip-address', 'client-classes', 'comment', 'user-context']);

export function importKea(text: string, source: string, included: ReadIncluded, fits: IsFarmAddress): Imported {
  if (keaLeasesSignature.test(text)) return importKeaLeases(text, source, included, fits);
  const list = new MachineList();
  const leases: LoggedLease[] = [];
  const visit = (value: KeaValue): void => {
    const { key, place, inner } = value;
    if (key === 'Dhcp6') list.ignored.push(`${place}: Dhcp6, because nodes boot by IPv4`);
    else if (key?.startsWith('hosts-database') === true)
      list.ignored.push(`${place}: reservations in a database; import the answer of reservation-get-all`);
    else if (inner.some((each) => each.key === 'valid-lft'))
      leases.push(answeredLease(place, (wanted) => inner.find((each) => each.key === wanted)?.text || undefined));
    else if (inner.some((each) => [...identifiers, ...foreignIdentifiers].includes(each.key ?? '')))
      addReservation(list, value);
    else if (key !== 'user-context' && key !== 'hooks-libraries') inner.forEach(visit);
  };
  keaValues(text, source, list, included).forEach(visit);
  addLoggedLeases(list, leases, fits);
  return { ...list, kind: leases.length > 0 ? 'leases' : undefined, nodes: joinedReservations(list.nodes) };
}

/** A reservation has one identifier, so a machine with several has several reservations of one name and address. */
function joinedReservations(reservations: readonly NewNode[]): readonly NewNode[] {
  const machines = new Map<string | NewNode, NewNode>();
  for (const next of reservations) {
    const key = next.name === undefined || next.address === undefined ? next : `${next.name} ${next.address}`;
    const first = machines.get(key);
    if (first === undefined) machines.set(key, next);
    else if ((first.clientId && next.clientId) || (first.relayPort && next.relayPort)) machines.set(next, next);
    else {
      const macs = [...new Set([...macsOf(first), ...macsOf(next)])];
      const tags = [...new Set([...(first.tags ?? []), ...(next.tags ?? [])])];
      machines.set(key, { ...next, ...first, ...identityFromMacs(macs), tags });
    }
  }
  return [...machines.values()];
}

function addReservation(list: MachineList, { place, inner }: KeaValue): void {
  // Kea writes unset keys as an empty string or 0.0.0.0.
  const set = new Map(
    inner
      .filter((value) => value.inner.length > 0 || !['', '0.0.0.0'].includes(value.text))
      .map((value) => [value.key ?? '', value]),
  );
  const textOf = (key: string): string | undefined => set.get(key)?.text;
  const machine = textOf('hostname') ?? textOf('hw-address') ?? textOf('ip-address') ?? 'a reservation';
  const classes = set.get('client-classes')?.inner.map(({ text }) => text) ?? [];
  const foreign = foreignIdentifiers.find((key) => set.has(key));
  if (foreign !== undefined || classes.includes('DROP')) {
    list.ignored.push(
      `${place}: ${machine}, ${foreign === undefined ? 'a machine to be ignored' : `which is known by ${foreign} alone`}`,
    );
    return;
  }
  const others = [...set.keys()].filter((key) => !handledKeys.has(key));
  if (others.length > 0) list.ignored.push(`${place}: ${others.join(', ')} of ${machine}`);
  list.add(place, machine, (read) => ({
    name: list.hostName(place, textOf('hostname')),
    mac: read(textOf('hw-address')?.replace(/^0x/i, ''), importedMac),
    clientId: read(textOf('client-id'), (text) => identifierOf(text, parseClientId)),
    relayPort: read(textOf('circuit-id'), (text) => ({ circuit: identifierOf(text, parseRelayId) })),
    address: read(textOf('ip-address'), importedAddress),
    tags: tagNames(classes),
  }));
}

/** Reads an identifier as Kea does: text in single quotes, or hex digits. */
function identifierOf(text: string, parse: (text: string) => Buffer | undefined): Buffer {
  const [, quoted] = /^'(.*)'$/.exec(text) ?? [];
  const bytes = parse(
    `hex:${quoted === undefined ? paddedHex(text.replace(/^0x/i, '').replaceAll(' ', ':')) : Buffer.from(quoted).toString('hex')}`,
  );
  if (bytes === undefined)
    throw wrongValue(`${text} is not an identifier`, 'write hex digits, or text in single quotes');
  return bytes;
}
