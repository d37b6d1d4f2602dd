// The plan of a lab, with all defaults filled in: the starter writes it to a file, and the supervisor reads it.

import * as z from 'zod';
import type { Cidr, Ipv4, Mac } from '../base/addresses.ts';
import { parseIpv4, parseMac } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';

/** Network cards whose QEMU option ROM is iPXE, for BIOS and UEFI: what an old and a new PC look like to the loader and the kernel. */
export const cards = ['e1000', 'virtio-net-pci'] as const;
export type Card = (typeof cards)[number];

/** `uefi` is stock EDK2, which tries PXE first; `uefi-http` is the same with its PXE switched off, so that it comes to HTTP boot at once. */
export const firmwares = ['bios', 'uefi', 'uefi-http'] as const;
export type Firmware = (typeof firmwares)[number];

/** The boot ROM on the card: `card` is the one that QEMU puts there, `none` is no ROM, and a path is another one. */
export type Rom = 'card' | 'none' | `/${string}`;

export const accelerators = ['kvm', 'tcg'] as const;
export type Accelerator = (typeof accelerators)[number];

export interface MachineOptions {
  readonly name: string;
  readonly mac: Mac;
  /** Memory in MiB; 512 by default. */
  readonly memoryMiB?: number;
  /** Number of virtual processors; 1 by default. */
  readonly cpus?: number;
  /** Model of the processor, as QEMU's -cpu takes it; by default one with all that QEMU emulates quickly. */
  readonly processor?: string | undefined;
  /**
   * Network card; by default `e1000`, whose driver is in every distribution's kernel, or with UEFI `virtio-net-pci`, for which EDK2 has a driver of its own.
   */
  readonly card?: Card;
  readonly firmware: Firmware;
  /** Boot ROM; by default `card`, or with UEFI and `virtio-net-pci` `none`, because a ROM's iPXE would take the place of EDK2's own network boot. */
  readonly rom?: Rom;
  /** True for a screen, a keyboard and a mouse, which a VNC viewer reaches. */
  readonly screen?: boolean;
  /** Default: `tcg`. */
  readonly accelerator?: Accelerator | undefined;
}

export type MachinePlan = Required<Omit<MachineOptions, 'processor' | 'accelerator'>> & Pick<MachineOptions, 'processor' | 'accelerator'>;

export interface LabNetwork {
  /** The farm's interface; the lab's bridge takes its name, so that farm.yaml fits unchanged. */
  readonly interface: string;
  /** The server's address in that network. */
  readonly address: Cidr;
}

export interface ServeCommand {
  readonly command: string;
  readonly args: readonly string[];
}

export interface LabPlan {
  /** Absolute path of the farm, the working directory of `serve`. */
  readonly farmDirectory: string;
  /** Absolute path of the directory with the lab's logs and state. */
  readonly directory: string;
  /** Absolute and short path of the directory with the lab's sockets; see `socket-paths.ts`. */
  readonly sockets: string;
  readonly network: LabNetwork;
  readonly machines: readonly MachinePlan[];
  readonly serve: ServeCommand;
  /** True if the machines are switched on with the lab. */
  readonly powerOn: boolean;
  /** True if the lab goes on when the process that started it ends. */
  readonly keep: boolean;
  /** Absolute path of the saved lab from which the machines go on. */
  readonly saved?: string | undefined;
}

/** Least memory of a machine in MiB: with less, iPXE and a kernel with its initramfs do not fit; EDK2 needs more for itself. */
const leastMemoryMiB = { bios: 64, uefi: 192, 'uefi-http': 192 } as const;

function cardOf({ firmware, card }: MachineOptions): { readonly card: Card; readonly rom: Rom } {
  if (firmware === 'bios') return { card: card ?? 'e1000', rom: 'card' };
  return card === 'e1000' ? { card, rom: 'card' } : { card: 'virtio-net-pci', rom: 'none' };
}

/** Fills in the defaults of `machines`. Throws `FarmError` `lab.machine` for a name, address or size that cannot be. */
export function planMachines(machines: readonly MachineOptions[]): MachinePlan[] {
  const seen = new Set<string>();
  return machines.map((machine) => {
    const plan = { memoryMiB: 512, cpus: 1, screen: false, ...cardOf(machine), ...machine };
    const least = leastMemoryMiB[plan.firmware];
    if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(plan.name)) {
      throw new FarmError('lab.machine', `"${plan.name}" cannot be a machine's name in the lab`, 'use letters, digits, dots and dashes, 63 at most');
    }
    for (const key of [plan.name, plan.mac]) {
      if (seen.has(key)) throw new FarmError('lab.machine', `two machines of the lab have ${key}`, 'give each its own name and MAC address');
      seen.add(key);
    }
    if (parseMac(plan.mac) !== plan.mac) throw new FarmError('lab.machine', `${plan.name} has no MAC address`, 'write it as 52:54:00:12:34:56');
    if (!Number.isInteger(plan.memoryMiB) || plan.memoryMiB < least) {
      throw new FarmError('lab.machine', `${plan.name} cannot have ${plan.memoryMiB} MiB of memory`, `give it ${least} or more, in whole MiB`);
    }
    if (!Number.isInteger(plan.cpus) || plan.cpus < 1) {
      throw new FarmError('lab.machine', `${plan.name} cannot have ${plan.cpus} processors`, 'give it one or more');
    }
    return plan;
  });
}

export const networkSchema: z.ZodType<LabNetwork> = z.object({
  interface: z.string(),
  address: z.object({ address: z.custom<Ipv4>((value) => typeof value === 'string' && parseIpv4(value) !== undefined), prefix: z.number() }),
});

export const machineSchema: z.ZodType<MachinePlan> = z.object({
  name: z.string(),
  mac: z.custom<Mac>((value) => typeof value === 'string' && parseMac(value) === value),
  memoryMiB: z.number(),
  cpus: z.number(),
  processor: z.string().optional(),
  card: z.enum(cards),
  firmware: z.enum(firmwares),
  rom: z.custom<Rom>((value) => value === 'card' || value === 'none' || (typeof value === 'string' && value.startsWith('/'))),
  screen: z.boolean().default(false),
  accelerator: z.enum(accelerators).optional(),
});

const planSchema: z.ZodType<LabPlan> = z.object({
  farmDirectory: z.string(),
  directory: z.string(),
  sockets: z.string(),
  network: networkSchema,
  machines: z.array(machineSchema),
  serve: z.object({ command: z.string(), args: z.array(z.string()) }),
  powerOn: z.boolean(),
  keep: z.boolean(),
  saved: z.string().optional(),
});

/** Reads the text of a lab's plan file. Throws an error of JSON.parse or zod for anything that is no plan. */
export function parsePlan(text: string): LabPlan {
  return planSchema.parse(JSON.parse(text));
}
