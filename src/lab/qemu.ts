// Builds the QEMU command line of one diskless PC (qemu(1)), with BIOS or UEFI.
import type { Accelerator, MachinePlan } from './lab-plan.ts';
import { otherTapName } from './network.ts';
import { tpmChannelFd } from './tpm.ts';

/** EDK2 firmware and pristine variables from Debian's ovmf package. */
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
  /** Unix socket of the switch, in a lab without taps. */
  readonly switch?: string | undefined;
}

/**
 * The default qemu64 cannot boot x86-64-v2 distributions such as RHEL 9. Features that emulate slowly are off: bytewise
 * copies (erms, fsrm), 5-level paging and memory access checks.
 */
export const labCpuModel = 'max,erms=off,fsrm=off,la57=off,mpx=off,smap=off,smep=off,pku=off';

/** The pause after a failed boot, which is long enough to read why it failed. */
const rebootDelayMs = 5000;

/** Escapes commas, which end a value in QEMU's option syntax. */
export function escapeOption(text: string): string {
  return text.replaceAll(',', ',,');
}

/**
 * Returns the arguments for qemu-system-x86_64. QMP for the supervisor is on stdin and stdout. `graphics=off` makes
 * SeaBIOS copy the text screen to the serial port (etc/sercon-port), so the console log has the output of BIOS, boot
 * ROM and loader; EDK2 prints there by itself.
 */
export function qemuArguments(machine: MachinePlan, tap: string, paths: QemuPaths): string[] {
  return [
    ['-name', escapeOption(machine.name)],
    // Sent as DHCP option 97, so it must be unique.
    ['-uuid', `00000000-0000-4000-8000-${machine.mac.replaceAll(':', '')}`],
    ...firmware(machine, paths),
    ['-accel', acceleratorOption(machine.accelerator ?? 'tcg', machine.cpus)],
    ['-cpu', machine.processor ?? labCpuModel],
    ['-smp', String(machine.cpus)],
    ['-m', String(machine.memoryMiB)],
    machine.rtc === undefined ? [] : ['-rtc', `base=${escapeOption(machine.rtc)}`],
    ['-nodefaults', '-no-user-config'],
    ['-display', 'none'],
    machine.screen
      ? [
          '-device',
          'VGA',
          '-device',
          'qemu-xhci',
          '-device',
          'usb-tablet',
          '-vnc',
          `unix:${escapeOption(paths.screen)}`,
        ]
      : [],
    machine.tpm ? tpm(machine) : [],
    ['-netdev', netdev('net0', tap, paths)],
    ['-device', `${machine.card},netdev=net0,mac=${machine.mac}${rom(machine)}`],
    ...otherDevices(machine, tap, paths),
    [
      '-chardev',
      `socket,id=console,path=${escapeOption(paths.serial)},server=on,wait=off,logfile=${escapeOption(paths.log)},logappend=on`,
    ],
    ['-serial', 'chardev:console'],
    ['-chardev', 'stdio,id=control,signal=off'],
    ['-mon', 'chardev=control,mode=control'],
    ['-qmp', `unix:${escapeOption(paths.monitor)},server=on,wait=off`],
  ].flat();
}

/** Without a pid namespace that ends it, QEMU has to die with the process that starts it. */
export function qemuCommand(args: readonly string[], diesWithParent: boolean): [string, readonly string[]] {
  const qemu = 'qemu-system-x86_64';
  return diesWithParent ? ['setpriv', ['--pdeathsig', 'KILL', qemu, ...args]] : [qemu, args];
}

function netdev(id: string, tap: string, paths: QemuPaths): string {
  return paths.switch === undefined
    ? `tap,id=${id},ifname=${tap},script=no,downscript=no`
    : switchPort(id, paths.switch);
}

/** Returns the value of `-netdev` for a port of the switch at `socket`. */
export function switchPort(id: string, socket: string): string {
  return `stream,id=${id},server=off,addr.type=unix,addr.path=${escapeOption(socket)}`;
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
      ['-boot', `n,reboot-timeout=${rebootDelayMs}`],
    ];
  }
  return [
    ['-machine', 'q35,graphics=off'],
    ['-drive', `if=pflash,unit=0,format=raw,readonly=on,file=${ovmfCode}`],
    ['-drive', `if=pflash,unit=1,format=raw,file=${escapeOption(paths.variables)}`],
    // EDK2 would first try PXE over IPv4 and IPv6 for two minutes (OvmfPkg/Library/PxeBcPcdProducerLib).
    ...(machine.firmware === 'uefi-http'
      ? ['IPv4PXESupport', 'IPv6PXESupport'].map((name) => ['-fw_cfg', `name=opt/org.tianocore/${name},string=n`])
      : []),
  ];
}

function otherDevices(
  { card, otherMacs = [], othersOnUsb = false, disks = [], sound = false }: MachinePlan,
  tap: string,
  paths: QemuPaths,
): string[][] {
  const controller = othersOnUsb ? [['-device', 'qemu-xhci,id=nics']] : [];
  const model = othersOnUsb ? 'usb-net,bus=nics.0' : card;
  const nics = otherMacs.flatMap((mac, index) => [
    ['-netdev', netdev(`net${index + 1}`, otherTapName(tap, index), paths)],
    ['-device', `${model},netdev=net${index + 1},mac=${mac}${othersOnUsb ? '' : ',romfile='}`],
  ]);
  const drives = disks.flatMap((file, index) => [
    ['-drive', `if=none,id=disk${index},format=raw,discard=unmap,file=${escapeOption(file)}`],
    ['-device', `virtio-blk-pci,drive=disk${index},serial=lab${index + 1}`],
  ]);
  const audio = ['-audiodev', 'none,id=sound', '-device', 'intel-hda', '-device', 'hda-output,audiodev=sound'];
  return [...controller, ...nics, ...drives, sound ? audio : []];
}

/** A BIOS machine gets the interface of a TPM chip (TIS), a UEFI machine that of a firmware TPM (CRB). */
function tpm({ firmware }: MachinePlan): string[] {
  return [
    ['-chardev', `socket,id=swtpm,fd=${tpmChannelFd}`],
    ['-tpmdev', 'emulator,id=tpm,chardev=swtpm'],
    ['-device', `${firmware === 'bios' ? 'tpm-tis' : 'tpm-crb'},tpmdev=tpm`],
  ].flat();
}

function rom({ firmware, rom }: MachinePlan): string {
  const index = firmware === 'bios' ? '' : ',bootindex=1'; // otherwise EDK2 would go to its shell after a failed boot
  return rom === 'card' ? index : `${index},romfile=${rom === 'none' ? '' : escapeOption(rom)}`;
}
