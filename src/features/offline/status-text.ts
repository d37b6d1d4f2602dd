// The paragraph of `farm status` about what is switched off.
import type { FarmStatus } from '../../nodes/machines/status.ts';

declare module '../../nodes/machines/status.ts' {
  interface FarmStatus {
    /** A sentence for each thing that is switched off in a room; absent if nothing is. */
    readonly switchedOff?: readonly string[];
  }
}

export function switchedOffText({ switchedOff = [] }: FarmStatus): string {
  return switchedOff.length === 0 ? '' : `\n${switchedOff.join('\n')}\n`;
}
