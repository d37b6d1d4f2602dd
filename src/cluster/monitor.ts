// Draws mosmon's screen: a bar for each node, as lines of text for any size of terminal. openMosix mosmon(1).
import type { Measures } from './entry.ts';
import { isPresumedUp, type NodeCondition, utilizability } from './status-bits.ts';

export interface MonitorNode {
  readonly id: number;
  readonly status: NodeCondition;
  /** 100 is one standard CPU. */
  readonly load: number;
  readonly speed: number;
  readonly cpus: number;
  /** Bytes of memory. */
  readonly memory: Measures['memory'];
  readonly pressure: { readonly memory: number };
}

export type Metric = 'load' | 'log' | 'speed' | 'memory' | 'raw' | 'swap' | 'util';
export type Layout = 'wide' | 'vertical' | 'tight' | 'auto';

export interface MonitorView {
  readonly metric: Metric;
  readonly layout: Layout;
  readonly dead: boolean;
  readonly totals: boolean;
  readonly help: boolean;
  /** The lowest node id shown. */
  readonly from: number;
}

export const defaultMonitorView: MonitorView = {
  metric: 'load',
  layout: 'auto',
  dead: false,
  totals: false,
  help: false,
  from: 0,
};

export interface ScreenSize {
  readonly columns: number;
  readonly rows: number;
}

const axisColumns = 9;
const mebibyte = 2 ** 20;
const minScreenSize: ScreenSize = { columns: 20, rows: 8 };

const titles: Readonly<Record<Metric, string>> = {
  load: 'LOAD',
  log: 'LOAD (log)',
  speed: 'SPEED, CPUs',
  memory: 'MEMORY MB',
  raw: 'RAW MEM MB',
  swap: 'SWAPPED #, LENT + MB',
  util: 'UTIL %',
};

export const helpLines: readonly string[] = [
  ' mosmon: the nodes of the cluster',
  '',
  ' l  load: 1 is one fully used standard CPU     L  the same, logarithmic',
  ' s  speed (10000 is the standard), with the number of CPUs',
  ' m  memory a guest may take: used #, free +     r  memory as Linux counts it',
  ' n  network RAM: swapped out #, lent to other nodes +',
  ' u  utilizability: percent of time not spent waiting for memory',
  '',
  ' w  wide       v  numbers upright       V  upright and tight       a  what fits',
  ' d  dead nodes too                        t  totals',
  ' + NODE RETURN  start at that node        arrows, page up and down  scroll',
  ' h H  this text                           q  quit',
];

/**
 * Returns the lines of the screen: `rows` lines of at most `columns` characters, printable ASCII only. Works for every
 * size.
 */
export function renderMonitor(nodes: readonly MonitorNode[], view: MonitorView, size: ScreenSize): readonly string[] {
  const { columns, rows } = size;
  const lines =
    columns < minScreenSize.columns || rows < minScreenSize.rows
      ? [`needs ${minScreenSize.columns}x${minScreenSize.rows}`]
      : view.help
        ? helpLines
        : chart(nodes, view, size);
  return Array.from({ length: rows }, (_, row) => (lines[row] ?? '').slice(0, columns).trimEnd());
}

interface Column {
  readonly id: number;
  readonly cells: string;
  readonly value: number;
  readonly node: MonitorNode;
}

function chart(nodes: readonly MonitorNode[], view: MonitorView, { columns, rows }: ScreenSize): readonly string[] {
  const shown = visible(nodes, view);
  const slot = slotColumns(shown, view.layout, columns - axisColumns);
  const digits = slot.upright ? Math.max(1, ...shown.map(({ id }) => String(id).length)) : 1;
  const footer = view.totals ? [totals(nodes)] : [];
  const height = rows - 2 - digits - footer.length;
  const fitting = shown.slice(0, Math.max(1, Math.floor((columns - axisColumns) / slot.columns)));
  const top = axisMaximum(fitting, view.metric);
  const bars = fitting.map((node) => bar(node, view.metric, top, height));
  const lines = [titles[view.metric]];
  for (let row = 0; row < height; row += 1) {
    const cells = bars.map(({ cells }) => (cells[height - 1 - row] ?? ' ').padEnd(slot.columns)).join('');
    lines.push(`${axisLabel(row, height, top, view.metric)}|${cells}`);
  }
  lines.push(...numbers(bars, slot, digits), ...footer);
  return lines;
}

