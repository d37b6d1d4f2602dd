// Finds the job that a process belongs to.
// The agent knows a job by the pid of its mosrun. top and ps also show the job's processes, whose cgroup has the job's name: cgroups(7).
import { FarmError } from '../../base/errors.ts';
import { mosrunNames } from '../../cluster/mosrun-names.ts';
import type { HpcJob } from '../hpc/job-files.ts';
import { homeJobs } from './hpc.ts';
import type { World } from './tool.ts';

/** Pause between two looks, in milliseconds. */
const look = 200;
/** Time that a mosrun may take to become a job, in milliseconds: people type `migrate $!` right after it. */
const beginningMax = 10_000;

export interface JobCgroup {
  readonly path: string;
  /** Id of the job's home node. */
  readonly home: number;
  /** Pid of the job's mosrun on its home node. */
  readonly deputy: number;
}

/** Returns the job's cgroup; undefined for a process that is in no job, or has ended. */
export function jobCgroup(pid: string, { readText }: World): JobCgroup | undefined {
  const [, path = '', home, deputy] = /^0::(\/farm-jobs\/(\d+)-(\d+)-\d+)$/m.exec(textOr(readText, `/proc/${pid}/cgroup`)) ?? [];
  return path === '' ? undefined : { path, home: Number(home), deputy: Number(deputy) };
}

/** Returns the job of node `self` that has this mosrun, or this process on this node. */
function homeJob(pid: string, self: number, world: World): HpcJob | undefined {
  const jobs = homeJobs(world.hpc);
  const byPid = (wanted: number | undefined) => jobs.find((job) => job.pid === wanted);
  const cgroup = jobCgroup(pid, world);
  return byPid(Number(pid)) ?? (cgroup?.home === self ? byPid(cgroup.deputy) : undefined);
}

/**
 * Returns the job of node `self` that has this process. Waits for a mosrun that has only just been started; throws `FarmError` `job.starting` if that takes
 * too long.
 */
export async function begunJob(pid: string, self: number, world: World): Promise<HpcJob | undefined> {
  for (let waited = 0; ; waited += look) {
    const job = homeJob(pid, self, world);
    if (job !== undefined || !isMosrun(pid, world)) return job;
    if (waited >= beginningMax || (await world.pause(look))) {
      throw new FarmError('job.starting', `process ${pid} is still being started as a job`, 'say it again in some seconds');
    }
  }
}

/** Returns true for mosrun. The agent may ask this, so the name is read and not the command line, which can wait for the process' memory. */
function isMosrun(pid: string, { readText }: World): boolean {
  return mosrunNames.includes(textOr(readText, `/proc/${pid}/comm`).trim());
}

/** Returns the processes of a guest, by their pids on this node. */
export function processesOf({ path }: JobCgroup, { readText }: World): readonly string[] {
  return textOr(readText, `/sys/fs/cgroup${path}/cgroup.procs`).split('\n');
}

/** Reads a file of a process, which may end meanwhile: the text is empty then. */
function textOr(readText: World['readText'], path: string): string {
  try {
    return readText(path);
  } catch (error) {
    if (error instanceof FarmError) return '';
    throw error;
  }
}
