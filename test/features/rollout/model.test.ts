// Tests roll-outs, trials, opening hours and Slurm together, with random events. FARM_RUNS=10000 plays more rooms.
import * as fc from 'fast-check';
import { it } from 'vitest';
import { keepsPromises } from './model-room.ts';

const numRuns = Number(process.env['FARM_RUNS'] ?? 300);

it(
  'a room that nobody watches keeps its promises through outages, clock steps, edits, renames and restarts',
  () => fc.assert(keepsPromises, { numRuns }),
  numRuns * 500,
);

it('a PC is not woken that somebody shuts down while Slurm empties it for a roll-out', () => {
  const events = [
    { kind: 'login', choice: 0, minutes: 1 },
    { kind: 'roll-out', choice: 0, minutes: 1 },
    { kind: 'shut-down', choice: 1, minutes: 1 },
  ] as const;
  const setting = { fault: 'none', firstFaulty: 0, startsAt: 12 * 60, batch: 'slurm' } as const;
  return fc.assert(keepsPromises, { numRuns: 1, examples: [[setting, [...events]]] });
});

it('a disk that is full for long stops no good version', () => {
  const events = [
    { kind: 'roll-out', choice: 0, minutes: 1 },
    { kind: 'disk', choice: 0, minutes: 40 },
  ] as const;
  const setting = { fault: 'none', firstFaulty: 0, startsAt: undefined } as const;
  return fc.assert(keepsPromises, { numRuns: 1, examples: [[setting, [...events]]] });
});

it('a repeated roll-out does not excuse a unit that failed while its node was lost', () => {
  const events = [
    { kind: 'roll-out', choice: 0, minutes: 2 },
    { kind: 'outage', choice: 0, minutes: 30 },
    { kind: 'roll-out', choice: 0, minutes: 1 },
  ] as const;
  const setting = { fault: 'unit', firstFaulty: 0, startsAt: undefined } as const;
  return fc.assert(keepsPromises, { numRuns: 1, examples: [[setting, [...events]]] });
});

it('Slurm puts no PC to sleep just before its hours, where that would pass for a shutdown by somebody', () => {
  const setting = {
    fault: 'none',
    firstFaulty: 0,
    startsAt: 7 * 60 + 50,
    batch: '{ queue: slurm, sleep_after: 3m }',
  } as const;
  const events = [{ kind: 'logout', choice: 0, minutes: 6 }] as const;
  return fc.assert(keepsPromises, { numRuns: 1, examples: [[setting, [...events]]] });
});
