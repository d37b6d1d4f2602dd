// Recognizes the processes that a mosrun job has left behind, as with `nohup PROGRAM &` in `mosrun bash`, or under tmux.
// They have lost their ancestors, but still have the job's variable in their environment.
import { readFile } from 'node:fs/promises';
import { errorMessage } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { jobVariablePrefix } from '../mosrun/environment.ts';
import { isRunning, type ProcessId } from './deputy-program.ts';

interface Examined extends ProcessId {
  isOrphan: boolean;
}

export class JobOrphans {
  private readonly examined = new Map<number, Examined>();
  private readonly log: Log;
  private readonly onFound: (pid: number) => void;

  constructor(log: Log, onFound: (pid: number) => void) {
    this.log = log;
    this.onFound = onFound;
  }

  has({ pid, start }: ProcessId): boolean {
    const known = this.examined.get(pid);
    return known?.start === start && known.isOrphan;
  }

  /** Reads the environment of a process once. That can block, so `onFound` tells the result. */
  async examine({ pid, start }: ProcessId): Promise<void> {
    if (this.examined.get(pid)?.start === start) return;
    const process = { pid, start, isOrphan: false };
    this.examined.set(pid, process);
    try {
      const environment = (await readFile(`/proc/${pid}/environ`, 'latin1')).split('\0');
      process.isOrphan = environment.some((entry) => entry.startsWith(jobVariablePrefix));
    } catch (error) {
      if (isRunning(process)) this.log('debug', 'adoption.unnamed', { pid, reason: errorMessage(error) });
    }
    if (process.isOrphan) this.onFound(pid);
  }

  /** Forgets the processes that have ended. */
  prune(): void {
    for (const process of this.examined.values()) if (!isRunning(process)) this.examined.delete(process.pid);
  }
}
