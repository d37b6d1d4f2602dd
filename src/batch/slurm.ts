// Asks the running Slurm about nodes and jobs, and gives it orders, by the server's own commands.
import { join } from 'node:path';
import { ProgramError, run } from '../base/processes.ts';
import type { SlurmNode, StateChange } from './node-states.ts';
import { batchPlaces } from './places.ts';

/** Milliseconds that a command may take. Slurm's commands give up by themselves before that. */
const patience = 120_000;

/** Runs one of Slurm's commands, and returns its lines. Throws `program.failed`, `program.missing`. */
export async function slurm(farm: string, command: string, args: readonly string[]): Promise<readonly string[]> {
  // Variables such as SINFO_PARTITION of the caller would change the answer.
  const env = { PATH: '/usr/bin:/bin' };
  const output = await run(join(batchPlaces(farm).commands, command), args, { env, signal: AbortSignal.timeout(patience) });
  return output.toString().split('\n').slice(0, -1);
}

/** Returns true if slurmctld answers. Throws `program.failed` if the server's commands do not work at all. */
export async function answers(farm: string): Promise<boolean> {
  try {
    return (await slurm(farm, 'scontrol', ['ping'])).some((line) => line.includes(' is UP'));
  } catch (error) {
    // scontrol says on standard output that slurmctld is down, and on standard error what else is wrong.
    if (error instanceof ProgramError && error.exitStatus === 1 && error.stderr.length === 0) return false;
    throw error;
  }
}

export async function slurmNodes(farm: string): Promise<readonly SlurmNode[]> {
  const lines = await slurm(farm, 'sinfo', ['--all', '--Node', '--noheader', '--Format=NodeList:|,StateComplete:|,Reason:|']);
  // A node has a line for each of its partitions.
  return [...new Set(lines)].map((line) => {
    const [, name = '', states = '', reason = ''] = /^([^|]*)\|([^|]*)\|(.*)\|$/.exec(line) ?? [];
    // Without accounting Slurm keeps the reason of a node that was resumed.
    return { name, states: states.split('+'), reason: reason !== 'none' && /\b(drain|down|fail)\b/.test(states) ? reason : undefined };
  });
}

export async function changeState(farm: string, nodes: readonly string[], change: StateChange): Promise<void> {
  await slurm(farm, 'scontrol', ['update', `NodeName=${nodes.join(',')}`, `State=${change.to}`, `Reason=${change.to === 'drain' ? change.reason : 'none'}`]);
}

/** Puts the batch jobs of these nodes back into the queue, if they allow it, and returns their ids. */
export async function requeueJobsOf(farm: string, nodes: readonly string[]): Promise<readonly string[]> {
  const lines = await slurm(farm, 'squeue', [
    '--all',
    '--noheader',
    '--states=running',
    `--nodelist=${nodes.join(',')}`,
    '--Format=JobID:|,BatchFlag:|,Requeue:|',
  ]);
  // BatchFlag is a counter: it is 0 for a job of srun or salloc, and slurmctld raises it when it requeues a batch job.
  const jobs = lines.flatMap((line) => /^(\d+)\|[1-9]\d*\|1\|$/.exec(line)?.[1] ?? []);
  if (jobs.length > 0) await slurm(farm, 'scontrol', ['requeue', jobs.join(',')]);
  return jobs;
}
