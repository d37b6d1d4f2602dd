// Names the agent's startup snapshot. It is excluded from the image's contents because snapshots are not reproducible.
import { createHash } from 'node:crypto';

/** Path of the snapshot in a node's root. */
export const snapshotPath = 'usr/lib/farm/agent.snapshot';

/** The scripts that the snapshot replaces. */
export const agentScripts = ['farm-agent.mjs', 'farm-tools.mjs'] as const;

/** Includes a hash of the scripts, so nodes never get a snapshot of another agent version. */
export function snapshotName(programs: readonly Buffer[]): string {
  const hash = createHash('sha256');
  for (const program of programs) hash.update(`${program.length}\n`).update(program);
  return `agent-${hash.digest('hex').slice(0, 12)}.snapshot`;
}

export function isSnapshotName(name: string): boolean {
  return /^agent-[0-9a-f]{12}\.snapshot$/.test(name);
}
