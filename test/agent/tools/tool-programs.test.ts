// Runs tools as separate processes: mtop on a terminal, and mosrun with no agent accepting jobs.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { writeNoJobsReason } from '../../../src/agent/jobs/mosrun/no-jobs.ts';
import { FarmError } from '../../../src/base/errors.ts';

let place: string;
beforeAll(() => {
  place = mkdtempSync(join(tmpdir(), 'farm-tools-'));
});
afterAll(() => rmSync(place, { recursive: true }));

test('mtop -n leaves its frames on screen, at terminal width', async () => {
  const program = join(place, 'farm-tools.mjs');
  const entry = fileURLToPath(new URL('../../../src/agent/tools/main.ts', import.meta.url));
  await build({
    entryPoints: [entry],
    outfile: program,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    logLevel: 'error',
  });
  const command = `stty cols 72; ${process.execPath} ${program} mtop -bqs -d2 -n1`;
  const { stdout } = spawnSync('script', ['-q', '-e', '-c', command, '/dev/null'], {
    encoding: 'utf8',
    env: { ...process.env, TERM: 'xterm', FARM_HPC: place },
  });
  expect(stdout).toMatch(/^ *PID N# USER/m);
  expect(stdout).not.toContain('\u001b[?1049');
  expect(Math.max(...stdout.split('\r\n').map((line) => line.length))).toBeLessThanOrEqual(72);
});

describe('mosrun', () => {
  const mosrun = fileURLToPath(new URL('../../../src/agent/tools/mosrun', import.meta.url));
  const said = () => {
    const { status, stderr } = spawnSync('sh', [mosrun, 'true'], {
      encoding: 'utf8',
      env: { PATH: process.env['PATH'], FARM_DEPUTIES: join(place, 'deputies') },
    });
    return `${stderr}status ${status}`;
  };

  test('prints the agent’s reason for refusing jobs', () => {
    writeNoJobsReason(
      new FarmError(
        'migration.absent',
        'criu does not run on this node: criu ended with 1:\n  no such kernel',
        'packages: [criu]',
      ),
      join(place, 'no-jobs'),
    );
    expect(said()).toBe(
      'mosrun: criu does not run on this node: criu ended with 1: no such kernel\n  packages: [criu]\nstatus 2',
    );
  });

  test('ignores the stale file of an exited agent', () => {
    const file = join(place, 'no-jobs');
    writeFileSync(file, readFileSync(file, 'utf8').replace(/^(\d+) \d+/, '$1 1'));
    expect(said()).toMatch(/^mosrun: the job cannot be started, because farm-agent is not running/);
  });
});
