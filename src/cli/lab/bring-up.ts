// Starts a farm's nodes as virtual machines, and says how to look inside: for `farm lab up` and `farm demo`.
import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { Option } from 'commander';
import type { Mac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { imagesDirectory, labDirectory } from '../../farm/config/directory.ts';
import { cardsOf, type Farm } from '../../farm/config/farm.ts';
import { addNodes } from '../../farm/edit/add-nodes.ts';
import { chooseAccelerator } from '../../lab/accelerator.ts';
import { type Lab, labKernelArgs, startLab } from '../../lab/lab.ts';
import { type Accelerator, accelerators, type Card, type Firmware, type Rom, type ServeCommand } from '../../lab/lab-plan.ts';
import { findSocketDirectory, machineSockets } from '../../lab/socket-paths.ts';
import { commandName, commandPath } from '../package.ts';
import { table } from '../text.ts';

export interface LabChoice {
  readonly memoryMiB: number;
  readonly accel: Accelerator | 'auto';
  /** Card, firmware and ROM are optional: `MachineOptions` has the defaults, and the firmware is `bios`. */
  readonly card?: Card;
  readonly firmware?: Firmware;
  readonly rom?: Rom;
  readonly screen?: boolean;
  /** True if the lab goes on running when this command ends. */
  readonly keep: boolean;
  readonly signal?: AbortSignal;
}

/** Starts the first `count` nodes of a farm, adding what is missing. */
export async function bringUp(directory: string, count: number | undefined, choice: LabChoice): Promise<Lab> {
  const farm = await withNodes(directory, count);
  const network = farm.networks.find(({ link }) => link.kind === 'direct');
  if (network === undefined) throw new FarmError('config.invalid', "the farm has no network on this server's cards", 'add one to farm.yaml');
  const { keep, signal, accel, ...chosen } = choice;
  const hardware = { firmware: 'bios' as const, ...chosen, accelerator: await announceAccelerator(directory, farm, accel) };
  return startLab({
    directory: labDirectory(directory),
    farmDirectory: directory,
    network: { interface: network.link.interface, address: { address: network.server, prefix: network.subnet.prefix } },
    machines: bootable(farm)
      .slice(0, count)
      .map(({ name, mac }) => ({ name, mac, ...hardware })),
    serve: serveCommand(directory),
    keep,
    signal,
  });
}

export function accelOption(): Option {
  return new Option('--accel <kind>', 'QEMU accelerator; auto uses KVM if a test boot succeeds').choices(['auto', ...accelerators]).default('auto');
}

async function announceAccelerator(directory: string, farm: Farm, requested: LabChoice['accel']): Promise<Accelerator> {
  const kernels = farm.nodes.map(({ profile }) => join(imagesDirectory(directory), profile.image, 'current', 'kernel'));
  const { accelerator, kvmFailure } = await chooseAccelerator(requested, kernels.find(existsSync));
  const name = accelerator === 'kvm' ? 'KVM' : 'TCG (software emulation, slow)';
  console.error(`accelerator: ${name}${kvmFailure === undefined ? '' : `; KVM is not used: ${kvmFailure}`}`);
  return accelerator;
}

/** Returns the command that starts the server in a lab. */
export function serveCommand(farm: string): ServeCommand {
  // The machines' consoles are serial ports here; the last console named is /dev/console.
  return { command: process.execPath, args: [commandPath, '-C', farm, 'serve', '--log-format', 'json', '--kernel-args', labKernelArgs] };
}

/** Returns the nodes that a virtual card can stand for: the ones with a MAC address. */
function bootable(farm: Farm): readonly { readonly name: string; readonly mac: Mac }[] {
  return farm.nodes.flatMap(({ name, mac }) => (mac === undefined ? [] : [{ name, mac }]));
}

async function withNodes(directory: string, count: number | undefined): Promise<Farm> {
  const farm = loadFarm(directory);
  const present = bootable(farm).length;
  const missing = (count ?? (present === 0 ? 2 : present)) - present;
  if (missing <= 0) return farm;
  const taken = new Set(farm.nodes.flatMap(cardsOf));
  const macs: Mac[] = [];
  for (let number = 1; macs.length < missing; number++) {
    // QEMU's own prefix; the fourth byte keeps clear of what it hands out by itself.
    const mac = `52:54:00:fa:${(number >> 8).toString(16).padStart(2, '0')}:${(number & 255).toString(16).padStart(2, '0')}` as Mac;
    if (!taken.has(mac)) macs.push(mac);
  }
  const { added } = await addNodes(
    directory,
    macs.map((mac) => ({ mac })),
  );
  console.log(`added to farm.yaml: ${added.map(({ name, mac }) => `${name} (${mac})`).join(', ')}`);
  return loadFarm(directory);
}

/** Lists the commands that look into a running lab. */
export function howToLook(directory: string, lab: Lab): string {
  const [first = 'n1'] = lab.machines;
  const here = relative(process.cwd(), directory);
  const farm = `${commandName()} -C ${here.startsWith('..') ? directory : here || '.'}`;
  return table([
    [`  ${farm} status`, 'every node, live'],
    [`  ${farm} lab console ${first}`, 'its console, root is logged in where the profile says so (leave: Ctrl-])'],
    [`  ${farm} lab shell`, "a shell in the lab's network"],
    [`  tail -f ${lab.serveLog}`, 'what the server does'],
    [`  ${farm} lab down`, 'take everything down'],
  ]);
}

/** Lists the commands that show the screens of a lab's machines. */
export function howToSee({ directory, machines }: Lab): string {
  const sockets = findSocketDirectory(directory) ?? directory;
  return table(machines.map((name) => [`  vncviewer ${machineSockets(sockets, name).screen}`, `the screen of ${name}, with the viewer of TigerVNC`]));
}
