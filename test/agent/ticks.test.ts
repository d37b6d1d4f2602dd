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
