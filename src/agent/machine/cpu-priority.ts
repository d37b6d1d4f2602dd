// Sets the CPU priority of jobs and the agent. With autogroups (sched(7)), a process's nice value counts only within
// its session, and sessions compete by their own nice values; each job and the agent is a session. Once systemd enables
// the cpu controller, at the first desktop login, cgroup weights apply instead.
import { readFileSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { unlessError } from '../../base/errors.ts';

export const normalNice = 0;
/** For a starting or migrating job. The agent and CRIU stay ahead at -20, so that the job cannot starve them. */
export const boostedNice = -15;

/** For CRIU's cgroup; equal to the agent, whose session it shares. */
export const highestPriorityNice = -20;

/** For guests while a user is present: 1/70 of the CPU against one busy session. */
export const lowestPriorityNice = 19;

/** Applies the agent's nice value to its autogroup. Throws write errors, unless the kernel lacks autogroups. */
export function raiseAgentPriority(): void {
  unlessError(['ENOENT'], () => setNice('self', getPriority()));
}

/**
 * Sets the nice value (-20 to 19) of these processes' sessions, except the agent's, in which CRIU runs. Ignores errors:
 * processes may exit, and missing permissions were logged at startup.
 */
export function setSessionNice(pids: readonly number[], nice: number): void {
  for (const pid of pids) {
    try {
      if (sessionOf(pid) !== sessionOf('self')) setNice(pid, nice);
    } catch {
      // the priority stays unchanged
    }
  }
}

/** Sets a cgroup's CPU weight as a nice value, if the controller is enabled. */
export function setWeight(cgroup: string, nice: number): void {
  writeCpuControl(join(cgroup, 'cpu.weight.nice'), String(nice));
}

/** Enables the cpu controller for the children, if available. */
export function enableCpuController(cgroup: string): void {
  writeCpuControl(join(cgroup, 'cgroup.subtree_control'), '+cpu');
}

function writeCpuControl(path: string, text: string): void {
  // The controller is off or the cgroup is gone. EINVAL: a real-time process prevents enabling it.
  unlessError(['ENOENT', 'ENODEV', 'EINVAL'], () => writeFileSync(path, text, { flag: 'r+' }));
}

/** Returns the process's autogroup, such as `/autogroup-21`. */
function sessionOf(pid: number | 'self'): string | undefined {
  return readFileSync(`/proc/${pid}/autogroup`, 'utf8').split(' ')[0];
}

function setNice(pid: number | 'self', nice: number): void {
  writeFileSync(`/proc/${pid}/autogroup`, String(nice));
}
