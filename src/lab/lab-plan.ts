// A lab's configuration with defaults applied. `startLab` writes it to a file for the supervisor.

import * as z from 'zod';
import { type Mac, parseMac } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import { ipv4Schema, routerSchema } from './router-plan.ts';

/** The NICs for which QEMU has an iPXE option ROM, for BIOS and UEFI. */
export const nicModels = [
  'e1000',
  'e1000e',
  'i82559er',
  'ne2k_pci',
  'pcnet',
  'rtl8139',
  'virtio-net-pci',
  'vmxnet3',
] as const;
export type NicModel = (typeof nicModels)[number];

/** `uefi` is stock EDK2, which tries PXE first; `uefi-http` disables PXE to reach HTTP boot immediately. */
export const firmwares = ['bios', 'uefi', 'uefi-http'] as const;
export type Firmware = (typeof firmwares)[number];

/** The NIC's boot ROM: QEMU's default (`card`), none, or a file. */
export type Rom = 'card' | 'none' | `/${string}`;

export const accelerators = ['kvm', 'tcg'] as const;
export type Accelerator = (typeof accelerators)[number];

export interface MachineOptions {
  readonly name: string;
  readonly mac: Mac;
  /** Adds a NIC for each address, on the same switch. They do not boot. */
  readonly otherMacs?: readonly Mac[] | undefined;
  /** Makes those NICs USB adapters. */
  readonly othersOnUsb?: boolean | undefined;
  /** Adds an HD Audio card, whose sound goes nowhere. */
  readonly sound?: boolean | undefined;
  /** The hardware clock at power-on, such as `2006-06-17T16:01:21`. Default: the time in UTC. */
  readonly rtc?: string | undefined;
  /** Adds a disk for each of these raw files. The first is /dev/disk/by-id/virtio-lab1. */
  readonly disks?: readonly string[] | undefined;
  /** Memory in MiB; 512 by default. */
  readonly memoryMiB?: number;
  /** Defaults to 1. */
  readonly cpus?: number;
  /** QEMU -cpu model; defaults to all features that emulate quickly. */
  readonly processor?: string | undefined;
  /**
   * NIC model. Defaults to `e1000`, which every kernel supports, or with UEFI `virtio-net-pci`, which EDK2 supports
   * natively.
   */
  readonly card?: NicModel;
  readonly firmware: Firmware;
  /**
   * Boot ROM. Defaults to `card`, but to `none` for UEFI with `virtio-net-pci`, where the ROM's iPXE would replace
   * EDK2's own network boot.
   */
  readonly rom?: Rom;
  /** Adds a screen, keyboard and mouse over VNC. */
  readonly screen?: boolean;
  /** Adds a TPM 2.0, whose state stays in the lab's directory. */
  readonly tpm?: boolean;
  /** Default: `tcg`. */
  readonly accelerator?: Accelerator | undefined;
}

export const networkSchema = z.object({
  /** The farm's interface name, reused for the lab's bridge so that farm.yaml works unchanged. */
  interface: z.string(),
  /** The server's address in that network. */
  address: z.object({ address: ipv4Schema, prefix: z.number() }),
  /** The network's router, if it has one. */
  router: routerSchema.optional(),
});

const macSchema = z.custom<Mac>((value) => typeof value === 'string' && parseMac(value) === value);

/** `MachineOptions` with the defaults applied. */
export const machineSchema = z.object({
  name: z.string(),
  mac: macSchema,
  otherMacs: z.array(macSchema).readonly().optional(),
  othersOnUsb: z.boolean().optional(),
  sound: z.boolean().optional(),
  rtc: z.string().optional(),
  disks: z.array(z.string()).readonly().optional(),
  memoryMiB: z.number(),
  cpus: z.number(),
  processor: z.string().optional(),
  card: z.enum(nicModels),
  firmware: z.enum(firmwares),
  rom: z.custom<Rom>(
    (value) => value === 'card' || value === 'none' || (typeof value === 'string' && value.startsWith('/')),
  ),
  screen: z.boolean().default(false),
  tpm: z.boolean().default(false),
  accelerator: z.enum(accelerators).optional(),
});

