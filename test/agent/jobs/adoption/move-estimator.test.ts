import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Ending, MoveEstimator } from '../../../../src/agent/jobs/adoption/move-estimator.ts';
import { readProcessInfo } from '../../../../src/agent/jobs/adoption/process-info.ts';
import { newProgram } from '../../../../src/agent/jobs/adoption/programs.ts';
import type { DeputyStatus } from '../../../../src/agent/jobs/adoption/state-files.ts';

const worker = { ...(readProcessInfo(process.pid) ?? expect.unreachable()), memory: 1e6, isForked: true };
const verdict = (estimator: MoveEstimator) => estimator.objection(worker, true)?.kind;

async function observed(): Promise<MoveEstimator> {
  const estimator = new MoveEstimator({ now: () => 0, log() {} }, async () => newProgram());
  await new Promise<void>((resolve) => estimator.observe(worker, 900, resolve));
  return estimator;
}

function stayBriefly(estimator: MoveEstimator, ending: Ending): boolean {
  estimator.beginTrial('1-100-7', worker);
  estimator.noteStatus(awayFor(10));
  return estimator.endTrial(ending, 10);
}

test('a process that comes home once may leave again at once, but not after a second short stay', async () => {
  const estimator = await observed();
  expect([stayBriefly(estimator, 'returned'), verdict(estimator)]).toEqual([true, undefined]);
  expect([stayBriefly(estimator, 'returned'), verdict(estimator)]).toEqual([false, 'loss']);
});

test('a single short stay counts against the program when its process ends', async () => {
  const estimator = await observed();
  stayBriefly(estimator, 'returned');
  estimator.noteExit();
  expect(verdict(estimator)).toBe('loss');
});

test('a program is not blamed for a stay that somebody else has ended', async () => {
  const estimator = await observed();
  stayBriefly(estimator, 'interrupted');
  estimator.noteExit();
  expect(verdict(estimator)).toBeUndefined();
});

function awayFor(cpuMs: number): DeputyStatus {
  const costs = { overheadMs: 0, lostMs: 0, frozenMs: 0, homeCpuMs: 100, departureCpuMs: 50 };
  return { hasLeft: true, cpuMs, workMs: cpuMs, ...costs } as DeputyStatus;
}

test('a guest is called home if its trips leave it no faster than at home', async () => {
  const isLosingAfter = async (overheadMs: number) => {
    const estimator = await observed();
    vi.spyOn(estimator.recent, 'cpuShare').mockReturnValue(1 / 3);
    estimator.beginTrial('1-100-7', worker);
    estimator.noteStatus({ ...awayFor(2000), overheadMs });
    return estimator.account?.isLosing;
  };
  expect([await isLosingAfter(2000), await isLosingAfter(4000)]).toEqual([false, true]);
});

test('a stay counts as a loss at once if its moves have frozen the process for longer than it has won', async () => {
  const outcomeAfter = async (cpuMs: number) => {
    const estimator = await observed();
    vi.spyOn(estimator.recent, 'cpuShare').mockReturnValue(1 / 3);
    estimator.beginTrial('1-100-7', worker);
    const status = awayFor(cpuMs);
    estimator.noteStatus({ ...status, frozenMs: 50 });
    estimator.noteStatus({ ...status, frozenMs: 10_000 });
    return [estimator.endTrial('returned', cpuMs), verdict(estimator)];
  };
  expect(await outcomeAfter(2000)).toEqual([false, 'loss']);
  expect(await outcomeAfter(6000)).toEqual([true, undefined]);
});

test('a guest that has grown goes on to another host only once it has won the time for that', async () => {
  const estimator = await observed();
  estimator.beginTrial('1-100-7', worker);
  const isWorthItAfter = (cpuMs: number, memory: number) => {
    estimator.noteStatus(awayFor(cpuMs));
    return estimator.isWorthMovingOn(memory);
  };
  expect([isWorthItAfter(2000, 1e6), isWorthItAfter(2000, 1e9), isWorthItAfter(60_000, 1e9)]).toEqual([
    true,
    false,
    true,
  ]);
});

test('a process stays for a while after it has loaded a library', async () => {
  const estimator = await observed();
  const verdicts = [1200, 1400, 1700].map((usedMs) => {
    estimator.observe({ ...worker, libraryBytes: worker.libraryBytes + 4096 }, usedMs, () => {});
    return verdict(estimator);
  });
  expect(verdicts).toEqual(['starting', 'starting', undefined]);
});

test('a process counts as large between two of its temporary arrays, but not long after the last', async () => {
  const estimator = await observed();
  estimator.observe({ ...worker, memory: 400e6 }, 1000, () => {});
  const verdicts = [1100, 2500, 3500].map((usedMs) => {
    estimator.observe(worker, usedMs, () => {});
    return verdict(estimator);
  });
  expect(verdicts).toEqual(['risk', 'risk', undefined]);
});

test('calls count as regular only while they go on', async () => {
  const child = spawn('cat');
  onTestFinished(() => void child.kill());
  async function echo(count: number): Promise<void> {
    for (let sent = 0; sent < count; sent++) {
      child.stdin.write('.');
      await once(child.stdout, 'data');
    }
  }
  await echo(1);
  const cat = readProcessInfo(child.pid ?? 0) ?? expect.unreachable();
  const estimator = new MoveEstimator({ now: () => 0, log() {} }, async () => newProgram());
  async function verdictAt(usedMs: number, echoes: number): Promise<boolean | undefined> {
    await echo(echoes);
    estimator.observe(cat, usedMs, () => {});
    return estimator.recent.makesRegularCalls();
  }
  const verdicts = [await verdictAt(100, 0), await verdictAt(200, 5), await verdictAt(500, 5)];
  verdicts.push(await verdictAt(3000, 20), await verdictAt(4000, 0));
  expect(verdicts).toEqual([undefined, undefined, true, true, false]);
});

test('a stay that paid is a loss after all if tracing the process at home takes more than it has saved', async () => {
  const estimator = await observed();
  estimator.beginTrial('1-100-7', worker);
  estimator.noteStatus(awayFor(3000));
  estimator.endTrial('finished', 3000);
  const verdicts = [5000, 5500, 7000].map((deputyMs) => {
    estimator.noteTracing(deputyMs);
    return verdict(estimator);
  });
  expect(verdicts).toEqual([undefined, undefined, 'loss']);
});
