// Opens the FIFOs between the agent and a deputy, fifo(7), and refuses files that are no FIFO of its user.
// They lie in a directory of that user, who may put anything there.
import { closeSync, constants, fstatSync, lstatSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError, systemCode } from '../../../base/errors.ts';
import type { DeputyPipes } from '../streams/home-streams.ts';
import { drainPipe } from '../streams/pipes.ts';

const { O_RDONLY, O_WRONLY, O_RDWR, O_NONBLOCK, O_NOFOLLOW } = constants;

/** Most bytes that a FIFO holds, fcntl(2). Without this limit, reading from a deputy that writes as fast as it is read would never end. */
const unreadMax = 1024 * 1024;

/** Returns true for an error of this agent or the machine that says nothing of the file: no descriptors or memory are left, or a disk fails. */
export function isShortage(error: unknown): boolean {
  const code = systemCode(error) ?? (error instanceof Error ? systemCode(error.cause) : undefined);
  return ['EMFILE', 'ENFILE', 'ENOMEM', 'EIO'].includes(code ?? '');
}

/**
 * Returns true if the deputy still reads what the previous agent has written. A deputy takes a new agent only when it has seen the end of that, and it would
 * not see the end if the FIFO were opened anew. Opens every FIFO each time: a deputy that was still opening them when the previous agent ended goes on only by
 * that.
 */
function isRead(directory: string, names: readonly string[]): boolean {
  const isOneRead = (name: string): boolean => {
    try {
      const fd = openSync(join(directory, name), O_WRONLY | O_NONBLOCK | O_NOFOLLOW);
      const isFifo = fstatSync(fd).isFIFO();
      closeSync(fd);
      return isFifo;
    } catch (error) {
      if (isShortage(error)) throw error;
      return false; // ENXIO: nobody reads; `openDeputyFiles` reports every other fault
    }
  };
  return names.map(isOneRead).includes(true);
}

/** Pause between two looks, and longest time that a deputy takes to see that there is no status, in milliseconds. An older mosrun keeps that FIFO open. */
const [drainLook, statusPatience] = [50, 2000];

/** Settles when the deputy has passed on all that the previous agent had written, however long that takes, and waits for this agent. */
export async function drainedByDeputy(directory: string, isOver: () => boolean): Promise<void> {
  const pause = () => delay(drainLook, undefined, { ref: false });
  while (isRead(directory, ['out', 'err']) && !isOver()) await pause();
  for (let waited = 0; waited < statusPatience && isRead(directory, ['ret']) && !isOver(); waited += drainLook) await pause();
}

/** Opens the FIFOs without waiting for the deputy: this agent stands in for the deputy's ends until `settle`. Throws `FarmError` `job.files`. */
export function openDeputyFiles(directory: string, uid: number) {
  const held: number[] = [];
  const open = (name: string, side: number): number => {
    const fd = openSync(join(directory, name), side | O_NONBLOCK | O_NOFOLLOW);
    held.push(fd);
    const stat = fstatSync(fd);
    if (!stat.isFIFO() || stat.uid !== uid) throw new FarmError('job.files', `${join(directory, name)} is no FIFO of user ${uid}`);
    return fd;
  };
  const openBoth = (name: string, side: number): number => {
    open(name, O_RDWR);
    return open(name, side);
  };
  let fds: { readonly control: number; readonly input: number; readonly output: number; readonly errors: number | undefined; readonly result: number };
  try {
    const errors = lstatSync(join(directory, 'err'), { throwIfNoEntry: false }) ? openBoth('err', O_WRONLY) : undefined;
    fds = { control: openBoth('ctl', O_RDONLY), input: open('in', O_RDONLY), output: openBoth('out', O_WRONLY), result: openBoth('ret', O_WRONLY), errors };
  } catch (error) {
    for (const fd of held) closeSync(fd);
    if (error instanceof FarmError) throw error;
    throw new FarmError('job.files', `the files of ${directory} cannot be opened: ${systemCode(error)}`, undefined, error);
  }
  const { control: controlFd, input: inputFd, output: outputFd, errors: errorsFd, result: resultFd } = fds;
  const used = new Set<number | undefined>([controlFd, inputFd, outputFd, errorsFd, resultFd]);
  const standIns = held.filter((fd) => !used.has(fd));
  const writer = (fd: number): Socket => new Socket({ fd, readable: false, writable: true }).on('error', () => {});
  const control = new Socket({ fd: controlFd, readable: true, writable: false }).on('error', () => {});
  const output = writer(outputFd);
  const errors = errorsFd === undefined ? undefined : writer(errorsFd);
  const result = writer(resultFd);
  let input: Socket | undefined;
  /** Called once the deputy has opened all FIFOs: from now on its end is noticed, and its standard input is read. */
  const settle = (): DeputyPipes => {
    for (const fd of standIns.splice(0)) closeSync(fd);
    input ??= new Socket({ fd: inputFd, readable: true, writable: false });
    return { input, output, errors };
  };
  return {
    /** Lines from the deputy. The stream ends with the deputy once `settle` was called. */
    control,
    settle,
    /** Sends out all that was written, then the status, and closes all FIFOs. */
    finish(status: number): void {
      settle().input.destroy();
      void Promise.all([ended(output), errors === undefined ? undefined : ended(errors)]).then(() => result.end(`${status}\n`));
    },
    /** Closes all FIFOs without a status. Returns the input that the deputy has written and nobody has read; before `settle` such input stays in the FIFO. */
    close(): Buffer {
      const isSettled = input !== undefined;
      const from = settle().input;
      const unread = from.destroyed || !isSettled ? Buffer.alloc(0) : drainPipe(inputFd, unreadMax);
      from.on('error', () => {}).destroy();
      for (const stream of [control, output, errors, result]) stream?.destroy();
      return unread;
    },
  };
}

function ended(stream: Writable): Promise<void> {
  if (stream.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    stream.once('close', resolve);
    stream.end(() => resolve());
  });
}