function visible(nodes: readonly MonitorNode[], { dead, from }: MonitorView): readonly MonitorNode[] {
  return nodes.filter(({ id, status }) => id >= from && (dead || isPresumedUp(status)));
}

interface Slot {
  readonly columns: number;
  readonly upright: boolean;
}

/** Returns the column width per node. Layout `auto` picks the widest that fits all nodes. */
function slotColumns(shown: readonly MonitorNode[], layout: Layout, availableColumns: number): Slot {
  const longest = Math.max(1, ...shown.map(({ id }) => String(id).length));
  const slots: Readonly<Record<Exclude<Layout, 'auto'>, Slot>> = {
    wide: { columns: longest + 2, upright: false },
    vertical: { columns: 2, upright: true },
    tight: { columns: 1, upright: true },
  };
  if (layout !== 'auto') return slots[layout];
  const order = [slots.wide, slots.vertical];
  return order.find((slot) => slot.columns * shown.length <= availableColumns) ?? slots.tight;
}

function shownValue(node: MonitorNode, metric: Metric): number {
  const { memory } = node;
  if (metric === 'speed') return node.speed;
  if (metric === 'memory' || metric === 'raw') return memory.total / mebibyte;
  if (metric === 'swap') return (memory.swapTotal - memory.swapFree + (memory.lent ?? 0)) / mebibyte;
  if (metric === 'util') return utilizability(node);
  return node.load / 100;
}

/** Axis maxima, times a power of ten: round numbers, close enough that the tallest bar fills most of the screen. */
const roundSteps: readonly number[] = [1, 1.2, 1.6, 2, 2.4, 3, 4, 5, 6, 8];

function axisMaximum(nodes: readonly MonitorNode[], metric: Metric): number {
  if (metric === 'util') return 100;
  const highest = Math.max(
    metric === 'load' || metric === 'log' ? 1 : 10,
    ...nodes.filter(({ status }) => isPresumedUp(status)).map((node) => shownValue(node, metric)),
  );
  const power = 10 ** Math.floor(Math.log10(highest));
  return (roundSteps.find((step) => step * power >= highest) ?? 10) * power;
}

/** Returns the position of `value` on the axis, 0 to 1. */
function axisFraction(value: number, top: number, metric: Metric): number {
  const part = metric === 'log' ? Math.log10(1 + 9 * (value / top)) : value / top;
  return Math.min(1, Math.max(0, part));
}

/** Returns the characters of a bar, from the bottom up. The bar of a dead node is the word DEAD. */
function bar(node: MonitorNode, metric: Metric, top: number, height: number): Column {
  const value = shownValue(node, metric);
  const common = { id: node.id, value, node };
  if (!isPresumedUp(node.status))
    return { ...common, cells: [...(node.status === 'left' ? 'LEFT' : 'DEAD')].reverse().join('') };
  const filled = Math.round(axisFraction(value, top, metric) * height);
  if (metric === 'memory' || metric === 'raw' || metric === 'swap') {
    const { usable, free, lent = 0 } = node.memory;
    const upperBytes = { memory: usable, raw: free, swap: lent }[metric];
    const upper = Math.round(axisFraction(upperBytes / mebibyte, top, metric) * height);
    return { ...common, cells: '#'.repeat(Math.max(0, filled - upper)) + '+'.repeat(Math.min(upper, filled)) };
  }
  const cells = filled === 0 && value > 0 ? '.' : '#'.repeat(filled);
  if (metric !== 'speed' || node.cpus === 1) return { ...common, cells };
  return { ...common, cells: cells.slice(0, Math.max(0, height - 1)) + (node.cpus > 9 ? '*' : String(node.cpus)) };
}

function axisLabel(row: number, height: number, top: number, metric: Metric): string {
  const value =
    row === 0
      ? top
      : row === Math.round(height / 2) && height > 4
        ? top * inverseAxisFraction(1 / 2, metric)
        : undefined;
  if (value === undefined) return ' '.repeat(axisColumns - 1);
  const text = metric === 'load' || metric === 'log' ? value.toFixed(2) : String(Math.round(value));
  return `${text.padStart(axisColumns - 2)} `;
}

