// Rules that tell from requests and reports how far a machine is between power-on and cluster member. Pure.
import type { Ipv4, Mac } from '../../base/addresses.ts';
import { reportInterval } from '../../cluster/messages/server/report.ts';
import type { BootClient } from '../../dhcp/pxe.ts';

/** The stages of a boot, in their order. `seen` is for machines that are no nodes, and `failed` for nodes that reported a failure. */
export const bootStages = ['seen', 'dhcp', 'loader', 'menu', 'kernel', 'root', 'agent', 'up', 'leaving', 'failed'] as const;
export type BootStage = (typeof bootStages)[number];

/** A sign that a machine has reached a stage. */
export interface Observation {
  readonly mac: Mac;
  readonly stage: BootStage;
  /** The time, in milliseconds since the epoch. */
  readonly at: number;
  readonly address?: Ipv4 | undefined;
  /** More for people: `PXE ROM, BIOS`, `initramfs`, the reason of a failure. */
  readonly detail?: string | undefined;
}

/** The state of a machine, as far as the server knows it. Times are in milliseconds since the epoch. */
export interface SeenMachine {
  readonly mac: Mac;
  readonly stage: BootStage;
  /** Time at which the machine reached this stage. */
  readonly since: number;
  /** Time at which this boot began, by the first DHCP message of the ROM. */
  readonly bootedAt: number | undefined;
  readonly lastSeen: number;
  readonly address: Ipv4 | undefined;
  readonly detail: string | undefined;
  /** Number of boots in a row before this one in which a loader was fetched and then no menu: the loader did not work. */
  readonly failedBoots: number;
  /** Time at which this boot reached each stage. */
  readonly reached: Partial<Readonly<Record<BootStage, number>>>;
}

/**
 * Returns the machine after `observation`. A DHCP message of a ROM begins a new boot. After that stages only go forward, because loaders and kernels
 * ask DHCP again, and repeated requests arrive late. Reports of the node itself always count.
 */
export function observe(machine: SeenMachine | undefined, observation: Observation): SeenMachine {
  const { mac, stage, at } = observation;
  const address = observation.address ?? machine?.address;
  const begins = machine === undefined || stage === 'dhcp' || (stage === 'seen' && machine.stage === 'seen');
  if (begins && !isRetry(machine, observation)) {
    const bootedAt = stage === 'dhcp' ? at : undefined;
    return { mac, stage, since: at, bootedAt, lastSeen: at, address, detail: observation.detail, failedBoots: failedBefore(machine), reached: { [stage]: at } };
  }
  const known: SeenMachine = machine ?? { mac, stage, since: at, bootedAt: undefined, lastSeen: at, address, detail: undefined, failedBoots: 0, reached: {} };
  const told = stage === 'agent' || stage === 'up' || stage === 'leaving' || stage === 'failed';
  const forward = told || rank(stage) > rank(known.stage);
  if (!forward || stage === known.stage) {
    return { ...known, lastSeen: at, address, detail: stage === known.stage ? (observation.detail ?? machine?.detail) : machine?.detail };
  }
  return { ...known, stage, since: at, lastSeen: at, address, detail: observation.detail, reached: { ...known.reached, [stage]: known.reached[stage] ?? at } };
}

/**
 * Returns true if a DHCP message of `loader` begins a boot. An iPXE is the card's own ROM, unless the machine has just fetched iPXE from this server. An iPXE that has
 * its menu asks DHCP no more: then the ROM has begun again.
 */
export function beginsBoot(loader: BootClient['loader'], machine: SeenMachine | undefined, now: number): boolean {
  if (loader === 'none') return false;
  return loader !== 'ipxe' || machine?.stage !== 'loader' || now - machine.lastSeen > retryWindow;
}

/** Milliseconds within which a repeated DISCOVER belongs to the same boot, if nothing was loaded. ROMs repeat it after 4, 8, 16 and 32 s (PXE 2.1). */
const retryWindow = 60_000;

function isRetry(machine: SeenMachine | undefined, { stage, at }: Observation): boolean {
  return machine !== undefined && machine.stage === stage && at - machine.lastSeen < retryWindow;
}

function failedBefore(machine: SeenMachine | undefined): number {
  if (machine === undefined) return 0;
  const { loader, menu, kernel } = machine.reached;
  if (menu !== undefined || kernel !== undefined) return 0;
  return machine.failedBoots + (loader === undefined ? 0 : 1);
}

/** Returns the position of a stage in a boot. `failed` and `leaving` count as the beginning, so that a machine that recovers or comes back moves on. */
function rank(stage: BootStage): number {
  return stage === 'failed' || stage === 'leaving' ? 0 : bootStages.indexOf(stage);
}

/** Returns true if a node's agent has stopped reporting: three reports are missing. */
export function isSilent(machine: SeenMachine, now: number): boolean {
  return (machine.stage === 'agent' || machine.stage === 'up') && now - machine.lastSeen > 3 * reportInterval;
}
