import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { every } from '../../src/agent/ticks.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('tasks of one interval share a timer, run in their order, and end one by one', () => {
  const ran: string[] = [];
  const endFirst = every(1000, () => ran.push('first'));
  vi.advanceTimersByTime(400);
  const endSecond = every(1000, () => ran.push('second'));
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(600);
  endFirst();
  vi.advanceTimersByTime(1000);
  endSecond();
  expect(ran).toEqual(['first', 'second', 'second']);
  expect(vi.getTimerCount()).toBe(0);
});

test('intervals of whole seconds share one timer too', () => {
  const ran: number[] = [];
  const ends = [1000, 3000].map((intervalMs) => every(intervalMs, () => ran.push(intervalMs)));
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(4000);
  for (const end of ends) end();
  expect(ran).toEqual([1000, 1000, 1000, 3000, 1000]);
});
