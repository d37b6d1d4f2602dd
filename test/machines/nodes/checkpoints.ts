// Tests checkpoints on three machines by powering off a job's host, then a job's home. Jobs resume and deliver each
// byte once.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import type { JobOverview } from '../../../src/nodes/jobs/messages.ts';
import { command, farm } from '../../support/farm-under-test.ts';
import { itInLongForm } from '../../support/long-form.ts';
import type { ThreeNodes } from '../../support/three-nodes.ts';

/** A dead node is declared lost after 60 s, plus a few seconds for merely partitioned nodes to notice. */
const lostSeconds = 240;

/** Counts until the file /run/counted exists on its home node. */
const counting = 'sh -c "i=0; until [ -e /run/counted ]; do i=\\$((i+1)); echo \\$i; sleep 0.2; done"';
const whereFile = 'until [ "$(cat /hpc/jobs/$P/where)" = 2 ]; do sleep 1; done';

export function checkpointsWork(nodes: () => ThreeNodes): void {
  const n1 = (line: string, seconds?: number) => nodes().on('n1', line, seconds);
  /** The command exits with 2 until a powered-off machine is detected as silent. */
  const jobs = (): JobOverview =>
    JSON.parse(
      spawnSync(process.execPath, [command, '-C', nodes().directory, 'job', 'list', '--json'], {
        encoding: 'utf8',
        timeout: 60_000,
      }).stdout,
    );

  /** Polls until `ask` returns a value. */
  async function eventually<Value>(ask: () => Value | undefined, seconds: number, what: string): Promise<Value> {
    for (const end = Date.now() + seconds * 1000; Date.now() < end; await delay(1000)) {
      const value = ask();
      if (value !== undefined) return value;
    }
    throw new Error(`not within ${seconds} s: ${what}; ${JSON.stringify(jobs())}`);
  }

  describe('a job with checkpoints', () => {
    itInLongForm(
      'resumes from the last one when its node is powered off, with its lock and no duplicate output',
      async () => {
        expect(
          await n1(
            `mosrun -A 30 -2 flock /run/counting ${counting} > /run/count & P=$!; until [ -e /hpc/jobs/$P/where ]; do sleep 1; done; ${whereFile}; echo there`,
            240,
          ),
        ).toBe('there');
        const job = await eventually(
          () => jobs().jobs.find(({ state, node }) => state === 'running' && node === 2),
          60,
          'the job runs on n2',
        );
        // A job is listed as running before its program has started, and so before flock(1) has the lock.
        await n1('until [ -s /run/count ]; do sleep 1; done');
        expect(farm(nodes().directory, 'job', 'checkpoint', job.id)).toMatch(/^job 1-\d+-\d+: checkpoint 1, \d/);
        expect(farm(nodes().directory, 'job', 'show', job.id)).toMatch(
          /checkpoint +number 1, \d+ s ago, .* made on n2/,
        );
        // Output since the checkpoint will be repeated and must be dropped.
        const before = Number(await n1('sleep 5; wc -l < /run/count'));
        expect(before).toBeGreaterThan(3);
        await nodes().lab.power('n2', 'off');
        // The job is listed on its next node as `starting` while criu restores it and takes its lock.
        const runsAgain = () =>
          jobs().jobs.find(({ id, node, state }) => id === job.id && node !== 2 && state === 'running');
        const again = await eventually(runsAgain, lostSeconds, 'it runs on another node');
        expect(again.home).toBe(1);
        const lock = 'flock -n /run/counting echo free || echo held';
        expect(await n1(lock), `on n${again.node}`).toBe('held');
        // A lock is restored in one way on the home node, and in another elsewhere.
        const other = again.node === 1 ? 'n3' : 'n1';
        farm(nodes().directory, 'job', 'restart', job.id, '--node', other);
        expect(await n1(lock), `on ${other}`).toBe('held');
        const countsOn = 'N=$(wc -l < /run/count); until [ $(wc -l < /run/count) -gt $((N + 5)) ]; do sleep 1; done';
        expect(await n1(`${countsOn}; touch /run/counted; wait $P; echo $?; rm /run/counted`, 600)).toBe('0');
        expect(await n1('seq $(wc -l < /run/count) | cmp - /run/count && flock -n /run/counting echo same')).toBe(
          'same',
        );
        // The home node removes the checkpoints in the background, after it has passed on the exit status.
        await expect.poll(jobs, { timeout: 60_000, interval: 1000 }).toMatchObject({ jobs: [], left: [] });
      },
      1200_000,
    );

    it('rolls back on request although one of its files has grown, and can be killed from the server', async () => {
      await n1(
        `mosrun -A 30 -h sh -c "read a; echo \\$a; read b; echo \\$b; while echo more; do sleep 0.2; done > /run/grows" < /etc/services > /run/read & echo begun`,
      );
      const job = await eventually(
        () => jobs().jobs.find(({ state, home }) => state === 'running' && home === 1),
        60,
        'a job runs',
      );
      await n1('until [ -s /run/grows ]; do sleep 1; done');
      farm(nodes().directory, 'job', 'checkpoint', job.id);
      await n1('size=$(wc -c < /run/grows); until [ $(wc -c < /run/grows) -gt $size ]; do sleep 1; done');
      expect(farm(nodes().directory, 'job', 'restart', job.id, '--node', 'n3')).toBe(`job ${job.id} restarted on n3\n`);
      await eventually(
        () => jobs().jobs.find(({ id, node, state }) => id === job.id && node === 3 && state === 'running'),
        60,
        'it runs on n3',
      );
      farm(nodes().directory, 'job', 'kill', job.id, '--signal', 'KILL');
      await eventually(() => (jobs().jobs.length === 0 ? true : undefined), 60, 'it has ended');
      expect(await n1('head -2 /etc/services | cmp - /run/read && echo same')).toBe('same');
    }, 600_000);

    itInLongForm(
      'gets a new home when its own is lost, if enabled in farm.yaml',
      async () => {
        // The new home lacks this user mount.
        await n1(
          `mkdir -p /mnt/own; mount -t tmpfs own /mnt/own; mosrun -A 30 -3 ${counting} > /run/count & echo begun`,
        );
        const job = await eventually(
          () => jobs().jobs.find(({ state, node }) => state === 'running' && node === 3),
          90,
          'a job runs on n3',
        );
        farm(nodes().directory, 'job', 'checkpoint', job.id);
        await nodes().lab.power('n1', 'off');
        const adopted = await eventually(
          () => jobs().jobs.find(({ home, state }) => home !== 1 && state === 'running'),
          lostSeconds,
          'it has another home',
        );
        expect(adopted.id).not.toBe(job.id);
        const output = join(nodes().directory, 'shared', 'var', 'lib', 'farm', 'checkpoints', job.id, 'output');
        const lines = await eventually(
          () => {
            const all = readFileSync(output, 'utf8').split('\n').slice(0, -1).map(Number);
            return all.length > 10 ? all : undefined;
          },
          120,
          'it writes',
        );
        expect(lines.every((line, index) => index === 0 || line === (lines[index - 1] ?? 0) + 1)).toBe(true);
        farm(nodes().directory, 'job', 'kill', adopted.id);
        const end = await eventually(() => jobs().left.find(({ state }) => state === 'ended'), 60, 'it has ended');
        expect(end).toMatchObject({ status: 143, output });
        farm(nodes().directory, 'job', 'kill', end.id);
        expect(jobs()).toMatchObject({ jobs: [], left: [] });
      },
      600_000,
    );
  });
}
