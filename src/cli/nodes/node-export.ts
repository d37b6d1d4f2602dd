// `farm node export`: prints nodes as a list, or as another DHCP server's reservations.
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { stringify } from 'yaml';
import { FarmError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { editableText, loadFarm } from '../../config/config.ts';
import { configFile } from '../../config/directory.ts';
import { nodesAsWritten } from '../../config/edit/nodes-text.ts';
import { type Farm, macsOf, type Node } from '../../config/farm.ts';
import { clientIdText } from '../../config/identifiers.ts';
import { csvColumns } from '../../nodes/import/columns.ts';
import { dnsmasqReservations, keaReservations } from '../../nodes/import/servers/export-reservations.ts';
import { chosenOrAllNodes, type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { printWarnings } from '../print-warnings.ts';
import { report } from '../report.ts';

interface ExportOptions extends ExcludeOption {
  readonly format: 'csv' | 'yaml' | 'json' | 'dnsmasq' | 'kea';
  readonly network?: string;
}

export function nodeExport(): Command {
  return withExclude(
    new Command('export')
      .description('export nodes for farm node import, or as reservations for dnsmasq or Kea')
      .argument('[nodes...]', nodesArgument),
  )
    .addOption(
      new Option('--format <format>', 'output format; only yaml and json have all keys')
        .choices(['csv', 'yaml', 'json', 'dnsmasq', 'kea'])
        .default('yaml'),
    )
    .option('--network <network>', 'export only the nodes of this network')
    .action(async (sets: string[], { format, network, ...exclude }: ExportOptions, command: Command) => {
      const directory = farmDirectory(command);
      const farm = loadFarm(directory);
      const nodes = onlyOfNetwork(chosenOrAllNodes(exclude, sets)(farm), farm, network);
      if (format === 'dnsmasq' || format === 'kea') {
        const { text, warnings } = format === 'kea' ? keaReservations(nodes) : dnsmasqReservations(nodes);
        process.stdout.write(text);
        printWarnings(warnings);
      } else if (format === 'csv') {
        const csv = await import('csv-stringify/sync');
        // Spreadsheets may take these for separators too.
        process.stdout.write(csv.stringify([csvColumns, ...nodes.map(csvCells)], { quoted_match: /[;\t]/ }));
      } else {
        const written = nodesAsWritten(editableText(readInput(join(directory, configFile)), directory));
        const data = { nodes: Object.fromEntries(nodes.map(({ name }) => [name, written[name]])) };
        report({ json: format === 'json' }, data, () => yamlText(data));
      }
    });
}

/** The library puts these control characters in double quotes, but does not escape them. `report` would replace them. */
function yamlText(data: object): string {
  return stringify(data).replace(/[\x7f-\x9f]/g, (character) => `\\x${character.charCodeAt(0).toString(16)}`);
}

function onlyOfNetwork(nodes: readonly Node[], farm: Farm, name: string | undefined): readonly Node[] {
  if (name === undefined) return nodes;
  const names = farm.networks.map((network) => network.name);
  if (!names.includes(name))
    throw new FarmError('node.network', `there is no network ${name}`, `networks of farm.yaml: ${names.join(', ')}`);
  return nodes.filter(({ network }) => network.name === name);
}

function csvCells({ name, id, address, profile, tags, uuid, clientId, ...nics }: Node): readonly string[] {
  const own = tags.filter((tag) => !profile.tags.includes(tag));
  const shownProfile = profile.name === 'default' ? '' : profile.name;
  return [
    name,
    String(id),
    macsOf(nics).join('|'),
    address,
    shownProfile,
    own.join(' '),
    uuid ?? '',
    clientId === undefined ? '' : clientIdText(clientId),
  ];
}
