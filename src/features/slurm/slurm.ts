// Queries and controls the running Slurm through the server's wrappers.
import { join } from 'node:path';
import { ProgramError, run } from '../../base/processes.ts';
import type { SlurmNode, StateChange } from './node-states.ts';
import { batchPaths } from './paths.ts';

/** The wait for a command of Slurm, which is longer than its own timeouts. */
const commandTimeoutMs = 120_000;

/** Runs one of Slurm's commands, and returns its lines. Throws `program.failed`, `program.missing`. */
export async function slurm(farm: string, command: string, args: readonly string[]): Promise<readonly string[]> {
  // Inherited variables such as SINFO_PARTITION would change the output.
  const env = { PATH: '/usr/bin:/bin' };
  const output = await run(join(batchPaths(farm).commands, command), args, {
    env,
    signal: AbortSignal.timeout(commandTimeoutMs),
  });
  return output.toString().split('\n').slice(0, -1);
}

/** Throws `program.failed` if the wrappers themselves are broken. */
export async function isSlurmctldUp(farm: string): Promise<boolean> {
  try {
    return (await slurm(farm, 'scontrol', ['ping'])).some((line) => line.includes(' is UP'));
  } catch (error) {
    // scontrol reports a down slurmctld on stdout, and other errors on stderr.
    if (error instanceof ProgramError && error.exitStatus === 1 && error.stderr.length === 0) return false;
    throw error;
  }
}

export async function slurmNodes(farm: string): Promise<readonly SlurmNode[]> {
  const lines = await slurm(farm, 'sinfo', [
    '--all',
    '--Node',
    '--noheader',
    '--Format=NodeList:|,StateComplete:|,Reason:|',
  ]);
  // A node has a line for each of its partitions.
  return [...new Set(lines)].map((line) => {
    const [, name = '', states = '', reason = ''] = /^([^|]*)\|([^|]*)\|(.*)\|$/.exec(line) ?? [];
    // Without accounting, Slurm does not clear a node's Reason on resume.
    return {
      name,
      states: states.split('+'),
      reason: reason !== 'none' && /\b(drain|down|fail)\b/.test(states) ? reason : undefined,
    };
  });
}

export async function changeState(farm: string, nodes: readonly string[], change: StateChange): Promise<void> {
  await slurm(farm, 'scontrol', [
    'update',
    `NodeName=${nodes.join(',')}`,
    `State=${change.to}`,
    `Reason=${change.to === 'drain' ? change.reason : 'none'}`,
  ]);
}

/** Requeues these nodes' requeueable batch jobs and returns their ids. */
export async function requeueJobsOf(farm: string, nodes: readonly string[]): Promise<readonly string[]> {
  const lines = await slurm(farm, 'squeue', [
    '--all',
    '--noheader',
    '--states=running',
    `--nodelist=${nodes.join(',')}`,
    '--Format=JobID:|,BatchFlag:|,Requeue:|',
  ]);
  // BatchFlag is a counter: 0 for srun and salloc jobs, and incremented when a batch job is requeued.
  const jobs = lines.flatMap((line) => /^(\d+)\|[1-9]\d*\|1\|$/.exec(line)?.[1] ?? []);
  if (jobs.length > 0) await slurm(farm, 'scontrol', ['requeue', jobs.join(',')]);
  return jobs;
}
