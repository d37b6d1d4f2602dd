// The parts of a job on one node: a directory, a cgroup, a first process, and a process that holds its pipes.
// They outlive the agent, and the next agent finds them again.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { FarmError, systemCode, unlessGone } from '../../../base/errors.ts';
import { isJobId, type JobId } from '../../../cluster/job-id.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import type { RootOf } from '../job/types.ts';
import { Cgroup } from './cgroup.ts';
import type { PassLocks } from './passing-locks.ts';

/** The places where the job engine keeps its jobs. */
export interface Places {
  /** A tmpfs for root only, with a directory for each job. */
  readonly jobs: string;
  /** A cgroup with a child for each job. */
  readonly cgroups: string;
  /** The directory that jobs have as /dev. */
  readonly devices: string;
  /** Id of this node; undefined if it is the home of no job. */
  readonly self?: number | undefined;
  readonly rootOf: RootOf;
  readonly passLocks: PassLocks;
  /** Returns true if a job gets this mount from this node instead of its home: the same files, and nearer. */
  readonly isOwn: (spec: JobSpec, mount: string) => boolean;
}

/** Returns the directories that are bound over spec.mounts, in the same order. `root`: the root directory of the home, as this node sees it. */
export function mountSources({ isOwn }: Places, spec: JobSpec, root: string): readonly string[] {
  const below = root.replace(/\/$/, '');
  return spec.mounts.map((path) => (isOwn(spec, path) ? path : below + path));
}

/** The directory and the cgroup of one job. */
export interface Place {
  readonly directory: string;
  readonly cgroup: Cgroup;
}

/** Makes the directory and the cgroup for a job that is not here yet. Throws FarmError `job.id`, `job.exists`. */
export async function makePlace(places: Places, id: JobId): Promise<Place> {
  if (!isJobId(id)) throw new FarmError('job.id', `"${id.slice(0, 80)}" is no job's id`);
  const directory = join(places.jobs, id);
  const cgroup = cgroupOf(places, id);
  try {
    mkdirSync(directory, { mode: 0o700 });
  } catch (error) {
    if (systemCode(error) === 'EEXIST') throw new FarmError('job.exists', `job ${id} is here already`, 'a job has one copy');
    throw error;
  }
  mkdirSync(join(directory, 'root'), { mode: 0o700 });
  await cgroup.make();
  return { directory, cgroup };
}

export function cgroupOf(places: Places, id: JobId): Cgroup {
  return new Cgroup(join(places.cgroups, id));
}

/**
 * Attempts to remove a job's directory, with pauses of 20 ms, 40 ms ...: four seconds in all. A directory that is left here would keep the job from ever coming
 * back.
 */
const removalRetries = 20;

/** Removes everything of a job that does not run here (any more): its processes, its holder, its cgroup and its files. */
export async function removePlace(places: Places, id: JobId, holder: number | undefined): Promise<void> {
  if (holder !== undefined) endProcess(holder);
  const cgroup = cgroupOf(places, id);
  await cgroup.kill();
  await cgroup.remove();
  // The holder, or a page server, may have made one more file before the signal reached it: rmdir then says ENOTEMPTY.
  await rm(join(places.jobs, id), { recursive: true, force: true, maxRetries: removalRetries, retryDelay: 20 });
}

/** Sends a signal to a process, which may have ended by itself. */
export function endProcess(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  unlessGone(() => process.kill(pid, signal));
}

/** Name of the cgroup in which all holders are. */
export const holders = 'holders';
/** Name of the cgroup with a child for each job that criu is saving. */
const dumpers = 'criu';

/**
 * Returns the cgroup for a criu that holds the processes of a job. It is not the agent's, so that criu outlives the agent: a criu that is killed at that moment
 * leaves its own code in the processes.
 */
export function dumperOf({ cgroup, spec }: { readonly cgroup: Cgroup; readonly spec: Pick<JobSpec, 'id'> }): Cgroup {
  return new Cgroup(join(dirname(cgroup.path), dumpers, spec.id));
}

export const systemPath = '/usr/sbin:/usr/bin:/sbin:/bin';

export async function spawned(child: ChildProcess): Promise<number> {
  await once(child, 'spawn');
  if (child.pid === undefined) throw new FarmError('job.start', 'a process that was started has no number');
  return child.pid;
}
