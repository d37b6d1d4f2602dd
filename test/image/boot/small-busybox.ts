// A stand-in for busybox in an initramfs that no test boots. Compressing the real one takes most of a build.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Writes a program that only lists two applets, and returns its path. */
export function smallBusybox(directory: string): string {
  const path = join(directory, 'small-busybox');
  writeFileSync(path, '#!/bin/sh\necho bin/sh\necho sbin/modprobe\n', { mode: 0o755 });
  return path;
}
