// Opens the FIFOs between the agent and a mosrun process (fifo(7)). Checks their type and owner, since the user
// controls the directory.
import { closeSync, constants, fstatSync, lstatSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError, systemCode } from '../../../../base/errors.ts';
import { isResourceError } from '../../mosrun/request-directory.ts';
import type { MosrunPipes } from '../streams/home-streams.ts';
import { drainPipe } from '../streams/pipes.ts';

const { O_RDONLY, O_WRONLY, O_RDWR, O_NONBLOCK, O_NOFOLLOW } = constants;

/** Maximum FIFO capacity (fcntl(2)). Bounds draining when the mosrun process keeps writing. */
const maxUnreadBytes = 1024 * 1024;

/**
 * Returns true if the mosrun process is still reading the previous agent's output. It accepts a new agent only after
 * EOF, which reopening the FIFO would hide. Probes every FIFO, to unblock a mosrun process stuck in open(2).
 */
function anyHasReader(directory: string, names: readonly string[]): boolean {
  const hasReader = (name: string): boolean => {
    try {
      const fd = openSync(join(directory, name), O_WRONLY | O_NONBLOCK | O_NOFOLLOW);
      const isFifo = fstatSync(fd).isFIFO();
      closeSync(fd);
      return isFifo;
    } catch (error) {
      if (isResourceError(error)) throw error;
      return false; // ENXIO: no reader; `openMosrunFiles` reports other errors
    }
  };
  return names.map(hasReader).includes(true);
}

const drainPollMs = 50;
/** The longest wait for mosrun to close the status FIFO. One that is stopped, as by Ctrl-Z, keeps it open. */
const statusTimeoutMs = 2000;

/** Waits, without a timeout, until the mosrun process has forwarded all of the previous agent's output. */
export async function waitForMosrunDrain(directory: string, isCancelled: () => boolean): Promise<void> {
  const pause = () => delay(drainPollMs, undefined, { ref: false });
  while (anyHasReader(directory, ['out', 'err']) && !isCancelled()) await pause();
  for (
    let waited = 0;
    waited < statusTimeoutMs && anyHasReader(directory, ['ret']) && !isCancelled();
    waited += drainPollMs
  )
    await pause();
}

/**
 * Opens the FIFOs without blocking, by also holding the mosrun process's ends until `settle`. Throws `FarmError`
 * `job.files`.
 */
export function openMosrunFiles(directory: string, uid: number) {
  const held: number[] = [];
  const open = (name: string, side: number): number => {
    const fd = openSync(join(directory, name), side | O_NONBLOCK | O_NOFOLLOW);
    held.push(fd);
    const stat = fstatSync(fd);
    if (!stat.isFIFO() || stat.uid !== uid)
      throw new FarmError('job.files', `${join(directory, name)} is not a FIFO of user ${uid}`);
    return fd;
  };
  const openBoth = (name: string, side: number): number => {
    open(name, O_RDWR);
    return open(name, side);
  };
  let fds: {
    readonly control: number;
    readonly input: number;
    readonly output: number;
    readonly errors: number | undefined;
    readonly result: number;
  };
  try {
    const errors = lstatSync(join(directory, 'err'), { throwIfNoEntry: false }) ? openBoth('err', O_WRONLY) : undefined;
    fds = {
      control: openBoth('ctl', O_RDONLY),
      input: open('in', O_RDONLY),
      output: openBoth('out', O_WRONLY),
      result: openBoth('ret', O_WRONLY),
      errors,
    };
  } catch (error) {
    for (const fd of held) closeSync(fd);
    if (error instanceof FarmError) throw error;
    throw new FarmError(
      'job.files',
      `the files of ${directory} cannot be opened: ${systemCode(error)}`,
      undefined,
      error,
    );
  }
  const { control: controlFd, input: inputFd, output: outputFd, errors: errorsFd, result: resultFd } = fds;
  const used = new Set<number | undefined>([controlFd, inputFd, outputFd, errorsFd, resultFd]);
  const placeholderFds = held.filter((fd) => !used.has(fd));
  const writer = (fd: number): Socket => new Socket({ fd, readable: false, writable: true }).on('error', () => {});
  const control = new Socket({ fd: controlFd, readable: true, writable: false }).on('error', () => {});
  const output = writer(outputFd);
  const errors = errorsFd === undefined ? undefined : writer(errorsFd);
  const result = writer(resultFd);
  let input: Socket | undefined;
  /** Call once the mosrun process has opened all FIFOs. Enables EOF detection and starts reading its stdin. */
  const settle = (): MosrunPipes => {
    for (const fd of placeholderFds.splice(0)) closeSync(fd);
    input ??= new Socket({ fd: inputFd, readable: true, writable: false });
    return { input, output, errors };
  };
  return {
    /** Lines from the mosrun process. After `settle`, EOF means that it exited. */
    control,
    settle,
    /** Flushes output, sends the status and closes the FIFOs. */
    finish(status: number): void {
      settle().input.destroy();
      void Promise.all([endAndFlush(output), errors === undefined ? undefined : endAndFlush(errors)]).then(() =>
        result.end(`${status}\n`),
      );
    },
    /** Closes the FIFOs without a status and returns unread input. Before `settle`, input stays in the FIFO. */
    close(): Buffer {
      const isSettled = input !== undefined;
      const from = settle().input;
      const unread = from.destroyed || !isSettled ? Buffer.alloc(0) : drainPipe(inputFd, maxUnreadBytes);
      from.on('error', () => {}).destroy();
      for (const stream of [control, output, errors, result]) stream?.destroy();
      return unread;
    },
  };
}

function endAndFlush(stream: Writable): Promise<void> {
  if (stream.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    stream.once('close', resolve);
    stream.end(() => resolve());
  });
}
