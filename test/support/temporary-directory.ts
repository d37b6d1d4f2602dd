// Gives each run of the unit tests its own temporary directory, and removes it afterwards.
import { chmodSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';

const memory = '/dev/shm';
const neededBytes = 2 ** 31;

/**
 * The tests sync and delete thousands of small files, which is much cheaper in memory. Those that depend on a disk's
 * file system ask for `onDisk`. A container's /dev/shm is too small, and cannot hold programs.
 */
function isMemoryUsable(): boolean {
  const mounts = readFileSync('/proc/mounts', 'utf8').split('\n');
  const mount = mounts.findLast((line) => line.includes(` ${memory} `));
  if (mount === undefined || mount.includes('noexec')) return false;
  const { bavail, bsize } = statfsSync(memory);
  return bavail * bsize >= neededBytes;
}

export function setup({ config }: TestProject): () => void {
  const parent = process.env['TMPDIR'] === undefined && isMemoryUsable() ? memory : tmpdir();
  // A short name, because the path of a socket has at most 107 bytes.
  const directory = mkdtempSync(join(parent, 'ft'));
  chmodSync(directory, 0o1777);
  config.env = { ...config.env, TMPDIR: directory };
  return () => rmSync(directory, { recursive: true, force: true });
}
