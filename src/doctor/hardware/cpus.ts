// Shows which PCs can exchange programs, for `farm doctor`. Pure. See docs/jobs/mixed-cpus.md.
import { cpuMismatch, glibcMismatch } from '../../cluster/cpu-features.ts';
import { foldNames } from '../../config/host-range.ts';
import type { CpuKind } from '../../nodes/machines/status-response.ts';
import type { Finding } from '../finding.ts';

export function cpuFindings(kinds: readonly CpuKind[]): readonly Finding[] {
  if (kinds.flatMap(({ nodes }) => nodes).length < 2) return [];
  return kinds.map((home) => {
    const others = kinds.filter((kind) => kind !== home);
    const text =
      others.length === 0 ? 'they have the same instructions, and can exchange programs' : reach(home, others);
    return { check: 'CPUs', state: 'ok', message: `${foldNames(home.nodes)}: ${text}` };
  });
}

function reach(home: CpuKind, others: readonly CpuKind[]): string {
  const names = (kinds: readonly CpuKind[]): string => foldNames(kinds.flatMap(({ nodes }) => nodes));
  const older = others.filter(({ flags }) => glibcMismatch(flags, home.flags) !== undefined);
  const forJobs = others.filter(({ flags }) => cpuMismatch(flags, home.flags) === undefined);
  const condition = older.length === 0 ? '' : ` (to ${names(older)} only from a login with \`adopt\`, or with mosrun)`;
  const jobs = forJobs.length === 0 ? 'stay on this kind of CPU' : `can move to ${names(forJobs)}`;
  return `processes can move to ${names(others)}${condition}; self-contained jobs ${jobs}`;
}
