// Upgrades a running farm from 0.2.0, built from git, as docs/server/upgrading.md and the changelog say. Needs root.

import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import type { FindingJson } from '../../src/farm/explain/finding.ts';
import type { JobOverview } from '../../src/farm/jobs/messages.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { labOf, onConsole, prepareForTests, top, waitForNodes } from '../support/farm-under-test.ts';
import { install, pack, releasedImages, releasedPackage, run } from '../support/released-package.ts';

const released = '50022bf';
const scratch = join(top, '.farm', 'upgrade');
const directory = join(scratch, 'lab');
const program = join(scratch, 'prefix/bin/farm');
const names = ['n1', 'n2', 'n3'];
const patiently = { timeout: 600_000, interval: 2000 };

const counting = 'sh -c "i=0; until [ -e /run/counted ]; do i=\\$((i+1)); echo \\$i; sleep 0.5; done"';

const farm = (...args: readonly string[]): string => run(directory, program, ...args);

/** For commands whose exit status tells of the farm's state. */
const farmJson = (...args: readonly string[]) =>
  JSON.parse(spawnSync(program, [...args, '--json'], { cwd: directory, encoding: 'utf8' }).stdout);

function makeReleasedFarm(): void {
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(scratch);
  install(scratch, releasedPackage(released));
  const network = ['--interface', 'farm0', '--address', '10.11.0.1/24', '--range', '10.11.0.11-10.11.0.99'];
  run(scratch, program, 'init', directory, ...network);
  run(scratch, 'cp', '-a', releasedImages(released, program), directory);
  farm('add-node', ...names.map((_, index) => `52:54:00:aa:03:0${index + 1}`));
  prepareForTests(directory);
  const config = join(directory, 'farm.yaml');
  const text = parseDocument(readFileSync(config, 'utf8'));
  text.setIn(['profiles', 'default', 'shared'], [{ path: '/home', squash: 'none' }]);
  text.setIn(['profiles', 'default', 'openmosix'], { adopt: 'users' });
  writeFileSync(config, String(text));
}

describe('an upgrade in place', { timeout: 1_800_000 }, () => {
  let lab: Lab;
  let job: string;

  const on = (node: string, line: string) => onConsole(lab, node, line, 400);
  const jobs = (): JobOverview['jobs'] => farmJson('job', 'list').jobs;
  const imageFindings = (): readonly FindingJson[] =>
    farmJson('doctor').filter(({ check, state }: FindingJson) => check.startsWith('image') && state !== 'ok');

  /** Resolves when all nodes see each other, and returns the versions of their agents. */
  async function versionsInCluster(since = 0): Promise<readonly (string | undefined)[]> {
    const nodes = await waitForNodes(
      directory,
      names,
      ({ agent, lastSeen = 0 }) => lastSeen > since && agent?.takesJobs === true && agent.counts.alive === 2,
      600,
    );
    return nodes.map(({ agent }) => agent?.version);
  }

  async function reboot(node: string): Promise<void> {
    const now = Date.now();
    await on(node, '(sleep 1; systemctl reboot) &');
    await waitForNodes(directory, [node], ({ stage, bootedAt = 0 }) => stage === 'up' && bootedAt > now, 600);
    expect(await on(node, 'systemctl is-system-running --wait')).toBe('running');
  }

  async function countsOn(node: number): Promise<void> {
    await expect.poll(jobs, patiently).toMatchObject([{ node, state: 'running' }]);
    await on('n1', 'N=$(wc -l </run/count); until [ $(wc -l </run/count) -gt $((N + 3)) ]; do sleep 1; done');
  }

  beforeAll(async () => {
    makeReleasedFarm();
    lab = await labOf(directory, { program });
  }, 1_800_000);

  afterAll(() => lab?.down());

  it('begins with open files, a moved job and a checkpoint', async () => {
    expect(await versionsInCluster()).toEqual(['0.1.0', '0.1.0', '0.1.0']);
    for (const node of names) await on(node, `exec 7>/home/${node} 8>/srv/own; flock 7; echo old >&7; echo old >&8`);
    await on('n1', `mosrun -L -A 30 -3 ${counting} >/run/count 7>&- 8>&- & P=$!`);
    await countsOn(3);
    job = jobs()[0]?.id ?? '';
    expect(farm('job', 'checkpoint', job)).toContain('checkpoint 1');
  });

  it('keeps files, locks and the job', async () => {
    install(scratch, pack(top, scratch));
    await lab.killServe('SIGTERM');
    await lab.restartServe();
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
    expect(await versionsInCluster()).toEqual(['0.1.0', '0.5.0', '0.1.0']);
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
    expect(await versionsInCluster()).toEqual(['0.1.0', '0.5.0', '0.5.0']);
    expect(await on('n1', 'touch /run/counted; wait $P; echo $?; seq $(wc -l </run/count) | cmp - /run/count')).toBe(
      '0',
    );
  });

  it("boots a new image with the node's files, and adopts programs", async () => {
    farm('image', 'build');
    expect(imageFindings()).toEqual([]);
    await reboot('n1');
    expect(await versionsInCluster()).toEqual(['0.5.0', '0.5.0', '0.5.0']);
    expect(await on('n1', 'cat /srv/own')).toBe('old\nnew');
    const move = 'nomig awk "BEGIN { for (;;); }" & L=$!; sleep 2; migrate $L 2; cat /hpc/jobs/$L/where; kill $L';
    expect(await on('n1', move)).toBe('2');
  });
});
