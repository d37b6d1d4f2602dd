// Up to 0.6.0, a lock was a symlink that named its holder. Today's code cannot tell whether such a lock is still held, so
// it waits for it. Those versions in turn respect today's lock file, which has its holder's host and pid.
import { lstatSync, readlinkSync, rmSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { systemCode, unlessError } from '../base/errors.ts';
import { listDirectory } from '../base/files/list-directory.ts';
import { bootId } from '../base/process-start.ts';
import { backupDirectory, stateDirectory } from '../config/directory.ts';

/** Host, pid, its start time and the boot id. */
const holderPattern = /^(\S*) (\d+) \d+ (\S+)$/;

/** Removes those whose holder has ended. A lock of another machine is that of a server which this one replaces. */
export function removeEndedLinkLocks(farm: string): void {
  const state = stateDirectory(farm);
  for (const directory of [farm, state, backupDirectory(farm), join(state, 'batch')]) {
    const names = unlessError(['EACCES'], () => listDirectory(directory)) ?? [];
    // A server that is not root may not change the batch queue's directory. The queue then names its lock.
    for (const path of names.filter((name) => /(?:lock|holder)$/.test(name)).map((name) => join(directory, name)))
      unlessError(['ENOENT', 'EACCES'], () => isEndedLock(path) && rmSync(path));
  }
}

function isEndedLock(path: string): boolean {
  const [, host, pid, boot] = (lstatSync(path).isSymbolicLink() && holderPattern.exec(readlinkSync(path))) || [];
  return pid !== undefined && (host !== hostname() || boot !== bootId() || !isRunning(Number(pid)));
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return systemCode(error) === 'EPERM';
  }
}
