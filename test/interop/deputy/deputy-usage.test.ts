// A program's own clocks and peak memory include its time away, even if it first reads them at home.
import { once } from 'node:events';
import { getPriority, setPriority } from 'node:os';
import { expect, test } from 'vitest';
import { statOf } from '../../../src/agent/jobs/proc/processes.ts';
import { startPython } from '../../support/deputy/started.ts';

const trial = { protection: 'required', terms: { isTrial: true, avoidsLocks: true } } as const;
/** times(2) rounds its two parts down to ticks. */
const roundingMs = 20;

async function startProgram() {
  const { mover, child, pid } = await startPython('usage');
  async function ask(order: string): Promise<string> {
    child.stdin.write(`${order}\n`);
    let answer = '';
    while (!answer.endsWith('\n')) answer += (await once(child.stdout, 'data'))[0];
    return answer;
  }
  const countedMs = () => 10 * (statOf(pid)?.ticks ?? 0);

  /** Returns the status at the return, and the least that its clocks may say. */
  async function computeAway(minMs: number) {
    const homeMs = countedMs();
    await mover.leave(trial);
    const computed = ask('compute');
    await mover.until(({ cpuMs }) => cpuMs >= minMs);
    setPriority(pid, getPriority(pid) + 1);
    await computed;
    const status = await mover.recall();
    return { status, totalMs: homeMs + status.cpuMs };
  }

  async function read() {
    const [peakBytes, ...clocksMs] = JSON.parse(await ask('read'));
    return { peakBytes, leastMs: Math.min(...clocksMs) + roundingMs, mostMs: Math.max(...clocksMs) };
  }
  return { mover, ask, countedMs, computeAway, read };
}

test('clocks that are first read after the return include the time away', async () => {
  const { computeAway, read } = await startProgram();
  const { status, totalMs } = await computeAway(300);
  expect(status.isFollowed).toBe(true);
  expect((await read()).leastMs).toBeGreaterThanOrEqual(totalMs);
});

test('an early reading in a trial includes the earlier stays', async () => {
  const { mover, computeAway, read } = await startProgram();
  const { totalMs } = await computeAway(300);
  await mover.leave(trial);
  expect((await read()).leastMs).toBeGreaterThanOrEqual(totalMs);
});

test('a process that makes many calls after a short stay repays its time, once, and is then untraced', async () => {
  const { mover, ask, countedMs, computeAway, read } = await startProgram();
  const { status } = await computeAway(300);
  await ask('call');
  expect(mover.repaidMs()).toBeGreaterThanOrEqual(status.cpuMs);
  expect(countedMs()).toBeGreaterThanOrEqual(status.cpuMs);
  await mover.leave();
  const { mostMs } = await read();
  expect(mostMs - countedMs()).toBeLessThan(status.cpuMs / 2);
});

test('the peak memory that is first read after the return includes a peak away', async () => {
  const { mover, ask, read } = await startProgram();
  await mover.leave({ protection: 'none' });
  const bytes = Number(await ask('grow'));
  await mover.recall();
  expect((await read()).peakBytes).toBeGreaterThan(bytes);
});
