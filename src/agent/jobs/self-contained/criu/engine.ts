// Starts, freezes and restores jobs on this node with criu, and takes over the jobs of the previous agent.

import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../../../base/errors.ts';
import type { Log } from '../../../../base/log.ts';
import { run } from '../../../../base/processes.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import type { JobSpec } from '../../../../cluster/messages/job-spec.ts';
import {
  enableCpuController,
  highestPriorityNice,
  lowestPriorityNice,
  normalNice,
  setWeight,
} from '../../../machine/cpu-priority.ts';
import type { JobEngine, RootOf, RunningJob } from '../job/types.ts';
import { Arrival } from './arriving-job.ts';
import type { JobResources } from './job-record.ts';
import { writeRecord } from './job-record.ts';
import { createJobSlot, type EnginePaths, holdersCgroupName, type JobSlot, removeJobSlot } from './job-resources.ts';
import { initProgramFor, launch } from './launch.ts';
import type { PassLocks } from './lock-handover.ts';
import {
  type AgentPipeFds,
  closeAgentFds,
  closePipeEnds,
  type PipeEnds,
  type PipeHolder,
  pipeNamesOf,
  startHolder,
} from './pipe-holder.ts';
import { Job } from './running-job.ts';
import { readSavedTree, restoreTree } from './saved-tree.ts';
import { type RecoveredJob, takeOverJobs } from './takeover.ts';

export interface JobEngineOptions {
  readonly log: Log;
  /** This node's id. If absent, it is never a home node. */
  readonly self?: number;
  readonly rootOf: RootOf;
  /** If absent, jobs with exclusive locks cannot migrate. */
  readonly passLocks?: PassLocks;
  /** Returns true if this node's identical mount is used instead of the home node's. Default: never. */
  readonly isOwn?: (spec: JobSpec, mount: string) => boolean;
  /** Directory for jobs, on which a tmpfs is mounted. Default: /run/farm-agent/jobs. */
  readonly directory?: string;
  /** Cgroup for jobs. Default: /sys/fs/cgroup/farm-jobs. */
  readonly cgroups?: string;
}

/** The tmpfs holds the pages of incoming jobs until they are restored. */
const tmpfsSize = '80%';

/** Devices that behave the same on every node, with major and minor numbers. */
const devices: readonly (readonly [string, number, number])[] = [
  ['null', 1, 3],
  ['zero', 1, 5],
  ['full', 1, 7],
  ['random', 1, 8],
  ['urandom', 1, 9],
  ['tty', 5, 0],
];

export interface JobEngineService extends JobEngine {
  readonly places: EnginePaths;
  /**
   * Creates a job; `startInit` returns its init pid. `recorded` runs once the job record is written. If either throws,
   * the job is removed.
   */
  make(
    spec: JobSpec,
    startInit: (place: JobSlot, ends: PipeEnds) => Promise<number>,
    recorded?: (place: JobSlot) => Promise<void>,
  ): Promise<RunningJob>;
  /** Returns the homes of the jobs that are here or on their way here, apart from those that `takeOver` has found. */
  homes(): ReadonlySet<number>;
  /** Takes over the jobs of the previous agent; called once, before any other function. */
  takeOver(): Promise<readonly RecoveredJob[]>;
}

/**
 * Mounts tmpfs for images and the jobs' /dev, and creates the cgroup. Throws FarmError `job.cgroup`, `program.failed`.
 */
