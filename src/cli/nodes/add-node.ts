// farm add-node: adds machines to farm.yaml, by MAC address or as they are switched on.

import { setTimeout } from 'node:timers/promises';
import { Command } from 'commander';
import { type Ipv4, mac, parseMac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { shortMacWarnings } from '../../config/assumptions.ts';
import { addNodes } from '../../config/edit/add-nodes.ts';
import type { NewNode } from '../../config/edit/node-allocator.ts';
import { identityFromMacs, type Node } from '../../config/farm.ts';
import { operatingSystem } from '../../nodes/machines/boot-tracker.ts';
import { dryRunOption } from '../dry-run.ts';
import { fetchStatus } from '../farm-status.ts';
import { clientIdArgument, uuidArgument } from '../identifier-arguments.ts';
import { collectRepeated, farmDirectory, ipv4Argument, numberArgument } from '../options.ts';
import { printWarnings } from '../print-warnings.ts';
import { printAdded } from './added-nodes.ts';
import { printDryRun } from './edit-warnings.ts';

interface AddNodeOptions {
  readonly name?: string;
  readonly ip?: Ipv4;
  readonly id?: number;
  readonly uuid?: string;
  readonly clientId?: Buffer;
  readonly network?: string;
  readonly profile?: string;
  readonly room?: string;
  readonly tag: readonly string[];
  readonly discover?: number;
  readonly dryRun?: boolean;
}

export function addNodeCommand(): Command {
  return new Command('add-node')
    .description('add nodes by MAC address, assigning the next free name, IP address and ID')
    .argument(
      '[mac...]',
      '52:54:00:12:34:56, 52-54-00-12-34-56, 5254.0012.3456 or 525400123456; A,B for a machine with two NICs',
    )
    .option('--name <name>', 'host name')
    .option('--ip <address>', 'IP address', ipv4Argument)
    .option('--id <id>', 'openMosix node id, 1 to 65535', numberArgument(1, 65_535))
    .option('--uuid <guid>', 'identify the machine by GUID, with or without a MAC address', uuidArgument)
    .option(
      '--client-id <id>',
      'identify the machine by DHCP client ID (hex or text:NAME), with or without a MAC address',
      clientIdArgument,
    )
    .option('--network <network>', 'network to allocate the address from (default: the first with a free address)')
    .option('--profile <profile>', 'profile to assign (default: default)')
    .option('--room <room>', 'room in which it stands')
    .option('--tag <tag>', 'add a tag (repeatable)', collectRepeated, [])
    .option(...dryRunOption)
    .option(
      '--discover <count>',
      'wait for this many unknown machines and add them in the order they boot',
      numberArgument(1, 65_535),
    )
    .action(async (args: string[], options: AddNodeOptions, command: Command) => {
      // Boot ROMs print a MAC address with spaces, so it may arrive as six arguments.
      const macs = parseMac(args.join(' ')) === undefined ? args : [args.join(' ')];
      if (options.discover !== undefined) return discover(farmDirectory(command), macs, options, options.discover);
      const directory = farmDirectory(command);
      const edited = await addNodes(directory, newNodes(macs, options), options.dryRun === true);
      if (options.dryRun === true) printDryRun(edited);
      else {
        printAdded(directory, edited);
        if (options.ip === undefined) notePlaceholders(edited.added);
      }
      printWarnings(shortMacWarnings(macs.flatMap((text) => text.split(','))));
    });
}

/** A boot ROM that another DHCP server has answered waits only a few seconds for farm's offer. */
const pollIntervalMs = 250;

async function discover(
  directory: string,
  macs: readonly string[],
  options: AddNodeOptions,
  count: number,
): Promise<void> {
  if (macs.length > 0 || hasSingleNodeOptions(options) || options.dryRun === true) {
    throw new FarmError(
      'usage',
      '--discover finds the machines itself, and names them',
      'combine it only with --profile, --room, --network and --tag',
    );
  }
  const since = Date.now();
  await unknownMachines(directory);
  process.stderr.write(
    count === 1
      ? 'waiting for 1 machine: switch it on\n'
      : `waiting for ${count} machines: switch them on one after the other, in the order of their names\n`,
  );
  process.stderr.write(
    'if a machine boots from the network and does not appear here, press Ctrl-C and run: farm doctor\n',
  );
  const added: Node[] = [];
  while (added.length < count) {
    const found = (await unknownMachines(directory))
      .filter(({ lastSeen, detail }) => lastSeen >= since && detail !== operatingSystem)
      .slice(added.length - count);
    // `unknown` is newest first; reverse it to get power-on order.
    for (const { mac: nic } of [...found].reverse()) {
      // A node that has booted meanwhile has freed its placeholder. Printing that again would look like a conflict.
      const avoided = new Set(added.map(({ address }) => address));
      const machines = newNodes([nic], options).map((machine) => ({ ...machine, avoided }));
      const edited = await addNodes(directory, machines);
      printAdded(directory, edited);
      added.push(...edited.added);
    }
    if (added.length < count) await setTimeout(pollIntervalMs);
  }
  notePlaceholders(added);
}

function notePlaceholders(added: readonly Node[]): void {
  if (!added.some(({ network, mac: nic }) => network.checksMacs && nic !== undefined)) return;
  process.stderr.write(
    'note: the other DHCP server chooses the real addresses; each replaces the one above when its node boots\n',
  );
}

async function unknownMachines(directory: string) {
  const { serving, unknown } = await fetchStatus(directory);
  if (serving) return unknown;
  throw new FarmError(
    'serve.absent',
    'farm serve is not running, so new machines cannot be discovered',
    'start it in another terminal, or: systemctl start farm',
  );
}

function hasSingleNodeOptions({ name, ip, id, uuid, clientId }: AddNodeOptions): boolean {
  return [name, ip, id, uuid, clientId].some((option) => option !== undefined);
}

function newNodes(macs: readonly string[], options: AddNodeOptions): readonly NewNode[] {
  const { name, ip, id, uuid, clientId, network, profile, room, tag } = options;
  if (macs.length > 1 && hasSingleNodeOptions(options)) {
    throw new FarmError(
      'usage',
      '--name, --ip, --id, --uuid and --client-id are for one machine at a time',
      'add the machines one by one, or let farm choose',
    );
  }
  if (macs.length === 0 && uuid === undefined && clientId === undefined) {
    throw new FarmError(
      'usage',
      'no machine specified',
      'give its MAC address, e.g. farm add-node 52:54:00:12:34:56, or --uuid or --client-id',
    );
  }
  const common = {
    name,
    address: ip,
    id,
    network,
    profile,
    tags: tag,
    ...(room === undefined ? {} : { extra: { room } }),
    ...(uuid === undefined ? {} : { uuid }),
    ...(clientId === undefined ? {} : { clientId }),
  };
  return macs.length === 0
    ? [common]
    : macs.map((text) => ({ ...common, ...identityFromMacs(text.split(',').map(mac)) }));
}
