// Starts, freezes and restores jobs on this node with criu, and takes over the jobs of the previous agent.

import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FarmError, sentence } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { run } from '../../../base/processes.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { equal, first, last, setWeight, weighBelow } from '../../machine/precedence.ts';
import type { JobEngine, RootOf, RunningJob } from '../job/types.ts';
import { Arrival } from './arriving-job.ts';
import { holders, makePlace, type Place, type Places, removePlace } from './body.ts';
import { closeEnds, closeSides, type Ends, type Held, namesOf, type Sides, startHolder } from './holder.ts';
import type { Body } from './job-record.ts';
import { writeRecord } from './job-record.ts';
import { freshBeginning, launch } from './launch.ts';
import type { PassLocks } from './passing-locks.ts';
import { Job } from './running.ts';
import { type Found, takeOverJobs } from './taking-over.ts';

export interface JobEngineOptions {
  readonly log: Log;
  /** Id of this node. Default: it is the home of no job. */
  readonly self?: number;
  readonly rootOf: RootOf;
  /** Default: a job with an exclusive lock does not move. */
  readonly passLocks?: PassLocks;
  /** Returns true if a job gets this mount of spec.mounts from this node instead of its home: the same files, and nearer. Default: never. */
  readonly isOwn?: (spec: JobSpec, mount: string) => boolean;
  /** Directory for jobs, on which a tmpfs is mounted. Default: /run/farm-agent/jobs. */
  readonly directory?: string;
  /** Cgroup for jobs. Default: /sys/fs/cgroup/farm-jobs. */
  readonly cgroups?: string;
}

/** Part of the machine's memory that the tmpfs may use. The pages of jobs that arrive lie there until they are restored. */
const tmpfsSize = '80%';

/** Devices that a job has on every node, with major and minor number. Any other device in /dev would be another one elsewhere. */
const devices: readonly (readonly [string, number, number])[] = [
  ['null', 1, 3],
  ['zero', 1, 5],
  ['full', 1, 7],
  ['random', 1, 8],
  ['urandom', 1, 9],
  ['tty', 5, 0],
];

export interface JobEngineService extends JobEngine {
  readonly places: Places;
  /**
   * Makes a job whose first process `begin` starts and returns. `recorded` is called when the next agent would find the job. If either throws, nothing is left
   * of the job.
   */
  make(spec: JobSpec, begin: (place: Place, ends: Ends) => Promise<number>, recorded?: (place: Place) => Promise<void>): Promise<RunningJob>;
  /** Takes over the jobs of the previous agent; called once, before any other function. */
  takeOver(): Promise<readonly Found[]>;
}

/** Mounts a tmpfs for the images and the /dev of jobs, and makes the cgroup. Throws FarmError `job.cgroup`, `program.failed`. */
export async function startJobEngine(options: JobEngineOptions): Promise<JobEngineService> {
  const jobs = options.directory ?? '/run/farm-agent/jobs';
  const places: Places = {
    jobs,
    cgroups: options.cgroups ?? '/sys/fs/cgroup/farm-jobs',
    devices: `${jobs}/dev`,
    self: options.self,
    rootOf: options.rootOf,
    passLocks: options.passLocks ?? (() => Promise.reject(new FarmError('job.immovable', 'it holds a lock, and nobody keeps locks here'))),
    isOwn: options.isOwn ?? (() => false),
  };
  await prepare(places);
  const build = (body: Body, sides: Sides): Job => new Job(places, body, sides);

  const make: JobEngineService['make'] = async (spec, begin, recorded) => {
    const place = await makePlace(places, spec.id);
    let held: Held | undefined;
    try {
      held = await startHolder(place.directory, join(places.cgroups, holders), spec.streams === 'separate');
      const { holder, ends, sides } = held;
      try {
        const body: Body = { spec, ...place, pid: await begin(place, ends), holder, pipes: namesOf(ends), cpuTime: 0 };
        writeRecord(body, 'running');
        await recorded?.(place);
        return build(body, sides);
      } finally {
        closeEnds(ends);
      }
    } catch (error) {
      if (held !== undefined) closeSides(held.sides);
      await removePlace(places, spec.id, held?.holder);
      throw error;
    }
  };

  return {
    places,
    make,
    start: (spec) => make(spec, (place, ends) => launch(places, spec, place, ends, freshBeginning(spec))),
    receive: (spec) => Arrival.begin(places, spec, build),
    async restart(spec, directory) {
      const arrival = await Arrival.begin(places, spec, build);
      await arrival.restoreFrom(directory);
      return arrival.run();
    },
    giveWay(isOn) {
      if (isOn) weighBelow(places.cgroups);
      setWeight(join(places.cgroups, holders), first); // a restoring criu ends there
      setWeight(places.cgroups, isOn ? last : equal);
    },
    takeOver: () => takeOverJobs(places, build, options.log),
  };
}

async function prepare({ jobs, cgroups, devices: at }: Places): Promise<void> {
  const mounts = await readFile('/proc/self/mountinfo', 'utf8');
  const mounted = (path: string): boolean => mounts.split('\n').some((line) => line.split(' ')[4] === path);
  await mkdir(jobs, { recursive: true, mode: 0o700 });
  if (!mounted(jobs)) await run('mount', ['-t', 'tmpfs', '-o', `mode=0700,nosuid,size=${tmpfsSize}`, 'farm-jobs', jobs]);
  await mkdir(at, { recursive: true });
  if (!mounted(at)) {
    await run('mount', ['-t', 'tmpfs', '-o', 'mode=0755,nosuid,noexec,size=64k', 'farm-dev', at]);
    for (const [name, major, minor] of devices) await run('mknod', ['-m', '0666', join(at, name), 'c', String(major), String(minor)]);
    for (const name of ['pts', 'shm', 'mqueue']) await mkdir(join(at, name));
    const links = { ptmx: 'pts/ptmx', fd: '/proc/self/fd', stdin: '/proc/self/fd/0', stdout: '/proc/self/fd/1', stderr: '/proc/self/fd/2' };
    for (const [name, target] of Object.entries(links)) await run('ln', ['-s', target, join(at, name)]);
  }
  await mkdir(join(cgroups, holders), { recursive: true }).catch((error: unknown) => {
    throw new FarmError('job.cgroup', `${cgroups} cannot be made: ${sentence(error)}`, 'mount cgroup2 at /sys/fs/cgroup', error);
  });
  setWeight(cgroups, equal); // the previous agent may have ended while its jobs gave way
}
