// The load on one NFS process during some seconds, and what limited its speed then. Pure.
import { type Bottleneck, rootsPath } from '../../config/disks/bottleneck.ts';

/** The load on one shared path, or on all roots. */
export interface PathLoad {
  calls: number;
  writtenBytes: number;
  /** The number of changes that have waited for the disk. */
  flushes: number;
  /** The sum of those waits. */
  flushMs: number;
  /** The time in which at least one change was waiting. */
  waitingMs: number;
}

export interface LoopLoad {
  readonly durationMs: number;
  /** The time in which the event loop had work. */
  readonly busyMs: number;
  /** The time for which its thread ran on a CPU. */
  readonly cpuMs: number;
  /** The time for which its thread waited for a CPU. */
  readonly queuedMs: number;
}

export interface LoadSample extends LoopLoad {
  readonly paths: ReadonlyMap<string, Readonly<PathLoad>>;
}

export const noLoad: Readonly<PathLoad> = { calls: 0, writtenBytes: 0, flushes: 0, flushMs: 0, waitingMs: 0 };

/** An event loop serves all paths, so only a limit by flushes belongs to one. */
export type Limit = { readonly cause: 'loop' } | { readonly cause: 'flushes'; readonly path: string };

const minBusyShare = 0.9;
/** With fewer calls, the loop is busy with the server's own work, such as replaying journals. */
const minCallsPerSecond = 20;

/** A loop that waits for a CPU for longer shows that the threads which flush do so too. */
const maxQueuedShare = 0.25;
const minWaitingShare = 0.8;
/** A disk that ends fewer waits is frozen or failing, which doctor reports by itself. */
const minFlushesPerSecond = 1;
/** A disk that is faster than this keeps up with one event loop. */
const minFlushMs = 5;
/** With more data for each flush, changes wait for the disk's bandwidth. */
const maxBytesPerFlush = 512 * 1024;

/** A call costs several times as much in a shared path as in a root, so roots need this share of the calls to matter more. */
const minRootsShare = 0.75;

/** A busy loop learns late that a flush has ended, so its waits say nothing about the disk. */
export function limitsOf(sample: LoadSample): readonly Limit[] {
  const { durationMs, busyMs, queuedMs, paths } = sample;
  if (busyMs >= minBusyShare * durationMs)
    return callsOf(sample) >= (minCallsPerSecond * durationMs) / 1000 ? [{ cause: 'loop' }] : [];
  if (queuedMs > maxQueuedShare * durationMs) return [];
  return [...paths]
    .filter(([, load]) => waitsForFlushes(load, durationMs))
    .map(([path]) => ({ cause: 'flushes', path }));
}

function waitsForFlushes({ flushes, flushMs, waitingMs, writtenBytes }: PathLoad, durationMs: number): boolean {
  return (
    waitingMs >= minWaitingShare * durationMs &&
    flushes >= (minFlushesPerSecond * durationMs) / 1000 &&
    flushMs >= minFlushMs * flushes &&
    writtenBytes <= maxBytesPerFlush * flushes
  );
}

function callsOf({ paths }: LoadSample): number {
  return paths.values().reduce((sum, { calls }) => sum + calls, 0);
}

export function addSamples(a: LoadSample, b: LoadSample): LoadSample {
  const paths = new Map(a.paths);
  for (const [path, load] of b.paths) paths.set(path, addLoads(paths.get(path) ?? noLoad, load));
  return {
    durationMs: a.durationMs + b.durationMs,
    busyMs: a.busyMs + b.busyMs,
    cpuMs: a.cpuMs + b.cpuMs,
    queuedMs: a.queuedMs + b.queuedMs,
    paths,
  };
}

function addLoads(a: PathLoad, b: PathLoad): PathLoad {
  return {
    calls: a.calls + b.calls,
    writtenBytes: a.writtenBytes + b.writtenBytes,
    flushes: a.flushes + b.flushes,
    flushMs: a.flushMs + b.flushMs,
    waitingMs: a.waitingMs + b.waitingMs,
  };
}

/** `total` is the sum of the samples that had this limit. */
export function bottleneckOf(limit: Limit, total: LoadSample, endedAt: number): Bottleneck {
  const path = limit.cause === 'loop' ? busiestPath(total) : limit.path;
  const { flushes, flushMs } = total.paths.get(path) ?? noLoad;
  return {
    cause: limit.cause,
    path,
    seconds: total.durationMs / 1000,
    endedAt,
    flushMs: flushes === 0 ? 0 : flushMs / flushes,
    cpuShare: total.cpuMs >= total.busyMs ? 1 : total.cpuMs / total.busyMs,
  };
}

function busiestPath(sample: LoadSample): string {
  if ((sample.paths.get(rootsPath)?.calls ?? 0) >= minRootsShare * callsOf(sample)) return rootsPath;
  const shared = [...sample.paths].filter(([path]) => path !== rootsPath);
  return shared.sort(([, a], [, b]) => b.calls - a.calls)[0]?.[0] ?? rootsPath;
}
