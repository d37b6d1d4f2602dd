// Brings a farm directory to the current stored format.
import { recordFormat, storedFormat } from '../config/format.ts';
import { recordTrustInForce } from './1-trust-in-force.ts';
import { restrictClosedRoots } from './2-closed-roots.ts';
import { moveYearRecord } from './3-year-record.ts';
import { recordHandouts } from './4-handout-receipts.ts';

/** The step at index N turns format N into N + 1. */
export const steps: readonly ((directory: string) => void)[] = [
  recordTrustInForce,
  restrictClosedRoots,
  moveYearRecord,
  recordHandouts,
];

/** No server may be running in `directory`, except the caller. Throws `format.unknown`. */
export function migrate(directory: string): void {
  const stored = storedFormat(directory);
  for (const [from, step] of steps.entries().drop(stored)) {
    step(directory);
    recordFormat(directory, from + 1);
  }
}