const commandSchema = z.object({ command: z.string(), args: z.array(z.string()).readonly() });

/** A virtual machine that runs the server. All paths are absolute. */
const serverVmSchema = z.object({
  accelerator: z.enum(accelerators),
  kernel: z.string(),
  kernelArgs: z.string(),
  initramfs: z.string(),
  /** The file of its read-only disk. */
  root: z.string(),
  /** The directories that it can mount by 9P, by their tags. */
  shares: z.record(z.string(), z.string()),
  /** Where the host's commands look for the server. */
  controlSocket: z.string(),
});

const planSchema = z.object({
  /** Absolute path of the farm, the working directory of `serve`. */
  farmDirectory: z.string(),
  /** Absolute path of the directory with the lab's logs and state. */
  directory: z.string(),
  /** Short absolute path of the lab's socket directory; see `socket-paths.ts`. */
  sockets: z.string(),
  network: networkSchema,
  machines: z.array(machineSchema).readonly(),
  serve: z.union([commandSchema, serverVmSchema]),
  /** Whether to power on the machines when the lab starts. */
  powerOn: z.boolean(),
  /** Whether the lab outlives the process that started it. */
  keep: z.boolean(),
  /** Absolute path of a saved lab to resume. */
  saved: z.string().optional(),
});

export type LabPlan = Readonly<z.infer<typeof planSchema>>;
export type LabNetwork = Readonly<LabPlan['network']>;
export type MachinePlan = Readonly<LabPlan['machines'][number]>;
export type ServeCommand = Readonly<z.infer<typeof commandSchema>>;
export type ServerVm = Readonly<z.infer<typeof serverVmSchema>>;

export function isServerVm(serve: LabPlan['serve']): serve is ServerVm {
  return 'kernel' in serve;
}

/** Enough for iPXE, kernel and initramfs; EDK2 needs more. */
const minMemoryMiB = { bios: 64, uefi: 192, 'uefi-http': 192 } as const;

function nicDefaults({ firmware, card: nic }: MachineOptions): { readonly card: NicModel; readonly rom: Rom } {
  if (firmware === 'bios') return { card: nic ?? 'e1000', rom: 'card' };
  const card = nic ?? 'virtio-net-pci';
  return { card, rom: card === 'virtio-net-pci' ? 'none' : 'card' };
}

/** Applies defaults. Throws `FarmError` `lab.machine` for an invalid name, address or size. */
export function planMachines(machines: readonly MachineOptions[]): MachinePlan[] {
  const seen = new Set<string>();
  return machines.map((machine) => {
    const plan = { memoryMiB: 512, cpus: 1, screen: false, tpm: false, ...nicDefaults(machine), ...machine };
    const minimum = minMemoryMiB[plan.firmware];
    if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(plan.name)) {
      throw new FarmError(
        'lab.machine',
        `"${plan.name}" cannot be a machine's name in the lab`,
        'use letters, digits, dots and dashes, 63 at most',
      );
    }
    for (const key of [plan.name, plan.mac]) {
      if (seen.has(key))
        throw new FarmError(
          'lab.machine',
          `two machines of the lab have ${key}`,
          'give each its own name and MAC address',
        );
      seen.add(key);
    }
    if (parseMac(plan.mac) !== plan.mac)
      throw new FarmError('lab.machine', `${plan.name} has no valid MAC address`, 'write it as 52:54:00:12:34:56');
    if (!Number.isInteger(plan.memoryMiB) || plan.memoryMiB < minimum) {
      throw new FarmError(
        'lab.machine',
        `${plan.name} cannot have ${plan.memoryMiB} MiB of memory`,
        `give it ${minimum} or more, in whole MiB`,
      );
    }
    if (!Number.isInteger(plan.cpus) || plan.cpus < 1) {
      throw new FarmError('lab.machine', `${plan.name} cannot have ${plan.cpus} CPUs`, 'give it one or more');
    }
    return plan;
  });
}

/** Throws JSON.parse or zod errors for an invalid plan. */
export function parsePlan(text: string): LabPlan {
  // biome-ignore lint/plugin/jsonParse: a schema validates it
  return planSchema.parse(JSON.parse(text));
}
