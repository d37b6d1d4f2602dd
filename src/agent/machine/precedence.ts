// Decides whose processes get the processor first on a crowded node, by the nice values of sessions.
// Where the kernel has autogroups (sched(7)), all sessions that want the processor are equal, whatever runs in them. A nice value counts within a session
// only, but a session has one of its own. Each job is a session, and the agent is another.
// As soon as systemd weighs cgroups, which it does for the first login at a desktop, sessions count for nothing and the weights of cgroups decide.
import { readFileSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';

/** Nice value that a session begins with. */
export const equal = 0;
/**
 * Nice value of a job that starts or moves. The agent comes first, at -20: else its work for that job would wait for the job, and criu for the processes that
 * it is to stop.
 */
export const hurried = -15;

/** Nice value of criu where cgroups are weighed: that of the agent, whose session it has. */
export const first = -20;

/** Nice value of a guest while somebody sits at its node: beside one busy session it gets a seventieth of the processor. */
export const last = 19;

/**
 * Puts the agent before the jobs: gives this process' session the process' own nice value. Throws the error of writing, but not where the kernel has no
 * autogroups.
 */
export function takePrecedence(): void {
  try {
    setNice('self', getPriority());
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
  }
}

/**
 * Gives the sessions of these processes a nice value, -20 to 19, but leaves out the agent's own session, in which criu runs. Errors are ignored: a process
 * may have ended, and the agent has reported missing rights when it could not set its own value.
 */
export function setPrecedence(pids: readonly number[], nice: number): void {
  for (const pid of pids) {
    try {
      if (sessionOf(pid) !== sessionOf('self')) setNice(pid, nice);
    } catch {
      // the process runs at the same priority as all others
    }
  }
}

/** Gives a cgroup the weight of a nice value among its neighbours, if the kernel weighs these. */
export function setWeight(cgroup: string, nice: number): void {
  writeIfWeighed(join(cgroup, 'cpu.weight.nice'), String(nice));
}

/** Lets the kernel weigh the cgroups below this one, if it weighs this one. */
export function weighBelow(cgroup: string): void {
  writeIfWeighed(join(cgroup, 'cgroup.subtree_control'), '+cpu');
}

function writeIfWeighed(path: string, text: string): void {
  try {
    writeFileSync(path, text, { flag: 'r+' });
  } catch (error) {
    // The controller is off, or the cgroup has gone with its job. EINVAL: a process below runs in real time, and the kernel weighs none of them then.
    if (!['ENOENT', 'ENODEV', 'EINVAL'].includes(systemCode(error) ?? '')) throw error;
  }
}

/** Returns the name of the process' session, such as `/autogroup-21`. */
function sessionOf(pid: number | 'self'): string | undefined {
  return readFileSync(`/proc/${pid}/autogroup`, 'utf8').split(' ')[0];
}

function setNice(pid: number | 'self', nice: number): void {
  writeFileSync(`/proc/${pid}/autogroup`, String(nice));
}
