// Says what `npm run test:release` runs, and how.
import { readCosts } from './costs.ts';
import type { Cost } from './schedule.ts';
import { longFiles, seededFiles, testFiles } from './test-files.ts';

export interface Check extends Cost {
  /** The row of the table: a file, and its variant if it has one. */
  readonly name: string;
  /** Selects the Debian packages to install. */
  readonly needs: 'unit' | 'deb' | 'all';
  readonly words: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** CI counts its seeds up from 1, and never gets this far. */
const seed = '1001';
const deep = {
  FARM_SEED: seed,
  FUZZ_SEED: seed,
  MODEL_SEED: seed,
  FARM_RUNS: '500',
  FARM_FAULTS: '3',
  FUZZ_SECONDS: '3',
};

/** The costs of checks that rows.yaml does not list. Nothing is known of a new long test, so it runs alone. */
const quick: Cost = { load: 'single', minutes: 0.1 };
const unknown: Cost = { load: 'alone', minutes: 10 };

/** Returns all checks, the quicker kinds first. */
export function findChecks(top: string): readonly Check[] {
  const long = longFiles(top);
  const seeded = seededFiles(top).filter((path) => !long.includes(path));
  const costs = readCosts(top);
  const checks: readonly Check[] = [
    ...testFiles(top, '/fuzz-long.ts').map((path) => fuzzer(path, path)),
    fuzzer(`${nfsFuzzer}:private`, nfsFuzzer, '200000', seed, 'private'),
    ...seeded.map(deepRun),
    { ...unknown, name: 'scripts/test-deb.mjs', needs: 'deb', words: ['node', 'scripts/test-deb.mjs'] },
    ...long.map(longRun),
  ];
  return checks.map((check) => ({ ...check, ...costs.get(check.name) }));
}

const nfsFuzzer = 'test/protocols/nfs/fuzz-long.ts';

function fuzzer(name: string, ...args: readonly string[]): Check {
  return { ...quick, name, needs: 'unit', words: ['node', 'scripts/fuzz.mjs', ...args] };
}

function deepRun(path: string): Check {
  const needs = /^test\/(?:interop|machines)\//.test(path) ? 'all' : 'unit';
  const cost = needs === 'unit' ? quick : unknown;
  return { ...cost, name: `${path}:deep`, needs, words: vitest(path, '--testTimeout=600000'), env: deep };
}

function longRun(path: string): Check {
  const env = { FARM_TORTURE: 'moves:200' };
  return { ...unknown, name: path, needs: 'all', words: vitest(path, '--project=long'), env };
}

function vitest(...args: readonly string[]): readonly string[] {
  const reporters = ['--reporter=verbose', '--reporter=./scripts/test-failures.mjs'];
  return ['node', 'node_modules/vitest/vitest.mjs', 'run', ...args, ...reporters];
}

/** Returns the checks whose names contain one of `parts`, in the order of `parts`, or all if there are none. */
export function selectChecks(checks: readonly Check[], parts: readonly string[]): readonly Check[] {
  if (parts.length === 0) return checks;
  const selected = parts.flatMap((part) => {
    const found = checks.filter(({ name }) => name.includes(part));
    if (found.length === 0) throw new Error(`No file has "${part}" in its name. --table lists the files.`);
    return found;
  });
  return [...new Set(selected)];
}
