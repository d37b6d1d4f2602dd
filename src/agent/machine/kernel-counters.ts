// Reads the kernel's files of counters that the agent needs every second. They stay open, since finding and opening one
// costs more than reading it.
import { openSync, readFileSync, readSync } from 'node:fs';
import { unlessError } from '../../base/errors.ts';

/** Undefined for a file that this kernel lacks. */
const descriptors = new Map<string, number | undefined>();
let buffer = Buffer.allocUnsafe(16 * 1024);

/** Returns an empty text if the file was disabled at build or boot time (`psi=0`). */
export function readCounters(path: string): string {
  const fd = descriptors.getOrInsertComputed(path, open);
  if (fd === undefined) return '';
  // The kernel ends a read at the last whole record that fits its own buffer, so only an empty one shows the end.
  for (let length = 0; ;) {
    if (length === buffer.length) buffer = Buffer.concat([buffer], 2 * length);
    const count = readSync(fd, buffer, length, buffer.length - length, length);
    if (count === 0) return buffer.toString('latin1', 0, length);
    length += count;
  }
}

/** With `psi=0`, some kernels let a pressure file be opened, and refuse to read it. */
function open(path: string): number | undefined {
  return readKernelFile(path) === undefined ? undefined : openSync(path, 'r');
}

/** Reads a kernel file once; undefined if it was disabled at build or boot time. */
export function readKernelFile(path: string): string | undefined {
  return unlessError(['ENOENT', 'EOPNOTSUPP', 'EACCES'], () => readFileSync(path, 'latin1'));
}
