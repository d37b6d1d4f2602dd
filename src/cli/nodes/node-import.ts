// `farm node import`: adds and updates nodes from a list of machines.
import { basename } from 'node:path';
import { Command, Option } from 'commander';
import { type Ipv4, inNetwork } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { readFileArgument } from '../../base/files/read-input.ts';
import { defaultGateways } from '../../base/network/default-route.ts';
import { loadFarm } from '../../config/config.ts';
import { type Displaced, nodesInTheWay } from '../../config/edit/displaced-nodes.ts';
import { omissionLines } from '../../config/edit/imported-settings.ts';
import { type KnownNode, mergeNodes, newNames } from '../../config/edit/merge-nodes.ts';
import { refusalError, refusalLines, sortRefusals } from '../../config/edit/refusal.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { chooseMachines } from '../../nodes/import/choice.ts';
import { type ImportFormat, importFormats } from '../../nodes/import/format-names.ts';
import { withoutGateways } from '../../nodes/import/gateways.ts';
import type { Imported } from '../../nodes/import/imported.ts';
import { includesOf, noIncludes } from '../../nodes/import/includes.ts';
import { nodeListText, printable } from '../../nodes/import/list-text.ts';
import { dryRunOption } from '../dry-run.ts';
import { commandWithEncoding, encodingOption } from '../encoding-option.ts';
import { warnOfMovedNodes } from '../id-warnings.ts';
import { collectRepeated, farmDirectory } from '../options.ts';
import { printAdded } from './added-nodes.ts';
import { forceOption, possiblyRunning, runningNodesGuard } from './disruption-guard.ts';
import { printDryRun } from './edit-warnings.ts';
import { warnOfOldNames } from './old-names.ts';

interface ImportOptions {
  readonly format?: ImportFormat;
  readonly encoding?: string;
  readonly profile?: string;
  readonly network?: string;
  readonly keepAddresses: boolean;
  readonly only: readonly string[];
  readonly exclude: readonly string[];
  readonly skip?: boolean;
  readonly force?: boolean;
  readonly dryRun?: boolean;
}

export function nodeImport(): Command {
  return new Command('import')
    .description('add or update nodes from CSV, YAML, JSON, a DHCP server, a router, Warewulf, xCAT or FOG')
    .argument('<file>', 'file to import, or - for standard input')
    .addOption(new Option('--format <format>', 'input format (default: autodetect)').choices(importFormats))
    .option(...encodingOption)
    .option('--profile <profile>', 'profile for nodes that specify none')
    .option('--network <network>', 'network to allocate missing addresses from')
    .option('--no-keep-addresses', 'ignore the addresses in the file and allocate new ones')
    .option(
      '--only <machines>',
      'import only these: names, patterns (pc*), addresses or subnets (repeatable)',
      collectRepeated,
      [],
    )
    .option('-x, --exclude <machines>', 'leave these out (repeatable)', collectRepeated, [])
    .option('--skip', 'skip nodes that cannot be added instead of failing')
    .option(...forceOption)
    .option(...dryRunOption)
    .action(
      async (
        file: string,
        {
          format,
          encoding,
          profile,
          network,
          keepAddresses,
          only,
          exclude,
          skip = false,
          force = false,
          dryRun = false,
        }: ImportOptions,
        command: Command,
      ) => {
        const { formatOf, importNodes } = await import('../../nodes/import/formats.ts');
        const source = file === '-' ? 'standard input' : basename(file);
        const decoding = { encoding, commandWith: commandWithEncoding };
        const text = nodeListText(readFileArgument(file), source, decoding);
        const read = format ?? formatOf(text);
        const directory = farmDirectory(command);
        let loaded: Farm | undefined;
        // Load the farm lazily; that is slow with many nodes.
        const farm = (): Farm => {
          loaded ??= loadFarm(directory);
          return loaded;
        };
        const fits = (address: Ipv4): boolean => farm().networks.some(({ subnet }) => inNetwork(subnet, address));
        const listed = importNodes(text, source, read, file === '-' ? noIncludes : includesOf(file, decoding), fits);
        printRemarks(listed);
        if (listed.nodes.length + listed.refused.length === 0)
          throw new FarmError(
            'import.empty',
            `no machine was found in ${source}`,
            `it was read as ${read}; name another format with --format: ${importFormats.join(', ')}`,
          );
        const chosen = withoutGateways(chooseMachines(listed, only, exclude), farm().networks, defaultGateways());
        printRemarks(chosen);
        const { nodes, refused } = chosen;
        const wanted = nodes.map((node) => ({
          ...node,
          profile: node.profile ?? profile,
          ...(keepAddresses ? {} : { address: undefined }),
          network: node.address === undefined || !keepAddresses ? network : undefined,
        }));
        const running = await possiblyRunning(directory, force ? [] : nodesInTheWay(farm().nodes, wanted));
        const guard = runningNodesGuard({ force, dryRun });
        const edited = await mergeNodes(directory, wanted, running, dryRun, guard, (unfit) => {
          const all = [...refused, ...unfit];
          if (all.length > 0 && (!skip || unfit.length === nodes.length))
            throw refusalError(all, nodes.length - unfit.length);
        });
        printNotImported(sortRefusals([...refused, ...edited.refused]).flatMap(refusalLines));
        printNotImported(omissionLines(edited.omissions));
        for (const note of edited.notes) process.stderr.write(`${note}\n`);
        printDisplaced(edited.displaced);
        if (dryRun) return printDryRun(edited);
        printKnown(edited.known, edited.displaced);
        if (edited.known.some(({ differences }) => differences.length > 0)) warnOfMovedNodes(edited);
        warnOfOldNames(directory, newNames(edited.known));
        printAdded(directory, edited);
      },
    );
}

function printDisplaced(displaced: readonly Displaced[]): void {
  for (const { node, placeholder } of displaced)
    process.stderr.write(
      `note: the list gives ${node.address} to another machine, so ${node.name} gets the placeholder ${placeholder} until it boots\n`,
    );
}

function printKnown(known: readonly KnownNode[], displaced: readonly Displaced[]): void {
  const moved = new Set(displaced.map(({ node }) => node.name));
  const same = known
    .filter(({ name, differences }) => differences.length === 0 && !moved.has(name))
    .map(({ name }) => name);
  if (same.length > 0) console.log(`unchanged: ${foldNames(same)}`);
  for (const { name, differences } of known) {
    const changes = differences.map(({ key, before, after }) => `${key} ${valueText(before)} -> ${valueText(after)}`);
    if (changes.length > 0) console.log(`${name}: ${changes.join(', ')}`);
  }
}

function valueText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`;
  return typeof value === 'object' ? JSON.stringify(value) : String(value ?? '(none)');
}

function printRemarks({ notes, ignored }: Imported): void {
  for (const note of notes) process.stderr.write(`${printable(note)}\n`);
  printNotImported(ignored);
}

function printNotImported(lines: readonly string[]): void {
  for (const line of lines) process.stderr.write(`not imported: ${printable(line)}\n`);
}
