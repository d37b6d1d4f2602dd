// Upgrades a running farm from the last release, built from git, by the steps of docs/server/upgrading.md. Needs root.
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { fetchStatus } from '../../src/cli/farm-status.ts';
import { waitForNodes } from '../support/farm-under-test.ts';
import { OpenFiles } from './upgrade/open-files.ts';
import { ReleasedLab } from './upgrade/released-lab.ts';

const previous = '0.6.0';
const current = manifest.version;
const names = ['n1', 'n2'];
const lab = new ReleasedLab('306e3e85', names);
const files = new OpenFiles(lab);
const { doctor, farm, on } = lab;
const patiently = { timeout: 400_000, interval: 2000 };

/** Returns the server's advice about the nodes that must be restarted. */
async function restartAdvice() {
  const { problems = [] } = await fetchStatus(lab.directory);
  return problems.find(({ reason }) => reason.includes('must be restarted'));
}

async function upgradeFindings(): Promise<readonly string[]> {
  return (await doctor()).filter(({ check }) => check === 'upgrade').map(({ says }) => says);
}

describe(`an upgrade from ${previous}`, { timeout: 1_800_000 }, () => {
  beforeAll(() => lab.start(), 1_800_000);
  afterAll(() => lab.down());

  it('begins with open files, a lock, and a writer on each node, of which one has moved', async () => {
    expect(await lab.versionsInCluster()).toEqual([previous, previous]);
    await files.open();
    await files.expectToWork('old');
  });

  it('asks for a restart of the server', async () => {
    lab.installCurrent();
    expect(await upgradeFindings()).toContain(`farm ${current} is installed, but the running server is ${previous}`);
  });

  it('keeps them all under the new server, which names the nodes to restart', async () => {
    await lab.restartServer();
    expect(await lab.versionsInCluster(Date.now())).toEqual([previous, previous]);
    await files.expectToWork('server');
    expect(await restartAdvice()).toMatchObject({ nodes: names, hint: expect.stringContaining('farm image update') });
    expect((await doctor()).map(({ says }) => says)).toContainEqual(expect.stringContaining('must be restarted'));
  });

  it('brings the moved writer home when its agent is restarted', async () => {
    await lab.restartAgent('n1');
    await expect.poll(() => on('n1', 'cat /hpc/jobs/$P/where || true'), patiently).toBe('0');
    await files.expectToWork('agent', '0');
    expect(await restartAdvice()).toMatchObject({ nodes: ['n2'] });
  });

  it('ends the writers with every line written once', () => files.endWriters());

  it('updates the image, and restarts the other node by the command that the status gives', async () => {
    expect(farm('image', 'update')).toMatch(/image debian-13 \w+, based on \w+, is current/);
    const command = 'farm power restart n2 --when-idle';
    await expect.poll(restartAdvice, patiently).toMatchObject({ hint: `run: ${command}` });
    // The command would wait for ever for a node that is in use, whereas this fails.
    await waitForNodes(lab.directory, ['n2'], ({ agent }) => agent?.uses?.length === 0, 300);
    await Promise.all([
      lab.boot('n1', () => on('n1', '(sleep 1; systemctl reboot) &')),
      lab.boot('n2', () => lab.farmInLab(...command.split(' ').slice(1))),
    ]);
    expect(await lab.versionsInCluster(Date.now())).toEqual([current, current]);
    for (const node of names) await files.expectKept(node);
    expect(await restartAdvice()).toBeUndefined();
    expect(await upgradeFindings()).toEqual([]);
  });

  it('spreads work again', async () => {
    const loop = `awk 'BEGIN { do { for (j = 0; j < 700000; j++) s += j } while ((getline < "/run/enough") < 0) }'`;
    await on('n1', `LOOPS=; for n in 1 2 3; do ${loop} & LOOPS="$LOOPS $!"; done`);
    const places = async () => (await on('n1', 'cat $(printf "/hpc/jobs/%s/where " $LOOPS)')).split('\n');
    await expect.poll(places, patiently).toContain('2');
    expect(await on('n1', 'touch /run/enough; for P in $LOOPS; do wait $P; echo $?; done')).toBe('0\n0\n0');
  });
});
