// Tests how fast and how steadily the processes of one home spread, in a simulated cluster.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AdoptionSimulation } from '../../../support/adoption-simulation.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.clearAllTimers();
  vi.useRealTimers();
});

test.each([
  { cpus: 1, moves: 'quick', moveMs: () => 100 },
  { cpus: 2, moves: 'quick', moveMs: () => 100 },
  { cpus: 1, moves: 'uneven', moveMs: (to: number) => (to % 4 === 0 ? 3000 : 50) },
  { cpus: 2, moves: 'uneven', moveMs: (to: number) => (to % 4 === 0 ? 3000 : 50) },
  { cpus: 2, moves: 'slow', moveMs: () => 1500 },
])('24 workers on 12 nodes of $cpus CPUs are even after 15 s of $moves moves, and stay', async (scenario) => {
  const cluster = new AdoptionSimulation({ nodes: 12, workers: 24, ...scenario });
  await vi.advanceTimersByTimeAsync(15_000);
  expect(cluster.counts()).toEqual(Array(12).fill(2));
  const { closeLooks } = cluster;
  await vi.advanceTimersByTimeAsync(60_000);
  expect(cluster).toMatchObject({ moves: 22, closeLooks });
});

test('fast idle nodes that refuse a program are asked once, and do not delay its moves to the others', async () => {
  const cluster = new AdoptionSimulation({ nodes: 14, cpus: 1, workers: 11, unfit: [2, 3, 4] });
  await vi.advanceTimersByTimeAsync(1500);
  expect(cluster.counts()).toEqual([1, 0, 0, 0, ...Array(10).fill(1)]);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(cluster).toMatchObject({ moves: 10, refusals: 3 });
});

test('tasks of a second keep six other CPUs busy, although gossip never shows one idle', async () => {
  const cluster = new AdoptionSimulation({ nodes: 4, cpus: 2, workers: 8, taskMs: 1000 });
  await vi.advanceTimersByTimeAsync(61_000);
  expect(cluster.moves).toBeGreaterThan(0.75 * 6 * 60);
  expect(cluster.refusals).toBe(0);
});

test('a node with a CPU for each process does not look for young ones', async () => {
  const cluster = new AdoptionSimulation({ nodes: 4, cpus: 2, workers: 2 });
  await vi.advanceTimersByTimeAsync(60_000);
  expect(cluster).toMatchObject({ moves: 0, closeLooks: 0 });
});
