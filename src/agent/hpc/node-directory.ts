// The directories /hpc/nodes/N: one file for each value of a node. Source: src/agent/openmosix.md 4.3.
import { isPresumedUp, statusBits, utilizability } from '../../cluster/status-bits.ts';
import type { LiveFile, LiveObject } from '../../vfs/live-tree.ts';
import type { HpcNode } from './info.ts';

/** Unit of mem, rmem and tmem: openMosix's page size, regardless of the kernel's. */
const pageBytes = 4096;

/** Content of a file whose node cannot be reached: -ENETUNREACH, as scripts for openMosix expect. */
const unreachable = -101;

const pages = (bytes: number): number => Math.floor(bytes / pageBytes);
const measured = (number: (node: HpcNode) => number) => (node: HpcNode) =>
  String(isPresumedUp(node.status) ? Math.round(number(node)) : unreachable);

/** Formatters by file name, without the trailing newline. The first eight are openMosix's. */
const texts: Readonly<Record<string, (node: HpcNode) => string>> = {
  cpus: measured(({ cpus }) => cpus),
  load: measured(({ load }) => load),
  mem: measured(({ memory }) => pages(memory.usable)),
  rmem: measured(({ memory }) => pages(memory.free)),
  tmem: measured(({ memory }) => pages(memory.total)),
  speed: measured(({ speed }) => speed),
  // Never a negative errno: -101 & 2 is 2, which scripts would read as "up".
  status: (node) => String(statusBits(node)),
  util: measured(utilizability),
  // The remaining files are farm extensions.
  address: ({ address }) => address,
  age: ({ age }) => String(Number.isFinite(age) ? Math.round(age) : -1),
  busy: measured(({ utilization }) => utilization * 100),
  guests: measured(({ guests }) => guests),
  name: ({ name }) => name,
  pressure: ({ pressure: { cpu, memory, io } }) => `${cpu.toFixed(2)} ${memory.toFixed(2)} ${io.toFixed(2)}`,
  rates: ({ rates: { networkIn, networkOut, diskRead, diskWrite } }) =>
    [networkIn, networkOut, diskRead, diskWrite].map(Math.round).join(' '),
  state: ({ status }) => status,
  swap: ({ memory }) => `${pages(memory.swapTotal)} ${pages(memory.swapFree)}`,
  version: ({ version }) => version,
};

const names = Object.keys(texts);

/** Returns the directory of one node. `find` returns the node's present values and is called at each read. */
export function nodeDirectory(find: () => HpcNode): LiveObject {
  const files = new Map<string, LiveFile>(
    Object.entries(texts).map(([name, text]) => [name, { kind: 'file', read: () => `${text(find())}\n` }] as const),
  );
  return { kind: 'directory', names: () => names, child: (name) => files.get(name) };
}
