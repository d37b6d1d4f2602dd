// Reads /proc while processes come and go.
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { readProcessInfo } from '../../../../src/agent/jobs/adoption/process-info.ts';

const wantedSamples = 2000;
const maxLooks = 1_000_000;

it('describes a process that ends while it is read either whole or not at all', { timeout: 120_000 }, () => {
  const shell = spawn('sh', ['-c', /* sh */ 'while :; do /bin/true; done'], { stdio: 'ignore' });
  onTestFinished(() => void shell.kill('SIGKILL'));
  const cgroups: string[] = [];
  for (let look = 0; look < maxLooks && cgroups.length < wantedSamples; look += 1) {
    const child = Number.parseInt(readFileSync(`/proc/${shell.pid}/task/${shell.pid}/children`, 'utf8'), 10);
    const info = Number.isNaN(child) ? undefined : readProcessInfo(child);
    if (info !== undefined) cgroups.push(info.cgroup);
  }
  expect([...new Set(cgroups)]).toEqual([readProcessInfo(process.pid)?.cgroup]);
});
