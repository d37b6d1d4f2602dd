// Keeps threads asleep that criu would wake. They wait in a system call with a time limit, whose state the kernel shows to nobody.
// criu ends such a call with EINTR, in its images (mending.ts) and in the process that it leaves behind. Numbers and registers are those of x86-64.

import { perlProgram } from '../../../base/perl.ts';
import { run } from '../../../base/processes.ts';
import restartSleep from '../../../helpers/restart-sleep.pl' with { type: 'text' };
import type { Cgroup } from './cgroup.ts';
import { textNow } from './processes.ts';

/** The calls that the kernel goes on with by restart_syscall(2) after a stop. */
export const calls = { poll: 7n, nanosleep: 35n, futex: 202n, clockNanosleep: 230n } as const;
const restartCall = 219n;
/** Numbers of clocks are below this: MAX_CLOCKS of linux/time.h. */
const clocksMax = 16n;

export interface Sleeper {
  readonly thread: number;
  readonly call: bigint;
  /** The first three arguments, the stack pointer and the instruction pointer, by which the thread is known in criu's images. */
  readonly place: string;
}

export const placeOf = (...numbers: readonly bigint[]): string => numbers.map((each) => BigInt.asUintN(64, each)).join(' ');

/** Returns the threads that wait in one of the `calls`: proc_pid_syscall(5). `before`: the answer just before the threads were frozen. */
export function sleepersOf(threads: readonly number[], before?: readonly Sleeper[]): readonly Sleeper[] {
  return threads.flatMap((thread) => {
    const words = textNow(`/proc/${thread}/syscall`).trim().split(' ');
    if (words.length < 9) return [];
    const [now = 0n, di = 0n, si = 0n, dx = 0n, , , , sp = 0n, ip = 0n] = words.map(BigInt);
    const place = placeOf(di, si, dx, sp, ip);
    const restarted = () => (before === undefined ? restartedCall(textNow(`/proc/${thread}/wchan`), di) : before.find((each) => each.place === place)?.call);
    const call = Object.values(calls).find((each) => each === (now === restartCall ? restarted() : now));
    return call === undefined ? [] : [{ thread, call, place }];
  });
}

/**
 * Returns the call that restart_syscall(2) goes on with, by the kernel's function in which the thread sleeps: proc_pid_wchan(5). The functions of the two sleeps
 * are not shown; they differ by their first argument, a clock or an address.
 */
export function restartedCall(sleepsIn: string, first: bigint): bigint | undefined {
  if (['', '0'].includes(sleepsIn) || /freez|signal|ptrace/.test(sleepsIn)) return undefined;
  if (sleepsIn.includes('poll')) return calls.poll;
  if (sleepsIn.includes('futex')) return calls.futex;
  return BigInt.asIntN(64, first) < clocksMax ? calls.clockNanosleep : calls.nanosleep;
}

/** Returns true if a round of pre-copy, after which the job runs on at once, would wake a thread. A futex may always wake for no reason, so it does not count. */
export function wouldBeWoken(cgroup: Cgroup): boolean {
  return sleepersOf(cgroup.threads()).some(({ call }) => call !== calls.futex);
}

/** Makes threads that criu has woken, and that are still frozen, call again when they are thawed. */
export async function letSleepOn(sleepers: readonly Sleeper[]): Promise<void> {
  if (sleepers.length > 0 && process.arch === 'x64')
    await run('perl', ['-e', perlProgram(restartSleep), ...sleepers.flatMap(({ thread, call }) => [thread, call].map(String))]);
}
