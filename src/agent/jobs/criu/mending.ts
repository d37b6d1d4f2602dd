// Mends the images that criu has written: the sizes of files that the job writes, system calls that wait with a time limit, and the session of a terminal.
// The numbers of fields are those of criu's images/regfile.proto, fdinfo.proto, tty.proto, core.proto and core-x86.proto.
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { changedAt, changedImage, type Message, numberAt } from './protobuf.ts';
import { calls, placeOf, type Sleeper } from './sleepers.ts';

const file = { path: [3], flags: 2, size: 8 } as const;
/** The fields `sid` and `pgrp`. */
const terminalOwners: readonly number[] = [6, 7];
const registers = { path: [2, 2], r10: 8, ax: 11, dx: 13, si: 14, di: 15, ip: 17, sp: 20, isCompatible: 28 } as const;

const interrupted = -4n;
/** Length of the instruction `syscall`. */
const instructionBytes = 2n;
/** Value of the field `mode` for a 32-bit program. */
const compatibleMode = 2n;

async function mend(name: string, path: readonly number[], change: (inner: Message) => Message): Promise<void> {
  const image = await readFile(name);
  const mended = changedImage(image, (entry) => changedAt(entry, path, change));
  if (!mended.equals(image)) await writeFile(name, mended);
}

/** Mends the images of a dump in their directory. */
export async function mendImages(directory: string, sleepers: readonly Sleeper[]): Promise<void> {
  const threads = (await readdir(directory)).filter((name) => /^core-\d+\.img$/.test(name));
  await Promise.all(threads.map((name) => mend(join(directory, name), registers.path, (each) => waitingAgain(each, sleepers))));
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
export function waitingAgain(thread: Message, sleepers: readonly Sleeper[]): Message {
  const of = (field: number): bigint => numberAt(thread, field);
  const { ax, dx, si, di, r10, ip, sp } = registers;
  const place = placeOf(...[di, si, dx, sp, ip].map(of));
  const call = sleepers.find((each) => each.place === place)?.call;
  if (call === undefined || of(ax) !== interrupted || of(registers.isCompatible) === compatibleMode) return thread;
  const changes = new Map<number, bigint>([
    [ax, call],
    [ip, of(ip) - instructionBytes],
  ]);
  if (call === calls.nanosleep && of(si) !== 0n) changes.set(di, of(si));
  if (call === calls.clockNanosleep && of(r10) !== 0n) changes.set(dx, of(r10));
  return thread.map(([field, value]) => [field, changes.get(field) ?? value]);
}
