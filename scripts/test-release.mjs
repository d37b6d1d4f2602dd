// Runs every test that CI does not, several files at a time, and prints a table of the results. It needs root.
// It leaves out the files that have passed on the current source, so the same command resumes a stopped run.
//
// Usage: npm run test:release -- [PART-OF-A-NAME...]
//
// --again also runs the files that have passed. --alone runs one file at a time. --table runs no test.
// --since COMMIT also accepts passes on that commit and later ones.
// --shard K/N takes the Kth of N parts, which are about equally long, and the same on every machine.
// --results FILE also counts the results in another machine's .farm/release/results.json. It can be repeated.
// --save-times runs no test, and writes the minutes of the passes into scripts/release/rows.yaml.
// The exit status is 0 if all have passed, 1 if not, and 2 if the run was stopped or could not begin.
import { availableParallelism } from 'node:os';
import { flag, readOptions } from './options.mjs';
import {
  benchPackages,
  bootTestPackages,
  directoryPackages,
  interopPackages,
  npmPackages,
  pagePackages,
  ready,
  top,
  unitPackages,
} from './ready.mjs';

const { values, positionals } = readOptions(
  import.meta.url,
  {
    again: flag,
    alone: flag,
    table: flag,
    since: { type: 'string' },
    shard: { type: 'string' },
    results: { type: 'string', multiple: true },
    'save-times': flag,
  },
  { max: Infinity },
);

const packages = {
  unit: unitPackages,
  deb: ['lintian', 'mmdebstrap'],
  all: [
    ...unitPackages,
    ...interopPackages,
    ...bootTestPackages,
    ...benchPackages,
    ...pagePackages,
    ...directoryPackages,
  ],
};

/** @param {readonly import('./release/plan.ts').Check[]} checks */
function prepare(checks) {
  ready([...new Set(checks.flatMap(({ needs }) => packages[needs]))]);
}

try {
  const table = values.table || values['save-times'];
  if (!table && process.getuid?.() !== 0) throw new Error('These tests need root. Run the command with sudo.');
  npmPackages();
  const { findChecks, selectChecks } = await import('./release/plan.ts');
  const { passedChecks, testRelease } = await import('./release/run.ts');
  const { shardOf } = await import('./release/shards.ts');
  const { saveTimes } = await import('./release/costs.ts');
  const all = findChecks(top);
  const shard = values.shard === undefined ? all : shardOf(all, values.shard);
  const checks = selectChecks(all, positionals).filter((check) => shard.includes(check));
  if (checks.length === 0) throw new Error(`Shard ${values.shard} has none of these files. Leave --shard out.`);
  const options = { ...values, top, checks, cores: availableParallelism(), prepare, table };
  if (values['save-times']) saveTimes(top, passedChecks(options));
  else process.exitCode = await testRelease(options);
  if (checks.length < all.length) console.log(`A release also needs the other ${all.length - checks.length}.`);
} catch (error) {
  console.error(/** @type {Error} */ (error).message);
  process.exitCode = 2;
}
