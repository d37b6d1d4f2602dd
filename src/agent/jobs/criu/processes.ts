// Reads a job's processes in /proc, and finds those that get a signal: proc_pid_stat(5), proc_pid_status(5).

import { readFileSync } from 'node:fs';
import { unlessGone } from '../../../base/errors.ts';

export interface ProcessStat {
  readonly pid: number;
  readonly state: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** Foreground process group of the terminal; 0 or -1 without a terminal. */
  readonly foreground: number;
  /** Nice value, -20 to 19. */
  readonly nice: number;
  /** Processor time of all its threads, in clock ticks. */
  readonly ticks: number;
  /** Start time, in clock ticks after boot. */
  readonly start: number;
  /** Scheduling policy: 0 normal, 1 FIFO, 2 RR, 6 deadline (sched(7)). */
  readonly policy: number;
}

export function parseProcessStat(text: string): ProcessStat {
  const pid = Number(text.slice(0, text.indexOf(' ')));
  // The name is in parentheses, and may contain parentheses itself.
  const fields = text
    .slice(text.lastIndexOf(')') + 2)
    .trim()
    .split(' ');
  const number = (field: number): number => Number(fields[field - 3] ?? 0);
  return {
    pid,
    state: fields[0] ?? '?',
    parent: number(4),
    group: number(5),
    session: number(6),
    foreground: number(8),
    nice: number(19),
    ticks: number(14) + number(15),
    start: number(22),
    policy: number(41),
  };
}

/** Returns undefined if the process has ended. */
export function statOf(pid: number | 'self'): ProcessStat | undefined {
  const text = textNow(`/proc/${pid}/stat`);
  return text === '' ? undefined : parseProcessStat(text);
}

/** Returns what the kernel says of a process and of all processes below it. */
export function treeStats(pid: number): readonly ProcessStat[] {
  const children = textNow(`/proc/${pid}/task/${pid}/children`).match(/\d+/g) ?? [];
  return [statOf(pid) ?? [], ...children.map(Number).map(treeStats)].flat();
}

/** Returns true if the process is in the foreground of its terminal. */
export function isInFront({ group, foreground }: ProcessStat): boolean {
  return group === foreground;
}

/** Returns true if all processes in the foreground of a terminal are stopped. The foreground is the process group that has the terminal. */
export function isForegroundStopped(stats: readonly ProcessStat[]): boolean {
  const front = stats.filter((stat) => isInFront(stat) && stat.state !== 'Z');
  return front.length > 0 && front.every(({ state }) => state === 'T');
}

/** Returns the memory that a move has to carry, in bytes: the pages that only this process has, and the shared ones unless `which` says `private`. */
export function parseMemory(status: string, which: 'all' | 'private' = 'all'): number {
  let kilobytes = 0;
  for (const [, name, number] of status.matchAll(/^(RssAnon|RssShmem|VmSwap):\s+(\d+) kB$/gm))
    if (which === 'all' || name !== 'RssShmem') kilobytes += Number(number);
  return kilobytes * 1024;
}

/** The flag of a process that has not called execve(2) since it was forked: PF_FORKNOEXEC. All processes that criu has restored have it. */
const forkedOnly = 0x40;

/**
 * Returns a text that changes when a process starts another program or loads a library, either of which may look at the processor: the sizes of its code.
 * Undefined if the process has ended.
 */
export function codeOf(pid: number): string | undefined {
  const [stat, sizes] = [textNow(`/proc/${pid}/stat`), textNow(`/proc/${pid}/status`).match(/^Vm(?:Exe|Lib):.*$/gm)];
  if (stat === '' || sizes === null) return undefined;
  return `${Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[6]) & forkedOnly} ${sizes.join()}`;
}

/** Signals that the driver of a terminal sends to the foreground. */
const keys: ReadonlySet<string> = new Set(['SIGINT', 'SIGQUIT', 'SIGTSTP', 'SIGWINCH']);

/**
 * Returns the processes that get a signal, as kill(2) takes them: process ids, or negative numbers for groups. The signal goes where a shell would send it.
 * Without a terminal, that is the program's group. With a terminal, the signals of its keys go to the foreground, SIGHUP goes to all processes, and the others
 * to the program's group. `first`: process id of the job's first process, which gets no signal. `leads`: true if the program is the leader of the terminal's
 * session itself.
 */
export function recipients(signal: NodeJS.Signals, processes: readonly ProcessStat[], first: number, terminal: boolean, leads = false): readonly number[] {
  const others = processes.filter(({ pid }) => pid !== first);
  const main = oldest(others.filter(({ parent, pid, group }) => parent === first && pid === group));
  if (main === undefined || (signal === 'SIGHUP' && terminal)) return others.map(({ pid }) => pid);
  if (!terminal) return [-main.group];
  const leader = oldest(others.filter(({ parent, pid, session }) => parent === main.pid && pid === session));
  const program = leads ? leader : oldest(others.filter(({ parent, pid, group }) => parent === leader?.pid && pid === group));
  if (program === undefined) return [-main.group];
  const foreground = keys.has(signal) && program.foreground > 0 ? program.foreground : program.group;
  return [-foreground];
}

function oldest(processes: readonly ProcessStat[]): ProcessStat | undefined {
  return processes.reduce<ProcessStat | undefined>((first, each) => (first === undefined || each.start < first.start ? each : first), undefined);
}

/**
 * Reads a file of a process in /proc, or of a job in /run; returns an empty text if the process or the job has ended. Reads synchronously, at a tenth of the
 * cost: unlike maps or cmdline, these files do not wait for anybody.
 */
export function textNow(path: string): string {
  return unlessGone(() => readFileSync(path, 'utf8')) ?? '';
}
