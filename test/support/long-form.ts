// Some test files have a short form for CI. `npm run test:long` runs all files that import this one in full.
import { describe, it } from 'vitest';

export const isLong: boolean = process.env['FARM_LONG'] !== undefined;

/** A test of the long form only. CI reports it as "todo", since a skip fails there. test/long/README.md has a row. */
export const itInLongForm: typeof it.todo = isLong ? it : it.todo;
export const describeInLongForm: typeof describe.todo = isLong ? describe : describe.todo;
