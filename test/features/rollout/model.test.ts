// Tests roll-outs, trials and opening hours together, in rooms with random events. FARM_RUNS=10000 plays more rooms.
import * as fc from 'fast-check';
import { it } from 'vitest';
import { keepsPromises } from './model-room.ts';

const numRuns = Number(process.env['FARM_RUNS'] ?? 300);

it(
  'a room that nobody watches keeps its promises through outages, clock steps, edits, renames and restarts',
  () => fc.assert(keepsPromises, { numRuns }),
  numRuns * 500,
);