export async function startJobEngine(options: JobEngineOptions): Promise<JobEngineService> {
  const jobs = options.directory ?? '/run/farm-agent/jobs';
  const places: EnginePaths = {
    jobs,
    cgroups: options.cgroups ?? '/sys/fs/cgroup/farm-jobs',
    devices: `${jobs}/dev`,
    self: options.self,
    rootOf: options.rootOf,
    passLocks:
      options.passLocks ??
      (() => Promise.reject(new FarmError('job.immovable', 'it holds a lock, and this node has no lock manager'))),
    isOwn: options.isOwn ?? (() => false),
  };
  await prepare(places);
  const build = (body: JobResources, sides: AgentPipeFds): Job => new Job(places, body, sides);

  /** A job is here for as long as its directory exists. */
  const homes = new Map<JobId, number>();
  const receive = async (spec: JobSpec): Promise<Arrival> => {
    const arrival = await Arrival.begin(places, spec, build);
    homes.set(spec.id, spec.home);
    return arrival;
  };

  const make: JobEngineService['make'] = async (spec, startInit, recorded) => {
    const place = await createJobSlot(places, spec.id);
    homes.set(spec.id, spec.home);
    let pipeHolder: PipeHolder | undefined;
    try {
      pipeHolder = await startHolder(
        place.directory,
        join(places.cgroups, holdersCgroupName),
        spec.streams === 'separate',
      );
      const { holder, ends, sides } = pipeHolder;
      try {
        const body: JobResources = {
          spec,
          ...place,
          pid: await startInit(place, ends),
          holder,
          pipes: pipeNamesOf(ends),
          cpuTime: 0,
        };
        writeRecord(body, 'running');
        await recorded?.(place);
        return build(body, sides);
      } finally {
        closePipeEnds(ends);
      }
    } catch (error) {
      if (pipeHolder !== undefined) closeAgentFds(pipeHolder.sides);
      await removeJobSlot(places, spec.id, pipeHolder?.holder);
      throw error;
    }
  };

  return {
    places,
    make,
    start: (spec) => make(spec, (place, ends) => launch(places, spec, place, ends, initProgramFor(spec))),
    receive,
    homes() {
      for (const id of homes.keys()) if (!existsSync(join(jobs, id))) homes.delete(id);
      return new Set(homes.values());
    },
    async restart(spec, directory) {
      const tree = await readSavedTree(directory);
      if (tree !== undefined) return make(spec, (place, ends) => restoreTree(places, spec, place, ends, tree));
      const arrival = await receive(spec);
      await arrival.restoreFrom(directory);
      return arrival.run();
    },
    setLowPriority(isOn) {
      if (isOn) enableCpuController(places.cgroups);
      setWeight(join(places.cgroups, holdersCgroupName), highestPriorityNice); // CRIU finishes a restore in this cgroup
      setWeight(places.cgroups, isOn ? lowestPriorityNice : normalNice);
    },
    takeOver: () => takeOverJobs(places, build, options.log),
  };
}

async function prepare({ jobs, cgroups, devices: devDirectory }: EnginePaths): Promise<void> {
  const mounts = await readFile('/proc/self/mountinfo', 'utf8');
  const mounted = (path: string): boolean => mounts.split('\n').some((line) => line.split(' ')[4] === path);
  await mkdir(jobs, { recursive: true, mode: 0o700 });
  if (!mounted(jobs))
    await run('mount', ['-t', 'tmpfs', '-o', `mode=0700,nosuid,size=${tmpfsSize}`, 'farm-jobs', jobs]);
  await mkdir(devDirectory, { recursive: true });
  if (!mounted(devDirectory)) {
    await run('mount', ['-t', 'tmpfs', '-o', 'mode=0755,nosuid,noexec,size=64k', 'farm-dev', devDirectory]);
    for (const [name, major, minor] of devices)
      await run('mknod', ['-m', '0666', join(devDirectory, name), 'c', String(major), String(minor)]);
    for (const name of ['pts', 'shm', 'mqueue']) await mkdir(join(devDirectory, name));
    const links = {
      ptmx: 'pts/ptmx',
      fd: '/proc/self/fd',
      stdin: '/proc/self/fd/0',
      stdout: '/proc/self/fd/1',
      stderr: '/proc/self/fd/2',
    };
    for (const [name, target] of Object.entries(links)) await run('ln', ['-s', target, join(devDirectory, name)]);
  }
  await mkdir(join(cgroups, holdersCgroupName), { recursive: true }).catch((error: unknown) => {
    throw new FarmError(
      'job.cgroup',
      `${cgroups} cannot be created: ${errorMessage(error)}`,
      'mount cgroup2 at /sys/fs/cgroup',
      error,
    );
  });
  setWeight(cgroups, normalNice); // the previous agent may have left the weight lowered
}
