// A user types the lines of docs/jobs/which-way.md on PCs that have booted the page's recipe. Needs root.

import { execFileSync } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Lab } from '../../src/lab/lab.ts';
import { farm, labOf, makeFarm, onConsole, top, waitForNodes } from '../support/farm-under-test.ts';
import { setInFarm } from '../support/native-queue.ts';

const page = readFileSync(join(top, 'docs/jobs/which-way.md'), 'utf8');
const seconds = 400;
const patiently = { timeout: seconds * 1000, interval: 1000 };

let lab: Lab;
let directory: string;

const annFile = (name: string): string => join(directory, 'shared/home/ann', name);

function linesOf(heading: string): string {
  const section = page.split('\n## ').find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const lines = section.match(/(?<=^ {4}n1\$ ).*/gm);
  if (lines === null) throw new Error(`the page has no command under "${heading}"`);
  return lines.join(' && ');
}

function asAnn(line: string): Promise<string> {
  return onConsole(lab, 'n1', `su - ann -c '${line.replaceAll("'", "'\\''")}' </dev/null 2>&1`, seconds);
}

/** An emulated PC is busy now and then with its own services, so the line gets the first list that has all nodes. */
function whenIdle(line: string): Promise<string> {
  const freeze = 'mkdir -p /tmp/hpc/info; export FARM_HPC=/tmp/hpc';
  const look = 'cp -f /hpc/info/self /hpc/info/nodes /tmp/hpc/info && [ "$(idle-nodes --count)" = 3 ]';
  return asAnn(`${freeze}; until ${look}; do sleep 2; done; ${line}`);
}

/** Returns the nodes that ran the sweep, after checking each run's output. */
function nodesOfSweep(): readonly string[] {
  const nodes = ['1', '2', '3', '4', '5', '6'].map((run) => {
    const [parameter, user, node = ''] = readFileSync(annFile(`${run}.log`), 'utf8').split(/\s/);
    expect([parameter, user]).toEqual([run, 'ann']);
    return node;
  });
  return [...new Set(nodes)].sort();
}

beforeAll(async () => {
  directory = makeFarm('which-way', 'parallel-tools');
  farm(directory, 'add-node', '52:54:00:cc:00:01', '52:54:00:cc:00:02', '52:54:00:cc:00:03');
  setInFarm(directory, ['users'], { ann: { uid: 2001 } });
  setInFarm(directory, ['profiles', 'default', 'shared'], ['/home']);
  setInFarm(directory, ['profiles', 'default', 'openmosix'], { adopt: 'users', people_first: true });
  setInFarm(directory, ['nodes', 'n3', 'root'], 'ram');
  lab = await labOf(directory, { memoryMiB: 1280 });
  await waitForNodes(directory, lab.machines, ({ agent }) => agent?.takesJobs === true, 800);
  cpSync(join(top, 'test/long/which-way'), annFile('.'), { recursive: true });
  copyFileSync(join(top, 'test/support/mpi-sum.c'), annFile('sum.c'));
  execFileSync('chown', ['-R', '2001:2001', annFile('.')]);
}, 3_600_000);
afterAll(() => lab?.down());

it('logs in between roots on NFS and in RAM, without an error in the journal', async () => {
  expect(await asAnn('ssh n3 ssh n2 "id -un"')).toBe('ann');
  const journal = await onConsole(lab, 'n2', 'journalctl -u ssh -o cat | cat');
  expect(journal).toContain('Accepted hostbased for ann');
  expect(journal).not.toMatch(/error|unable|mismatch/i);
});

it('runs a sweep on all nodes', async () => {
  await whenIdle(linesOf('A sweep'));
  expect(nodesOfSweep()).toEqual(['n1', 'n2', 'n3']);
});

it('converts many files', async () => {
  const prepare = 'for name in a b "c d" e; do echo "$name" > "$name.csv"; done';
  expect(await whenIdle(`${prepare}; ${linesOf('Many files')} && zcat *.csv.gz`)).toBe('a\nb\nc d\ne');
});

it('compiles on the other nodes', async () => {
  await whenIdle(`export DISTCC_VERBOSE=1 DISTCC_LOG=/tmp/distcc.log; ${linesOf('A build')} && ./program`);
  expect(await asAnn('grep -o "on @n./1 completed ok" /tmp/distcc.log | sort -u')).toMatch(/@n2.*\n.*@n3/);
});

it('starts an MPI rank on each node', async () => {
  expect(await whenIdle(linesOf('MPI'))).toContain('3 ranks: 500000500000');
});

it('widens a pool, whose workers spread, and leaves nproc true', async () => {
  const hasSpread = 'mps -e | grep -qE " [23] [A-Z].* python3"';
  const start = `until ${linesOf('A pool')}; do sleep 2; done &`;
  expect(await asAnn(`${start} until ${hasSpread}; do sleep 2; done; touch enough; wait`)).toMatch(
    /^[23] workers: 55$/,
  );
  expect(await asAnn('mosrun --wide nproc')).toBe('1');
});

it('repeats the run of a PC that is switched off', async () => {
  writeFileSync(annFile('hang.n3'), '');
  const switchOff = async () => {
    await expect.poll(() => existsSync(annFile('hanging')), patiently).toBe(true);
    await lab.power('n3', 'off');
  };
  await Promise.all([whenIdle(`rm -f ?.log; ${linesOf('A sweep')}`), switchOff()]);
  expect(nodesOfSweep()).toEqual(['n1', 'n2']);
  expect(await asAnn('idle-nodes')).not.toContain('n3');
});

it('asks for the password once the administrator has turned it off', async () => {
  setInFarm(directory, ['ssh_between_nodes'], false);
  await expect.poll(() => asAnn('ssh -o BatchMode=yes n2 true; true'), patiently).toContain('Permission denied');
});
