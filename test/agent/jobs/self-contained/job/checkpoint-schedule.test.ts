// Tests checkpoint scheduling, and which node restores an orphaned job.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type CheckpointState,
  checkpointDueAt,
  nextDue,
  restoreRank,
} from '../../../../../src/agent/jobs/self-contained/job/checkpoint-schedule.ts';

const fresh: CheckpointState = { lastAt: 0, isBusy: false };
const minute = 60_000;

describe('checkpoint timing', () => {
  test.each([
    ['a job without -A gets no checkpoint by itself', undefined, fresh, undefined],
    ['the first checkpoint is due so many minutes after the job began', 5, fresh, 5 * minute],
    [
      'the next checkpoint is due so many minutes after the last one',
      5,
      { ...fresh, lastAt: minute, triedAt: minute },
      6 * minute,
    ],
    [
      'a failed checkpoint is tried again after a minute',
      5,
      { ...fresh, triedAt: 5 * minute, failure: 'full' },
      6 * minute,
    ],
    [
      'a failed checkpoint of a job with -A 1 is tried again after a minute, too',
      1,
      { ...fresh, triedAt: minute, failure: 'full' },
      2 * minute,
    ],
  ] as const)('%s', (_name, minutes, state, at) => {
    expect(checkpointDueAt({ options: { checkpoint: minutes }, checkpoint: state })).toBe(at);
  });
});

describe('several jobs due for a checkpoint', () => {
  const job = (id: string, lastAt: number, more: { isMoving?: boolean; isBusy?: boolean } = {}) => ({
    id,
    options: { checkpoint: 1 },
    goingTo: more.isMoving ? 2 : undefined,
    checkpoint: { ...fresh, lastAt, isBusy: more.isBusy ?? false },
  });
  test('the job that has waited longest is next', () => {
    expect(nextDue([job('a', 20), job('b', 10), job('c', 30)], 2 * minute)?.id).toBe('b');
  });
  test('no job is selected while another is frozen for a checkpoint', () => {
    expect(nextDue([job('a', 0), job('b', 0, { isBusy: true })], 2 * minute)).toBeUndefined();
  });
  test('the checkpoint of a migrating job is deferred', () => {
    expect(nextDue([job('a', 0, { isMoving: true }), job('b', 30)], 2 * minute)?.id).toBe('b');
  });
  test('no job is selected before it is due', () => {
    expect(nextDue([job('a', 0)], minute - 1)).toBeUndefined();
  });
});

test('nodes with the same membership view agree on the order, each with a distinct rank', async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.integer({ min: 1, max: 2000 }), { minLength: 1, maxLength: 30 }),
      fc.string(),
      (alive, key) => {
        const places = alive.map((node) => restoreRank(key, node, alive)).sort((one, other) => one - other);
        expect(places).toEqual(alive.map((_, index) => index));
      },
    ),
  );
});
