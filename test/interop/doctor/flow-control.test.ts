// Reads the counters of a real driver. No virtual NIC counts pause frames, so veth's stand in for them.
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { perlProgram } from '../../../src/base/perl/perl.ts';
import program from '../../../src/doctor/network/flow-control.pl' with { type: 'text' };
import { readCounters } from '../../../src/doctor/network/flow-control.ts';

it("a driver's counters are read with their names", () => {
  const script = 'ip link add v0 index 40 type veth peer name v1 index 41; perl -e "$0" v0';
  const output = execFileSync('unshare', ['--net', 'sh', '-ec', script, perlProgram(program)], { encoding: 'utf8' });
  expect(output).toMatch(/^peer_ifindex 41\nrx_queue_0_\w+ 0\n/);
});

it.each(['lo', 'absent'])('the interface %s has none', async (name) => {
  expect(await readCounters(name)).toEqual(new Map());
});
