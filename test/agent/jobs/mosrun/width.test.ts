// Tests the width and the variables of mosrun --wide.
import { expect, test } from 'vitest';
import { parseMosrun } from '../../../../src/agent/jobs/mosrun/options.ts';
import { type ClusterCapacity, widened } from '../../../../src/agent/jobs/mosrun/width.ts';
import { hpcNode } from '../../../support/hpc-cluster.ts';

const idle = hpcNode(2, { cpus: 4 });
const home = { cpus: 2, flags: idle.flags, memory: { total: 4000 * 2 ** 20, free: 2200 * 2 ** 20 } };
const others: ClusterCapacity['others'] = [
  { id: 2, state: 'alive', facts: { ...idle, measures: idle } },
  { id: 3, state: 'alive', facts: { ...idle, measures: { ...idle, utilization: 0.5 } } },
  { id: 4, state: 'dead', facts: { ...idle, measures: idle } },
  { id: 5, state: 'alive', facts: { ...idle, measures: undefined } },
];

function variables(options: string, own: readonly string[] = [], flags = home.flags): readonly string[] {
  const command = parseMosrun('mosrun', [...options.split(' '), 'program'], () => []);
  return widened(own, command, () => ({ home: { ...home, flags }, others }));
}

test('only --wide sets the variables', () => {
  expect(variables('-b', ['A=1'])).toEqual(['A=1']);
  expect(variables('--wide', ['A=1']).join(' ')).toBe(
    'A=1 MAKEFLAGS=-j8 PARALLEL=-j8 PYTHON_CPU_COUNT=8 MC_CORES=8 FARM_WIDTH=8',
  );
});

test.each([
  ['--wide=600', 3],
  ['--wide=5000', 1],
  ['--wide -l -j1,3', 4],
])('mosrun %s is %i wide', (options, width) => {
  expect(variables(options)).toContain(`FARM_WIDTH=${width}`);
});

test('a home that keeps its jobs counts only its own CPUs', () => {
  expect(variables('--wide', [], { ...home.flags, lstay: true })).toContain('FARM_WIDTH=2');
});

test.each([
  ['MAKEFLAGS', '-j3', '-j8 -j3'],
  ['MAKEFLAGS', 'ks -- CC=cc', '-j8 -ks -- CC=cc'],
  ['MAKEFLAGS', 'CC=cc', '-j8 CC=cc'],
  ['PARALLEL', '--bar', '-j8 --bar'],
  ['PYTHON_CPU_COUNT', '3', '3'],
  ['MC_CORES', '3', '3'],
  ['MC_CORES', '', '8'],
])("the user's %s=%s becomes %s", (name, own, expected) => {
  const all = variables('--wide', [`${name}=${own}`]);
  expect(all.filter((entry) => entry.startsWith(name))).toEqual([`${name}=${expected}`]);
});
