// Patches CRIU images: sizes of writable files and interrupted timed waits. Field numbers are
// from CRIU's images/regfile.proto, fdinfo.proto, core.proto and core-x86.proto.
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FarmError } from '../../../../base/errors.ts';
import { type Message, mapImageEntries, messageAt, numberAt, updateNested } from './protobuf.ts';
import { callSiteOf, type Sleeper, sleepSyscalls } from './sleepers.ts';

const file = { path: [3], flags: 2, size: 8 } as const;
const registers = { path: [2, 2], r10: 8, ax: 11, dx: 13, si: 14, di: 15, ip: 17, sp: 20, isCompatible: 28 } as const;
const task = { field: 3, state: 1, waitStatus: 2 } as const;

const zombieState = 2n;
const interrupted = -4n;
/** Length of the instruction `syscall`. */
const instructionBytes = 2n;
/** Value of the field `mode` for a 32-bit program. */
const compatibleMode = 2n;

async function patchImage(name: string, change: (entry: Message) => Message): Promise<void> {
  const image = await readFile(name);
  const patched = mapImageEntries(image, change);
  if (!patched.equals(image)) await writeFile(name, patched);
}

/** Patches a dump in place. Throws `FarmError` `job.immovable` if no patch can make it right. */
export async function patchImages(directory: string, sleepers: readonly Sleeper[]): Promise<void> {
  const threads = (await readdir(directory)).filter((name) => /^core-\d+\.img$/.test(name));
  await Promise.all(
    threads.map((name) =>
      patchImage(join(directory, name), (core) => {
        checkExitStatus(messageAt(core, task.field));
        return updateNested(core, registers.path, (each) => withRestartedSleep(each, sleepers));
      }),
    ),
  );
  await patchImage(join(directory, 'files.img'), (entry) => updateNested(entry, file.path, withoutSize));
}

/** CRIU restores only seven bits of a zombie's exit status (restore_one_zombie), so 128 would become a success. */
function checkExitStatus(process: Message): void {
  const status = numberAt(process, task.waitStatus) >> 8n;
  if (numberAt(process, task.state) !== zombieState || status < 128n) return;
  throw new FarmError(
    'job.immovable',
    `a process of the job has exited with status ${status}, which criu would change`,
    'try again when its parent has waited for it',
  );
}

/** CRIU refuses to restore if a file's size changed, but writable files grow after a checkpoint. */
export function withoutSize(entry: Message): Message {
  return (numberAt(entry, file.flags) & 3n) === 0n ? entry : entry.filter(([field]) => field !== file.size);
}

/**
 * CRIU fails timed waits with a spurious EINTR. Restarts the call with the remaining time if the thread supplied a
 * buffer for it, else with the full time.
 */
export function withRestartedSleep(thread: Message, sleepers: readonly Sleeper[]): Message {
  const of = (field: number): bigint => numberAt(thread, field);
  const { ax, dx, si, di, r10, ip, sp } = registers;
  const callSite = callSiteOf(...[di, si, dx, sp, ip].map(of));
  const call = sleepers.find((each) => each.place === callSite)?.call;
  if (call === undefined || of(ax) !== interrupted || of(registers.isCompatible) === compatibleMode) return thread;
  const changes = new Map<number, bigint>([
    [ax, call],
    [ip, of(ip) - instructionBytes],
  ]);
  if (call === sleepSyscalls.nanosleep && of(si) !== 0n) changes.set(di, of(si));
  if (call === sleepSyscalls.clockNanosleep && of(r10) !== 0n) changes.set(dx, of(r10));
  return thread.map(([field, value]) => [field, changes.get(field) ?? value]);
}
