// Upgrades a running farm from 0.2.0, built from git, as docs/server/upgrading.md and the changelog say. Needs root.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { FindingJson } from '../../src/doctor/finding.ts';
import type { JobOverview } from '../../src/nodes/jobs/messages.ts';
import { earlierNode } from '../support/released-package.ts';
import { ReleasedLab } from './upgrade/released-lab.ts';

const names = ['n1', 'n2', 'n3'];
const lab = new ReleasedLab('50022bf', names, await earlierNode());
const { farm, farmJson, on, reboot, versionsInCluster } = lab;
const patiently = { timeout: 600_000, interval: 2000 };

const counting = 'sh -c "i=0; until [ -e /run/counted ]; do i=\\$((i+1)); echo \\$i; sleep 0.5; done"';

describe('an upgrade in place', { timeout: 1_800_000 }, () => {
  let job: string;

  const jobs = (): JobOverview['jobs'] => farmJson('job', 'list').jobs;
  const imageFindings = (): readonly FindingJson[] =>
    farmJson('doctor').filter(({ check, state }: FindingJson) => check.startsWith('image') && state !== 'ok');

  async function countsOn(node: number): Promise<void> {
    await expect.poll(jobs, patiently).toMatchObject([{ node, state: 'running' }]);
    await on('n1', 'N=$(wc -l </run/count); until [ $(wc -l </run/count) -gt $((N + 3)) ]; do sleep 1; done');
  }

  beforeAll(() => lab.start(), 1_800_000);
  afterAll(() => lab.down());

  it('begins with open files, a moved job and a checkpoint', async () => {
    expect(await versionsInCluster()).toEqual(['0.1.0', '0.1.0', '0.1.0']);
    for (const node of names) await on(node, `exec 7>/home/${node} 8>/srv/own; flock 7; echo old >&7; echo old >&8`);
    await on('n1', `mosrun -L -A 30 -3 ${counting} >/run/count 7>&- 8>&- & P=$!`);
    await countsOn(3);
    job = jobs()[0]?.id ?? '';
    expect(farm('job', 'checkpoint', job)).toContain('checkpoint 1');
  });

  it('keeps files, locks and the job', async () => {
    lab.installCurrent();
    await lab.restartServer('SIGTERM');
    expect(await versionsInCluster(Date.now())).toEqual(['0.1.0', '0.1.0', '0.1.0']);
    for (const node of names) {
      const write = 'echo new >&7; echo new >&8; sync; echo 3 >/proc/sys/vm/drop_caches';
      expect(await on(node, `${write}; cat /home/${node} /srv/own`)).toBe('old\nnew\nold\nnew');
    }
    expect(await on('n2', 'flock -n /home/n1 echo free || echo held')).toBe('held');
    await countsOn(3);
  });

  it('boots the old image with the new agent, and says how to renew it', async () => {
    await reboot('n2');
    expect(await versionsInCluster()).toEqual(['0.1.0', '0.7.0', '0.1.0']);
    expect(imageFindings()).toContainEqual(
      expect.objectContaining({ remedy: expect.stringContaining('farm image build debian-13') }),
    );
  });

  it("restores an old agent's checkpoint on a new one, and moves the job between both", async () => {
    expect(farm('job', 'restart', job, '--node', 'n2')).toBe(`job ${job} restarted on n2\n`);
    await countsOn(2);
    for (const node of [3, 2]) {
      await on('n1', `migrate $P ${node}`);
      await countsOn(node);
    }
  });

  it('says why a program of a new agent does not go to an old one', async () => {
    const said = await on('n2', 'awk "BEGIN { for (;;); }" & L=$!; sleep 2; migrate $L 3 2>&1; why $L; kill $L');
    expect(said).toMatch(/older agent.*process \d+ \(awk\) runs here.*older agent/s);
  });

  it('ends the job with the right result', async () => {
    await reboot('n3');
    expect(await versionsInCluster()).toEqual(['0.1.0', '0.7.0', '0.7.0']);
    expect(await on('n1', 'touch /run/counted; wait $P; echo $?; seq $(wc -l </run/count) | cmp - /run/count')).toBe(
      '0',
    );
  });

  it("boots a new image with the node's files, and adopts programs", async () => {
    farm('image', 'build');
    expect(imageFindings()).toEqual([]);
    await reboot('n1');
    expect(await versionsInCluster()).toEqual(['0.7.0', '0.7.0', '0.7.0']);
    expect(await on('n1', 'cat /srv/own')).toBe('old\nnew');
    const move = 'nomig awk "BEGIN { for (;;); }" & L=$!; sleep 2; migrate $L 2; cat /hpc/jobs/$L/where; kill $L';
    expect(await on('n1', move)).toBe('2');
  });
});
