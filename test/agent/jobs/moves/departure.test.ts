// Tests what a move that fails leaves of a job at its source.
import { expect, test } from 'vitest';
import type { ThisNode } from '../../../../src/agent/jobs/job/this-node.ts';
import type { Fault } from '../../../../src/agent/jobs/moves/departure.ts';
import { MigrationDriver } from '../../../../src/agent/jobs/moves/driver.ts';
import { noWishes } from '../../../../src/cluster/messages/luggage.ts';
import { FakeWorld, fakeAttach, jobSpec } from '../../../support/fake-engine.ts';
import { FakeLinks } from '../../../support/fake-links.ts';
import { fakeHosting, fakeNode } from '../../../support/fake-node.ts';

test('the streams of a job go on after a failed move even if the job cannot be thawed, so that its home hears of its end', async () => {
  const links = new FakeLinks();
  const world = new FakeWorld();
  const [source, target] = [1, 2].map((self) => fakeNode(self, { link: links.of(self) })) as [ThisNode, ThisNode];
  const resumed: string[] = [];
  const hosting = fakeHosting(source, world, (job, from) => ({ ...fakeAttach(job, from), resume: () => void resumed.push(job.spec.id) }));
  const fault: Fault = (step) => (step === 'send' ? Promise.reject(new Error('the network breaks')) : undefined);
  const options = { incarnation: 1, verdict: () => undefined, onMoved() {}, fault };
  new MigrationDriver(target, fakeHosting(target, world), options);
  const spec = jobSpec(1, 100);
  await hosting.start(spec, noWishes);
  world.begin = () => {
    throw new Error('the job was killed');
  };
  const job = { id: spec.id, home: 1, cpu: 1, memory: 1, traffic: { node: 1, ratio: 0 } };
  new MigrationDriver(source, hosting, options).offer(2, {
    job,
    source: { id: 1, cpus: 1, speed: 1, wanted: 1, memory: { total: 1, usable: 1 } },
    reason: 'asked',
    nodes: 2,
  });
  await expect.poll(() => resumed).toEqual([spec.id]);
});
