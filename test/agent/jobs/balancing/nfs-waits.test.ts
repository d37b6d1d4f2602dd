// Tests how a guest's waits for files of its home are measured, and how they draw the job home.
import { describe, expect, test } from 'vitest';
import { callMeter, parseCallTimes } from '../../../../src/agent/jobs/balancing/nfs-waits.ts';
import { type Hosted, hostedFrom, luggageOf, ruleJob, sampled } from '../../../../src/agent/jobs/job/hosted.ts';
import { noWishes, type Wishes } from '../../../../src/cluster/messages/luggage.ts';
import { FakeEngine, FakeWorld, fakeAttach, jobSpec } from '../../../support/fake-engine.ts';

/** Two mounts of a node of Debian 13. */
const mountstats = `device proc mounted on /proc with fstype proc
device 127.0.0.1:/mfs mounted on /mfs with fstype nfs statvers=1.1
	per-op statistics
	        NULL: 1 1 0 44 24 0 900 900 0
device 127.0.0.1:/roots/3 mounted on /run/farm-agent/roots/3 with fstype nfs statvers=1.1
	opts:	rw,vers=3,rsize=131072
	age:	29
	bytes:	1 2 3 4 5 6 7 8
	RPC iostats version: 1.1  p/v: 100003/3 (nfs)
	xprt:	tcp 0 0 1 0 0 164 164 0 164 0 2 0 0
	per-op statistics
	        NULL: 1 1 0 44 24 0 1 1 0
	     GETATTR: 15 15 0 1740 1680 4 70 80 0
	        READ: 9 9 0 1000 90000 0 300 310 0
`;
const roots = '/run/farm-agent/roots';

test('the times of all calls to a root are summed up for its home', () => {
  expect(parseCallTimes(mountstats, roots)).toEqual(new Map([[3, 391]]));
});

test('each look tells the part of the time since the last look, and a root that was mounted anew begins at 0', () => {
  const looks = [500, 1500, 100, 350].map((time) => new Map([[3, time]]));
  const meter = callMeter(() => looks.shift() ?? new Map());
  expect([meter(2000), meter(1000), meter(500)]).toEqual([new Map([[3, 0.5]]), new Map(), new Map([[3, 0.5]])]);
});

async function hosted(wishes: Partial<Wishes> = {}): Promise<Hosted> {
  const job = await new FakeEngine(new FakeWorld(), 2).start(jobSpec(1, 100));
  const luggage = { moves: 1, used: 0, cpu: 1, dirtyRate: 0, left: [], wishes: { ...noWishes, ...wishes }, recalled: false };
  return hostedFrom(job, fakeAttach(job, undefined), luggage, 0);
}

describe('a job that waits for its home’s files half of its time', () => {
  const usage = { cpuTime: 0, waited: 0, memory: 0, processes: 1 };
  const ratio = (one: Hosted): number => ruleJob(one, 0).traffic.ratio;
  async function afterMinutes(wishes: Partial<Wishes> = {}): Promise<Hosted> {
    const one = await hosted(wishes);
    for (let second = 0; second < 180; second += 1) sampled(one, usage, 1000, 1, 0.5);
    return one;
  }

  test('a job is drawn home by the part of its time that it waits for files there', async () => {
    expect(ratio(await afterMinutes())).toBeCloseTo(0.5, 1);
  });

  test('a job carries this part along when it moves, and forgets it slowly at home, where nobody measures it', async () => {
    const one = await afterMinutes();
    expect(luggageOf(one, 2, 0).calls).toBe(one.calls);
    const before = one.calls;
    for (let second = 0; second < 360; second += 1) sampled(one, usage, 1000, 1, undefined);
    expect(one.calls / before).toBeCloseTo(0.5, 1);
  });

  test('a job that its user calls a computing one is not drawn home', async () => {
    expect(ratio(await afterMinutes({ hint: 'cpu' }))).toBe(0);
  });
});

test('an iojob is drawn home before anything was measured of it', async () => {
  expect(ruleJob(await hosted({ hint: 'io' }), 0).traffic).toEqual({ node: 1, ratio: 0.5 });
});
