// Runs a lab's server in a virtual machine, where namespaces or taps are not allowed. This needs no privilege: the
// machines meet at a switch in this process, and the farm's control socket leads through a serial port.
import { once } from 'node:events';
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { FrameSwitch } from './frame-switch.ts';
import type { LabPlan, ServeCommand, ServerVm } from './lab-plan.ts';
import { serverMac } from './network.ts';
import { acceleratorOption, escapeOption, labCpuModel, qemuCommand, switchPort } from './qemu.ts';
import { Relay } from './relay.ts';
import { relaySocket, switchSocket } from './socket-paths.ts';

/** The nodes' private trees are in this memory too. */
const memoryMiB = (machines: number): number => 768 + 16 * machines;

/** Returns the command that starts the machine. Its output is that of the console. */
export function serverVmCommand({ sockets, network, machines }: LabPlan, vm: ServerVm): ServeCommand {
  const options = [
    ['-name', 'server', '-accel', acceleratorOption(vm.accelerator, 1), '-cpu', labCpuModel],
    ['-m', String(memoryMiB(machines.length))],
    ['-nodefaults', '-no-user-config', '-display', 'none', '-no-reboot', '-serial', 'stdio'],
    ['-kernel', vm.kernel, '-initrd', vm.initramfs, '-append', vm.kernelArgs],
    ['-drive', `if=virtio,format=raw,readonly=on,file.locking=off,file=${escapeOption(vm.root)}`],
    ['-netdev', switchPort('net0', switchSocket(sockets))],
    ['-device', `virtio-net-pci,netdev=net0,mac=${serverMac(network)},romfile=`],
    ['-chardev', `socket,id=relay,path=${escapeOption(relaySocket(sockets))}`],
    ['-device', 'virtio-serial-pci', '-device', 'virtserialport,chardev=relay'],
    ...Object.entries(vm.shares).map(([tag, path]) => [
      '-fsdev',
      `local,id=${tag},security_model=none,readonly=on,multidevs=remap,path=${escapeOption(path)}`,
      '-device',
      `virtio-9p-pci,fsdev=${tag},mount_tag=${tag}`,
    ]),
  ];
  const [command, args] = qemuCommand(options.flat(), true);
  return { command, args };
}

/** Opens the switch, and the farm's control socket. No server may be running for the farm. */
export async function openServerSockets({ sockets }: LabPlan, { controlSocket }: ServerVm): Promise<void> {
  const frames = new FrameSwitch();
  await listen(switchSocket(sockets), (port) => frames.connect(port));
  let relay: Relay | undefined;
  await listen(relaySocket(sockets), (port) => {
    relay = new Relay(port, port);
    port.on('error', () => {}); // the machine has ended, and `close` follows
    port.on('close', () => {
      relay = undefined;
    });
  });
  rmSync(controlSocket, { force: true });
  await listen(controlSocket, (client) => (relay === undefined ? client.destroy() : relay.add(client)));
}

async function listen(path: string, onConnection: (socket: Socket) => void): Promise<void> {
  await once(createServer(onConnection).listen(path), 'listening');
  chmodSync(path, 0o600);
}
