// Tests mosmon's screens against test/golden/mosmon.txt, its keys, and arbitrary terminal sizes.
import { readFileSync, writeFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { splitKeys } from '../../src/base/full-screen.ts';
import {
  defaultMonitorView,
  handleMonitorKey,
  type MonitorNode,
  type MonitorView,
  renderMonitor,
} from '../../src/cluster/monitor.ts';
import { fourNodes, hpcNode } from '../support/hpc-cluster.ts';

const goldenPath = new URL('../golden/mosmon.txt', import.meta.url);
const paper = { columns: 80, rows: 24 };

/** Returns `count` nodes with varying loads; every seventh is down. */
function many(count: number): MonitorNode[] {
  return Array.from({ length: count }, (_, index) =>
    hpcNode(index + 1, { load: (index * 37) % 400, status: index % 7 === 6 ? 'down' : 'up' }),
  );
}

const screens: readonly (readonly [
  string,
  readonly MonitorNode[],
  Partial<MonitorView>,
  { columns: number; rows: number },
])[] = [
  ['load of four nodes, one of them down', fourNodes(), {}, paper],
  ['with the dead and the totals', fourNodes(), { dead: true, totals: true }, paper],
  ['logarithmic', fourNodes(), { metric: 'log' }, paper],
  ['speed', fourNodes(), { metric: 'speed' }, paper],
  ['memory', fourNodes(), { metric: 'memory' }, paper],
  ['raw memory', fourNodes(), { metric: 'raw' }, paper],
  [
    'network RAM',
    [...fourNodes(), hpcNode(6, { memory: { ...hpcNode(6).memory, lent: 100 * 2 ** 20 } })],
    { metric: 'swap' },
    paper,
  ],
  ['utilizability', fourNodes(), { metric: 'util' }, paper],
  ['thirty nodes: the numbers stand upright', many(30), {}, paper],
  ['a hundred nodes: tight, and as many as fit', many(100), { totals: true }, paper],
  ['from node 60 on', many(100), { from: 60 }, paper],
  ['wide, whatever fits', many(30), { layout: 'wide' }, paper],
  ['a small terminal', fourNodes(), { totals: true }, { columns: 40, rows: 10 }],
  ['a terminal that is too small', fourNodes(), {}, { columns: 19, rows: 24 }],
  ['nobody', [], { totals: true }, { columns: 40, rows: 10 }],
  ['help', [], { help: true }, paper],
];

describe('the screen', () => {
  test('matches test/golden/mosmon.txt', () => {
    const text = screens
      .map(
        ([title, nodes, view, size]) =>
          `== ${title} ==\n${renderMonitor(nodes, { ...defaultMonitorView, ...view }, size)
            .join('\n')
            .trimEnd()}\n`,
      )
      .join('\n');
    if (process.env['UPDATE_GOLDEN'] !== undefined) writeFileSync(goldenPath, text);
    expect(text).toBe(readFileSync(goldenPath, 'utf8'));
  });

  const metric = fc.constantFrom('load', 'log', 'speed', 'memory', 'raw', 'util');
  const layout = fc.constantFrom('wide', 'vertical', 'tight', 'auto');
  const node = fc.record({
    id: fc.integer({ min: 1, max: 65_535 }),
    status: fc.constantFrom('up', 'suspect', 'down', 'left', 'unknown'),
    load: fc.oneof(fc.nat(1000), fc.double({ min: 0, max: 1e12, noNaN: true })),
    speed: fc.nat(10_000_000),
    cpus: fc.integer({ min: 1, max: 4096 }),
    memory: fc.record({ total: fc.nat(2 ** 31), free: fc.nat(2 ** 31), usable: fc.nat(2 ** 31) }),
    pressure: fc.record({ memory: fc.double({ min: 0, max: 100, noNaN: true }) }),
  });

  test('fits the terminal and has only printable characters, for any cluster, view and size', async () => {
    const view = fc.record({
      metric,
      layout,
      dead: fc.boolean(),
      totals: fc.boolean(),
      help: fc.boolean(),
      from: fc.nat(70_000),
    });
    const size = fc.record({ columns: fc.integer({ min: 1, max: 300 }), rows: fc.integer({ min: 1, max: 100 }) });
    await fc.assert(
      fc.property(fc.array(node, { maxLength: 300 }), view, size, (nodes, wanted, { columns, rows }) => {
        const lines = renderMonitor(nodes as MonitorNode[], wanted as MonitorView, { columns, rows });
        expect(lines).toHaveLength(rows);
        for (const line of lines) expect(line).toMatch(new RegExp(`^[ -~]{0,${columns}}$`));
      }),
      { numRuns: 300 },
    );
  });

  test('has a taller bar for more load', () => {
    const heights = (loads: readonly number[]) => {
      const lines = renderMonitor(
        loads.map((load, index) => hpcNode(index + 1, { load })),
        { ...defaultMonitorView, layout: 'tight' },
        paper,
      );
      return loads.map((_, index) => lines.filter((line) => line[9 + index] === '#').length);
    };
    expect(heights([0, 100, 200, 400])).toEqual([0, 5, 11, 21]);
  });
});

describe('keys', () => {
  const typing = (
    keys: string,
    view: MonitorView = defaultMonitorView,
    nodes: readonly MonitorNode[] = many(30),
  ): MonitorView | 'quit' => {
    let now = view;
    let typed: string | undefined;
    for (const key of splitKeys(keys)) {
      const pressed = handleMonitorKey(now, typed, key, nodes);
      if (pressed === 'quit') return 'quit';
      if (pressed !== undefined) ({ view: now, typed } = { typed: undefined, ...pressed });
    }
    return now;
  };

  test.each([
    ['s', { metric: 'speed' }],
    ['m', { metric: 'memory' }],
    ['r', { metric: 'raw' }],
    ['u', { metric: 'util' }],
    ['L', { metric: 'log' }],
    ['sl', { metric: 'load' }],
    ['w', { layout: 'wide' }],
    ['v', { layout: 'vertical' }],
    ['V', { layout: 'tight' }],
    ['wa', { layout: 'auto' }],
    ['d', { dead: true }],
    ['dd', { dead: false }],
    ['t', { totals: true }],
    ['h', { help: true }],
    ['hH', { help: false }],
    ['h ', { help: false }],
    ['hd', { help: false, dead: true }],
    ['+12\r', { from: 12 }],
    ['+19\u007f2\r', { from: 12 }],
    ['+12', { from: 0 }],
    ['\u001b[C', { from: 2 }],
    ['\u001bOC\u001b[B', { from: 3 }],
    ['\u001b[C\u001b[D\u001b[D', { from: 1 }],
    ['\u001b[6~', { from: 24 }],
    ['\u001b[6~\u001b[6~', { from: 30 }],
    ['\u001b[6~\u001b[5~', { from: 1 }],
    ['x\u001b[1;5P', {}],
  ])('%j', (keys, change) => {
    expect(typing(keys)).toEqual({ ...defaultMonitorView, ...change });
  });

  test.each(['q', '\u0003', 'mq', 'hq'])('%j quits', (keys) => {
    expect(typing(keys)).toBe('quit');
  });

  test('scrolling in an empty cluster does nothing', () => {
    expect(typing('\u001b[C', defaultMonitorView, [])).toEqual(defaultMonitorView);
  });
});
