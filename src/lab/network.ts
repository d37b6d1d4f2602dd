// Describes the lab's network for ip-batch(8): a bridge in place of the server's interface, and one tap for each
// NIC.
import { type Ipv4, ipv4Bytes, type Mac, macFromBytes } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import type { LabNetwork, MachinePlan } from './lab-plan.ts';

/** Returns the name of the tap of the machine at `index`. */
export function tapName(index: number): string {
  return `labtap${index}`;
}

/** Returns the name of the tap for the address at `index` of a machine's `otherMacs`. */
export function otherTapName(tap: string, index: number): string {
  return `${tap}-${index + 1}`;
}

/** Returns a MAC address that follows from a host's IP address, so that it is the same in a resumed lab. */
export function fixedMac(address: Ipv4): Mac {
  return macFromBytes(Buffer.concat([Buffer.from([0x02, 0x00]), ipv4Bytes(address)]));
}

export function serverMac({ address }: LabNetwork): Mac {
  return fixedMac(address.address);
}

/**
 * Returns `ip -batch` commands for a new network namespace. The bridge needs a fixed MAC address: by default it changes
 * as taps are added, leaving booting machines with stale ARP entries.
 */
export function networkCommands(network: LabNetwork, machines: readonly Pick<MachinePlan, 'otherMacs'>[]): string[] {
  const { interface: bridge, address } = network;
  // IFNAMSIZ is 16 with its final NUL; the kernel refuses "/", ":" and blanks in a name (dev_valid_name).
  if (
    !/^[^\s/:]{1,15}$/.test(bridge) ||
    bridge.startsWith('-') ||
    bridge === '.' ||
    bridge === '..' ||
    bridge === 'lo' ||
    bridge.startsWith('labtap')
  ) {
    throw new FarmError(
      'lab.interface',
      `the lab cannot name its bridge "${bridge}"`,
      'give the interface in farm.yaml a name of at most 15 characters, such as eth1',
    );
  }
  const commands = [
    'link set lo up',
    `link add ${bridge} address ${serverMac(network)} type bridge forward_delay 0 stp_state 0`,
    `address add ${address.address}/${address.prefix} broadcast + dev ${bridge}`,
    `link set ${bridge} up`,
  ];
  for (const [index, { otherMacs = [] }] of machines.entries()) {
    const first = tapName(index);
    for (const tap of [first, ...otherMacs.map((_, other) => otherTapName(first, other))])
      commands.push(`tuntap add dev ${tap} mode tap`, `link set ${tap} master ${bridge} up`);
  }
  return commands;
}
