// Finds a user's terminals, and writes to them as write(1) does.
import { constants, readdirSync, readlinkSync, statSync, writeSync } from 'node:fs';
import { unlessError } from '../../../base/errors.ts';
import { openDescriptor } from '../../../base/files/descriptor.ts';
import { ifExists, numbersIn, statOf } from '../proc/processes.ts';

/** Returns true if the descriptor of that process is a terminal that is still open. */
export function isTerminal(pid: number, descriptor: number): boolean {
  return /^\/dev\/(?:pts\/\d+|tty\w*|console)$/.test(
    ifExists(() => readlinkSync(`/proc/${pid}/fd/${descriptor}`)) ?? '',
  );
}

/** Returns the controlling terminal of a process, unless that has ended or has none. */
export function terminalOf({ pid, start }: { readonly pid: number; readonly start: number }): string | undefined {
  const stat = statOf(pid);
  if (stat?.start !== start) return undefined;
  return allTerminals().find((path) => ifExists(() => statSync(path))?.rdev === stat.terminal);
}

/** Returns the terminals at which a user is logged in. Root's are unknown, since it owns all unused ones too. */
export function terminalsOfUser(uid: number): readonly string[] {
  return uid === 0 ? [] : allTerminals().filter((path) => ifExists(() => statSync(path))?.uid === uid);
}

/** Never waits. Returns false if the terminal has been closed, or takes no output now, as after Ctrl-S. */
export function writeToTerminal(path: string, text: string): boolean {
  const bytes = Buffer.from(`\n${text}`.replaceAll('\n', '\r\n'));
  const written = unlessError(['ENOENT', 'ENXIO', 'EIO', 'EAGAIN', 'EBUSY'], () => {
    using terminal = openDescriptor(path, constants.O_WRONLY | constants.O_NOCTTY | constants.O_NONBLOCK);
    return writeSync(terminal.fd, bytes);
  });
  return written === bytes.length;
}

function allTerminals(): readonly string[] {
  const consoles = readdirSync('/dev').filter((name) => /^(?:tty|ttyS|hvc)\d+$/.test(name));
  return [...numbersIn('/dev/pts').map((number) => `pts/${number}`), ...consoles].map((name) => `/dev/${name}`);
}