/** The result is a fraction of the axis maximum. */
function inverseAxisFraction(part: number, metric: Metric): number {
  return metric === 'log' ? (10 ** part - 1) / 9 : part;
}

function numbers(bars: readonly Column[], slot: Slot, digits: number): readonly string[] {
  const axis = `${' '.repeat(axisColumns - 2)}0+${'-'.repeat(Math.max(1, bars.length * slot.columns))}`;
  const lead = 'Node # '.padStart(axisColumns);
  if (!slot.upright) return [axis, lead + bars.map(({ id }) => String(id).padEnd(slot.columns)).join('')];
  return [
    axis,
    ...Array.from({ length: digits }, (_, digit) => {
      const cells = bars.map(({ id }) => (String(id).padStart(digits)[digit] ?? ' ').padEnd(slot.columns)).join('');
      return (digit === 0 ? lead : ' '.repeat(axisColumns)) + cells;
    }),
  ];
}

function totals(nodes: readonly MonitorNode[]): string {
  const up = nodes.filter(({ status }) => isPresumedUp(status));
  const sum = (number: (node: MonitorNode) => number) => up.reduce((total, node) => total + number(node), 0);
  const load = (sum((node) => node.load) / 100).toFixed(2);
  const free = Math.round(sum(({ memory }) => memory.usable) / mebibyte);
  const all = Math.round(sum(({ memory }) => memory.total) / mebibyte);
  return ` ${up.length} of ${nodes.length} nodes up, ${sum(({ cpus }) => cpus)} CPUs, load ${load}, ${free} of ${all} MB free`;
}

/** A new view, `quit`, or undefined for an unbound key. `typed` holds the digits entered so far after `+`. */
export type KeyResult = { readonly view: MonitorView; readonly typed?: string } | 'quit' | undefined;

const metricKeys: Readonly<Record<string, Metric>> = {
  l: 'load',
  L: 'log',
  s: 'speed',
  m: 'memory',
  r: 'raw',
  n: 'swap',
  u: 'util',
};
const layoutKeys: Readonly<Record<string, Layout>> = { w: 'wide', v: 'vertical', V: 'tight', a: 'auto' };
const steps: Readonly<Record<string, number>> = {
  '\u001b[C': 1,
  '\u001b[B': 1,
  '\u001b[D': -1,
  '\u001b[A': -1,
  '\u001b[6~': 20,
  '\u001b[5~': -20,
};

/** Handles a key press. Scrolling needs `nodes` in order to skip unused ids. */
export function handleMonitorKey(
  view: MonitorView,
  typed: string | undefined,
  key: string,
  nodes: readonly MonitorNode[],
): KeyResult {
  if (typed !== undefined) return typing(view, typed, key);
  if (view.help && key !== 'h' && key !== 'H') {
    const chartView = { ...view, help: false };
    return handleMonitorKey(chartView, typed, key, nodes) ?? { view: chartView };
  }
  const metric = metricKeys[key];
  if (metric !== undefined) return { view: { ...view, metric } };
  const layout = layoutKeys[key];
  if (layout !== undefined) return { view: { ...view, layout } };
  const by = steps[key];
  if (by !== undefined) return { view: { ...view, from: scrolled(view, by, nodes) } };
  if (key === 'd') return { view: { ...view, dead: !view.dead } };
  if (key === 't') return { view: { ...view, totals: !view.totals } };
  if (key === 'h' || key === 'H') return { view: { ...view, help: !view.help } };
  if (key === '+') return { view, typed: '' };
  return key === 'q' || key === '\u0003' ? 'quit' : undefined;
}

function typing(view: MonitorView, typed: string, key: string): KeyResult {
  if (/^\d$/.test(key) && typed.length < 5) return { view, typed: typed + key };
  if (key === '\u007f' || key === '\b') return { view, typed: typed.slice(0, -1) };
  if (key === '\r' || key === '\n') return { view: { ...view, from: Number(typed) } };
  return { view };
}

function scrolled(view: MonitorView, by: number, nodes: readonly MonitorNode[]): number {
  const all = visible(nodes, { ...view, from: 0 });
  const first = all.findIndex(({ id }) => id >= view.from);
  const at = Math.min(all.length - 1, Math.max(0, (first === -1 ? all.length : first) + by));
  return all[at]?.id ?? 0;
}
