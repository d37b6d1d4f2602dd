// The server's task that brings the record of conflicts up to date.
import { constants, getPriority, setPriority } from 'node:os';
import { currentConflicts, type ScanRequest } from './current.ts';
import type { ScanHead } from './record.ts';

/** Runs in a process of its own, and leaves the CPU to DHCP and NFS. */
export async function scanForConflicts(request: ScanRequest): Promise<ScanHead> {
  setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  return (await currentConflicts(request)).head;
}
