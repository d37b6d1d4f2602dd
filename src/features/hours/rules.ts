// Decides for one node whether to wake it or to switch it off. Pure. README.md has the states.
import { powerHolder } from '../../nodes/images/next-boot.ts';
import { isReporting } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { usesOf } from '../../nodes/machines/use.ts';

/** The number of quick attempts, after which a node is reported. */
const maxWakeAttempts = 3;
/** The wait before a node is woken again, in which most firmware reaches the network. */
const wakeRetryMs = 3 * 60_000;
/** The wait between the later attempts, which bring a room back after a long power cut. */
const lateRetryMs = 15 * 60_000;
/** A node that goes off this soon after farm's order has obeyed it. */
const shutdownMs = 3 * 60_000;
/** A node is not switched off this shortly before an opening. It might still be shutting down when it is woken. */
export const openingSoonMs = 15 * 60_000;
/** Time before a node that has not gone off is asked again. */
const offRetryMs = 60_000;

export interface Situation {
  /** Monotonic time in milliseconds, so that a jump of the server's clock shortens no wait. */
  readonly now: number;
  /** The wall-clock time, written as an opening's name is. */
  readonly time: string;
  /** The name of the current opening; undefined after hours. */
  readonly opening: string | undefined;
  readonly opensSoon: boolean;
  readonly status: NodeStatus;
  /** The time since the server last heard of the node. */
  readonly silentMs: number;
  /** False if the node would boot something that farm could not switch off again, such as its own disk. */
  readonly bootsFarm: boolean;
  readonly alwaysOn: boolean;
  /** How long the node must have been idle before it is switched off. */
  readonly offAfterMs: number;
}

export interface Waking {
  readonly opening: string;
  readonly attempts: number;
  /** The time of the last attempt. */
  readonly at: number;
}

export interface NodeMemory {
  /**
   * A wall-clock time of the opening in which the node was last on; undefined if that was after hours, or farm has
   * switched it off. Only this field outlasts the server.
   */
  readonly wasOnIn?: string | undefined;
  readonly isOn?: boolean;
  readonly waking?: Waking | undefined;
  readonly idleSince?: number | undefined;
  readonly toldOffAt?: number | undefined;
  /** The number of orders to go off since the node has become idle. */
  readonly offOrders?: number | undefined;
}

export interface Step {
  readonly memory: NodeMemory;
  readonly action?: 'wake' | 'off';
}

export function nextStep(before: NodeMemory, situation: Situation): Step {
  const { now, opening, status } = situation;
  const isIdle = usesOf(status).length === 0;
  const isOn = showsLife(situation);
  const memory: NodeMemory = {
    ...before,
    isOn,
    wasOnIn: lastOnIn(before, isOn, situation),
    idleSince: isIdle ? (before.idleSince ?? now) : undefined,
    toldOffAt: isOn ? before.toldOffAt : undefined,
    offOrders: isIdle && opening === undefined ? before.offOrders : undefined,
    ...(isOn && { waking: undefined }),
  };
  return opening === undefined ? afterHours(memory, situation) : withinHours(memory, situation, opening);
}

/** A boot counts at any stage, since `farm status` explains those that fail. */
function showsLife({ status, silentMs }: Situation): boolean {
  return isReporting(status) || (status.stage !== 'leaving' && status.stage !== 'silent' && silentMs < wakeRetryMs);
}

/**
 * A running node has the opening's name, which need not be stored again each minute. A node that goes off gets the exact
 * time, which stays within the opening if an edit moves its beginning.
 */
function lastOnIn(before: NodeMemory, isOn: boolean, situation: Situation): string | undefined {
  const { now, time, opening } = situation;
  if (isRestartedByFarm(situation)) return undefined;
  const hasJustGoneOff = before.isOn === true && before.wasOnIn !== undefined;
  if (!isOn && !hasJustGoneOff) return before.wasOnIn;
  const wasToldOff = before.toldOffAt !== undefined && now - before.toldOffAt < shutdownMs;
  if (opening === undefined || wasToldOff) return undefined;
  return isOn ? opening : time;
}

/** Returns true if a feature has told the node to restart in its last reported boot, as a roll-out does. */
function isRestartedByFarm({ now, status, silentMs }: Situation): boolean {
  const { reserved, agent, lastSeen = 0, bootedAt } = status;
  // The boot's start outlasts a restart of the server and a rename, but is known only from DHCP.
  const uptimeMs = bootedAt === undefined ? (agent?.uptime ?? 0) * 1000 : lastSeen - bootedAt;
  return reserved?.isRestarting === true && now - silentMs - uptimeMs < reserved.since;
}

function withinHours(memory: NodeMemory, situation: Situation, opening: string): Step {
  const { now, time, status, silentMs, bootsFarm } = situation;
  const { isOn, wasOnIn } = memory;
  const wasOn = wasOnIn !== undefined && opening <= wasOnIn && wasOnIn <= time;
  // Whoever shuts a PC down during the hours wants it off. A boot that ends at the menu has gone on to the PC's disk.
  const isShutDown = status.stage === 'leaving' && status.hasLostPower !== true;
  const isLeftAlone = wasOn && (isShutDown || status.stage === 'menu');
  const mayComeBack = (wasOn || status.reserved !== undefined) && silentMs < wakeRetryMs;
  if (isOn === true || isLeftAlone || mayComeBack || !bootsFarm) return { memory: { ...memory, waking: undefined } };
  const last = memory.waking?.opening === opening ? memory.waking : undefined;
  if (last !== undefined && now - last.at < (last.attempts < maxWakeAttempts ? wakeRetryMs : lateRetryMs))
    return { memory };
  return { memory: { ...memory, waking: { opening, attempts: (last?.attempts ?? 0) + 1, at: now } }, action: 'wake' };
}

function afterHours(memory: NodeMemory, situation: Situation): Step {
  const { now, offAfterMs } = situation;
  const { idleSince, offOrders = 0, toldOffAt = Number.NEGATIVE_INFINITY } = memory;
  const isDue = idleSince !== undefined && now - idleSince >= offAfterMs && now - toldOffAt >= offRetryMs;
  if (!isDue || !maySwitchOff(situation)) return { memory };
  return { memory: { ...memory, toldOffAt: now, offOrders: offOrders + 1 }, action: 'off' };
}

/** A node that the batch queue put to sleep at the very opening would pass for one that somebody has shut down. */
export function isKeptOn({ opening, opensSoon, status }: Situation): boolean {
  return opening !== undefined || (opensSoon && isReporting(status));
}

/** Returns true if only its use keeps a running node on. */
export function maySwitchOff({ opening, opensSoon, alwaysOn, status }: Situation): boolean {
  return (
    opening === undefined && !opensSoon && !alwaysOn && powerHolder({ ...status, keptOn: false }) === 'closed-room'
  );
}

/** Returns true if an idle node still reports although it has had the time to shut down. */
export function ignoresOrders({ offOrders = 0 }: NodeMemory): boolean {
  return offOrders > shutdownMs / offRetryMs;
}

/** Returns true from the end of the last quick attempt until the node is seen, or is woken for the next opening. */
export function hasFailedToWake(
  { waking, wasOnIn = '' }: NodeMemory,
  now: number,
  stage: NodeStatus['stage'],
): boolean {
  if (waking === undefined) return false;
  // A PC whose boot in that opening has got stuck did wake, and `farm status` says where it is.
  if (wasOnIn >= waking.opening && stage !== 'silent' && stage !== 'leaving') return false;
  return waking.attempts > maxWakeAttempts || (waking.attempts === maxWakeAttempts && now - waking.at >= wakeRetryMs);
}
