// Tests how much load is attributed to a machine's owner, for whom the balancer reserves it.
import { describe, expect, test } from 'vitest';
import {
  contention,
  type MachineSnapshot,
  nextBackgroundLoad,
} from '../../../../src/agent/jobs/balancing/local-node.ts';
import { noFlags } from '../../../../src/cluster/entry.ts';

describe('the owner’s load', () => {
  const none = { working: 0, waiting: 0 };
  const partAfter = (seconds: number, what: MachineSnapshot, jobs: typeof none): number =>
    Array.from({ length: seconds }).reduce<number>((part) => nextBackgroundLoad(part, what, jobs), 0);
  const machine = {
    flags: noFlags,
    cpus: 1,
    speed: 10_000,
    runnable: 4,
    working: 1,
    memory: { total: 1, free: 1 },
    memoryPressure: 0,
    agent: none,
  };

  test('is the non-job CPU use scaled by CPU contention', () => {
    expect(contention(machine)).toBe(4);
    expect(contention({ ...machine, working: 0, runnable: 0 })).toBe(1);
    expect(partAfter(60, machine, { working: 0.75, waiting: 0 })).toBeCloseTo(1, 2);
    expect(partAfter(60, machine, { working: 0.75, waiting: 2.25 })).toBeCloseTo(1, 2);
  });

  test('is capped at non-job run and wait time, since higher-priority programs do not queue behind jobs', () => {
    const crowded = { ...machine, runnable: 15, working: 1 };
    expect(partAfter(60, crowded, { working: 0.8, waiting: 14 })).toBeCloseTo(0.2, 2);
    expect(
      partAfter(60, { ...crowded, agent: { working: 0.15, waiting: 0 } }, { working: 0.8, waiting: 14 }),
    ).toBeCloseTo(0.05, 2);
  });

  test('includes all waiting programs if none is a job', () => {
    expect(partAfter(60, { ...machine, runnable: 9 }, { working: 0.5, waiting: 1 })).toBeCloseTo(4.5, 1);
  });

  test('is zero if only jobs use the CPU', () => {
    expect(nextBackgroundLoad(0, machine, { working: 1, waiting: 3 })).toBe(0);
  });
});
