// Tests long-running tasks that yield to the event loop.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, expect, test, vi } from 'vitest';
import { runCooperatively, type Steps } from '../../src/base/steps.ts';

afterEach(() => vi.restoreAllMocks());

/** Returns a task whose steps each advance a mock clock by 1 ms. */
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

test('a hundred tasks share the time slice of one', async () => {
  const work = slowWork();
  const all = Promise.all(Array.from({ length: 100 }, () => runCooperatively(work(10))));
  await nextTurn();
  expect(performance.now()).toBeLessThanOrEqual(4);
  await all;
  expect(performance.now()).toBe(1000);
});

test('a short task does not wait for a long one', async () => {
  const work = slowWork();
  const both = [runCooperatively(work(100)), runCooperatively(work(10))];
  expect(await Promise.race(both)).toBe(10);
  await Promise.all(both);
});

test('a task that throws does not affect others', async () => {
  function* failing(): Steps {
    yield;
    throw new Error('no');
  }
  const results = await Promise.allSettled([runCooperatively(failing()), runCooperatively(slowWork()(10))]);
  expect(results).toMatchObject([{ reason: { message: 'no' } }, { value: 10 }]);
});
