// Decides when a trial boot has failed, and when its PC is reset. Pure. Times are milliseconds of the steady clock.
//
// A boot can fail in three ways. The node says so (`judgeCall` with the state `failed`), it is not up by the deadline
// (`judgeCall` again), or it falls silent and restarts by itself (`judgeRestart`).
import type { AgentReport } from '../../cluster/messages/server/report.ts';
import { durationText } from '../../config/quantities.ts';
import type { ImageVersion } from '../../image-store/images.ts';

/** The states that images/initramfs/trial-watch reports. `stalled` means that the node waits for a server's files. */
export const watchStates = ['initramfs', 'root', 'stalled', 'failed', 'stopping'] as const;

/** A signed call of images/initramfs/trial-watch. */
export interface WatchCall {
  readonly state: (typeof watchStates)[number];
  readonly version: ImageVersion;
  /** Identifies the boot. */
  readonly boot: string;
  readonly uptimeSeconds: number;
  /** The reason for `failed`. */
  readonly text: string;
}

/** A boot of a version that is on trial. */
export interface TrialBoot {
  readonly version: ImageVersion;
  readonly startedAt: number;
  /** The last time at which the PC was known to work. */
  readonly lastSignAt: number;
  /** How far the boot has come. Only a boot with `network` or `root` has made a signed call. */
  readonly progress: 'menu' | 'kernel' | 'network' | 'root';
  readonly hasPartialInitramfs?: boolean;
  readonly boot?: string;
  readonly uptimeSeconds?: number;
  /** The start of the time that counts towards the deadline. */
  readonly clockStartedAt?: number | undefined;
  /** True if something other than the version may have spoiled this boot, so that its failure proves nothing. */
  readonly isExcused?: boolean;
  /** True once the boot has been given up. The PC is reset as soon as nobody uses it. */
  readonly isOver?: boolean;
}

export interface Circumstances {
  readonly now: number;
  readonly deadlineSeconds: number;
  /** The last time at which this server was not running. */
  readonly outageAt: number;
  /** The last time at which a download had to wait in the queue. */
  readonly crowdedAt: number;
}

/** A node calls every five seconds. After a longer gap than this, its network or the server has been away. */
const maxCallGapMs = 60_000;

/** Returns how long a PC waits before it restarts by itself, after a kernel panic, a freeze, or with a dead network. */
export function silenceSeconds(deadlineSeconds: number): number {
  return Math.max(30, Math.round(deadlineSeconds / 5));
}

/** Returns how long the firmware may take from such a restart to the next boot. */
function firmwareSeconds(deadlineSeconds: number): number {
  return Math.max(120, deadlineSeconds / 2);
}

const silentEnds = {
  kernel: 'it never reached the server: its network card does not work, or its kernel panics',
  network: 'it stopped in its initramfs and restarted, probably after a kernel panic',
  root: 'it stopped after starting its init and restarted: its kernel panicked or froze, or it lost its network',
} as const;

/**
 * Returns how a boot has failed, given that the next one began at `restartedAt`; undefined if it has not. A dead PC
 * cannot report, so the length of its silence decides: a reset button makes it shorter than the PC's own wait, and a PC
 * that was switched off is nearly always away for longer.
 */
export function judgeRestart(trial: TrialBoot, restartedAt: number, circumstances: Circumstances): string | undefined {
  const { deadlineSeconds, outageAt } = circumstances;
  if (trial.isOver || trial.isExcused || trial.progress === 'menu' || trial.startedAt < outageAt) return undefined;
  // A partial initramfs may lack a driver that the version has. The next boot gets the whole one.
  if (trial.progress === 'kernel' && trial.hasPartialInitramfs) return undefined;
  const afterWaitSeconds = (restartedAt - trial.lastSignAt) / 1000 - silenceSeconds(deadlineSeconds);
  const isOwnRestart = afterWaitSeconds >= 0 && afterWaitSeconds <= firmwareSeconds(deadlineSeconds);
  return isOwnRestart ? silentEnds[trial.progress] : undefined;
}

/** Returns true if a boot has stopped calling, and the time in which the PC would restart by itself is over. */
export function isFrozen(
  { progress, isExcused, lastSignAt }: TrialBoot,
  { now, deadlineSeconds }: Circumstances,
): boolean {
  const waitMs = (silenceSeconds(deadlineSeconds) + firmwareSeconds(deadlineSeconds)) * 1000;
  return progress !== 'menu' && isExcused !== true && now - lastSignAt > waitMs;
}

export interface Judgement {
  readonly trial: TrialBoot;
  /** Set once for a boot, if its failure counts. */
  readonly failure?: string | undefined;
}

/**
 * Applies a call to its boot. The deadline runs from the start of the root's init, so that no download counts. It
 * starts again after an outage or a full queue. `report` is the latest of the node's agent in this boot.
 */
export function judgeCall(
  before: TrialBoot,
  call: WatchCall,
  report: AgentReport | undefined,
  { now, deadlineSeconds, outageAt, crowdedAt }: Circumstances,
): Judgement {
  // The node's clock counts too, since all clocks of a server stand still in a virtual machine that is paused.
  const gapMs = Math.max(now - before.lastSignAt, (call.uptimeSeconds - (before.uptimeSeconds ?? 0)) * 1000);
  const wasCutOff = call.state === 'stalled' || (before.boot !== undefined && gapMs > maxCallGapMs);
  const hasRoot = before.progress === 'root' || call.state === 'root' || call.state === 'stalled';
  const clockStartedAt = wasCutOff ? now : Math.max(before.clockStartedAt ?? now, outageAt, crowdedAt);
  const trial: TrialBoot = {
    ...before,
    boot: call.boot,
    uptimeSeconds: call.uptimeSeconds,
    lastSignAt: now,
    progress: hasRoot ? 'root' : 'network',
    clockStartedAt: hasRoot ? clockStartedAt : undefined,
    isExcused: before.isExcused === true || wasCutOff || call.state === 'stopping' || before.startedAt < outageAt,
  };
  const isLate = hasRoot && now - clockStartedAt >= deadlineSeconds * 1000;
  if (trial.isOver || (call.state !== 'failed' && !isLate)) return { trial };
  const how = call.state === 'failed' ? call.text : describeLateness(report, deadlineSeconds);
  return { trial: { ...trial, isOver: true }, failure: trial.isExcused ? undefined : how };
}

/** The most units that a failure names, so that it takes only a few lines of `farm status`. */
const maxUnitsShown = 3;

function describeLateness(report: AgentReport | undefined, deadlineSeconds: number): string {
  const deadline = durationText(deadlineSeconds);
  if (report === undefined) return `it was not up after ${deadline}, and no agent had reported`;
  const list = (label: string, units: readonly string[] = []): string =>
    units.length === 0 ? '' : ` (${label}: ${units.slice(0, maxUnitsShown).join(', ')})`;
  if (report.stage === 'up' && report.loginScreen === undefined)
    return 'it starts no display manager, so it has lost its login screen';
  return report.stage === 'up'
    ? `it had no login screen after ${deadline}${list('failed', report.failedUnits)}`
    : `it was not up after ${deadline}${list('still starting', report.startingUnits)}`;
}
