// Tells whether ext4 has failed to write any file's data. Unlike fsync(2), this covers other and earlier processes.
import { closeSync, openSync, readSync } from 'node:fs';
import { unlessError } from '../errors.ts';
import { deviceName } from './device-name.ts';

const text = Buffer.alloc(16);

export class WriteFailures {
  private readonly device: bigint;
  /** The counter in sysfs; null if the file system has none. */
  private fd: number | null | undefined;
  /** Makes the counts of different mounts differ. */
  private mounts = 0;

  constructor(device: bigint) {
    this.device = device;
  }

  /** Returns undefined until the first failure since the mount, and then a value that changes with each. */
  mark(): string | undefined {
    if (this.fd === undefined) this.fd = openCounter(this.device) ?? null;
    const { fd } = this;
    if (fd === null) return undefined;
    const count = unlessError(['ENODEV'], () => readCounter(fd));
    if (count !== undefined) return count === 0 ? undefined : `${this.mounts} ${count}`;
    closeSync(fd);
    this.fd = undefined;
    this.mounts += 1;
    return this.mark();
  }
}

export function hasWriteFailures(device: bigint): boolean {
  const fd = openCounter(device);
  if (fd === undefined) return false;
  try {
    return readCounter(fd) > 0;
  } finally {
    closeSync(fd);
  }
}

/** ext4 counts a warning for each failed write, before the page can be written again. Other warnings are rare. */
function openCounter(device: bigint): number | undefined {
  return unlessError(['ENOENT', 'EACCES'], () => openSync(`/sys/fs/ext4/${deviceName(device)}/warning_count`, 'r'));
}

function readCounter(fd: number): number {
  return Number(text.toString('latin1', 0, readSync(fd, text, 0, text.length, 0)));
}
