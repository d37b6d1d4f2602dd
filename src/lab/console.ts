// Connects a terminal to a machine's serial console, through the unix socket that QEMU listens on.
import { fstatSync, readSync } from 'node:fs';
import { connect } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { FarmError } from '../base/errors.ts';
import { openDescriptor } from '../base/files/descriptor.ts';
import type { Lab } from './lab.ts';

/** Key that leaves the console: Ctrl-], as in telnet and virsh, because no program on a serial line needs it. */
const leaveKey = 0x1d;
/** About one screen of earlier output is replayed. */
const recentBytes = 2000;

/** A stream that may be a terminal. */
interface Terminal extends Readable {
  readonly isTTY?: boolean;
  setRawMode?(raw: boolean): unknown;
}

/** Returns the last whole lines of a console log. */
export function recentOutput(path: string, maxBytes: number): Buffer {
  using file = openDescriptor(path, 'r');
  const { size } = fstatSync(file.fd);
  const bytes = Buffer.alloc(Math.min(size, maxBytes));
  readSync(file.fd, bytes, 0, bytes.length, size - bytes.length);
  return bytes.subarray(bytes.indexOf(0x0a) + 1);
}

/**
 * Attaches to a console in raw mode until Ctrl-] or EOF (`left`) or the machine exits (`ended`). Throws `FarmError`
 * `lab.console` if it is off.
 */
export async function attachConsole(
  lab: Pick<Lab, 'machines' | 'consoleLog' | 'consoleSocket'>,
  machine: string,
  stdin: Terminal,
  stdout: Writable,
): Promise<'left' | 'ended'> {
  if (!lab.machines.includes(machine))
    throw new FarmError(
      'lab.machine-unknown',
      `the lab has no machine ${machine}`,
      `it has ${lab.machines.join(', ')}`,
    );
  const connection = connect(lab.consoleSocket(machine));
  await new Promise<void>((resolve, reject) => {
    connection.on('connect', resolve);
    connection.on('error', (error) =>
      reject(
        new FarmError(
          'lab.console',
          `${machine} has no console now: it is off`,
          `switch it on with: farm lab power ${machine} on`,
          error,
        ),
      ),
    );
  });
  const terminal = stdin.isTTY === true;
  if (terminal) stdout.write(`[${machine}, leave with Ctrl-]]\r\n`);
  stdout.write(recentOutput(lab.consoleLog(machine), recentBytes));
  stdin.setRawMode?.(true);
  const left = new Promise<'left'>((resolve) => {
    stdin.on('end', () => resolve('left'));
    stdin.on('data', (chunk: Buffer | string) => {
      const bytes = Buffer.from(chunk);
      const at = terminal ? bytes.indexOf(leaveKey) : -1;
      connection.write(at === -1 ? bytes : bytes.subarray(0, at));
      if (at !== -1) resolve('left');
    });
  });
  const show = (chunk: Buffer) => stdout.write(chunk);
  connection.on('data', show);
  const ended = new Promise<'ended'>((resolve) => connection.on('close', () => resolve('ended')));
  try {
    return await Promise.race([left, ended]);
  } finally {
    stdin.removeAllListeners('data').removeAllListeners('end');
    stdin.pause();
    stdin.setRawMode?.(false);
    connection.off('data', show).resume();
    connection.end(); // flushes the last typed bytes
    connection.unref();
    // Reset colours, line wrap (which SeaBIOS disables) and cursor visibility.
    if (terminal) stdout.write('\x1b[0m\x1b[?7h\x1b[?25h\r\n');
  }
}
