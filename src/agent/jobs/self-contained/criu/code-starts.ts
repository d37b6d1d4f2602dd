// Repairs the start of each process's code after a migration. CRIU briefly overwrites the start of the first executable
// mapping to make system calls (compel_execute_syscall), also after it has spliced that page into the page server's
// socket. The socket holds the page itself, so its reader may get CRIU's breakpoints in place of the program's code.
import { readSync, writeSync } from 'node:fs';
import { FarmError } from '../../../../base/errors.ts';
import { openDescriptor } from '../../../../base/files/descriptor.ts';
import { integerIn, objectParser, textMatching } from '../../../../base/json/schemas.ts';
import { innerPidOf, readTextOrEmpty } from '../../proc/processes.ts';

const overwrittenBytes = 8;

export const readCodeStart = objectParser(() => ({
  /** The pid that the process has within its job. */
  pid: integerIn(1),
  hex: textMatching(new RegExp(`^[0-9a-f]{${2 * overwrittenBytes}}$`)),
}));
type CodeStart = ReturnType<typeof readCodeStart>;

/** Reads the code of frozen processes, once CRIU has left them. */
export function codeStartsOf(pids: readonly number[]): readonly CodeStart[] {
  return pids.map((pid) => ({ pid: innerPidOf(pid), hex: atCodeStart(pid, readHex) }));
}

/** Gives restored processes, which are still frozen, the code of their originals. */
export function repairCodeStarts(pids: readonly number[], originals: readonly CodeStart[]): void {
  const codeByPid = new Map(originals.map(({ pid, hex }) => [pid, hex]));
  for (const pid of pids) {
    const hex = codeByPid.get(innerPidOf(pid));
    if (hex === undefined) continue; // checkpoints have no such record
    atCodeStart(pid, (memory, address) => {
      if (readHex(memory, address) !== hex) writeSync(memory, hex, address, 'hex');
    });
  }
}

function readHex(memory: number, address: number): string {
  const code = Buffer.alloc(overwrittenBytes);
  if (readSync(memory, code, { position: address }) < code.length) throw killedError();
  return code.toString('hex');
}

function atCodeStart<Value>(pid: number, act: (memory: number, address: number) => Value): Value {
  const start = /^([0-9a-f]+)-\S+ ..x/m.exec(readTextOrEmpty(`/proc/${pid}/maps`))?.[1];
  if (start === undefined) throw killedError();
  using memory = openDescriptor(`/proc/${pid}/mem`, 'r+');
  return act(memory.fd, Number.parseInt(start, 16));
}

function killedError(): FarmError {
  return new FarmError('job.immovable', 'a process of the job was killed during the migration');
}
