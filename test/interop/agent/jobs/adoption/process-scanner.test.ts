import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { ProcessScanner } from '../../../../../src/agent/jobs/adoption/process-scanner.ts';

test.each([
  { costMs: 5, intervalMs: 2000 },
  { costMs: 400, intervalMs: 8000 },
  { costMs: 60_000, intervalMs: 30_000 },
])('a scan that costs $costMs ms is repeated after $intervalMs ms', ({ costMs, intervalMs }) => {
  let now = 0;
  let readings = 0;
  const scanner = new ProcessScanner({ now: () => now, self: 1, cpuTime: () => costMs * readings++ });
  scanner.scanIfDue();
  scanner.forget(process.pid);

  now = intervalMs - 1;
  scanner.scanIfDue();
  expect(scanner.activityOf(process.pid)).toBeUndefined();
  now = intervalMs;
  scanner.scanIfDue();
  expect(scanner.activityOf(process.pid)).toMatchObject({ steady: 0 });
});

test('a calm node reads sleeping and new processes only when the others do not explain its CPU time', () => {
  const clock = { now: 0, nodeMs: 0 };
  const scanner = new ProcessScanner({
    now: () => clock.now,
    self: 1,
    cpuTime: () => 0,
    nodeCpuTime: () => clock.nodeMs,
  });
  function findsNewProcess(nodeMs: number, isCalm: boolean): boolean {
    const child = spawn('sleep', ['30']);
    onTestFinished(() => void child.kill());
    clock.now += scanner.intervalMs;
    clock.nodeMs += nodeMs;
    scanner.scanIfDue(isCalm);
    return scanner.activityOf(child.pid ?? 0) !== undefined;
  }
  expect(findsNewProcess(0, true)).toBe(true);
  expect(findsNewProcess(400, true)).toBe(false);
  expect(findsNewProcess(600, true)).toBe(true);
  expect(findsNewProcess(0, false)).toBe(true);
});

test('finds a process that computes, and not one that sleeps or has ended since the scan', async () => {
  const startLoop = () => spawn('sh', ['-c', 'ulimit -t 30; while :; do :; done']);
  const computing = startLoop();
  const ending = startLoop();
  const sleeping = spawn('sleep', ['30']);
  onTestFinished(() => {
    for (const child of [computing, ending, sleeping]) child.kill();
  });
  const scanner = new ProcessScanner({ now: () => performance.now(), self: 1, cpuTime: () => 0 });
  const busyPids = (): readonly number[] => {
    scanner.scanIfDue();
    return scanner.busy.map(({ pid }) => pid);
  };
  await expect.poll(busyPids, { timeout: 25_000 }).toEqual(expect.arrayContaining([computing.pid, ending.pid]));
  ending.kill();
  await once(ending, 'exit');
  expect(busyPids()).not.toContain(ending.pid);
  expect(busyPids()).not.toContain(sleeping.pid);
  scanner.forget(computing.pid ?? 0);
  expect(busyPids()).not.toContain(computing.pid);
}, 30_000);
