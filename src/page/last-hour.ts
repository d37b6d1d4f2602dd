// Keeps the last hour of each machine and of the whole farm, in memory: 720 bytes a machine.
import type { NodeStatus } from '../farm/machines/status.ts';
import { measuresOf } from './room.ts';
import type { History } from './shapes.ts';

/** Milliseconds between two samples. */
export const sampleEvery = 10_000;
const samples = 360;
/** Stands in place of a percentage where nothing is known. */
const unknown = 255;

interface Totals {
  readonly busy: number | null;
  readonly memoryUsed: number | null;
  readonly up: number;
  readonly jobs: number;
}

export class LastHour {
  private readonly totals: Totals[] = [];
  /** Rings of percentages by name of the machine: of the processors at even places, of the memory at odd ones. */
  private machines = new Map<string, Uint8Array>();
  private taken = 0;
  private end = 0;

  sample(nodes: readonly NodeStatus[], jobs: number, now: number): void {
    const sums = { cpus: 0, busy: 0, memory: 0, used: 0 };
    const machines = new Map<string, Uint8Array>();
    for (const node of nodes) {
      const measures = measuresOf(node);
      const ring = this.machines.get(node.name) ?? (measures && new Uint8Array(2 * samples).fill(unknown));
      if (ring === undefined) continue;
      machines.set(node.name, ring);
      ring.set(
        measures === undefined ? [unknown, unknown] : [Math.round(measures.busy * 100), Math.round(measures.memoryUsed * 100)],
        2 * (this.taken % samples),
      );
      if (measures === undefined) continue;
      sums.cpus += measures.cpus;
      sums.busy += measures.cpus * measures.busy;
      sums.memory += measures.memory;
      sums.used += measures.memory * measures.memoryUsed;
    }
    const up = nodes.filter(({ stage }) => stage === 'up').length;
    if (this.totals.push({ busy: part(sums.busy, sums.cpus), memoryUsed: part(sums.used, sums.memory), up, jobs }) > samples) this.totals.shift();
    this.machines = machines;
    this.taken += 1;
    this.end = now;
  }

  ofFarm(): History {
    const curve = (name: keyof Totals) => this.totals.map((totals) => totals[name]);
    return { end: this.end, step: sampleEvery, busy: curve('busy'), memoryUsed: curve('memoryUsed'), up: curve('up'), jobs: curve('jobs') };
  }

  ofMachine(name: string): History {
    const ring = this.machines.get(name);
    const first = this.taken - this.totals.length;
    const curve = (offset: number) =>
      this.totals.map((_, index) => {
        const percent = ring?.[2 * ((first + index) % samples) + offset] ?? unknown;
        return percent === unknown ? null : percent / 100;
      });
    return { end: this.end, step: sampleEvery, busy: curve(0), memoryUsed: curve(1) };
  }
}

function part(some: number, all: number): number | null {
  return all === 0 ? null : Math.round((100 * some) / all) / 100;
}
