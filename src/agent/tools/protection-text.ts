// Says for why and mps whether processes survive the loss of their node, and how to consent to that risk.
import type { HpcJob } from '../hpc/info.ts';

export function consentHint(pid: number | 'PID'): string {
  return `to accept that risk, run migrate ${pid} NODE, start it with mosrun --allow-unprotected, or give reliable nodes always_on: true in farm.yaml`;
}

/** Returns a line for each kind of protection that some of the jobs have. */
export function summarizeProtection(jobs: readonly HpcJob[]): readonly string[] {
  const lines = (kind: HpcJob['protection'], heading: string, ...hints: readonly string[]): readonly string[] => {
    const pids = jobs.filter(({ protection }) => protection === kind).map(({ pid }) => pid);
    return pids.length === 0 ? [] : [`${heading}: ${pids.join(' ')}`, ...hints.map((hint) => `  ${hint}`)];
  };
  return [
    ...lines('protected', 'protected (goes on if its node fails)'),
    ...lines(
      'unprotected',
      'unprotected (is killed if its node fails)',
      'to make a process safe again, run: migrate PID home',
    ),
    ...lines(
      'needs-consent',
      'kept at home (would be killed if another node failed while running it)',
      consentHint('PID'),
    ),
  ];
}
