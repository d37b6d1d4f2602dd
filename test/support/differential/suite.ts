// Compiles the test programs, and judges a report of the differential test.
import { execFileSync } from 'node:child_process';
import { chmodSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Report } from './comparison.ts';
import { stages } from './losses.ts';

/** The programs are static, so that they also run in an image. */
export function compilePrograms(directory: string): void {
  const cwd = import.meta.dirname;
  const flags = ['-O2', '-g', '-static', '-pthread', '-D_GNU_SOURCE', '-Wall', '-Wextra', '-Werror'];
  const parts = readdirSync(join(cwd, 'program')).filter((name) => name.endsWith('.c'));
  const programs = {
    'random-steps': parts.map((name) => join('program', name)),
    'disturb-pages': ['disturb-pages.c'],
    generations: ['generations.c'],
  };
  for (const [name, sources] of Object.entries(programs))
    execFileSync('gcc', [...flags, '-o', join(directory, name), ...sources], { cwd });
  chmodSync(directory, 0o755);
}

export function seedsToRun(defaultRuns: number): { readonly firstSeed: number; readonly runs: number } {
  const { FARM_SEED = 1, FARM_RUNS = defaultRuns } = process.env;
  return { firstSeed: Number(FARM_SEED), runs: Number(FARM_RUNS) };
}

export function expectEqualRuns({ failures, ...counts }: Report): void {
  console.log(JSON.stringify(counts));
  expect(failures.length, failures.join('\n')).toBe(0);
  // A deputy that kept every program at home must not pass. A few seeds are too few to tell.
  if (counts.seeds < 50) return;
  expect(counts.roundsAway).toBeGreaterThan(counts.rounds / 3);
  expect(counts.hugePagesSplit).toBeGreaterThan(counts.seeds / 10);
  expect(counts.interruptsInOutage).toBeGreaterThan(0);
  for (const stage of stages) expect(counts.losses[stage], stage).toBeGreaterThan(counts.seeds / 50);
}
