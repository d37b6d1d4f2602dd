// Records which ordinary processes are locked against migration, as empty tmpfs files that survive agent restarts.
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../../base/errors.ts';
import { statOf } from '../proc/processes.ts';
import { ancestorsOf } from './process-info.ts';

export interface Locks {
  /** Returns true if the process or, as in openMosix, an ancestor is locked. */
  has(pid: number): boolean;
  /** Throws `FarmError` `process.unknown`. */
  set(pid: number, locked: boolean): void;
}

export function openLocks(directory: string): Locks {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const nameOf = (pid: number): string => `${pid}-${statOf(pid)?.start}`;
  return {
    has(pid) {
      const names = readdirSync(directory);
      return names.length > 0 && [pid, ...ancestorsOf(pid)].some((each) => names.includes(nameOf(each)));
    },
    set(pid, locked) {
      if (!existsSync(`/proc/${pid}`)) throw new FarmError('process.unknown', `there is no process ${pid}`);
      for (const name of readdirSync(directory))
        if (name === nameOf(pid) || name !== nameOf(Number.parseInt(name, 10))) rmSync(join(directory, name));
      if (locked) writeFileSync(join(directory, nameOf(pid)), '');
    },
  };
}
