// Maps a pid to its job. The agent identifies jobs by mosrun's pid; the job's own processes are recognized by their
// cgroup (cgroups(7)).
import { FarmError } from '../../base/errors.ts';
import { mosrunNames } from '../../cluster/mosrun-names.ts';
import type { HpcJob } from '../hpc/info.ts';
import { homeJobs } from './hpc.ts';
import type { ToolEnvironment } from './tool.ts';

const pollIntervalMs = 200;
/** The wait for a job to appear. Users type `migrate $!` right after mosrun, before the job exists. */
const startTimeoutMs = 10_000;

export interface JobCgroup {
  readonly path: string;
  /** Id of the job's home node. */
  readonly home: number;
  /** Pid of the job's mosrun on its home node. */
  readonly deputy: number;
}

/** Returns the job's cgroup; undefined for a process that is in no job, or has ended. */
export function jobCgroup(pid: string, { readText }: ToolEnvironment): JobCgroup | undefined {
  const [, path = '', home, deputy] =
    /^0::(\/farm-jobs\/(\d+)-(\d+)-\d+)$/m.exec(readOrEmpty(readText, `/proc/${pid}/cgroup`)) ?? [];
  return path === '' ? undefined : { path, home: Number(home), deputy: Number(deputy) };
}

/** Finds a job of home node `self` by the pid of its mosrun or of a local process. */
function homeJob(pid: string, self: number, env: ToolEnvironment): HpcJob | undefined {
  const jobs = homeJobs(env.hpc);
  const byPid = (wanted: number | undefined) => jobs.find((job) => job.pid === wanted);
  const cgroup = jobCgroup(pid, env);
  return byPid(Number(pid)) ?? (cgroup?.home === self ? byPid(cgroup.deputy) : undefined);
}

/** Like `homeJob`, but waits for a mosrun that is still starting. Throws `FarmError` `job.starting` on timeout. */
export async function findStartedJob(pid: string, self: number, env: ToolEnvironment): Promise<HpcJob | undefined> {
  for (let waited = 0; ; waited += pollIntervalMs) {
    const job = homeJob(pid, self, env);
    if (job !== undefined || !isMosrun(pid, env)) return job;
    if (waited >= startTimeoutMs || (await env.pause(pollIntervalMs))) {
      throw new FarmError(
        'job.starting',
        `process ${pid} is still being started as a job`,
        'try again in a few seconds',
      );
    }
  }
}

/** Reads comm rather than cmdline, which can block, because this may run inside the agent. */
function isMosrun(pid: string, { readText }: ToolEnvironment): boolean {
  return mosrunNames.includes(readOrEmpty(readText, `/proc/${pid}/comm`).trim());
}

/** Returns a guest's local pids. */
export function processesOf({ path }: JobCgroup, { readText }: ToolEnvironment): readonly string[] {
  return readOrEmpty(readText, `/sys/fs/cgroup${path}/cgroup.procs`).split('\n');
}

/** Returns '' if the process has exited. */
function readOrEmpty(readText: ToolEnvironment['readText'], path: string): string {
  try {
    return readText(path);
  } catch (error) {
    if (error instanceof FarmError) return '';
    throw error;
  }
}
