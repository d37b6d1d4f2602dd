// Tests that a server that is no longer sealed removes what a killed one has left in the kernel.
import { expect, it, onTestFinished } from 'vitest';
import { run } from '../../../../src/base/processes.ts';
import { SealedFarm } from './sealed-farm.ts';

it('an open server removes the tunnel, routing rule and filter of a killed sealed one', async () => {
  const lab = new SealedFarm();
  await lab.create('sealed: true\n');
  onTestFinished(() => lab.remove());
  const state = async () =>
    String(await run('ip', ['netns', 'exec', lab.space, 'sh', '-c', 'ip address; ip rule; nft list tables']));
  await lab.serve();
  await lab.stop('SIGKILL');
  expect(await state()).toMatch(/inet 198\.19\.0\.1.*from 198\.19\.0\.1.*farm_sealed/s);

  lab.configure('sealed: false\n');
  await lab.serve();
  expect(await state()).not.toMatch(/198\.19\.0\.1|farm_sealed/);
});
