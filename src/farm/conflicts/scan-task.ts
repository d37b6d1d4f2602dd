// The server's task that brings the record of conflicts up to date.
import { writeFileSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { unlessError } from '../../base/errors.ts';
import { currentConflicts, type ScanRequest } from './current.ts';
import type { ScanHead } from './record.ts';

/** Runs in a process of its own, and leaves the CPU to DHCP and NFS. */
export async function scanForConflicts(request: ScanRequest): Promise<ScanHead> {
  lowerPriority();
  return (await currentConflicts(request)).head;
}

/** The process has a session of its own. With autogroups, only the session's nice value counts against others: sched(7). */
function lowerPriority(): void {
  const nice = Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL);
  setPriority(nice);
  // The kernel may lack autogroups, /proc may be closed, or another process may have just set one. The scan matters more.
  unlessError(['ENOENT', 'EACCES', 'EPERM', 'EROFS', 'EAGAIN'], () =>
    writeFileSync('/proc/self/autogroup', String(nice)),
  );
}
