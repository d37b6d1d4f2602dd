// Describes a new job, from what the kernel says of its mosrun process, proc(5), and what its node adds.

import { portableTunables } from '../../../cluster/instructions.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { bootId } from '../locks/service.ts';
import type { Caller } from './caller.ts';

/** Returns digits of this boot's id, random(4): a process of the next boot may have the same pid and the same start, and checkpoints are kept for longer. */
function bootDigits(): string {
  return String(Number.parseInt(bootId().slice(0, 8), 16) % 1e6).padStart(6, '0');
}

/** Returns the id of the job for which this process is the deputy. */
export function jobIdOf(home: number, { pid, start }: Pick<Caller, 'pid' | 'start'>): JobId {
  return `${home}-${pid}-${start}${bootDigits()}`;
}

/** Returns true if an id of this home was given since the machine was booted. */
export function isOfThisBoot(id: JobId): boolean {
  return id.endsWith(bootDigits());
}

/** Returns the pid of the job's mosrun process, which is also the name of that deputy's directory. */
export function deputyOf(id: JobId): string {
  return id.split('-')[1] ?? '';
}

/** Returns true if both ids come from the same mosrun process, even if its node had another number for one of them. */
export function isOfSameProcess(one: JobId, other: JobId): boolean {
  const process = (id: JobId) => id.slice(id.indexOf('-'));
  return process(one) === process(other);
}

export type HomeFacts = Pick<JobSpec, 'home' | 'hostname' | 'mounts' | 'image'>;

export function specOf(
  { caller, ...shown }: Pick<JobSpec, 'id' | 'streams' | 'window'> & { readonly caller: Caller },
  { args, name, portable }: Pick<JobSpec, 'args' | 'name' | 'portable'>,
  at: HomeFacts,
): JobSpec {
  const { pid: deputy, uid, gid, groups, umask, niceness, limits, directory } = caller;
  const environment = [...(portable ? withPortableTunables(caller.environment) : caller.environment), `FARM_JOB=${shown.id}`];
  return { ...at, ...shown, deputy, args, name, environment, directory, umask, uid, gid, groups, niceness, limits, portable };
}

/** The user's own tunables stay; of two values for one tunable glibc takes the last. */
function withPortableTunables(environment: readonly string[]): readonly string[] {
  const name = 'GLIBC_TUNABLES=';
  const own = environment.find((entry) => entry.startsWith(name));
  return [...environment.filter((entry) => entry !== own), `${own === undefined ? name : `${own}:`}${portableTunables}`];
}
