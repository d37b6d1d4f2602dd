// Some boot test files have a short form for CI. `npm run test:long` runs the same files in full.
import { describe, it } from 'vitest';

export const isLong: boolean = process.env['FARM_LONG'] !== undefined;

/** A test of the long form only. CONTRIBUTING.md names its guard in CI. */
export const itInLongForm: ReturnType<typeof it.runIf> = it.runIf(isLong);
export const describeInLongForm: ReturnType<typeof describe.runIf> = describe.runIf(isLong);
