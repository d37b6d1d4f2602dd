// The paragraph of `farm status` about the running exams.
import type { FarmStatus } from '../../nodes/machines/status.ts';

declare module '../../nodes/machines/status.ts' {
  interface FarmStatus {
    /** A sentence for each exam that runs; absent if none does. */
    readonly exams?: readonly string[];
  }
}

export function examsText({ exams = [] }: FarmStatus): string {
  return exams.length === 0 ? '' : `\n${exams.join('\n')}\n`;
}
