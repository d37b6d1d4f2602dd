// Tests how `npm run test:release` plans its time: rows.yaml, what runs side by side, and the shards.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { readCosts, saveTimes } from '../scripts/release/costs.ts';
import { type Check, findChecks } from '../scripts/release/plan.ts';
import { type Cost, expectedMinutes, type Load, nextToStart } from '../scripts/release/schedule.ts';
import { shardOf } from '../scripts/release/shards.ts';
import { needs } from './support/needs.ts';

const project = join(import.meta.dirname, '..');
const checks = findChecks(project);
const namesOf = (some: readonly Check[]): readonly string[] => some.map(({ name }) => name);
const cost = (load: Load, minutes = 1): Cost => ({ load, minutes });

describe('rows.yaml', () => {
  function checkoutWith(text: string): { top: string; file: string } {
    const top = mkdtempSync(join(tmpdir(), 'farm-rows-'));
    onTestFinished(() => rmSync(top, { recursive: true }));
    const file = join(top, 'scripts/release/rows.yaml');
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
    return { top, file };
  }

  test('names only rows that exist', () => {
    expect([...readCosts(project).keys()].filter((name) => !namesOf(checks).includes(name))).toEqual([]);
  });

  test.each(['load: heavy, measured: 1', 'load: light', 'load: light, measured: 1, estimated: 1'])(
    'is refused with { %s }',
    (keys) => expect(() => readCosts(checkoutWith(`a: { ${keys} }`).top)).toThrow('the line of a is invalid'),
  );

  test('gets measured times, and keeps its other estimates and its comments', () => {
    const untimed = '# Costs\n\nuntimed: { load: light, estimated: 3 }\n';
    const { top, file } = checkoutWith(`${untimed}timed: { load: multi, estimated: 9, shares: desktop }\n`);
    saveTimes(top, [
      { name: 'timed', load: 'multi', minutes: 0.42, shares: 'desktop' },
      { name: 'new', load: 'alone', minutes: 2 },
      { name: 'quick', load: 'single', minutes: 0.2 },
    ]);
    expect(readFileSync(file, 'utf8')).toBe(
      `${untimed}timed: { load: multi, measured: 0.5, shares: desktop }\nnew: { load: alone, measured: 2 }\n`,
    );
  });
});

describe('the schedule', () => {
  test.each<[Load, Load[], number, boolean]>([
    ['single', ['multi'], 2, true],
    ['light', ['single', 'single'], 2, true],
    ['single', ['single', 'single'], 2, false],
    ['multi', ['multi'], 2, false],
    ['multi', ['multi'], 4, true],
    ['multi', [], 1, true],
    ['alone', ['light'], 64, false],
    ['light', ['alone'], 64, false],
  ])('may start %s beside %j on %i cores: %s', (load, others, cores, mayStart) => {
    const running = others.map((other) => cost(other));
    expect(nextToStart([cost(load)], running, cores) !== undefined).toBe(mayStart);
  });

  test('lets a small check overtake a large one, but not one that waits to be alone', () => {
    expect(nextToStart([cost('multi'), cost('light')], [cost('multi')], 2)).toEqual(cost('light'));
    expect(nextToStart([cost('alone'), cost('light')], [cost('multi')], 2)).toBeUndefined();
  });

  test('expects checks to overlap, and to slow down if they lack cores', () => {
    expect(expectedMinutes([cost('single', 10), cost('single', 4), cost('single', 5), cost('alone', 3)], 2)).toBe(13);
    expect(expectedMinutes([cost('single', 10), cost('multi', 10)], 2)).toBeGreaterThan(10);
  });
});

describe.each([1, 2, 5])('%i shards', (count) => {
  const shards = Array.from({ length: count }, (_, index) => shardOf(checks, `${index + 1}/${count}`));

  test('have each row once', () => {
    expect(namesOf(shards.flat()).toSorted()).toEqual(namesOf(checks).toSorted());
  });

  test('build no shared image twice', () => {
    const built = shards.flatMap((shard) => [...new Set(shard.flatMap(({ shares }) => shares ?? []))]);
    expect(built).toEqual([...new Set(built)]);
  });

  test('take about equally long', () => {
    const minutes = shards.map((shard) => expectedMinutes(shard, 2));
    expect(Math.max(...minutes) / Math.min(...minutes)).toBeLessThan(1.2);
  });
});

test.each(['0/3', '4/3', '1/0', '2', 'a/b', '1/2/3', '1.5/2', ''])('--shard %j is refused', (shard) => {
  expect(() => shardOf(checks, shard)).toThrow(`--shard is "${shard}", but must be K/N with K from 1 to N`);
});

test('more shards than rows are refused', () => {
  expect(() => shardOf(checks, '1/9999')).toThrow(/Use at most \d+ shards/);
});

test('the command lists the same shard on one core, and names select within it', {
  ...needs('git'),
  timeout: 120_000,
}, () => {
  const words = [process.execPath, 'scripts/test-release.mjs', '--table', '--shard', '2/3', 'test/long/'];
  const cpu = /^Cpus_allowed_list:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '';
  const { stdout } = spawnSync('taskset', ['--cpu-list', cpu, ...words], { cwd: project, encoding: 'utf8' });
  const expected = namesOf(shardOf(checks, '2/3')).filter((name) => name.startsWith('test/long/'));
  expect(stdout.match(/^test\/\S+/gm)).toEqual(expected);
});
