import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { RecentWork } from '../../../../src/agent/jobs/adoption/recent-work.ts';

test('threads count as active while they take turns, and not while one only sleeps', async () => {
  const child = spawn('python3', [join(import.meta.dirname, 'echo.py')]);
  onTestFinished(() => void child.kill());
  const recent = new RecentWork();
  async function isActiveAfter(line: string, usedMs: number): Promise<boolean> {
    child.stdin.write(`${line}\n`);
    await once(child.stdout, 'data');
    recent.sample({ pid: child.pid ?? 0, memory: 0 }, usedMs);
    return recent.hasActiveThreads();
  }
  // Linux adds to a thread's time only when it stops running.
  let round = 0;
  await expect.poll(() => isActiveAfter('both', 100 * ++round)).toBe(true);
  await expect.poll(() => isActiveAfter('main', 3000 * ++round)).toBe(false);
  expect(recent.threadCount).toBe(2);
});
