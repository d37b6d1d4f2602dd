// Imports `mac`, `ip` and `groups` from xCAT nodes, falling back to the first group that sets the value.
import { type Imported, importedAddress, importedMac, MachineList, tagNames } from './imported.ts';
import { stanzaObjects, tableObjects, type XcatObject } from './xcat-objects.ts';
import { valueFor } from './xcat-pattern.ts';

const handledKeys = new Set(['objtype', 'mac', 'ip', 'groups', 'disable']);

/** `nodetype` and `hwtype` values of infrastructure devices, which xCAT also lists as nodes. */
const equipment = new Set(['switch', 'pdu', 'bmc', 'fsp', 'bpa', 'hmc', 'cmm', 'mm']);

export function importXcat(text: string, source: string): Imported {
  const list = new MachineList();
  const objects = /^"?#node"?,/m.test(text) ? tableObjects(text, source, list) : stanzaObjects(text, source);
  // Tables mix group rows with node rows.
  const groupNames = new Set(objects.flatMap((object) => listAttribute(object, 'groups')));
  const typeOf = ({ name, attributes }: XcatObject): string =>
    attributes.get('objtype') ?? (groupNames.has(name) && !attributes.has('groups') ? 'group' : 'node');
  const groups = new Map(objects.filter((object) => typeOf(object) === 'group').map((group) => [group.name, group]));
  const members = [...groups.values()].map((group) => ({
    group: group.name,
    names: new Set(listAttribute(group, 'members')),
  }));
  const nodes = objects.filter((object) => typeOf(object) === 'node');
  for (const node of nodes) {
    const listing = members.filter(({ names }) => names.has(node.name)).map(({ group }) => group);
    addNode(list, node, [...listAttribute(node, 'groups'), ...listing], groups);
  }
  const others = new Set(
    nodes.flatMap(({ attributes }) => [...attributes.keys()].filter((key) => !handledKeys.has(key))),
  );
  if (others.size > 0) list.ignored.push(`attributes ${[...others].join(', ')}`);
  return list;
}

function addNode(
  list: MachineList,
  node: XcatObject,
  memberOf: readonly string[],
  groups: ReadonlyMap<string, XcatObject>,
): void {
  const { name, place } = node;
  const kind = [...listAttribute(node, 'nodetype'), ...listAttribute(node, 'hwtype')].find((word) =>
    equipment.has(word),
  );
  if (kind !== undefined) {
    list.ignored.push(`${place}: ${name}, whose type is ${kind}`);
    return;
  }
  const holders = [node, ...memberOf.flatMap((group) => groups.get(group) ?? [])];
  const attribute = (key: string): string | undefined =>
    holders.find(({ attributes }) => attributes.has(key))?.attributes.get(key);
  list.add(place, name, (read) => ({
    name: name === '__hostname__' ? undefined : list.hostName(place, name), // placeholder that nodeimport(1) replaces
    otherMacs: read(attribute('mac'), (text) => parseMacList(name, valueFor(name, text)).map(importedMac)),
    address: read(attribute('ip'), (text) => importedAddress(valueFor(name, text))),
    tags: tagNames(memberOf.filter((group) => group !== 'all')),
  }));
}

/** Returns the MAC addresses in `MAC!host|MAC!host`, those matching the node's name first. */
function parseMacList(name: string, text: string): readonly string[] {
  const nics = text.split('|').map((nic) => nic.split('!'));
  const rank = ([, host = name]: readonly string[]): number => Number(host !== name);
  return nics.sort((a, b) => rank(a) - rank(b)).map(([nic = '']) => nic);
}

function listAttribute({ attributes }: XcatObject, key: string): readonly string[] {
  return attributes.get(key)?.match(/[^\s,]+/g) ?? [];
}
