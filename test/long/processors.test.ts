// Jobs between PCs of different age: n1 has the processor of 2007, without SSE4 and AVX, and n2 one of today.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { loadFarm } from '../../src/farm/config/config.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { farm, labOf, makeFarm, onConsole, until } from '../support/farm-under-test.ts';

let lab: Lab;
beforeAll(async () => {
  const directory = makeFarm('processors-test');
  farm(directory, 'add-node', '52-54-00-AA-03-01', '52-54-00-AA-03-02');
  const machines = loadFarm(directory).nodes.flatMap(({ name, mac }) =>
    mac === undefined ? [] : [{ name, mac, firmware: 'bios' as const, ...(name === 'n1' && { processor: 'core2duo' }) }],
  );
  lab = await labOf(directory, { machines });
  await until(directory, ['n1', 'n2'], ({ agent }) => agent?.takesJobs === true && agent.counts.alive === 1, 600);
  await Promise.all(['n1', 'n2'].map((node) => on(node, 'until [ -e /hpc/info/self ]; do sleep 1; done')));
});
afterAll(() => lab?.down());

/** A program that keeps glibc's copying, searching and mathematics busy, and checks them. When told, it starts another program in its own place. */
const work = `perl -e 'until (-e "/run/enough") { $s = "ab" x 5000 . "c"; index($s, "c") == 10000 && abs(exp(log(7)) - 7) < 1e-9 or die; exec "sleep", 1000 if -e "/run/next" } print "right\\n"'`;
const begin = (mosrun: string): string => `rm -f /run/enough /run/next; ${mosrun} -L ${work} > /run/said 2>&1 & P=$!; sleep 3`;
const finish = 'sleep 3; touch /run/enough; wait $P; echo $?; cat /run/said';
const on = (node: string, line: string) => onConsole(lab, node, line, 300);

test('a job of the newer PC stays there, and is told what the older one lacks', async () => {
  expect(await on('n2', `${begin('mosrun')}; migrate $P n1 2>&1; ${finish}`)).toMatch(/^migrate: .*the processor here lacks .*\n0\nright$/s);
});

test('with --portable it runs on the older PC, and comes back', async () => {
  const said = await on('n2', `${begin('mosrun --portable')}; migrate $P n1; sleep 3; cat /hpc/jobs/$P/where; migrate $P home; migrate $P n1; ${finish}`);
  expect(said).toBe('1\n0\nright');
});

test('a job of the older PC comes home from the newer one', async () => {
  expect(await on('n1', `${begin('mosrun')}; migrate $P n2; sleep 3; cat /hpc/jobs/$P/where; migrate $P home; ${finish}`)).toBe('2\n0\nright');
});

test('a job that has started a program on the newer PC stays there', async () => {
  await on('n1', `${begin('mosrun')}; migrate $P n2; touch /run/next`);
  await on('n2', 'until pgrep -xf "sleep 1000"; do sleep 1; done');
  expect(await on('n1', 'migrate $P home 2>&1; kill $P')).toMatch(/the processor here lacks/);
});
