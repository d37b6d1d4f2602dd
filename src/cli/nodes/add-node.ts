// farm add-node: adds machines to farm.yaml, by MAC address or as they are switched on.
import { setTimeout } from 'node:timers/promises';
import { Command } from 'commander';
import { type Ipv4, mac, parseMac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { cardsIdentity } from '../../farm/config/farm.ts';
import { addNodes } from '../../farm/edit/add-nodes.ts';
import type { NewNode } from '../../farm/edit/taken.ts';
import { operatingSystem } from '../../farm/machines/sightings.ts';
import { dryRunOption, printDifference } from '../dry-run.ts';
import { fetchStatus } from '../farm-status.ts';
import { clientIdArgument, farmDirectory, ipv4Argument, numberArgument, several, uuidArgument } from '../options.ts';
import { printAdded } from './added-nodes.ts';

interface AddNodeOptions {
  readonly name?: string;
  readonly ip?: Ipv4;
  readonly id?: number;
  readonly uuid?: string;
  readonly clientId?: Buffer;
  readonly network?: string;
  readonly profile?: string;
  readonly tag: readonly string[];
  readonly discover?: number;
  readonly dryRun?: boolean;
}

export function addNodeCommand(): Command {
  return new Command('add-node')
    .description('add machines by their MAC addresses; name, address and id are the next free ones')
    .argument('[mac...]', '52:54:00:12:34:56, 52-54-00-12-34-56, 5254.0012.3456 or 525400123456; A,B for two cards of one machine')
    .option('--name <name>', 'host name')
    .option('--ip <address>', 'address', ipv4Argument)
    .option('--id <id>', 'openMosix node id, 1 to 65535', numberArgument(1, 65_535))
    .option('--uuid <guid>', 'its GUID, instead of a MAC address or beside it', uuidArgument)
    .option('--client-id <id>', 'its DHCP client id in hex or as text:NAME, likewise', clientIdArgument)
    .option('--network <network>', 'network of farm.yaml to take the address from (default: the first with a free one)')
    .option('--profile <profile>', 'profile of farm.yaml (default: default)')
    .option('--tag <tag>', 'a tag for them', several, [])
    .option(...dryRunOption)
    .option('--discover <count>', 'add the next unknown machines that are switched on, in their order', numberArgument(1, 65_535))
    .action(async (words: string[], options: AddNodeOptions, command: Command) => {
      // ROMs print an address with blanks, which make six arguments of it.
      const macs = parseMac(words.join(' ')) === undefined ? words : [words.join(' ')];
      if (options.discover !== undefined) return discover(farmDirectory(command), macs, options, options.discover);
      const directory = farmDirectory(command);
      const edited = await addNodes(directory, newNodes(macs, options), options.dryRun === true);
      if (options.dryRun === true) printDifference(edited);
      else printAdded(directory, edited);
    });
}

/** Pause between two looks at the unknown machines, in milliseconds. A ROM asks for some tens of seconds, and gets its address at its next question. */
const lookInterval = 500;

async function discover(directory: string, macs: readonly string[], options: AddNodeOptions, count: number): Promise<void> {
  if (macs.length > 0 || isForOne(options) || options.dryRun === true) {
    throw new FarmError('usage', '--discover finds the machines itself, and names them', 'give it --profile, --network and --tag alone');
  }
  const since = Date.now();
  process.stderr.write(`waiting for ${count} machines: switch them on one after the other, in the order of their names\n`);
  process.stderr.write('if a machine that boots from the network does not appear here: Ctrl-C, and farm doctor\n');
  for (let left = count; left > 0; ) {
    const { serving, unknown } = await fetchStatus(directory);
    if (!serving)
      throw new FarmError(
        'serve.absent',
        'farm serve is not running, and nobody else hears new machines',
        'start it in another terminal, or: systemctl start farm',
      );
    const found = unknown.filter(({ lastSeen, detail }) => lastSeen >= since && detail !== operatingSystem).slice(-left);
    // The machine that was heard last comes first in `unknown`: reversed, the list has the order in which people switched them on.
    for (const { mac: card } of [...found].reverse()) printAdded(directory, await addNodes(directory, newNodes([card], options)));
    left -= found.length;
    if (left > 0) await setTimeout(lookInterval);
  }
}

function isForOne({ name, ip, id, uuid, clientId }: AddNodeOptions): boolean {
  return [name, ip, id, uuid, clientId].some((option) => option !== undefined);
}

function newNodes(macs: readonly string[], options: AddNodeOptions): readonly NewNode[] {
  const { name, ip, id, uuid, clientId, network, profile, tag } = options;
  if (macs.length > 1 && isForOne(options)) {
    throw new FarmError('usage', '--name, --ip, --id, --uuid and --client-id are for one machine at a time', 'add the machines one by one, or let farm choose');
  }
  if (macs.length === 0 && uuid === undefined && clientId === undefined) {
    throw new FarmError('usage', 'which machine?', 'give its MAC address, e.g. farm add-node 52:54:00:12:34:56, or --uuid or --client-id');
  }
  const common = {
    name,
    address: ip,
    id,
    network,
    profile,
    tags: tag,
    ...(uuid === undefined ? {} : { uuid }),
    ...(clientId === undefined ? {} : { clientId }),
  };
  return macs.length === 0 ? [common] : macs.map((text) => ({ ...common, ...cardsIdentity(text.split(',').map(mac)) }));
}
