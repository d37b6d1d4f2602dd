// Freezes a process group so that its files can be copied consistently.

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { unlessGone } from '../base/errors.ts';

const pollIntervalMs = 5;

/** Sends SIGSTOP and waits until every thread has left its system call and stopped. SIGCONT resumes them. */
export async function stopGroup(group: number): Promise<void> {
  process.kill(-group, 'SIGSTOP');
  while (runs(group)) await delay(pollIntervalMs);
}

function runs(group: number): boolean {
  const members = numbersIn('/proc').filter((pid) => fieldsOf(`/proc/${pid}`)[2] === String(group));
  return members.some((pid) =>
    numbersIn(`/proc/${pid}/task`).some(
      (thread) => !['T', 'Z', 'X'].includes(fieldsOf(`/proc/${pid}/task/${thread}`)[0] ?? 'X'),
    ),
  );
}

/** Returns the proc_pid_stat(5) fields after the name (state, ppid, pgrp, ...); empty if the task has exited. */
function fieldsOf(directory: string): readonly string[] {
  const text = unlessGone(() => readFileSync(`${directory}/stat`, 'latin1')) ?? '';
  return text === '' ? [] : text.slice(text.lastIndexOf(')') + 2).split(' ');
}

function numbersIn(directory: string): readonly string[] {
  return (unlessGone(() => readdirSync(directory)) ?? []).filter((name) => /^\d+$/.test(name));
}
