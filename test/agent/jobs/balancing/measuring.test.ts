// A crowded node measures only some of its jobs in a round, and still knows the work of all.

import { expect, test } from 'vitest';
import { jobMeter } from '../../../../src/agent/jobs/balancing/measuring.ts';
import type { Hosted } from '../../../../src/agent/jobs/job/hosted.ts';
import { hostedFrom } from '../../../../src/agent/jobs/job/hosted.ts';
import type { Attached, RunningJob } from '../../../../src/agent/jobs/job/types.ts';
import { noWishes } from '../../../../src/cluster/messages/luggage.ts';

test('forty jobs that share a processor are measured eight at a time, and each counts as wanting one', async () => {
  let time = 0;
  const measured: number[] = [];
  const looked: number[] = [];
  const jobs = new Map<string, Hosted>();
  for (let number = 0; number < 40; number++) {
    const job: Pick<RunningJob, 'usage' | 'obstacles'> = {
      async usage() {
        measured.push(number);
        return { cpuTime: time / 40, waited: (time * 39) / 40, memory: 0, processes: 1 };
      },
      async obstacles() {
        looked.push(number);
        return [];
      },
    };
    const luggage = { moves: 0, used: 0, cpu: 1, dirtyRate: 0, left: [], wishes: noWishes, recalled: false };
    jobs.set(`1-${number}-1`, hostedFrom({ ...job, spec: { home: 1 } } as RunningJob, {} as Attached, luggage, 0));
  }
  const round = jobMeter({ self: 1, now: () => time, log() {} }, jobs, () => new Map());
  let work: Awaited<ReturnType<typeof round>>;
  for (time = 1000; time <= 40_000; time += 1000) work = await round(40);
  expect([measured.length, new Set(measured.slice(-40)).size, new Set(looked).size, looked.length]).toEqual([320, 40, 40, 40]);
  expect(work).toEqual({ working: expect.closeTo(1), waiting: expect.closeTo(39) });
  for (const { cpu } of jobs.values()) expect(cpu).toBeCloseTo(1);
});
