// Tests that a node never denies holding a job that may still run or whose exit is unreported.

import { expect, test } from 'vitest';
import { Hosting } from '../../../../../src/agent/jobs/self-contained/job/hosting.ts';
import { FarmError } from '../../../../../src/base/errors.ts';
import { defaultJobOptions, initialJobMetadata } from '../../../../../src/cluster/messages/job-metadata.ts';
import { FakeEngine, FakeJobCluster, fakeAttach, jobSpec } from '../../../../support/fake-engine.ts';
import { fakeHosting, fakeNode } from '../../../../support/fake-node.ts';
import { settle } from '../../../../support/virtual-timers.ts';

const spec = jobSpec(2, 100);

test('a starting job is reported as frozen, and is not started twice', async () => {
  const hosting = fakeHosting(fakeNode(1), new FakeJobCluster());
  const starting = hosting.start(spec, defaultJobOptions);
  expect(hosting.holds(spec.id)).toBe('stands');
  await expect(hosting.start(spec, defaultJobOptions)).rejects.toMatchObject({ code: 'job.known' });
  await starting;
  expect(hosting.holds(spec.id)).toBe('runs');
});

test('an exited job is no longer a guest, but counts as running until its home is notified', async () => {
  const hosting = fakeHosting(fakeNode(1), new FakeJobCluster(), (job, from) =>
    fakeAttach({ ...job, ended: new Promise(() => {}) }, from),
  );
  await hosting.start(spec, defaultJobOptions);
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
  const hosting = new Hosting(fakeNode(1), new FakeEngine(new FakeJobCluster(), 1), fakeAttach, () => true);
  expect(() => hosting.admit(from, job)).toThrow(expect.objectContaining({ code }));
  expect(() => hosting.admit(1, jobSpec(1, 100))).not.toThrow();
});

test('a job arriving after the agent has detached its jobs is detached too, and no more are admitted', async () => {
  const left: string[] = [];
  const hosting = fakeHosting(fakeNode(1), new FakeJobCluster(), (job, from) => ({
    ...fakeAttach(job, from),
    leave: async () => void left.push(job.spec.id),
  }));
  await hosting.leave();
  hosting.take(await hosting.engine.start(spec), undefined, initialJobMetadata(defaultJobOptions));
  expect(left).toEqual([spec.id]);
  expect(() => hosting.admit(2, spec)).toThrow('takes no jobs');
});

test('a node without criu admits no job, and says why', () => {
  const criuError = new FarmError('migration.absent', 'no criu');
  const admit = (node = fakeNode(1)) => fakeHosting(node, new FakeJobCluster()).admit(2, spec);
  expect(() => admit(fakeNode(1, { criuError }))).toThrow('node 1 takes no self-contained jobs: it lacks criu');
  expect(() => admit()).not.toThrow();
});
