// Adds a special PC to a running lab: one with a drive, or on another network.

import { rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { Lab } from '../../src/lab/lab.ts';
import { labCpuModel } from '../../src/lab/qemu.ts';

export const uefi: readonly string[] = ['-machine', 'q35', '-bios', '/usr/share/ovmf/OVMF.fd'];

export interface SpareMachine {
  /** The name of the machine's console in the lab. */
  readonly name: string;
  readonly mac: string;
  readonly bridge?: string;
  readonly qemu: readonly string[];
}

/** Runs the machine during `use`. Its NIC has no boot ROM. Errors from `use` include the console tail. */
export async function withMachine(
  lab: Lab,
  { name, mac, bridge = 'farm0', qemu }: SpareMachine,
  use: () => Promise<void>,
): Promise<void> {
  const log = lab.consoleLog(name);
  const tap = `tap-${name}`;
  rmSync(log, { force: true });
  await lab.exec('sh', ['-c', `ip tuntap add dev ${tap} mode tap && ip link set ${tap} master ${bridge} up`]);
  await lab.exec('qemu-system-x86_64', [
    ...[
      '-daemonize',
      '-pidfile',
      `${log}.pid`,
      '-m',
      '512',
      '-cpu',
      labCpuModel,
      '-display',
      'none',
      '-nodefaults',
      '-vga',
      'std',
    ],
    ...[
      '-netdev',
      `tap,id=n,ifname=${tap},script=no,downscript=no`,
      '-device',
      `virtio-net-pci,id=nic,netdev=n,mac=${mac},romfile=`,
    ],
    ...[
      '-chardev',
      `socket,id=c,path=${lab.consoleSocket(name)},server=on,wait=off,logfile=${log}`,
      '-serial',
      'chardev:c',
      ...qemu,
    ],
  ]);
  try {
    await use();
  } catch (error) {
    throw new Error(`${error}\n${(await readFile(log, 'utf8')).slice(-2000)}`, { cause: error });
  } finally {
    await lab.exec('sh', ['-c', `kill -KILL "$(cat "$0")" && ip link delete ${tap}`, `${log}.pid`]);
  }
}
