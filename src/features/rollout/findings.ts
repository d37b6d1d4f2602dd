// Decides whether a roll-out or a weekly rebuild needs the administrator's attention. Pure.
import { foldNames } from '../../config/host-range.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { Progress } from './progress.ts';
import type { Rebuild } from './store.ts';
import { check, summaryOf } from './text.ts';

const dayMs = 86_400_000;

/** A roll-out that begins on Sunday in a room that is switched off has had two working days by then. */
const slowDays = 3;

/** A weekly rebuild has been missed after this many days. */
const overdueDays = 9;

export function rolloutFinding(progress: Progress, now: number): Finding {
  const { image, state, obstacle, startedAt, nodes } = progress;
  const { message, hint } = summaryOf(progress);
  if (state === 'stopped' || obstacle !== undefined) return { check, state: 'warn', message, hint };
  const days = Math.floor((now - startedAt) / dayMs);
  if (days < slowDays) return { check, state: 'ok', message };
  const waiting = foldNames(nodes.flatMap((node) => (node.state === 'waiting' ? node.name : [])));
  return {
    check,
    state: 'warn',
    message: `${message}, after ${days} days`,
    hint: hint ?? `see why ${waiting || 'it'} cannot restart: farm rollout status ${image}`,
  };
}

export interface RebuildFacts {
  readonly image: string;
  /** Undefined until a rebuild has got as far as its record. */
  readonly last: Rebuild | undefined;
  /** The time at which the current version was made. */
  readonly built: number | undefined;
  /** False without farm's timer, and then there is no journal to read. */
  readonly isTimed: boolean;
}

export function rebuildFinding({ image, last, built, isTimed }: RebuildFacts, now: number): Finding {
  const finding = (state: Finding['state'], message: string, hint?: string): Finding => ({
    check: 'rebuild',
    state,
    message,
    hint,
  });
  const hint = isTimed
    ? 'find the cause with journalctl -u farm-rebuild, then run: farm rollout rebuild'
    : 'run farm rollout rebuild; to have that done every week, run as root: farm unit --rebuild --install';
  if (last === undefined) {
    const days = Math.floor((now - (built ?? now)) / dayMs);
    return days > overdueDays
      ? finding('warn', `image ${image} was made ${days} days ago, and no weekly rebuild has finished since`, hint)
      : finding('ok', `image ${image} is rebuilt weekly; this has not happened yet`);
  }
  const date = new Date(last.at).toISOString().slice(0, 10);
  if (last.error !== undefined)
    return finding('warn', `the weekly rebuild of image ${image} failed on ${date}: ${last.error}`, hint);
  const message = `the last weekly rebuild of image ${image} was on ${date}`;
  return now - last.at > overdueDays * dayMs ? finding('warn', message, hint) : finding('ok', message);
}
