// Describes this node for the balancer: how much its owner's programs want, and how much memory jobs may take.
// docs/jobs/balancing.md.

import type { Job } from '../../../cluster/balancing/job.ts';
import type { MoveRates } from '../../../cluster/balancing/move-time.ts';
import type { NodeView } from '../../../cluster/balancing/node-view.ts';
import type { Own, UnderWay } from '../../../cluster/balancing/situation.ts';
import type { AdminFlags } from '../../../cluster/entry.ts';

/** The machine at this moment, as the sampler measures it. */
export interface MachineNow {
  readonly flags: AdminFlags;
  readonly cpus: number;
  readonly speed: number;
  /** Programs that wanted a processor, on average since the last round. `working`: processors that worked. */
  readonly runnable: number;
  readonly working: number;
  /** The agent's part of both numbers: processors that it used, and programs of it that waited. */
  readonly agent: { readonly working: number; readonly waiting: number };
  /** Memory in bytes. `free`: MemAvailable. */
  readonly memory: { readonly total: number; readonly free: number };
  /** PSI `some avg10` of memory, percent. */
  readonly memoryPressure: number;
}

/** All that the balancer's rules are told, each at the moment when it is asked for. */
export interface Scene {
  readonly own: () => Own;
  readonly jobs: () => readonly Job[];
  readonly views: () => readonly NodeView[];
  readonly underWay: () => UnderWay;
}

/** Returns how many programs wanted a processor for each that had one. */
export function contention({ runnable, working }: MachineNow): number {
  return working > 0.01 ? Math.max(1, runnable / working) : 1;
}

/** Part of the memory that is the node's own (cluster/load.ts). */
const ownPart = 1 / 20;

/** Seconds over which the owner's work is averaged: a compiler's pauses are no reason to let guests in, and a second's work is none to send them away. */
const smoothing = 8;

/**
 * Returns the number of processors that the owner's programs want, after one more second. `jobs`: processors on which jobs worked in that second, and how many
 * jobs waited for one. The owner's work is assumed to have waited as long as the average of all work. But it cannot have waited longer than all waiting without
 * that of jobs and agent: programs that go before the jobs, such as the kernel's threads, hardly wait.
 */
export function ownersPart(before: number, machine: MachineNow, jobs: { readonly working: number; readonly waiting: number }): number {
  const { runnable, working, agent } = machine;
  const worked = Math.max(0, working - jobs.working - agent.working);
  const waited = Math.max(0, runnable - working - jobs.waiting - agent.waiting);
  const now = Math.min(worked * contention(machine), worked + waited);
  return (before * (smoothing - 1) + now) / smoothing;
}

export function ownOf(id: number, machine: MachineNow, background: number, rates: MoveRates): Own {
  const { flags, cpus, speed, memory, memoryPressure } = machine;
  const usable = Math.floor(memory.free - memory.total * ownPart);
  return { id, flags, cpus, speed, background, memory: { total: memory.total, usable }, memoryPressure, rates };
}
