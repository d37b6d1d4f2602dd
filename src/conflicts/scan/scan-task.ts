// The server's task that brings the record of conflicts up to date.
import { currentConflicts, type ScanRequest } from './current.ts';
import type { ScanHead } from './record.ts';

export async function scanForConflicts(request: ScanRequest): Promise<ScanHead> {
  return (await currentConflicts(request)).head;
}
