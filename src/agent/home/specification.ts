// Describes a new job, from what the kernel says of its mosrun process, proc(5), and what its node adds.
import { readFile } from 'node:fs/promises';
import { portableTunables } from '../../cluster/instructions.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import type { Caller } from './caller.ts';
import type { Run } from './mosrun-options.ts';

/** File with the id of this boot, random(4) of Linux. */
const bootIdFile = '/proc/sys/kernel/random/boot_id';

/**
 * Returns a function that makes ids of jobs. They contain digits of this boot: a process of the next one may have the same pid and the same start, and
 * checkpoints are kept for longer.
 */
export async function jobIds(home: number): Promise<(caller: Pick<Caller, 'pid' | 'start'>) => JobId> {
  const boot = await bootDigits();
  return ({ pid, start }) => `${home}-${pid}-${start}${boot}`;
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

/** Returns a function that tells if an id of this home was given since the machine was booted. */
export async function idsOfThisBoot(): Promise<(id: JobId) => boolean> {
  const boot = await bootDigits();
  return (id) => id.endsWith(boot);
}

async function bootDigits(): Promise<string> {
  const bootId = await readFile(bootIdFile, 'latin1');
  return String(Number.parseInt(bootId.slice(0, 8), 16) % 1e6).padStart(6, '0');
}

export interface HomeOfJob {
  readonly id: JobId;
  readonly home: number;
  readonly hostname: string;
  readonly mounts: readonly string[];
  readonly image: string;
}

export function specOf(caller: Caller, run: Pick<Run, 'args' | 'name' | 'portable'>, at: HomeOfJob, shown: Pick<JobSpec, 'streams' | 'window'>): JobSpec {
  const { pid: deputy, uid, gid, groups, umask, niceness, limits, directory } = caller;
  const { args, name, portable } = run;
  const environment = [...(portable ? withPortableTunables(caller.environment) : caller.environment), `FARM_JOB=${at.id}`];
  return { ...at, ...shown, deputy, args, name, environment, directory, umask, uid, gid, groups, niceness, limits, ...(portable && { portable }) };
}

/** The user's own tunables stay; of two values for one tunable glibc takes the last. */
function withPortableTunables(environment: readonly string[]): readonly string[] {
  const name = 'GLIBC_TUNABLES=';
  const own = environment.find((entry) => entry.startsWith(name));
  return [...environment.filter((entry) => entry !== own), `${own === undefined ? name : `${own}:`}${portableTunables}`];
}
