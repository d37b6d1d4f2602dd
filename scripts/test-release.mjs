// Runs every test that CI does not, file by file, and prints a table of the results. It needs root.
// It leaves out the files that have passed on the current source, so the same command resumes a stopped run.
//
// Usage: npm run test:release -- [PART-OF-A-NAME...]
//
// --again also runs the files that have passed. --table runs no test.
// --since COMMIT also accepts passes on that commit and later ones.
// The exit status is 0 if all have passed, 1 if not, and 2 if the run was stopped or could not begin.
import { importSource } from './import-source.mjs';
import { flag, readOptions } from './options.mjs';
import {
  benchPackages,
  bootTestPackages,
  interopPackages,
  npmPackages,
  pagePackages,
  ready,
  top,
  unitPackages,
} from './ready.mjs';

const { values, positionals } = readOptions(
  import.meta.url,
  { again: flag, table: flag, since: { type: 'string' } },
  { max: Infinity },
);

const packages = {
  unit: unitPackages,
  deb: ['lintian', 'mmdebstrap'],
  all: [...unitPackages, ...interopPackages, ...bootTestPackages, ...benchPackages, ...pagePackages],
};

/** @param {readonly import('./release/plan.ts').Check[]} checks */
function prepare(checks) {
  ready([...new Set(checks.flatMap(({ needs }) => packages[needs]))]);
}

try {
  if (!values.table && process.getuid?.() !== 0) throw new Error('These tests need root. Run the command with sudo.');
  npmPackages();
  /** @type {typeof import('./release/plan.ts')} */
  const { findChecks, selectChecks } = await importSource('scripts/release/plan.ts');
  /** @type {typeof import('./release/run.ts')} */
  const { testRelease } = await importSource('scripts/release/run.ts');
  const all = findChecks(top);
  const checks = selectChecks(all, positionals);
  process.exitCode = await testRelease({ top, checks, prepare, ...values });
  if (checks.length < all.length) console.log(`A release also needs the other ${all.length - checks.length}.`);
} catch (error) {
  console.error(/** @type {Error} */ (error).message);
  process.exitCode = 2;
}
