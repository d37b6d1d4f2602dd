import { spawn } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { readProcessInfo } from '../../../../src/agent/jobs/adoption/process-info.ts';
import { Programs, programName } from '../../../../src/agent/jobs/adoption/programs.ts';
import { YoungProcesses } from '../../../../src/agent/jobs/adoption/young-processes.ts';

test.each([
  ['/usr/bin/lame', '-V2 a.wav', ''],
  ['/usr/bin/python3.13', '-u -W ignore fit.py a.csv', ' /home/ada/fit.py'],
  ['/usr/bin/perl', '/usr/bin/exiftool -e', ' /usr/bin/exiftool'],
  ['/usr/lib/R/bin/exec/R', '--no-echo --file=../fit.R', ' /home/fit.R'],
  ['/opt/jdk/bin/java', '-Xmx1g -jar sim.jar', ' /home/ada/sim.jar'],
  ['/usr/bin/python3.13', '-m joblib.worker', ' 4711'],
  ['/usr/bin/python3.13', '- a.csv', ' 4711'],
  ['/usr/bin/perl', '-ne print a.txt', ' 4711'],
  ['/usr/bin/mawk', '{n++} a.txt', ' 4711'],
])('the program of %s %s is its executable and "%s"', (executable, args, rest) => {
  expect(programName({ executable, args: args.split(' '), directory: '/home/ada', parent: 4711 })).toBe(
    executable + rest,
  );
});

test('each user has her own history of a program, and old ones are dropped', async () => {
  const self = readProcessInfo(process.pid) ?? expect.unreachable();
  const programs = new Programs();
  const of = (uid: number) => programs.of({ ...self, uids: [uid] }, false);
  const first = await of(1000);
  expect(await of(1000)).toBe(first);
  for (let uid = 1001; uid <= 1256; uid++) expect((await of(uid)) === first).toBe(false);
  expect(await of(1000)).not.toBe(first);
});

test('a new process that computes is noticed, and one that sleeps is not', async () => {
  const computing = spawn('sh', ['-c', 'ulimit -t 30; while :; do :; done']);
  const sleeping = spawn('sleep', ['30']);
  onTestFinished(() => {
    computing.kill();
    sleeping.kill();
  });
  const young = new YoungProcesses();
  const busyPids = (): readonly number[] => {
    young.look();
    return [...young.busy.keys()];
  };
  await expect.poll(busyPids, { timeout: 25_000 }).toContain(computing.pid);
  expect(busyPids()).not.toContain(sleeping.pid);
}, 30_000);
