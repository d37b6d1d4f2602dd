// Derives the NFS calls of a simulated boot from a recording (bench/nfs/recording.mjs).
import { basename, dirname } from 'node:path';

export interface Call {
  readonly operation: string;
  /** For a lookup, the directory. */
  readonly path: string;
  readonly name?: string;
  readonly offset?: number;
  readonly bytes?: number;
}

/** The calls of a PC without the boot pack, and with it. */
export interface RootCalls {
  readonly plain: readonly Call[];
  readonly withPack: readonly Call[];
}

/** The recording names the modules of the kernel that it was made with. */
export function withKernel(recording: readonly Call[], release: string): Call[] {
  const modules = '/usr/lib/modules';
  const recorded = recording.find(({ path }) => dirname(path) === modules);
  if (recorded === undefined) return [...recording];
  const before = basename(recorded.path);
  return recording.map((call) =>
    call.name === before ? { ...call, name: release } : { ...call, path: call.path.replace(before, release) },
  );
}

/** A node with a boot pack reads none of the pack's files by NFS, but looks each of them up. */
export function withPack(recording: readonly Call[], packedPaths: readonly string[]): Call[] {
  const packed = new Set(packedPaths);
  const accessed = new Set(recording.filter(({ operation }) => operation === 'access').map(({ path }) => path));
  const added = [...packed]
    .filter((path) => !accessed.has(path))
    .flatMap((path) => [
      { operation: 'lookup', path: dirname(path), name: basename(path) },
      { operation: 'access', path },
    ]);
  return [...recording.filter(({ operation, path }) => operation !== 'read' || !packed.has(path)), ...added];
}

/**
 * Divides the calls of each procedure, and the bytes read, by `scale`. Keeps the first ones, since they share their
 * directories and need few other lookups.
 */
export function scaleCalls(calls: readonly Call[], scale: number): Call[] {
  const left = new Map<string, number>();
  for (const { operation, bytes = 1 } of calls) left.set(operation, (left.get(operation) ?? 0) + bytes / scale);
  const kept: Call[] = [];
  for (const call of calls) {
    const allowed = Math.round(left.get(call.operation) ?? 0);
    if (allowed <= 0) continue;
    kept.push(call.bytes === undefined ? call : { ...call, bytes: Math.min(call.bytes, allowed) });
    left.set(call.operation, allowed - (call.bytes ?? 1));
  }
  return kept;
}
