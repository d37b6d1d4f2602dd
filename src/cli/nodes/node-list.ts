// farm node list and show: the machines in farm.yaml, and where each of their values comes from.

import { Command } from 'commander';
import { printable } from '../../base/printable.ts';
import { loadFarm } from '../../config/config.ts';
import { interfaceAddress } from '../../config/devices/interfaces.ts';
import { identityText, macsOf, type Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { clientIdText } from '../../config/identifiers.ts';
import { shownValues } from '../../config/inherited-keys.ts';
import { defaultRoom } from '../../config/rooms.ts';
import { mergeVars } from '../../config/vars.ts';
import { chosenNodes, chosenOrAllNodes, type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { report } from '../report.ts';
import { table } from '../text.ts';

interface ListOptions extends ExcludeOption {
  readonly json?: boolean;
  readonly fold?: boolean;
}

export function nodeList(): Command {
  return withExclude(new Command('list').description('list nodes').argument('[nodes...]', nodesArgument))
    .option('--fold', 'print only the names, folded into ranges: n[1-20]')
    .option('--json', 'output as JSON')
    .action((sets: string[], options: ListOptions, command: Command) => {
      const farm = loadFarm(farmDirectory(command));
      const nodes = chosenOrAllNodes(options, sets)(farm);
      report(options, nodes.map(summary), () => {
        if (options.fold === true) return `${foldNames(nodes.map(({ name }) => name))}\n`;
        if (farm.nodes.length === 0) return 'No nodes yet. Add one with: farm add-node MAC\n';
        if (nodes.length === 0) return 'No nodes match the selection.\n';
        return table([['NODE', 'ID', 'ADDRESS', 'MACHINE', 'PROFILE', 'TAGS'], ...nodes.map(listRow)]);
      });
    });
}

function listRow(node: Node): readonly string[] {
  return [node.name, String(node.id), node.address, identityText(node), node.profile.name, node.tags.join(' ')];
}

function summary({ name, id, mac, otherMacs, uuid, clientId, address, network, profile, room, tags }: Node): object {
  return {
    name,
    id,
    mac,
    otherMacs,
    uuid,
    clientId: clientId === undefined ? undefined : clientIdText(clientId),
    address,
    network: network.name,
    profile: profile.name,
    room: room.name,
    tags,
  };
}

export function nodeShow(): Command {
  return withExclude(
    new Command('show')
      .description('show node settings and their source: node, profile or default')
      .argument('<nodes...>', nodesArgument),
  )
    .option('--json', 'output as JSON')
    .action((sets: string[], options: ListOptions, command: Command) => {
      const nodes = chosenNodes(options, sets)(loadFarm(farmDirectory(command)));
      const shown = nodes.map((node) => ({ ...summary(node), values: valuesOf(node) }));
      report(options, shown, () => `${nodes.map(settingsText).join('\n')}\n`);
    });
}

function settingsText(node: Node): string {
  return `${node.name}\n${table(valuesOf(node).map(({ key, value, from }) => [`  ${key}`, formatValue(value), from]))}`;
}

interface Value {
  readonly key: string;
  readonly value: unknown;
  readonly from: string;
}

function valuesOf(node: Node): readonly Value[] {
  const { name, profile, network, tags } = node;
  const own = `node ${name}`;
  const ownValue = (key: string, value: unknown): readonly Value[] =>
    value === undefined ? [] : [{ key, value, from: own }];
  return [
    ...ownValue('id', node.id),
    ...ownValue('mac', node.otherMacs === undefined ? node.mac : macsOf(node)),
    ...ownValue('client_id', node.clientId === undefined ? undefined : clientIdText(node.clientId)),
    ...ownValue('uuid', node.uuid),
    ...ownValue('relay_port', node.relayPort === undefined ? undefined : identityText({ relayPort: node.relayPort })),
    ...ownValue('ip', node.address),
    { key: 'network', value: network.name, from: `ip ${node.address}` },
    { key: 'profile', value: [profile.name, ...profile.ancestors].join(' <- '), from: own },
    ...ownValue('room', node.room.name === defaultRoom ? undefined : node.room.name),
    ...tags.map((tag) => ({
      key: 'tag',
      value: tag,
      from: profile.tags.includes(tag) ? `profile ${profile.name}` : own,
    })),
    ...shownValues(profile).map(({ key, value }) => ({ key, value, from: profile.origins[key] ?? 'default' })),
    ...deviceValues(node),
    ...mergeVars(node.vars).resolved,
    ...node.options.map((option) => ({ key: `option ${option.name}`, value: option.code, from: own })),
    ...profile.options.map((option) => ({
      key: `option ${option.name}`,
      value: option.code,
      from: `profile ${profile.name}`,
    })),
  ];
}

/** An interface is shown with the address that the node gets from its range. */
function deviceValues(node: Node): readonly Value[] {
  const { mounts, disks, origins } = node.profile;
  const interfaces = node.profile.interfaces.map((setting) => {
    const cidr = interfaceAddress(setting, node);
    return cidr === undefined ? setting : { ...setting, address: `${cidr.address}/${cidr.prefix}` };
  });
  return Object.entries({ interfaces, mounts, disks }).flatMap(([key, entries]) =>
    entries.map(({ name, ...value }) => ({
      key: `${key}.${name}`,
      value,
      from: origins[`${key}.${name}`] ?? 'default',
    })),
  );
}

function formatValue(value: unknown): string {
  return Array.isArray(value) ? value.map(formatItem).join(' ') || '-' : formatItem(value);
}

/** Formats a value on one line; user-defined values may be nested or multi-line. */
function formatItem(value: unknown): string {
  const text = typeof value === 'object' ? JSON.stringify(value) : String(value);
  return /\p{Cc}/u.test(text) ? printable(JSON.stringify(text)) : text;
}
