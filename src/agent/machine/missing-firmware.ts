// Finds the firmware files that drivers asked for in vain, in the kernel's log (Documentation/ABI/testing/dev-kmsg).
import { closeSync, constants, existsSync, openSync, readSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { systemCode, unlessError } from '../../base/errors.ts';
import { firmwarePattern } from '../../cluster/messages/server/facts.ts';

/** The firmware loader's warning, and those of i915, SOF and xhci-pci-renesas, which suppress it. */
const failures = [
  /Direct firmware load for (\S+) failed with error -2$/,
  /firmware (\S+): fetch failed/,
  /^ *Firmware file: (\S+)$/,
  /^failed to load firmware (\S+): -2$/,
];

/** Debian's kernels log every attempt, also for a file that a driver only prefers to another. */
const attempt = /^firmware: failed to load (\S+) \(-2\)$/;

/** CONSOLE_EXT_LOG_MAX of kernels before 6.3. A smaller buffer gets EINVAL. */
const maxRecordBytes = 8192;
/** Bounds one look while something floods the log. */
const maxRecordsPerRead = 20_000;

export class MissingFirmware {
  private readonly directory: string;
  /** The firmware file that failed to load, by the name of its device, such as `0000:00:02.0`. */
  private readonly failed = new Map<string, string>();
  private readonly attempted = new Map<string, string>();

  constructor(directory: string) {
    this.directory = directory;
  }

  of(device: string): string | undefined {
    return this.failed.get(device) ?? this.attempted.get(device);
  }

  /** Takes one record of /dev/kmsg. */
  take(record: string): void {
    // Priorities from 8 on are those of programs.
    const [, device, message] = /^[0-7],[^;]*;\S+ (\S+): (.*[Ff]irmware.*)/.exec(record) ?? [];
    if (device === undefined || message === undefined || this.failed.has(device)) return;
    const failed = failures.map((pattern) => pattern.exec(message)?.[1]).find((file) => file !== undefined);
    if (failed !== undefined && this.isMissing(failed)) this.failed.set(device, failed);
    const attempted = attempt.exec(message)?.[1];
    if (attempted === undefined || this.attempted.has(device) || !this.isMissing(attempted)) return;
    // An attempt counts only if the whole package is missing.
    if (!existsSync(join(this.directory, dirname(attempted)))) this.attempted.set(device, attempted);
  }

  private isMissing(file: string): boolean {
    const exists = (suffix: string): boolean => existsSync(join(this.directory, `${file}${suffix}`));
    return firmwarePattern.test(file) && !['', '.xz', '.zst'].some(exists);
  }
}

export interface KernelLog {
  /** Returns the records since the last call. */
  read(): Iterable<string>;
  close(): void;
}

/** Returns undefined where the log is hidden, as in a container. */
export function openKernelLog(): KernelLog | undefined {
  const flags = constants.O_RDONLY | constants.O_NONBLOCK;
  const fd = unlessError(['ENOENT', 'EPERM', 'EACCES'], () => openSync('/dev/kmsg', flags));
  if (fd === undefined) return undefined;
  return {
    *read() {
      const buffer = Buffer.alloc(maxRecordBytes);
      for (let count = 0; count < maxRecordsPerRead; count++) {
        try {
          yield buffer.toString('latin1', 0, readSync(fd, buffer));
        } catch (error) {
          if (systemCode(error) === 'EAGAIN') return;
          // EPIPE: records were overwritten, and the next read gets the oldest that is left.
          if (systemCode(error) !== 'EPIPE') throw error;
        }
      }
    },
    close: () => closeSync(fd),
  };
}
