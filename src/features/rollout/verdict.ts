// Decides whether a node that was asked to restart has passed, has failed, or needs more time. Pure.
import type { ImageVersion } from '../../image-store/images.ts';
import type { Failure, NodeView, Situation, Turn } from './rollout.ts';

/** Some services start 20 s after the boot, and the agent looks for failed units every 30 s. */
export const settleSeconds = 60;

/** A node that is up on another version after this time has not got the request, or does not boot what farm chooses. */
export const missMs = 3 * 60_000;

/** The limit for one try to boot, unless the node's trial needs a higher one. */
export const lostMs = 30 * 60_000;

/** Scopes and the services of systemd-run belong to a session, and say nothing about the image. */
const transientUnit = /\.scope$|^run-.*\.service$/;

export interface Verdict {
  readonly turn: Turn;
  readonly failure: Failure | undefined;
  /** The newly failed units, if they are the failure. */
  readonly units?: readonly string[];
}

export function judge(before: Turn, view: NodeView, version: ImageVersion, situation: Situation): Verdict {
  const { now, servingSince } = situation;
  const turn = withBoot(withTrials(before, view, now), view);
  const become = (changes: Partial<Turn>): Verdict => ({ turn: { ...turn, ...changes }, failure: undefined });
  const fail = (failure: Failure): Verdict => ({ turn: { ...turn, step: 'failed' }, failure });
  const miss = (): Verdict => become({ step: 'waiting', misses: turn.misses + 1 });
  const waitedMs = now - Math.max(turn.since, servingSince);
  const limitMs = limitOf(view);
  const node = view.name;

  const fallback = fallbackFailure(view);
  if (fallback !== undefined) return fail(fallback);

  if (reportsFormerBoot(turn, view, version)) return waitedMs > missMs ? miss() : become({});

  if (view.presence === 'up') {
    const units = view.failedUnits.filter((unit) => !turn.knownFailures.includes(unit) && !transientUnit.test(unit));
    if (units.length > 0) {
      const what = units.length === 1 ? 'a newly failed unit' : 'newly failed units';
      return { ...fail({ node, kind: 'units', message: `${node} has ${what}: ${units.join(', ')}` }), units };
    }
    // A lower uptime means that the node has booted once more.
    const upAtUptime = Math.min(turn.upAtUptime ?? view.uptime, view.uptime);
    const hasSettled = view.uptime - upAtUptime >= settleSeconds;
    if (hasSettled && view.trial?.state !== 'pending') return become({ step: 'passed' });
    // The time in which a node settles can outlast the limit, if the disk is too full to record its start.
    if (waitedMs <= limitMs || view.trial?.state !== 'pending') return become({ upAtUptime });
    const message = `${node} is up, but has not passed its trial within ${Math.round(limitMs / 60_000)} minutes`;
    return fail({ node, kind: 'lost', message });
  }

  if (waitedMs <= limitMs) return become({});
  // Somebody has shut the node down while it was settling, which proves nothing either way.
  if (turn.upAtUptime !== undefined && view.stage === 'leaving') return miss();
  return fail({ node, kind: 'lost', message: lostMessage(view, Math.round(limitMs / 60_000)) });
}

function lostMessage({ name, presence, stage }: NodeView, minutes: number): string {
  return presence === 'stuck' && stage === 'up'
    ? `${name} has booted, but its init has not told within ${minutes} minutes whether units have failed`
    : `${name} has not come up within ${minutes} minutes; its last stage is ${stage}`;
}

/** The limit is well above a trial's deadline, so that a slow machine can pass, and a fallback is reported as one. */
function limitOf({ trial }: NodeView): number {
  return trial?.state === 'pending' ? Math.max(lostMs, 3 * trial.deadlineSeconds * 1000) : lostMs;
}

function reportsFormerBoot({ askedAtUptime }: Turn, { presence, running }: NodeView, version: ImageVersion): boolean {
  return (presence === 'up' || presence === 'stuck') && (running !== version || askedAtUptime !== undefined);
}

/** Notes that the boot in which the node was asked to restart is over. Only a later one is evidence. */
function withBoot(turn: Turn, { stage, running, uptime }: NodeView): Turn {
  const { askedAtUptime, ...rest } = turn;
  if (askedAtUptime === undefined) return turn;
  // A server that has just started has no report, and so no uptime.
  const hasRestarted = running !== undefined && uptime < askedAtUptime;
  return hasRestarted || stage === 'kernel' || stage === 'root' ? rest : turn;
}

/** Each failed trial is followed by another, which gets the full time. */
function withTrials(turn: Turn, { trial }: NodeView, now: number): Turn {
  const failedTrials = trial?.state === 'pending' ? trial.failures.length : 0;
  return failedTrials > turn.failedTrials ? { ...turn, failedTrials, since: now } : turn;
}

export function fallbackFailure({ name, trial }: NodeView): Failure | undefined {
  if (trial?.state !== 'fell-back') return undefined;
  const message = `${name} has fallen back to ${trial.fallback}: ${[...new Set(trial.failures)].join('; ')}`;
  return { node: name, kind: 'fallback', message };
}
