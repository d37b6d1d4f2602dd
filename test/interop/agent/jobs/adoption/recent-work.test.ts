import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { RecentWork } from '../../../../../src/agent/jobs/adoption/recent-work.ts';

test.each([
  { does: 'only sleeps', line: '0 0', verdict: 'asleep' },
  { does: 'wakes once', line: '0 1', verdict: 'quiet' },
  { does: 'wakes often', line: '0 30', verdict: 'busy' },
  { does: 'takes turns with the first', line: '0.02 1', verdict: 'busy' },
])('a second thread that $does is $verdict', async ({ line, verdict }) => {
  const child = spawn('python3', [join(import.meta.dirname, 'echo.py')]);
  onTestFinished(() => void child.kill());
  const recent = new RecentWork();
  let rounds = 0;
  async function nextVerdict(): Promise<string> {
    child.stdin.write(`${line}\n`);
    await once(child.stdout, 'data');
    recent.sample({ pid: child.pid ?? 0, memory: 0 }, 3000 * ++rounds);
    return recent.otherThreads();
  }
  await nextVerdict();
  // A busy host can distort a single round.
  await expect.poll(nextVerdict, { timeout: 15_000 }).toBe(verdict);
  expect(recent.threadCount).toBe(2);
});

/** Starts Python with an open `file`. It runs each line that it is given, and then answers. */
function startPython(...prefix: readonly string[]) {
  const program =
    'import fcntl, struct, sys, tempfile\nfile = tempfile.TemporaryFile()\nfor line in sys.stdin: exec(line); print(flush=True)';
  const [command = '', ...args] = [...prefix, 'python3', '-c', program];
  const child = spawn(command, args);
  onTestFinished(() => void child.kill());
  const recent = new RecentWork();
  return async function takesLocksAfter(line: string, usedMs: number): Promise<boolean> {
    child.stdin.write(`${line}\n`);
    await once(child.stdout, 'data');
    recent.sample({ pid: child.pid ?? 0, memory: 0 }, usedMs);
    return recent.takesLocks;
  };
}

test.each([
  ['flock', 'fcntl.flock(file, fcntl.LOCK_SH)'],
  ['lockf', 'fcntl.lockf(file, fcntl.LOCK_EX)'],
  ['F_OFD_SETLK', 'fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack("hhqqq", fcntl.F_WRLCK, 0, 0, 0, 0))'],
])('a lock by %s is remembered for a while after its release', async (_, locking) => {
  const takesLocksAfter = startPython();
  expect(await takesLocksAfter('pass', 1000)).toBe(false);
  expect(await takesLocksAfter(locking, 2000)).toBe(true);
  expect(await takesLocksAfter('file.close()', 10_000)).toBe(true);
  expect(await takesLocksAfter('pass', 600_000)).toBe(false);
});

test('a lock that a process has inherited from flock(1) does not count', async () => {
  const takesLocksAfter = startPython('sh', '-c', 'exec 9< "$0" && flock -s 9 && exec "$@"', import.meta.dirname);
  expect(await takesLocksAfter('assert "FLOCK" in open("/proc/self/fdinfo/9").read()', 1000)).toBe(false);
});
