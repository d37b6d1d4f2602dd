// Tests tools run inside the agent through the real /usr/lib/farm/start. Output must match the standalone programs.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { quickTools, startToolServer } from '../../src/agent/tools/tool-server.ts';
import { hpcJob } from '../support/hpc-cluster.ts';
import { type ToolWorld, toolEnvironment } from '../support/hpc-tools.ts';
import { needs } from '../support/needs.ts';

const script = readFileSync(new URL('../../templates/root/usr/lib/farm/start', import.meta.url), 'utf8');
let place: string;
let environment: ToolWorld;
let close: () => void;
let events: string[];

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'farm-desk-'));
  chmodSync(place, 0o755);
  writeFileSync(
    join(place, 'start'),
    script
      .replaceAll('/run/farm-agent', place)
      .replace('exec "$node"', 'exec echo node')
      .replace('$runtime/node/version', '/'),
    { mode: 0o755 },
  );
  for (const name of [...Object.keys(quickTools), 'mtop']) symlinkSync('start', join(place, name));
  [environment, events] = [toolEnvironment(), []];
  close = startToolServer(environment.tree, (_level, event) => void events.push(event), join(place, 'tools'));
});
afterEach(() => {
  close();
  rmSync(place, { recursive: true });
});

function start(line: string, uid?: number) {
  const child = spawn('bash', ['-c', line], {
    env: { PATH: `${place}:/usr/bin:/bin` },
    cwd: place,
    uid,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const said = { out: '', complaint: '' };
  child.stdout.on('data', (text) => (said.out += text));
  child.stderr.on('data', (text) => (said.complaint += text));
  return { child, said, ended: once(child, 'close').then(([status]) => ({ status, ...said })) };
}

test.each([
  ['mosctl', 'whois', '2'],
  ['mosctl', 'isup', '3'],
  ['mosctl', 'getload', 'no such\n \\node'],
  ['mosctl', ''],
  ['mosctl'],
  ['why', '4194303'],
  ['migrate', '1', 'nowhere'],
  ['mps', '-p', '4194303'],
  ['mps', '9999999999'],
])("the agent's output matches the standalone program: %j %j %j", async (name, ...args) => {
  const { run } = quickTools[name] ?? expect.unreachable();
  const own = await environment.run(run, ...args);
  const errorText = own.complaint === '' ? '' : `${name}: ${own.complaint}`;
  expect(await start([name, ...args].map((word) => `'${word}'`).join(' ')).ended).toEqual({
    ...own,
    complaint: errorText,
  });
  expect(readdirSync(join(place, 'tools'))).toEqual(['agent']);
});

test('mps names the protected processes at a terminal, and not in a pipe', async () => {
  environment.cluster.jobList = [hpcJob(process.pid, { protection: 'protected' })];
  expect((await start(`script -qec 'mps ${process.pid}' /dev/null`).ended).out).toMatch(/^protected /m);
  expect((await start(`mps ${process.pid}`).ended).out).not.toMatch(/^protected /m);
});

test("mps lists its user's processes, even if the reader stops early", async () => {
  expect((await start('mps -p $$; true').ended).out).toMatch(
    /^ +PID TTY +NODE STAT +TIME COMMAND\n *\d+ \S+ +0 S.* bash -c mps -p \$\$; true\n$/,
  );
  expect(await start('{ sleep 0.2; mps ax; echo $? >&2; } | true').ended).toMatchObject({ complaint: '0\n' });
});

test('a tool has the permissions of its user', needs('root', 'othersProcesses'), async () => {
  expect(await start('mosctl stay', 1000).ended).toMatchObject({
    status: 2,
    complaint: expect.stringContaining('only root may write /hpc/admin/stay'),
  });
  expect((await start('mosctl status; mosctl stay; mosctl status').ended).out).toBe('up\nup stay\n');
});

test('a waiting tool exits with 1 on Ctrl-C, and with 2 when the agent stops', needs('root'), async () => {
  Object.assign(environment.cluster, { bring() {}, abroad: () => 1 });
  const interrupted = start('exec mosctl bring');
  const left = start('exec mosctl bring');
  await expect
    .poll(() => [interrupted, left].map(({ said }) => said.out.split('\n')[0]))
    .toEqual(['1 job is still on another node', '1 job is still on another node']);
  interrupted.child.kill('SIGINT');
  expect((await interrupted.ended).status).toBe(1);
  close();
  expect(await left.ended).toMatchObject({
    status: 2,
    complaint: expect.stringContaining('the agent of this node has ended'),
  });
});

test('Node.js runs the other tools, those for another /hpc, and all if the agent is unreachable', async () => {
  expect((await start('mtop; FARM_HPC=/mnt why 1; sh ./why 2').ended).out).toMatch(
    /^node .*farm-tools.mjs mtop\nnode .*farm-tools.mjs why 1\nnode .*farm-tools.mjs why 2\n$/,
  );
  writeFileSync(join(place, 'tools/agent'), `${process.pid} 123456789012\n`);
  expect((await start('mosctl whois').ended).out).toMatch(/^node .*farm-tools.mjs mosctl whois\n$/);
});

test('tools fall back to Node.js if a user has many pending, or the process list is very long', async () => {
  Object.assign(environment.cluster, {
    jobs: () => [hpcJob(77, { uid: process.getuid?.() ?? 0, asked: 'moving' })],
    send() {},
  });
  const waiting = Array.from({ length: 9 }, () => start('exec migrate 77 2'));
  expect((await Promise.race(waiting.map(({ ended }) => ended))).out).toMatch(/^node .*farm-tools.mjs migrate 77 2\n$/);
  for (const { child } of waiting) child.kill();
  writeFileSync(join(place, 'ps'), '#!/bin/sh\nseq 300000\n', { mode: 0o755 });
  expect((await start('mps').ended).out).toMatch(/^node .*farm-tools.mjs mps\n$/);
});

test('a directory with subdirectories is moved away, not traversed', async () => {
  await start('mkdir -p deep/er; touch deep/er/file; mv deep tools/1').ended;
  await expect
    .poll(() => readdirSync(join(place, 'tools'), { recursive: true }).sort().join())
    .toMatch(/^1\.[^,]+,[^,]+\/er,[^,]+\/er\/file,agent$/);
});

test('files not written by a tool are removed without running anything', async () => {
  await start(
    String.raw`printf 'mosctl\0stay\0\n' > tools/${process.pid}; mkdir tools/1; ln -s /etc/passwd tools/2; : > tools/4194303`,
  ).ended;
  await expect.poll(() => readdirSync(join(place, 'tools'))).toEqual(['agent']);
  expect([events, environment.cluster.self().flags.stay]).toEqual([Array(4).fill('tool.refused'), false]);
});
