// Removes old backups according to `keep` in farm.yaml, and prunes unreferenced data.
// farm selects the backups itself, because restic's own policy would count incomplete ones.

import { type Backup, backupsIn, isPartOf, type Snapshot, snapshots, stateSnapshotTag } from './repository.ts';
import { type Repository, restic } from './restic.ts';
import type { KeepRules } from './settings.ts';

/** Keeps the configured daily, weekly and monthly backups, plus all from the last day. Returns the number removed. */
export async function prune(
  repository: Repository,
  farm: string,
  rules: KeepRules,
  signal?: AbortSignal,
): Promise<number> {
  const all = await snapshots(repository, farm, signal);
  const backups = retained(backupsIn(all), rules, Date.now());
  const expired = backupsIn(all).filter(({ id }) => !backups.some((kept) => kept.id === id));
  const last = backups.at(-1)?.time ?? 0;
  // Orphaned snapshots come from removed or interrupted backups. The latest are kept so the next backup can
  // resume.
  const isOrphan = (snapshot: Snapshot): boolean => !backups.some((backup) => isPartOf(snapshot, backup));
  const orphans = all.filter((each) => !each.tags.includes(stateSnapshotTag) && each.time < last && isOrphan(each));
  // Remove backups before their file snapshots, so that an interruption leaves no dangling reference.
  for (const group of [expired, orphans]) {
    if (group.length > 0) await restic(repository, ['forget', '--quiet', ...group.map(({ id }) => id)], { signal });
  }
  if (expired.length + orphans.length > 0) await restic(repository, ['prune', '--quiet'], { signal });
  return expired.length;
}

type Dated = Pick<Backup, 'time' | 'isComplete'>;

const dayMs = 86_400_000;

/**
 * Returns the backups to keep. Input and output are sorted oldest first. An incomplete backup never displaces a
 * complete one.
 */
export function retained<One extends Dated>(backups: readonly One[], rules: KeepRules, nowMs: number): readonly One[] {
  const complete = backups.filter(({ isComplete }) => isComplete);
  const kept = new Set([...selected(backups, rules, nowMs), ...selected(complete, rules, nowMs)]);
  return backups.filter((backup) => kept.has(backup));
}

/** Selects the last backup of each period, in local time, and all within 24 hours of the latest. */
function selected<One extends Dated>(
  backups: readonly One[],
  { daily, weekly, monthly }: KeepRules,
  nowMs: number,
): readonly One[] {
  // Future-dated backups (from a wrong clock) are kept but not counted.
  const past = backups.filter(({ time }) => time <= nowMs);
  const latest = past.at(-1)?.time ?? nowMs;
  const lastOfEach = (count: number, periodOf: (date: Date) => number): readonly One[] =>
    [...new Map(past.map((backup) => [periodOf(new Date(backup.time)), backup])).values()].reverse().slice(0, count);
  return [
    ...backups.filter(({ time }) => time > latest - dayMs),
    ...lastOfEach(daily, dayOf),
    ...lastOfEach(weekly, mondayOf),
    ...lastOfEach(monthly, (date) => date.getFullYear() * 12 + date.getMonth()),
  ];
}

function dayOf(date: Date): number {
  return Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / dayMs;
}

function mondayOf(date: Date): number {
  return dayOf(date) - ((date.getDay() + 6) % 7);
}
