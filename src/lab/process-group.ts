// Stops all processes of a group at one moment, so that the files which they write can be copied.

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { unlessGone } from '../base/errors.ts';

/** Pause between two looks whether all processes stand still, in milliseconds. */
const lookInterval = 5;

/** Stops the process group `group`, and settles when none of its threads runs any more: one in a system call ends that first. SIGCONT lets them go on. */
export async function stopGroup(group: number): Promise<void> {
  process.kill(-group, 'SIGSTOP');
  while (runs(group)) await delay(lookInterval);
}

function runs(group: number): boolean {
  const members = numbersIn('/proc').filter((pid) => fieldsOf(`/proc/${pid}`)[2] === String(group));
  return members.some((pid) => numbersIn(`/proc/${pid}/task`).some((thread) => !['T', 'Z', 'X'].includes(fieldsOf(`/proc/${pid}/task/${thread}`)[0] ?? 'X')));
}

/** Returns the fields of a process or thread from its state on: state, parent, group (proc_pid_stat(5)); none if it has ended. */
function fieldsOf(directory: string): readonly string[] {
  const text = unlessGone(() => readFileSync(`${directory}/stat`, 'latin1')) ?? '';
  return text === '' ? [] : text.slice(text.lastIndexOf(')') + 2).split(' ');
}

function numbersIn(directory: string): readonly string[] {
  return (unlessGone(() => readdirSync(directory)) ?? []).filter((name) => /^\d+$/.test(name));
}
