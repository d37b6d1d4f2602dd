// Builds a new job's id and spec from its mosrun process (proc(5)) and its home node.

import { basename } from 'node:path';
import { bootId } from '../../../base/process-start.ts';
import { portableTunables } from '../../../cluster/cpu-features.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import type { Caller } from './caller.ts';

/**
 * Digits of the boot id (random(4)) keep job ids unique: pid and start time can repeat after a reboot, and checkpoints
 * outlive it.
 */
function bootDigits(): string {
  return String(Number.parseInt(bootId().slice(0, 8), 16) % 1e6).padStart(6, '0');
}

/** Returns the id of the job for which this process is the deputy. */
export function jobIdOf(home: number, { pid, start }: Pick<Caller, 'pid' | 'start'>): JobId {
  return `${home}-${pid}-${start}${bootDigits()}`;
}

/** Returns true if this home node issued the id during the current boot. */
export function isOfThisBoot(id: JobId): boolean {
  return id.endsWith(bootDigits());
}

/** Returns the pid of the job's mosrun process, which is also the name of that deputy's directory. */
export function deputyOf(id: JobId): string {
  return id.split('-')[1] ?? '';
}

/** Returns true if both ids belong to the same mosrun process, ignoring the node number. */
export function isOfSameProcess(one: JobId, other: JobId): boolean {
  const process = (id: JobId) => id.slice(id.indexOf('-'));
  return process(one) === process(other);
}

/** Returns the program's name for display. */
export function commandOf([program = '']: readonly string[]): string {
  return basename(program)
    .replace(/[^\x20-\x7e]/g, '?')
    .slice(0, 64);
}

export type HomeFacts = Pick<JobSpec, 'home' | 'hostname' | 'mounts' | 'image'>;

export function buildJobSpec(
  { caller, ...base }: Pick<JobSpec, 'id' | 'streams' | 'window'> & { readonly caller: Caller },
  { args, name, portable }: Pick<JobSpec, 'args' | 'name' | 'portable'>,
  homeFacts: HomeFacts,
): JobSpec {
  const { pid: deputy, uid, gid, groups, umask, niceness, limits, directory } = caller;
  const environment = jobEnvironment(caller.environment, base.id, portable);
  return {
    ...homeFacts,
    ...base,
    deputy,
    args,
    name,
    environment,
    directory,
    umask,
    uid,
    gid,
    groups,
    niceness,
    limits,
    portable,
  };
}

/** Returns the environment of a job's program, given that of its mosrun. */
export function jobEnvironment(own: readonly string[], id: JobId, portable = false): readonly string[] {
  const others = own.filter((entry) => !entry.startsWith('FARM_JOB='));
  return [...(portable ? withPortableTunables(others) : others), `FARM_JOB=${id}`];
}

/** Appends to the user's tunables; glibc uses the last value of each. */
function withPortableTunables(environment: readonly string[]): readonly string[] {
  const name = 'GLIBC_TUNABLES=';
  const own = environment.find((entry) => entry.startsWith(name));
  return [
    ...environment.filter((entry) => entry !== own),
    `${own === undefined ? name : `${own}:`}${portableTunables}`,
  ];
}
