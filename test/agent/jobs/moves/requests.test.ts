// Tests that users' requests to move a job are carried out and reported truly, whatever comes between.

import { afterEach, expect, test } from 'vitest';
import type { Step } from '../../../../src/agent/jobs/moves/departure.ts';
import { noWishes } from '../../../../src/cluster/messages/luggage.ts';
import { jobSpec } from '../../../support/fake-engine.ts';
import { MovesWorld } from '../../../support/moves-world.ts';

let world: MovesWorld;

afterEach(() => world.close());

/** Makes the first move that comes to the step `at` wait there until `goOn`. */
function worldThatWaits(count: number, at: Step): { goOn(): void } {
  let goOn: (() => void) | undefined;
  world = new MovesWorld(count, {
    fault(step) {
      if (step !== at || goOn !== undefined) return;
      return new Promise((resolve) => {
        goOn = resolve;
      });
    },
  });
  return { goOn: () => goOn?.() };
}

test('a job that is best where it is stays there, which is no failure', async () => {
  world = new MovesWorld(2);
  const job = await world.job(1, 100);
  await world.seconds(2);
  world.node(1).following.request(job, 'balance');
  await world.seconds(2);
  expect(world.asked(job)).toBe('done: no move would make the cluster faster');
  expect(world.node(1).hosting.jobs.get(job)?.attempts).toBe(0);
});

test('a request stays done when the job goes on to another node', async () => {
  world = new MovesWorld(3);
  const job = await world.job(1, 100);
  await world.seconds(1);
  world.node(1).following.request(job, 2);
  await world.seconds(4);
  world.node(2).balancer.send(world.node(2).hosting.ofHome(1, job), 3);
  await world.seconds(130);
  expect([world.believedAt(job), world.asked(job)]).toEqual([3, 'done']);
});

test('a job waits for a target that is busy for a moment, and the balancer does not take the job elsewhere', async () => {
  const { goOn } = worldThatWaits(3, 'open');
  const first = await world.job(1, 100, 1, { locked: true });
  const job = await world.job(1, 101);
  await world.job(1, 102, 1, { locked: true });
  await world.seconds(1);
  world.node(1).following.request(first, 2);
  await world.seconds(1);
  world.node(1).following.request(job, 2);
  await world.seconds(8);
  expect(world.world.running.get(job)).toBe(1);
  goOn();
  await world.seconds(4);
  expect([world.world.running.get(first), world.world.running.get(job), world.asked(job)]).toEqual([2, 2, 'done']);
});

test.each([true, false])('a lock that is set to %s while the job is copied arrives with the job', async (locked) => {
  const { goOn } = worldThatWaits(2, 'ready');
  const job = await world.job(1, 100, 1, { locked: !locked });
  await world.seconds(1);
  world.node(1).following.request(job, 2);
  await world.seconds(1);
  world.node(1).following.lock(job, locked);
  goOn();
  await world.seconds(4);
  expect(world.node(2).hosting.jobs.get(job)?.wishes.locked).toBe(locked);
});

test('a job that is still beginning is moved when it has begun', async () => {
  world = new MovesWorld(2);
  const spec = jobSpec(1, 100);
  world.node(1).table.enter(spec, noWishes, 1);
  world.node(1).following.request(spec.id, 2);
  await world.seconds(3);
  expect(world.asked(spec.id)).toBe('moving');
  await world.job(1, 100);
  await world.seconds(5);
  expect([world.world.running.get(spec.id), world.asked(spec.id)]).toEqual([2, 'done']);
});

test('a request for a job that does not begin fails after a while', async () => {
  world = new MovesWorld(2);
  const spec = jobSpec(1, 100);
  world.node(1).table.enter(spec, noWishes, 1);
  world.node(1).following.request(spec.id, 2);
  await world.seconds(20);
  expect(world.asked(spec.id)).toBe('failed: node 1 does not run this job');
});
