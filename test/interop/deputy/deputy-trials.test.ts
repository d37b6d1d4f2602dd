// A stay that nobody has asked for must leave no trace: no tracer for an early reading of a CPU clock, and no lock on another node.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { expect, test } from 'vitest';
import { startPython } from '../../support/deputy/started.ts';

const trial = { protection: 'required', terms: { isTrial: true, avoidsLocks: true } } as const;
const done = ['ready\ndone\nright\n', 0, ''];

async function startStep(name: string) {
  const started = await startPython('trials', name);
  async function step(): Promise<void> {
    started.child.stdin.write('\n');
    await once(started.child.stdout, 'data');
  }
  return { ...started, step };
}

test.each(['clock_gettime', 'thread_clock', 'direct_call', 'getrusage', 'times'])(
  '%s: an early reading of a CPU clock ends a trial, and leaves the process untraced',
  async (name) => {
    const { mover, finish, step, pid } = await startStep(name);
    await mover.leave(trial);
    await step();
    expect(await mover.recall()).toMatchObject({ hasLeft: true, reasonCode: 'cpu-clock', isFollowed: false });
    expect(readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(/^TracerPid:\s0$/m);
    expect(await finish()).toEqual(done);
  },
);

test('a late reading in a trial counts the time away', async () => {
  const { mover, finish, step, pid } = await startStep('late_clock');
  await mover.leave(trial);
  const stepped = step();
  await mover.until(({ cpuMs }) => cpuMs > 200);
  setPriority(pid, 19);
  await stepped;
  expect(await mover.recall()).toMatchObject({ reason: 'it was called home', isFollowed: true });
  expect(await finish()).toEqual(done);
});

test.each(['flock', 'lockf', 'ofd_lock', 'lease'])(
  '%s: a process takes and holds a file lock only at home, unless it has consent',
  async (name) => {
    const { mover, finish, step } = await startStep(name);
    await mover.leave(trial);
    await step();
    expect(await mover.recall()).toMatchObject({ hasLeft: true, reasonCode: 'file-lock' });
    expect(await mover.leave(trial)).toMatchObject({ hasLeft: false, reasonCode: 'file-lock' });
    await mover.ended();
    expect(await mover.leave()).toMatchObject({ phase: 'away' });
    expect(await finish()).toEqual(done);
  },
);

test('the status counts the freeze of the departure, and then that of the return', async () => {
  const { mover, finish, step } = await startStep('flock');
  const { frozenMs = 0 } = await mover.leave();
  await step();
  expect(frozenMs).toBeGreaterThan(0);
  expect((await mover.recall()).frozenMs).toBeGreaterThan(frozenMs);
  expect(await finish()).toEqual(done);
});
