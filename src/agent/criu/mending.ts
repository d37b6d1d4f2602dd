// Mends the images that criu has written: the sizes of files that the job writes, system calls that wait with a time limit, and the session of a terminal.
// The numbers of fields are those of criu's images/regfile.proto, fdinfo.proto, tty.proto, core.proto and core-x86.proto.
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { textNow } from './processes.ts';
import { changedAt, changedImage, type Message, numberAt } from './protobuf.ts';

const file = { path: [3], flags: 2, size: 8 } as const;
/** The fields `sid` and `pgrp`. */
const terminalOwners: readonly number[] = [6, 7];
const registers = { path: [2, 2], r10: 8, ax: 11, dx: 13, si: 14, di: 15, call: 16, ip: 17, sp: 20, isCompatible: 28 } as const;

/** Numbers of system calls on x86-64. After a stop the kernel goes on with the first four by restart_syscall(2), and keeps their state where criu cannot see it. */
const [poll, nanosleep, futex, clockNanosleep, restartCall] = [7n, 35n, 202n, 230n, 219n];
/** Numbers of clocks are below this: MAX_CLOCKS of linux/time.h. */
const clocksMax = 16n;
const interrupted = -4n;
/** Length of the instruction `syscall`. */
const instructionBytes = 2n;
/** Value of the field `mode` for a 32-bit program. */
const compatibleMode = 2n;

/** The calls in which threads were seen to wait, by `placeOf`. A thread that has been stopped once is in restart_syscall(2), which does not say for what. */
export type Waits = ReadonlyMap<string, bigint>;

const placeOf = (...numbers: readonly bigint[]): string => numbers.map((each) => BigInt.asUintN(64, each)).join(' ');

/** Returns the calls in which these threads wait now: proc_pid_syscall(5). To be called just before they are frozen. */
export function waitsOf(threads: readonly number[]): Waits {
  const waits = new Map<string, bigint>();
  for (const thread of threads) {
    const words = textNow(`/proc/${thread}/syscall`).trim().split(' ');
    if (words.length < 9) continue;
    const [call = 0n, di = 0n, si = 0n, dx = 0n, , , , sp = 0n, ip = 0n] = words.map(BigInt);
    waits.set(placeOf(di, si, dx, sp, ip), call === restartCall ? restartedCall(textNow(`/proc/${thread}/wchan`), di) : call);
  }
  return waits;
}

/**
 * Returns the call that restart_syscall(2) goes on with, by the kernel's function in which the thread sleeps: proc_pid_wchan(5). The functions of the two sleeps
 * are not shown; they differ by their first argument, a clock or an address.
 */
export function restartedCall(sleepsIn: string, first: bigint): bigint {
  if (['', '0'].includes(sleepsIn) || /freez|signal|ptrace/.test(sleepsIn)) return restartCall;
  if (sleepsIn.includes('poll')) return poll;
  if (sleepsIn.includes('futex')) return futex;
  return BigInt.asIntN(64, first) < clocksMax ? clockNanosleep : nanosleep;
}

async function mend(name: string, path: readonly number[], change: (inner: Message) => Message): Promise<void> {
  const image = await readFile(name);
  const mended = changedImage(image, (entry) => changedAt(entry, path, change));
  if (!mended.equals(image)) await writeFile(name, mended);
}

/** Mends the images of a dump in their directory. */
export async function mendImages(directory: string, waits: Waits): Promise<void> {
  const threads = (await readdir(directory)).filter((name) => /^core-\d+\.img$/.test(name));
  await Promise.all(threads.map((name) => mend(join(directory, name), registers.path, (each) => waitingAgain(each, waits))));
  await mend(join(directory, 'files.img'), file.path, withoutSize);
}

/** Says in the images that the terminal controls no session. criu would look for the session's leader, a shell that stays at home. */
export function forgetSession(directory: string): Promise<void> {
  return mend(join(directory, 'tty-info.img'), [], (entry) => entry.map(([field, value]) => [field, terminalOwners.includes(field) ? 0n : value]));
}

/** criu restores no job one of whose files has another size. A file that the job writes has grown since each of its checkpoints. */
export function withoutSize(entry: Message): Message {
  return (numberAt(entry, file.flags) & 3n) === 0n ? entry : entry.filter(([field]) => field !== file.size);
}

/**
 * criu ends a wait with EINTR although no signal has come. This makes the thread call again: with the time that is left if it has asked to be told that, and
 * otherwise with all of its time.
 */
export function waitingAgain(thread: Message, waits: Waits): Message {
  const of = (field: number): bigint => numberAt(thread, field);
  const { ax, dx, si, di, r10, ip, sp } = registers;
  const call = of(registers.call) === restartCall ? waits.get(placeOf(...[di, si, dx, sp, ip].map(of))) : of(registers.call);
  if (call === undefined || of(ax) !== interrupted || of(registers.isCompatible) === compatibleMode) return thread;
  if (![poll, nanosleep, futex, clockNanosleep].includes(call)) return thread;
  const changes = new Map<number, bigint>([
    [ax, call],
    [ip, of(ip) - instructionBytes],
  ]);
  if (call === nanosleep && of(si) !== 0n) changes.set(di, of(si));
  if (call === clockNanosleep && of(r10) !== 0n) changes.set(dx, of(r10));
  return thread.map(([field, value]) => [field, changes.get(field) ?? value]);
}
