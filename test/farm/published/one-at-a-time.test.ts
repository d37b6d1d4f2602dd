// Work that is asked for while it runs is done once more, and never twice at the same time.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { OneAtATime } from '../../../src/farm/published/one-at-a-time.ts';

it('three requests during a run cause one more run, after it', async () => {
  const steps: string[] = [];
  const work = new OneAtATime(async () => {
    if (steps.push('begins') === 1) for (let count = 0; count < 3; count++) work.ask();
    await nextTurn();
    steps.push('ends');
  });
  work.ask();
  await work.done;
  await work.done;
  expect(steps).toEqual(['begins', 'ends', 'begins', 'ends']);
});
