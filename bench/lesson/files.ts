// Makes up the files that the recorded NFS calls name, so that a replay needs no classroom image.
import { dirname } from 'node:path';
import type { Call } from '../storm/calls.ts';

/** The directory of the made-up files. It keeps them apart from those that farm reads in a root, such as /etc/passwd. */
const top = 'recorded';

/**
 * Returns the calls for the made-up files. A symlink becomes a file, and the reads of a file follow each other, so that
 * it needs to be no larger than what a PC reads of it.
 */
export function forMadeUpFiles(calls: readonly Call[]): Call[] {
  const ends = new Map<string, number>();
  return calls.map((call) => {
    const path = call.path === '/' ? `/${top}` : `/${top}${call.path}`;
    if (call.bytes === undefined)
      return { ...call, path, operation: call.operation === 'readlink' ? 'getattr' : call.operation };
    const offset = ends.get(path) ?? 0;
    ends.set(path, offset + call.bytes);
    return { ...call, path, offset };
  });
}

/** Returns the contents of the files by their paths, without the leading slash. */
export function madeUpFiles(calls: readonly Call[]): Record<string, string> {
  const sizes = new Map<string, number>();
  for (const { operation, path, offset = 0, bytes = 0 } of calls) {
    const file = operation === 'lookup' || operation === 'readdirplus' ? `${path}/.entry` : path;
    sizes.set(file, Math.max(sizes.get(file) ?? 0, offset + bytes));
  }
  for (const file of [...sizes.keys()])
    for (let path = dirname(file); path !== '/'; path = dirname(path)) sizes.delete(path);
  return Object.fromEntries(sizes.entries().map(([path, size]) => [path.slice(1), 'x'.repeat(size)]));
}
