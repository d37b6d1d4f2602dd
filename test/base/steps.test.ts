// Long work that leaves the event loop to others.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, expect, test, vi } from 'vitest';
import { inTurns, type Steps } from '../../src/base/steps.ts';

afterEach(() => vi.restoreAllMocks());

/** Returns work whose steps take a millisecond each, on a clock that nothing else moves. */
function slowWork(): (steps: number) => Steps<number> {
  let now = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  return function* (steps) {
    for (let step = 0; step < steps; step++) {
      now += 1;
      yield;
    }
    return steps;
  };
}

test('a hundred pieces of work together get no longer a turn than one', async () => {
  const work = slowWork();
  const all = Promise.all(Array.from({ length: 100 }, () => inTurns(work(10))));
  await nextTurn();
  expect(performance.now()).toBeLessThanOrEqual(4);
  await all;
  expect(performance.now()).toBe(1000);
});

test('short work does not wait for the end of long work', async () => {
  const work = slowWork();
  const both = [inTurns(work(100)), inTurns(work(10))];
  expect(await Promise.race(both)).toBe(10);
  await Promise.all(both);
});

test('work that throws fails alone', async () => {
  function* failing(): Steps {
    yield;
    throw new Error('no');
  }
  const results = await Promise.allSettled([inTurns(failing()), inTurns(slowWork()(10))]);
  expect(results).toMatchObject([{ reason: { message: 'no' } }, { value: 10 }]);
});
