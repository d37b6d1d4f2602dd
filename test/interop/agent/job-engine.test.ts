// Tests the real job engine without CRIU: namespaces, cgroup, pipes and terminal. For migration see
// test/machines/nodes/engine.ts.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parseProcessStat } from '../../../src/agent/jobs/proc/processes.ts';
import { Cgroup } from '../../../src/agent/jobs/self-contained/criu/cgroup.ts';
import { type JobEngineService, startJobEngine } from '../../../src/agent/jobs/self-contained/criu/engine.ts';
import type { RunningJob } from '../../../src/agent/jobs/self-contained/job/types.ts';
import { boostedNice, normalNice, setSessionNice } from '../../../src/agent/machine/cpu-priority.ts';
import type { JobSpec } from '../../../src/cluster/messages/job-spec.ts';
import { plainSpec } from '../../support/job-fixtures.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-jobs-'));
const cgroups = join(
  /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1] ?? '/sys/fs/cgroup',
  `farm-jobs-test-${process.pid}`,
);
let engine: JobEngineService;
let number = 40;
const rootOf = vi.fn(async () => '/');

beforeAll(async () => {
  engine = await startJobEngine({ log: () => {}, rootOf, directory, cgroups });
});

afterAll(async () => {
  execFileSync('umount', [join(directory, 'dev'), directory]);
  rmSync(directory, { recursive: true });
  for (const path of [join(cgroups, 'holders'), cgroups])
    await vi.waitUntil(() => isRemoved(path), { timeout: 10_000 });
});

function isRemoved(path: string): boolean {
  try {
    rmdirSync(path);
    return true;
  } catch {
    return false; // a process in it is still exiting
  }
}

async function start(more: Partial<JobSpec>): Promise<{
  readonly job: RunningJob;
  readonly said: () => string;
  readonly shows: (text: string) => Promise<void>;
}> {
  number += 1;
  const job = await engine.start({ ...plainSpec(number, 'n1'), mounts: [], ...more });
  let said = '';
  job.output.on('data', (chunk: Buffer) => {
    said = (said + chunk).slice(-10_000);
  });
  job.errors?.resume();
  return {
    job,
    said: () => said,
    shows: (text) => vi.waitUntil(() => said.includes(text), { timeout: 10_000 }).then(() => {}),
  };
}

/** The process of that name in the job. */
function processOf(job: RunningJob, name: string) {
  const pids = readFileSync(join(cgroups, job.spec.id, 'cgroup.procs'), 'utf8')
    .trim()
    .split('\n');
  const stats = pids.map((pid) => readFileSync(`/proc/${pid}/stat`, 'utf8'));
  return stats.filter((text) => text.includes(`(${name})`)).map(parseProcessStat)[0];
}

test.each(['merged', 'separate'] as const)('a job gets SIGPIPE once its output has no reader (%s)', async (streams) => {
  const { job, shows } = await start({ args: ['yes'], streams });
  await shows('y\n');
  job.output.destroy();
  expect(await job.ended).toMatchObject({ status: 141 });
});

// The pages of a large job can take many minutes to arrive, and the roots of other homes are unmounted meanwhile.
test("a job that is still arriving uses its home's root, until it is dropped", async () => {
  number += 1;
  const arrival = await engine.receive({ ...plainSpec(number, 'n1'), home: 7, mounts: [] });
  expect(engine.homes()).toContain(7);
  await arrival.drop();
  expect(engine.homes()).not.toContain(7);
});

test('a signal goes only to the program’s process group', async () => {
  const script =
    'trap "echo told; exit 9" USR1; setsid sh -c "trap \'echo disturbed\' USR1; echo up; sleep 2; echo rested" & while :; do sleep 0.1; done';
  const { job, shows, said } = await start({ args: ['sh', '-c', script] });
  await shows('up\n');
  await job.signal('SIGUSR1');
  await shows('told\n');
  await shows('rested\n');
  expect(await job.ended).toMatchObject({ status: 9 });
  expect(said()).not.toContain('disturbed');
});

/** Returns the proc_pid_stat(5) states of all threads, by process. */
function statesIn(job: RunningJob): readonly string[] {
  const threads = readFileSync(join(cgroups, job.spec.id, 'cgroup.threads'), 'utf8')
    .trim()
    .split('\n');
  return threads.map((thread) => parseProcessStat(readFileSync(`/proc/${thread}/stat`, 'utf8')).state);
}

test('a frozen shell is not in vfork, where criu could not stop it', async () => {
  const { job, shows } = await start({ args: ['sh', '-c', 'echo up; while :; do /bin/true; done'] });
  await shows('up\n');
  const cgroup = new Cgroup(join(cgroups, job.spec.id));
  for (let round = 0; round < 50; round += 1) {
    await cgroup.freeze();
    expect(statesIn(job)).not.toContain('D');
    await cgroup.thaw();
    await delay(3);
  }
  await job.signal('SIGKILL');
  await job.ended;
});

