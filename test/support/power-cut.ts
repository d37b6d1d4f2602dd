// Reconstructs the files left after a power failure from recorded disk operations.
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** A file number, stable across renames, or a directory path. */
export type DiskObject = number | string;

export type Step =
  | { readonly kind: 'write'; readonly of: number; readonly at: number; readonly bytes: Buffer }
  | { readonly kind: 'resize'; readonly of: number; readonly size: number }
  | { readonly kind: 'mode'; readonly of: number; readonly mode: number }
  /** Links or unlinks a name. */
  | {
      readonly kind: 'name';
      readonly of: string;
      readonly name: string;
      readonly file: number | undefined;
      readonly mode?: number;
    }
  | { readonly kind: 'rename'; readonly of: string; readonly name: string; readonly to: string }
  /**
   * `synced`: the object's steps before `end` are durable. `lost`: the kernel dropped dirty data, which the next sync
   * will not report (fsync(2)).
   */
  | { readonly kind: 'synced' | 'lost'; readonly of: DiskObject; readonly end: number };

/** Writes each file that survives the steps in `done` to `placeOf(path)`. */
export function writeAfterCut(done: readonly Step[], placeOf: (path: string) => string, random: () => number): void {
  const kept = new Set<Step>();
  for (const of of new Set(done.map((step) => step.of))) for (const step of survivors(done, of, random)) kept.add(step);
  const stored = done.filter((step) => kept.has(step));
  const names = namesAfter(stored);
  const contents = contentsAfter(stored);
  for (const [path, file] of names) {
    const place = placeOf(path);
    mkdirSync(dirname(place), { recursive: true });
    writeFileSync(place, contents.get(file) ?? '');
    for (const step of stored) {
      const mode =
        (step.kind === 'mode' && step.of === file) || (step.kind === 'name' && step.file === file)
          ? step.mode
          : undefined;
      if (mode !== undefined) chmodSync(place, mode);
    }
  }
}

function namesAfter(steps: readonly Step[]): ReadonlyMap<string, number> {
  const names = new Map<string, number>();
  for (const step of steps) {
    if (step.kind !== 'name' && step.kind !== 'rename') continue;
    const file = step.kind === 'name' ? step.file : names.get(step.name);
    names.delete(step.name);
    if (file !== undefined) names.set(step.kind === 'name' ? step.name : step.to, file);
  }
  return names;
}

function contentsAfter(steps: readonly Step[]): ReadonlyMap<number, Buffer> {
  const contents = new Map<number, Buffer>();
  for (const step of steps) {
    if (step.kind !== 'write' && step.kind !== 'resize') continue;
    const before = contents.get(step.of) ?? Buffer.alloc(0);
    const text = Buffer.alloc(
      step.kind === 'resize' ? step.size : Math.max(before.length, step.at + step.bytes.length),
    );
    before.copy(text);
    if (step.kind === 'write') step.bytes.copy(text, step.at);
    contents.set(step.of, text);
  }
  return contents;
}

function survivors(done: readonly Step[], of: DiskObject, random: () => number): readonly Step[] {
  const kept: Step[] = [];
  let waiting: (readonly [number, Step])[] = [];
  for (const [index, step] of done.entries()) {
    if (step.of !== of) continue;
    if (step.kind !== 'synced' && step.kind !== 'lost') {
      waiting.push([index, step]);
      continue;
    }
    const asked = waiting.filter(([at]) => at < step.end).map(([, each]) => each);
    waiting = waiting.filter(([at]) => at >= step.end);
    kept.push(...(step.kind === 'synced' ? asked : asked.slice(0, Math.floor(random() * (asked.length + 1)))));
  }
  const rest = waiting.map(([, each]) => each);
  return [...kept, ...rest.slice(0, Math.floor(random() * (rest.length + 1)))];
}
