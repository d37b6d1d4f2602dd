// Tests the rate limit on log lines caused by remote peers.
import { expect, test } from 'vitest';
import { fullBudget, servedClientLimits, spendToken } from '../../src/base/log-budget.ts';

test('bursts are logged, floods are suppressed, and dropped lines are counted', () => {
  let budget = fullBudget(0);
  let written = 0;
  for (let line = 0; line < 1000; line++) {
    const { allowed, next } = spendToken(budget, 0);
    budget = next;
    if (allowed) written += 1;
  }
  expect([written, budget.suppressed]).toEqual([100, 900]);
  const later = spendToken(budget, 1000);
  expect([later.allowed, later.suppressed, later.next.suppressed]).toEqual([true, 900, 0]);
});

test('a clock that steps back changes nothing', () => {
  const { next } = spendToken(fullBudget(1000), 0);
  expect(next.tokens).toBe(99);
});

test('served machines have a larger budget than unknown ones', () => {
  let budget = fullBudget(0, servedClientLimits);
  let written = 0;
  for (let line = 0; line < 10_000; line++) {
    const { allowed, next } = spendToken(budget, 0);
    budget = next;
    if (allowed) written += 1;
  }
  expect([written, budget.suppressed]).toEqual([servedClientLimits.burst, 10_000 - servedClientLimits.burst]);
});
