// Builds the QEMU command line of one diskless PC (qemu(1)), with BIOS or UEFI.
import type { Accelerator, MachinePlan } from './lab-plan.ts';

/** Files of Debian's package ovmf: EDK2's firmware, and the variables of a machine that was never switched on. */
const ovmfCode = '/usr/share/OVMF/OVMF_CODE_4M.fd';
export const ovmfVariables = '/usr/share/OVMF/OVMF_VARS_4M.fd';

export interface QemuPaths {
  /** Unix socket of the serial console. */
  readonly serial: string;
  /** File that keeps everything the console printed. */
  readonly log: string;
  /** Unix socket of a QMP monitor for other programs. */
  readonly monitor: string;
  /** Unix socket of the VNC server of a machine with a screen. */
  readonly screen: string;
  /** File with the machine's own UEFI variables; a BIOS machine has none. */
  readonly variables: string;
}

/**
 * The emulated processor. Distributions that want x86-64-v2 (RHEL 9 and its kin) do not start on the default qemu64. Features that are slow in emulation are
 * off: copying memory byte by byte (erms, fsrm), a fifth level of page tables, and checks at accesses to memory.
 */
export const labProcessor = 'max,erms=off,fsrm=off,la57=off,mpx=off,smap=off,smep=off,pku=off';

/** Time that a PC waits after it found nothing to boot, in milliseconds: long enough to read why. */
const retryDelay = 5000;

/** Escapes commas, which end a value in QEMU's option syntax. */
function value(text: string): string {
  return text.replaceAll(',', ',,');
}

/**
 * Returns the arguments for qemu-system-x86_64. QMP for the supervisor is on stdin and stdout. `graphics=off` makes SeaBIOS copy the text screen to the
 * serial port (etc/sercon-port), so the console log has the output of BIOS, boot ROM and loader; EDK2 prints there by itself.
 */
export function qemuArguments(machine: MachinePlan, tap: string, paths: QemuPaths): string[] {
  return [
    ['-name', value(machine.name)],
    ['-uuid', `00000000-0000-4000-8000-${machine.mac.replaceAll(':', '')}`], // DHCP option 97 tells the server this UUID, which has to differ from machine to machine, as a real PC's does
    ...firmware(machine, paths),
    ['-accel', acceleratorOption(machine.accelerator ?? 'tcg', machine.cpus)],
    ['-cpu', machine.processor ?? labProcessor],
    ['-smp', String(machine.cpus)],
    ['-m', String(machine.memoryMiB)],
    ['-nodefaults', '-no-user-config'],
    ['-display', 'none'],
    machine.screen ? ['-device', 'VGA', '-device', 'qemu-xhci', '-device', 'usb-tablet', '-vnc', `unix:${value(paths.screen)}`] : [],
    ['-netdev', `tap,id=net0,ifname=${tap},script=no,downscript=no`],
    ['-device', `${machine.card},netdev=net0,mac=${machine.mac}${rom(machine)}`],
    ['-chardev', `socket,id=console,path=${value(paths.serial)},server=on,wait=off,logfile=${value(paths.log)},logappend=on`],
    ['-serial', 'chardev:console'],
    ['-chardev', 'stdio,id=control,signal=off'],
    ['-mon', 'chardev=control,mode=control'],
    ['-qmp', `unix:${value(paths.monitor)},server=on,wait=off`],
  ].flat();
}

export function acceleratorOption(accelerator: Accelerator, cpus: number): string {
  // 256 MiB hold the translated code of a whole boot; QEMU's default is 1 GiB per machine.
  return accelerator === 'kvm' ? 'kvm' : `tcg,thread=${cpus === 1 ? 'single' : 'multi'},tb-size=256`;
}

/** Returns the options for the board and its firmware. */
function firmware(machine: MachinePlan, paths: QemuPaths): string[][] {
  if (machine.firmware === 'bios') {
    return [
      ['-machine', 'pc,graphics=off'],
      ['-boot', `n,reboot-timeout=${retryDelay}`],
    ];
  }
  return [
    ['-machine', 'q35,graphics=off'],
    ['-drive', `if=pflash,unit=0,format=raw,readonly=on,file=${ovmfCode}`],
    ['-drive', `if=pflash,unit=1,format=raw,file=${value(paths.variables)}`],
    // EDK2 comes to HTTP boot after two minutes of PXE over IPv4 and IPv6 that nobody answers (OvmfPkg/Library/PxeBcPcdProducerLib).
    ...(machine.firmware === 'uefi-http' ? ['IPv4PXESupport', 'IPv6PXESupport'].map((name) => ['-fw_cfg', `name=opt/org.tianocore/${name},string=n`]) : []),
  ];
}

function rom({ firmware, rom }: MachinePlan): string {
  const index = firmware === 'bios' ? '' : ',bootindex=1'; // otherwise EDK2 would go to its shell after a failed boot
  return rom === 'card' ? index : `${index},romfile=${rom === 'none' ? '' : value(rom)}`;
}
