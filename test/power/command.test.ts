// Tests which step a power command takes in each power state.
import { expect, it } from 'vitest';
import { type PowerState, stepFor } from '../../src/power/command.ts';

it.each([
  ['on', 'on', 'nothing'],
  ['on', 'off', 'on'],
  ['on', 'unknown', 'on'],
  ['off', 'on', 'off'],
  ['off', 'off', 'nothing'],
  ['shutdown', 'on', 'shutdown'],
  ['shutdown', 'off', 'nothing'],
  ['cycle', 'on', 'cycle'],
  ['cycle', 'off', 'on'],
  ['cycle', 'unknown', 'cycle'],
] as const)('the command %s for a machine that is %s takes the step %s', (order, state: PowerState, step) => {
  expect(stepFor(order, state)).toBe(step);
});
