// Tests how much of a machine's work is taken for its owner's: the balancer leaves that much to the owner.
import { describe, expect, test } from 'vitest';
import { contention, type MachineNow, ownersPart } from '../../../../src/agent/jobs/balancing/own.ts';
import { noFlags } from '../../../../src/cluster/entry.ts';

describe('the owner’s part', () => {
  const none = { working: 0, waiting: 0 };
  const partAfter = (seconds: number, what: MachineNow, jobs: typeof none): number =>
    Array.from({ length: seconds }).reduce<number>((part) => ownersPart(part, what, jobs), 0);
  const machine = { flags: noFlags, cpus: 1, speed: 10_000, runnable: 4, working: 1, memory: { total: 1, free: 1 }, memoryPressure: 0, agent: none };

  test('the owner’s part is the work beside the jobs, multiplied by how crowded the processors are', () => {
    expect(contention(machine)).toBe(4);
    expect(contention({ ...machine, working: 0, runnable: 0 })).toBe(1);
    expect(partAfter(60, machine, { working: 0.75, waiting: 0 })).toBeCloseTo(1, 2);
    expect(partAfter(60, machine, { working: 0.75, waiting: 2.25 })).toBeCloseTo(1, 2);
  });

  test('the owner’s part is no more than all work and waiting beside the jobs: programs that go before the jobs do not wait among them', () => {
    const crowded = { ...machine, runnable: 15, working: 1 };
    expect(partAfter(60, crowded, { working: 0.8, waiting: 14 })).toBeCloseTo(0.2, 2);
    expect(partAfter(60, { ...crowded, agent: { working: 0.15, waiting: 0 } }, { working: 0.8, waiting: 14 })).toBeCloseTo(0.05, 2);
  });

  test('the owner’s part is all programs that wait, if none of them is a job', () => {
    expect(partAfter(60, { ...machine, runnable: 9 }, { working: 0.5, waiting: 1 })).toBeCloseTo(4.5, 1);
  });

  test('the owner’s part is nothing if jobs do all the work', () => {
    expect(ownersPart(0, machine, { working: 1, waiting: 3 })).toBe(0);
  });
});
