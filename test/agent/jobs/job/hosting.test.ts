// Tests that a node never says that it has nothing of a job which it may still run, or whose end it has still to tell.

import { expect, test } from 'vitest';
import { Hosting } from '../../../../src/agent/jobs/job/hosting.ts';
import { firstLuggage, noWishes } from '../../../../src/cluster/messages/luggage.ts';
import { FakeEngine, FakeWorld, fakeAttach, jobSpec } from '../../../support/fake-engine.ts';
import { fakeHosting, fakeNode } from '../../../support/fake-node.ts';
import { settle } from '../../../support/virtual-timers.ts';

const spec = jobSpec(2, 100);

test('a job stands while it is started, and is not started twice', async () => {
  const hosting = fakeHosting(fakeNode(1), new FakeWorld());
  const starting = hosting.start(spec, noWishes);
  expect(hosting.holds(spec.id)).toBe('stands');
  await expect(hosting.start(spec, noWishes)).rejects.toMatchObject({ code: 'job.known' });
  await starting;
  expect(hosting.holds(spec.id)).toBe('runs');
});

test('a job that has ended is no guest any more, but counts as running until its home knows', async () => {
  const hosting = fakeHosting(fakeNode(1), new FakeWorld(), (job, from) => fakeAttach({ ...job, ended: new Promise(() => {}) }, from));
  await hosting.start(spec, noWishes);
  const { job, attached } = hosting.ofHome(2, spec.id);
  await job.signal('SIGKILL');
  await settle();
  expect([hosting.guests(), hosting.holds(spec.id)]).toEqual([[], 'runs']);
  attached.release();
  await settle();
  expect(hosting.holds(spec.id)).toBe('none');
});

test.each([
  ['a node that is blocked takes no job of another home', 2, spec, 'job.refused'],
  ['no node takes a job from somebody who is not its home', 3, spec, 'job.home'],
])('%s', (_name, from, job, code) => {
  const hosting = new Hosting(fakeNode(1), new FakeEngine(new FakeWorld(), 1), fakeAttach, () => true);
  expect(() => hosting.admit(from, job)).toThrow(expect.objectContaining({ code }));
  expect(() => hosting.admit(1, jobSpec(1, 100))).not.toThrow();
});

test('a job that comes after the agent has left its jobs is left, too, and no further one is admitted', async () => {
  const left: string[] = [];
  const hosting = fakeHosting(fakeNode(1), new FakeWorld(), (job, from) => ({ ...fakeAttach(job, from), leave: async () => void left.push(job.spec.id) }));
  await hosting.leave();
  hosting.take(await hosting.engine.start(spec), undefined, firstLuggage(noWishes));
  expect(left).toEqual([spec.id]);
  expect(() => hosting.admit(2, spec)).toThrow('takes no jobs');
});
