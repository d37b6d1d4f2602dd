// Derives a machine's boot stage from its requests and reports. Pure.
import type { Ipv4, Mac } from '../../base/addresses.ts';
import { reportIntervalMs } from '../../cluster/messages/server/report.ts';
import type { BootClient } from '../../protocols/dhcp/pxe.ts';

/** In boot order. `seen` is for unknown machines, `failed` for reported failures. */
export const bootStages = [
  'seen',
  'dhcp',
  'loader',
  'menu',
  'kernel',
  'root',
  'agent',
  'up',
  'leaving',
  'failed',
] as const;
export type BootStage = (typeof bootStages)[number];

/** A sign that a machine has reached a stage. */
export interface Observation {
  readonly mac: Mac;
  readonly stage: BootStage;
  /** The time, in milliseconds since the epoch. */
  readonly at: number;
  readonly address?: Ipv4 | undefined;
  /** Text to display, such as `PXE ROM, BIOS`, `initramfs` or the reason for a failure. */
  readonly detail?: string | undefined;
  /** With `leaving`: nobody is known to have switched the machine off. It fell silent, and its BMC says that it is off. */
  readonly hasLostPower?: boolean | undefined;
}

/** The state of a machine, as far as the server knows it. Times are in milliseconds since the epoch. */
export interface SeenMachine {
  readonly mac: Mac;
  readonly stage: BootStage;
  /** Time at which the machine reached this stage. */
  readonly since: number;
  /** Start of this boot: the time of the ROM's first DHCP message. */
  readonly bootedAt: number | undefined;
  readonly lastSeen: number;
  readonly address: Ipv4 | undefined;
  readonly detail: string | undefined;
  /** As in the latest observation. */
  readonly hasLostPower?: boolean | undefined;
  /** Consecutive earlier boots that fetched a loader but no menu. */
  readonly failedBoots: number;
  /** Time at which this boot reached each stage. */
  readonly reached: Partial<Readonly<Record<BootStage, number>>>;
}

/**
 * Applies an observation. A ROM's DHCP message starts a new boot. Stages then only advance, since loaders and kernels
 * repeat DHCP and retransmissions arrive late. The node's own reports always apply.
 */
export function observe(machine: SeenMachine | undefined, observation: Observation): SeenMachine {
  const { mac, stage, at, hasLostPower } = observation;
  const address = observation.address ?? machine?.address;
  const begins = machine === undefined || stage === 'dhcp' || (stage === 'seen' && machine.stage === 'seen');
  if (begins && !isRetry(machine, observation)) {
    const bootedAt = stage === 'dhcp' ? at : undefined;
    return {
      mac,
      stage,
      since: at,
      bootedAt,
      lastSeen: at,
      address,
      detail: observation.detail,
      failedBoots: failedBefore(machine),
      reached: { [stage]: at },
    };
  }
  const known: SeenMachine = machine ?? {
    mac,
    stage,
    since: at,
    bootedAt: undefined,
    lastSeen: at,
    address,
    detail: undefined,
    failedBoots: 0,
    reached: {},
  };
  const isSelfReported = stage === 'agent' || stage === 'up' || stage === 'leaving' || stage === 'failed';
  const forward = isSelfReported || rank(stage) > rank(known.stage);
  if (!forward || stage === known.stage) {
    return {
      ...known,
      lastSeen: at,
      address,
      detail: stage === known.stage ? (observation.detail ?? machine?.detail) : machine?.detail,
      hasLostPower: stage === known.stage ? hasLostPower : known.hasLostPower,
    };
  }
  return {
    ...known,
    stage,
    since: at,
    lastSeen: at,
    address,
    detail: observation.detail,
    hasLostPower,
    reached: { ...known.reached, [stage]: known.reached[stage] ?? at },
  };
}

/**
 * Returns true if this DHCP message starts a boot. iPXE counts as the NIC's ROM unless it was just chainloaded and has
 * no menu yet.
 */
export function beginsBoot(loader: BootClient['loader'], machine: SeenMachine | undefined, now: number): boolean {
  if (loader === 'none') return false;
  return loader !== 'ipxe' || machine?.stage !== 'loader' || now - machine.lastSeen > retryWindowMs;
}

/**
 * A repeated DISCOVER within this window belongs to the same boot, if nothing was loaded. ROMs retry after 4, 8, 16 and
 * 32 s (PXE 2.1).
 */
const retryWindowMs = 60_000;

function isRetry(machine: SeenMachine | undefined, { stage, at }: Observation): boolean {
  return machine !== undefined && machine.stage === stage && at - machine.lastSeen < retryWindowMs;
}

function failedBefore(machine: SeenMachine | undefined): number {
  if (machine === undefined) return 0;
  const { loader, menu, kernel } = machine.reached;
  if (menu !== undefined || kernel !== undefined) return 0;
  return machine.failedBoots + (loader === undefined ? 0 : 1);
}

/**
 * Returns a stage's position in the boot order. `failed` and `leaving` rank lowest, so that a recovering machine can
 * advance again.
 */
function rank(stage: BootStage): number {
  return stage === 'failed' || stage === 'leaving' ? 0 : bootStages.indexOf(stage);
}

/** Returns the machine as a clock would have recorded it that is `stepMs` ahead. */
export function afterClockStep(machine: SeenMachine, stepMs: number): SeenMachine {
  const { since, bootedAt, lastSeen, reached } = machine;
  const move = (time: number): number => Math.max(0, time + stepMs);
  return {
    ...machine,
    since: move(since),
    bootedAt: bootedAt === undefined ? undefined : move(bootedAt),
    lastSeen: move(lastSeen),
    reached: Object.fromEntries(Object.entries(reached).map(([stage, time]) => [stage, move(time)])),
  };
}

/** Returns true if a node's agent has stopped reporting: three reports are missing. */
export function isSilent(machine: SeenMachine, now: number): boolean {
  return (machine.stage === 'agent' || machine.stage === 'up') && now - machine.lastSeen > 3 * reportIntervalMs;
}

/** Returns true if the machine has got its root in its latest boot. */
export function hasBooted(machine: SeenMachine | undefined): machine is SeenMachine {
  return machine?.stage === 'root' || machine?.stage === 'agent' || machine?.stage === 'up';
}
