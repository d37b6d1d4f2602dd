// Puts files in the way of a deletion. Mounts need root.
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Writes a file with its parents, and returns its path. */
export function put(directory: string, name: string, text = 'mine'): string {
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

export async function withBindMount(from: string, point: string, act: () => unknown, mode = 'rw'): Promise<void> {
  mkdirSync(point, { recursive: true });
  execFileSync('mount', ['--bind', '-o', mode, from, point]);
  try {
    await act();
  } finally {
    execFileSync('umount', [point]);
  }
}

/** Lists a tree with sizes and times, to show that no file has changed. */
export function listing(directory: string): string {
  return execFileSync('find', [directory, '!', '-type', 'd', '-printf', '%P %s %T@\n'], { encoding: 'utf8' });
}