test('busy processes are not mistaken for hung ones', async () => {
  const busy = 'for i in 1 2 3 4 5 6 7 8 9 10 11 12; do for j in 1 2 3 4 5 6 7 8; do /bin/true; done; sleep 0.2; done';
  const [works, hangs] = await Promise.all([start({ args: ['sh', '-c', busy] }), start({ args: ['sleep', '1000'] })]);
  const emptyOrIdle = ({ job }: typeof works): Promise<boolean> =>
    new Cgroup(join(cgroups, job.spec.id)).whenEmptyOrIdle(1000);
  expect(await Promise.all([emptyOrIdle(works), emptyOrIdle(hangs)])).toEqual([true, false]);
  await hangs.job.signal('SIGKILL');
  await Promise.all([works.job.ended, hangs.job.ended]);
});

/** Needs a kernel with autogroups (sched(7)), which CI has. */
const isSkipped = !existsSync('/proc/self/autogroup') && process.env['CI'] === undefined;
test.skipIf(isSkipped)(
  'all sessions of a job can be prioritised (needs autogroups) without affecting the caller',
  async () => {
    const { job } = await start({ args: ['sh', '-c', 'setsid sleep 1000 & sleep 1000'] });
    const cgroup = new Cgroup(join(cgroups, job.spec.id));
    const session = (pid: number | 'self'): string => readFileSync(`/proc/${pid}/autogroup`, 'utf8').trim();
    const sessions = async (): Promise<ReadonlySet<string>> => new Set(cgroup.pids().map(session));
    await vi.waitUntil(async () => (await sessions()).size === 2, { timeout: 10_000 });
    for (const nice of [boostedNice, normalNice]) {
      cgroup.setPriority(nice);
      expect([...(await sessions())].map((text) => text.split(' ').slice(1).join(' '))).toEqual([
        `nice ${nice}`,
        `nice ${nice}`,
      ]);
    }
    cgroup.setPriority(boostedNice);
    await cgroup.freeze();
    await cgroup.thaw();
    expect([...(await sessions())].filter((text) => !text.endsWith(`nice ${normalNice}`))).toEqual([]);
    const own = session('self');
    setSessionNice([process.pid], 5);
    expect(session('self')).toBe(own);
    await job.signal('SIGKILL');
    await job.ended;
  },
);

test('Ctrl-Z in a terminal stops the program, which can be resumed', async () => {
  const { job, shows } = await start({ args: ['cat'], streams: 'terminal' });
  job.input.write('one\n');
  await shows('one\r\none');
  job.input.write('\x1a');
  await vi.waitUntil(() => processOf(job, 'cat')?.state === 'T', { timeout: 10_000 });
  const { group, foreground } = processOf(job, 'cat') ?? {};
  expect(foreground).toBe(group);
  await job.signal('SIGCONT');
  job.input.write('two\n');
  await shows('two\r\ntwo');
  await job.signal('SIGINT');
  expect(await job.ended).toMatchObject({ status: 130 });
});

const mosrun = fileURLToPath(new URL('../../../src/agent/tools/mosrun', import.meta.url));

test('a nested mosrun runs within the same job, with the environment unchanged', async () => {
  const environment = ['name=mine', 'place=here', 'PATH=/usr/bin:/bin'];
  const { job, shows } = await start({
    args: [mosrun, '-h', '-j', '1,2', 'sh', '-c', 'echo "$name $place"'],
    environment,
  });
  await shows('mine here\n');
  expect(await job.ended).toMatchObject({ status: 0 });
  const named = await start({
    args: [mosrun, '-z', 'sh', 'other', '-c', 'tr "\\0" " " < /proc/$$/cmdline'],
    environment,
  });
  await named.shows('other -c');
  expect(await named.job.ended).toMatchObject({ status: 0 });
});

test('argv[0] can be overridden', async () => {
  const { job, shows } = await start({ args: ['/bin/sh', '-c', 'tr "\\0" " " < /proc/$$/cmdline'], name: 'odd one' });
  await shows('odd one -c');
  expect(await job.ended).toMatchObject({ status: 0 });
});

/** Maps the file shared and reads all its pages. System call 9 is mmap(2) on x86-64. */
const mapping = `open F, "<", "/dev/shm/big"; $at = syscall 9, 0, 20 << 20, 1, 0x8001, fileno F, 0; $at > 0 or die $!;`;

test.each([
  ['that nobody has mapped', ''],
  ['that a process has mapped', mapping],
])(
  "a file in /dev/shm %s counts once towards a job's memory, since it migrates with the job",
  async (_name, before) => {
    const program = `perl -e '${before} $| = 1; print "made\\n"; sleep 1000'`;
    const { job, shows } = await start({ args: ['sh', '-c', `head -c 20M /dev/zero > /dev/shm/big; exec ${program}`] });
    await shows('made\n');
    expect(Math.floor((await job.usage()).memory / 2 ** 20)).toBe(20);
    await job.signal('SIGKILL');
    await job.ended;
  },
);

test("the target mounts a job's root before accepting it, so the source does not freeze it needlessly", async () => {
  const spec = plainSpec(++number, 'n1');
  rootOf.mockRejectedValueOnce(new Error('the home is silent'));
  await expect(engine.receive(spec)).rejects.toThrow('the home is silent');
  expect([join(directory, spec.id), join(cgroups, spec.id)].filter((path) => existsSync(path))).toEqual([]);
});
