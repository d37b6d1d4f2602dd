// Runs the differential test on the nodes' own kernel, with huge pages always on and under memory pressure.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { bundle, ip, makeSpaces, removeNamespaces } from '../interop/support/namespaces.ts';
import type { Options } from '../support/differential/comparison.ts';
import { compilePrograms, expectEqualRuns, seedsToRun } from '../support/differential/suite.ts';
import { makeFarm, top } from '../support/farm-under-test.ts';
import { Guest } from '../support/guest.ts';

const options: Options = {
  ...seedsToRun(100),
  directory: '/differential',
  lossRate: 0.5,
  disturbEveryMs: 30,
  hasMemory: false,
  timeoutMs: 600_000,
};
const seconds = 600 + 60 * options.runs;
const support = new URL('../support/differential/', import.meta.url);

async function boot(): Promise<Guest> {
  const scratch = makeFarm('differential');
  const programs = join(scratch, 'differential');
  mkdirSync(programs);
  compilePrograms(programs);
  copyFileSync(join(top, 'dist/agent/farm-deputy'), join(programs, 'farm-deputy'));
  copyFileSync(new URL('short-of-memory.sh', support), join(programs, 'short-of-memory.sh'));
  await bundle(new URL('main.ts', support), join(programs, 'main.mjs'));
  const files = join(scratch, 'files.tar');
  execFileSync('tar', ['-cf', files, '-C', scratch, 'differential']);
  const space = `farm-differential-${process.pid}`;
  makeSpaces([space]);
  onTestFinished(() => removeNamespaces([space]));
  ip('-n', space, 'tuntap', 'add', 'tap0', 'mode', 'tap');
  const network = { space, tap: 'tap0', mac: '52:54:00:00:00:01', address: '10.11.0.11/24' };
  const image = join(scratch, 'images/debian-13/current');
  return await Guest.start({ ...network, image, files, scratch, memoryMiB: 1024 });
}

test('random programs run alike at home and moved while the kernel swaps', { timeout: 2000 * seconds }, async () => {
  const guest = await boot();
  onTestFinished(() => guest.off());
  const command = `sh /differential/short-of-memory.sh /usr/lib/farm/runtime/bin/node /differential/main.mjs '${JSON.stringify(options)}'`;
  // In the session of process 1, an orphan's exit would hang up a group in which the test has stopped a process.
  await guest.run(`setsid --wait ${command} > /tmp/report`, seconds);
  const counters = await guest.run(`grep -E '^(pswpin|thp_fault_alloc|thp_split_page) ' /proc/vmstat
    grep pgsteal_direct /sys/fs/cgroup/short/memory.stat`);
  console.log(counters);
  expectEqualRuns(JSON.parse(await guest.run('cat /tmp/report')));
  if (options.runs >= 50) expect(counters.match(/ [1-9]/g)).toHaveLength(4);
});
