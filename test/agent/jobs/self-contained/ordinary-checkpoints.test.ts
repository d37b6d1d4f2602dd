// Tests the end of an ordinary job that another node has restored. test/machines/ makes real checkpoints.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { jobIdOf } from '../../../../src/agent/jobs/mosrun/job-ids.ts';
import { statOf } from '../../../../src/agent/jobs/proc/processes.ts';
import { OrdinaryCheckpoints } from '../../../../src/agent/jobs/self-contained/ordinary-checkpoints/service.ts';
import { fakeNode } from '../../../support/fake-node.ts';

type Options = ConstructorParameters<typeof OrdinaryCheckpoints>[1];

test('a job that another node has restored is killed, and its user is told once', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-ordinary-'));
  const program = spawn('sleep', ['600']);
  onTestFinished(() => {
    program.kill();
    rmSync(directory, { recursive: true });
  });
  await once(program, 'spawn');
  const { pid, start } = statOf(program.pid ?? 0) ?? expect.unreachable();
  const id = jobIdOf(1, { pid, start });
  mkdirSync(join(directory, id));
  writeFileSync(join(directory, id, 'record'), JSON.stringify({ id, pid, start, files: [], counters: [] }));

  const notifyKilled = vi.fn();
  const signal = vi.fn();
  const timers = new Map<number, () => void>();
  const node = fakeNode(1, { notifyKilled, every: (milliseconds, run) => void timers.set(milliseconds, run) });
  const options = { directory, adoptions: { signal }, store: { current: async () => ({ life: 1 }) } };
  new OrdinaryCheckpoints(node, options as unknown as Options);
  for (const round of [1, 2]) {
    await timers.get(10_000)?.();
    expect(signal).toHaveBeenNthCalledWith(round, id, 'SIGKILL');
  }
  expect(notifyKilled.mock.calls).toMatchObject([
    [
      {
        uid: process.getuid?.(),
        pid,
        command: 'sleep',
        reason: expect.stringContaining('another node has restored it'),
      },
    ],
  ]);
});
