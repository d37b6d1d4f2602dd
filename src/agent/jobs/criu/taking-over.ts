// Takes over the jobs that the previous agent of this node left behind.
// The jobs run on without an agent, and so do the holders of their pipes.

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ifGone, sentence } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { isJobId, type JobId } from '../../../cluster/job-id.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import type { ArrivingJob, FrozenJob, RunningJob } from '../job/types.ts';
import { Arrival } from './arriving-job.ts';
import { cgroupOf, dumperOf, endProcess, holders, type Places, removePlace } from './body.ts';
import { Cgroup } from './cgroup.ts';
import { type Sides, sidesOfHolder } from './holder.ts';
import type { Body } from './job-record.ts';
import { type JobRecord, readRecord } from './job-record.ts';
import type { Job } from './running.ts';

/**
 * A job as it was when the previous agent ended. The protocol of moves decides whether a job that was given away, or has only arrived, runs on this node.
 * `unreadable`: the record of the job cannot be read, so nothing of the job is touched; `again` tries once more.
 */
export type Found =
  | { readonly kind: 'running'; readonly job: RunningJob }
  | { readonly kind: 'given'; readonly to: number; readonly job: RunningJob; readonly frozen: FrozenJob }
  | { readonly kind: 'arrived'; readonly spec: JobSpec; readonly arriving: ArrivingJob }
  | { readonly kind: 'unreadable'; readonly id: JobId; readonly again: () => Promise<Found | undefined> };

/** Time for which a criu may use no processor time before it is killed, in milliseconds. The job may be lost by that, but it would never go on otherwise. */
const criuPatience = 60_000;

/** Builds a running job from its parts on this node. */
type Run = (body: Body, sides: Sides) => Job;

/** Finds all jobs of the previous agent; called once, before any job is started. Jobs that were not completely here are removed. */
export async function takeOverJobs(places: Places, run: Run, log: Log): Promise<readonly Found[]> {
  const found: Found[] = [];
  for (const id of (await readdir(places.jobs)).filter(isJobId)) {
    const one = await takeOverJob(id, places, run, log);
    if (one !== undefined) found.push(one);
  }
  return found;
}

/** Returns undefined for a job that was not completely here or has lost its pipes; everything that is left of such a job is removed. */
async function takeOverJob(id: JobId, places: Places, run: Run, log: Log): Promise<Found | undefined> {
  const directory = join(places.jobs, id);
  let record: JobRecord | undefined;
  let isWhole: boolean;
  try {
    record = readRecord(directory);
    isWhole = record !== undefined && (await holds(record.holder, directory));
  } catch (error) {
    // Only a missing record shows that there is no job: after any other error the job may run.
    log('error', 'job.unreadable', { job: id, reason: sentence(error) });
    return { kind: 'unreadable', id, again: () => takeOverJob(id, places, run, log) };
  }
  if (record === undefined || !isWhole) {
    log('warn', 'job.lost', { job: id, reason: record === undefined ? 'it was not here yet' : 'its pipes are gone' });
    await endHolders(places, directory);
    await removePlace(places, id, undefined);
    return undefined;
  }
  const { spec, stage, to } = record;
  const body: Body = { ...record, directory, cgroup: cgroupOf(places, id) };
  await criuEnded(body, log);
  const sides = sidesOfHolder(record.holder, spec.streams === 'separate');
  log('info', 'job.adopted', { job: id, stage });
  if (stage === 'arrived') return { kind: 'arrived', spec, arriving: await Arrival.found(places, body, sides, run) };
  const job = run(body, sides);
  if (to !== undefined) return { kind: 'given', to, job, frozen: await job.takeOverFrozen() };
  // No other node was told that it may run this job, so the job runs on here.
  const thawing = stage === 'frozen' ? job.takeOverFrozen().then((frozen) => frozen.thaw()) : job.ensureRunning();
  // A job that has been killed meanwhile is removed at this very moment. One job must not keep the agent from all others.
  await thawing.catch((error: unknown) => {
    log('warn', 'job.unthawed', { job: id, reason: sentence(error) });
    return body.cgroup.thaw();
  });
  return { kind: 'running', job };
}

/**
 * Waits until a criu of the previous agent has let go of the job's processes. Such a criu ends by itself, because the agent to which it spoke is gone; but it
 * notices that only when it has pages to send, which can take long on a crowded node. It must not be killed early: criu writes system calls over the code of
 * the processes for a moment. A criu that is killed then leaves a breakpoint there, and the job ends by SIGTRAP as soon as it runs on.
 */
async function criuEnded(body: Body, log: Log): Promise<void> {
  const dumper = dumperOf(body);
  if (!(await dumper.whenEmptyOrIdle(criuPatience))) {
    log('warn', 'job.let-go', { job: body.spec.id });
    await dumper.kill();
  }
  await dumper.remove();
}

/**
 * Ends the holders of a job that is not completely here. All holders are searched, because an agent that was killed while it started a job has not written the
 * holder's number down.
 */
async function endHolders({ cgroups }: Places, directory: string): Promise<void> {
  for (const pid of await new Cgroup(join(cgroups, holders)).pids()) if (await holds(pid, directory)) endProcess(pid);
}

/** Returns true if the process is still the holder of the job in `directory`: its process id may belong to another process by now. */
async function holds(holder: number, directory: string): Promise<boolean> {
  const variables = await readFile(`/proc/${holder}/environ`, 'utf8').catch(ifGone);
  return variables?.split('\0').includes(`FARM_JOB=${directory}`) === true;
}
