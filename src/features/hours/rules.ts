// Decides for one node whether to wake it or to switch it off. Pure. README.md has the states.
import { isReporting } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { usesOf } from '../../nodes/machines/use.ts';

const maxWakeAttempts = 3;
/** The wait before a node is woken again, in which most firmware reaches the network. */
const wakeRetryMs = 3 * 60_000;
/** A node is not switched off this shortly before an opening. It might still be shutting down when it is woken. */
export const openingSoonMs = 15 * 60_000;
/** Time before a node that has not gone off is asked again. */
const offRetryMs = 60_000;

export interface Situation {
  /** Monotonic time in milliseconds, so that a jump of the server's clock shortens no wait. */
  readonly now: number;
  /** The name of the current opening; undefined after hours. */
  readonly opening: string | undefined;
  readonly opensSoon: boolean;
  readonly status: NodeStatus;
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
  /** The status's `lastSeen` before the first attempt. Any other value is a sign of life. */
  readonly lastSeen: number | undefined;
}

export interface NodeMemory {
  /** The last opening in which the node was on. Only this field outlasts the server. */
  readonly wasOnIn?: string | undefined;
  readonly waking?: Waking | undefined;
  readonly idleSince?: number | undefined;
  readonly toldOffAt?: number | undefined;
}

export interface Step {
  readonly memory: NodeMemory;
  readonly action?: 'wake' | 'off';
}

export function nextStep(before: NodeMemory, situation: Situation): Step {
  const { now, opening, status } = situation;
  const isIdle = usesOf(status).length === 0;
  const isOn = isReporting(status) || hasWoken(before.waking, status);
  const memory: NodeMemory = {
    ...before,
    idleSince: isIdle ? (before.idleSince ?? now) : undefined,
    ...(isOn && { waking: undefined, wasOnIn: opening ?? before.wasOnIn }),
  };
  return opening === undefined ? afterHours(memory, situation) : withinHours(memory, situation, opening);
}

/** A boot counts at any stage, since `farm status` explains those that fail. */
function hasWoken(waking: Waking | undefined, { stage, lastSeen }: NodeStatus): boolean {
  return waking !== undefined && lastSeen !== waking.lastSeen && stage !== 'leaving';
}

function withinHours(memory: NodeMemory, { now, status, bootsFarm }: Situation, opening: string): Step {
  // Whoever switches a PC off during the hours wants it off.
  if (memory.wasOnIn === opening) return { memory };
  if (!bootsFarm) return { memory: { ...memory, waking: undefined } };
  const last = memory.waking?.opening === opening ? memory.waking : undefined;
  if (last !== undefined && (last.attempts >= maxWakeAttempts || now - last.at < wakeRetryMs)) return { memory };
  const waking = { opening, attempts: (last?.attempts ?? 0) + 1, at: now, lastSeen: status.lastSeen };
  return { memory: { ...memory, waking }, action: 'wake' };
}

function afterHours(memory: NodeMemory, situation: Situation): Step {
  const { now, offAfterMs } = situation;
  const { idleSince, toldOffAt = Number.NEGATIVE_INFINITY } = memory;
  const isDue = idleSince !== undefined && now - idleSince >= offAfterMs && now - toldOffAt >= offRetryMs;
  return isDue && maySwitchOff(situation) ? { memory: { ...memory, toldOffAt: now }, action: 'off' } : { memory };
}

/** Returns true if only its use keeps a running node on. */
export function maySwitchOff({ opening, opensSoon, alwaysOn, status }: Situation): boolean {
  const belongsToOthers = status.reserved !== undefined || status.sleepsByQueue === true;
  return opening === undefined && !opensSoon && !alwaysOn && !belongsToOthers;
}

/** Returns true from the end of the last attempt until the node is seen, or is woken for the next opening. */
export function hasFailedToWake({ waking }: NodeMemory, now: number): boolean {
  return waking !== undefined && waking.attempts >= maxWakeAttempts && now - waking.at >= wakeRetryMs;
}
