// Measures how long guests wait for the files of their homes, from proc_pid_mountstats(5).
// The kernel's NFS client counts the calls for each root that is mounted for jobs.
import { dirname } from 'node:path';
import { nodeNumber } from '../../mfs/node-relay.ts';

/** Index of the number that says how many milliseconds an operation's calls have taken, from the first try to the answer (net/sunrpc/stats.c). */
const executeColumn = 7;

/**
 * Returns the milliseconds that calls to each home have taken since its mount was made. `directory`: where the roots are mounted, each by its home's number.
 */
export function parseCallTimes(mountstats: string, directory: string): ReadonlyMap<number, number> {
  const times = new Map<number, number>();
  for (const mount of mountstats.split(/^device /m)) {
    const path = / mounted on (\S+) with fstype nfs/.exec(mount)?.[1] ?? '';
    const home = dirname(path) === directory ? nodeNumber(path.slice(directory.length + 1)) : undefined;
    if (home === undefined) continue;
    const operations = mount.slice(mount.indexOf('per-op statistics')).matchAll(/^\s+[A-Z_]+: ([\d ]+)$/gm);
    let sum = 0;
    for (const [, numbers = ''] of operations) sum += Number(numbers.split(' ')[executeColumn] ?? 0);
    times.set(home, sum);
  }
  return times;
}

/**
 * Returns a function that tells for how much of the time since its last call guests have waited for each home: 0.5 is half of the time. The waits of several
 * guests are added up, so the number can be above 1.
 */
export function callMeter(look: () => ReadonlyMap<number, number>): (elapsed: number) => ReadonlyMap<number, number> {
  let before = look();
  return (elapsed) => {
    const now = look();
    const parts = [...now].flatMap(([home, time]): [number, number][] => {
      const since = time - (before.get(home) ?? 0);
      // A mount that was made anew counts from 0.
      return elapsed > 0 && since >= 0 ? [[home, since / elapsed]] : [];
    });
    before = now;
    return new Map(parts);
  };
}
