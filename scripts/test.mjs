// Runs the static checks and the named suites (default: unit), then prints the slowest test files and the tests that
// this machine cannot run.
//
// Usage: npm test -- [unit] [released] [bench] [interop] [boot]
//        npm test -- [interop] PART...
//
// A PART is a directory of src/, such as vfs, protocols/dhcp or src/boot; the word boot alone is the suite. With a
// part, only its files are linted and only its unit tests run. `interop` adds its interop tests.
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { smokes } from '../bench/smokes.mjs';
import { bundle } from '../bench/support/bundle.mjs';
import { lacking } from './abilities.mjs';
import { readOptions } from './options.mjs';
import {
  benchPackages,
  bootTestPackages,
  checkPackages,
  interopPackages,
  manualPackages,
  pagePackages,
  ready,
  releasedPackages,
  top,
  unitPackages,
} from './ready.mjs';
import { interopTests, partNamed, partsNear, unitTests } from './test-parts.mjs';
import { note, readTimes, timesTable } from './test-times.mjs';

/** The suites, with the Debian packages that each needs. */
const suites = {
  unit: unitPackages,
  released: releasedPackages,
  bench: benchPackages,
  interop: [...interopPackages, ...pagePackages, ...manualPackages],
  boot: bootTestPackages,
};

/** The privileges that a suite needs as a whole. Unit tests are left out one by one. @type {Record<string, import('./abilities.mjs').Ability[]>} */
const privileges = {
  released: ['namespaces'],
  bench: ['namespaces'],
  interop: ['namespaces'],
  boot: ['namespaces', 'tun'],
};

const { positionals } = readOptions(import.meta.url, {}, { max: Infinity });
const namedSuites = positionals.filter(isSuite);
const parts = positionals.filter((word) => !isSuite(word)).map((word) => partNamed(top, word) ?? refuseUnknown(word));
const wanted = parts.length > 0 || namedSuites.length === 0 ? ['unit', ...namedSuites] : namedSuites;
const undivided = wanted.find((name) => name !== 'unit' && name !== 'interop');
if (parts.length > 0 && undivided !== undefined) {
  console.error(`The suite ${undivided} is not divided by parts; only unit and interop are.`);
  if (undivided === 'boot') console.error('For the part of that name, write src/boot.');
  process.exit(2);
}

const missing = lacking(wanted.flatMap((name) => privileges[name] ?? []));
if (missing.length > 0) {
  const names = wanted.filter((name) => lacking(privileges[name] ?? []).length > 0);
  const hint = process.getuid?.() === 0 ? 'start the container with --privileged' : 'run the command as root';
  console.error(`The tests of ${names.join(', ')} need ${missing.join(', and ')}.`);
  console.error(`For them, ${hint}. The checks and unit tests run here:\n\n  npm test\n`);
  process.exit(2);
}
ready([...checkPackages, ...wanted.flatMap((name) => suites[name])]);

const folder = mkdtempSync(join(tmpdir(), 'farm-test-'));
const times = join(folder, 'times');
writeFileSync(times, '');
const failures = join(folder, 'failures');
writeFileSync(failures, '');
const skips = join(folder, 'skips');
writeFileSync(skips, '');
// With NODE_EXTRA_CA_CERTS, Node.js parses all certificates at each start, which triples its time. Only npm needs them.
const { NODE_EXTRA_CA_CERTS, ...inherited } = process.env;
const env = {
  ...inherited,
  FARM_TEST_TIMES: times,
  FARM_TEST_FAILURES: failures,
  FARM_TEST_SKIPS: skips,
  FARM_TEST_CA_CERTS: NODE_EXTRA_CA_CERTS,
};
/** @type {Set<import('node:child_process').ChildProcess>} */
const running = new Set();
/** Remarks on the selected parts, which are printed last so that they are seen. @type {string[]} */
const remarks = [];
/** The command lines that have failed. @type {string[]} */
const failed = [];
process.on('exit', () => {
  process.stdout.write(timesTable(readTimes(times), Date.now()));
  const leftOut = readFileSync(skips, 'utf8');
  if (leftOut !== '') process.stdout.write(`\nLeft out, because of what this machine or user lacks:\n${leftOut}`);
  if (remarks.length > 0) console.log(`\n${remarks.join('\n')}`);
  if (failed.length > 0) console.log(`\nFailed:\n${failed.join('\n')}\n\n${readFileSync(failures, 'utf8')}`);
  // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
  rmSync(folder, { recursive: true });
});
for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM'])) {
  process.on(signal, () => {
    // Each program leads a process group, because npx does not forward signals.
    for (const { pid } of running) if (pid !== undefined) process.kill(-pid, signal);
    process.exit(2);
  });
}

if (parts.length > 0) {
  await testParts();
  process.exit(failed.length > 0 ? 1 : 0);
}

await runInParallel('checks', [
  { name: 'biome', words: ['npx', '--no-install', 'biome', 'check', '--error-on-warnings'] },
  { name: 'tsc', words: tsc('source', 'tsconfig.json') },
  { name: 'tsc, programs', words: tsc('programs', 'tsconfig.programs.json') },
  { name: 'tsc, browser', words: tsc('browser', 'src/web/browser') },
  { name: 'knip', words: ['npx', '--no-install', 'knip'] },
  { name: 'scripts/programs.mjs', words: ['node', 'scripts/programs.mjs'] },
]);
exitIfFailed();
if (wanted.includes('unit')) await vitest('unit', '--maxWorkers', '2');
exitIfFailed();
const released = [
  '306e3e85/check.sh',
  '4bc30d9d/check.sh',
  'c195cb62/check.sh',
  '75124a71/check.sh',
  '50022bf/check.sh',
  'check.sh',
].map((name) => ({
  name: `test/released/${name}`,
  words: [`test/released/${name}`, '.'],
}));
// These suites often wait for a server or for a client's timers, which leaves CPU time to build the image.
await Promise.all([testServers(), wanted.includes('boot') && buildImage()]);
exitIfFailed();
if (wanted.includes('boot')) {
  // The tests of a file share a lab, so after one failure the others would only wait for their timeouts.
  await vitest('boot-alone', '--bail', '1');
  // A lab leaves part of two CPUs idle, so the smaller boot tests run beside it.
  await Promise.all([vitest('boot-large'), vitest('boot')]);
}
exitIfFailed();

/** Returns the command that checks a project's types. Its record in .farm/ lets the next run skip unchanged files. */
function tsc(/** @type {string} */ name, /** @type {string} */ project) {
  return ['npx', '--no-install', 'tsc', '-p', project, '--incremental', '--tsBuildInfoFile', `.farm/tsc/${name}.json`];
}

function isSuite(/** @type {string} */ word) {
  return Object.hasOwn(suites, word);
}

/** Lists the choices, and exits. @returns {never} */
function refuseUnknown(/** @type {string} */ word) {
  const choices = partsNear(top, word).map((part) => (isSuite(part) ? `src/${part}` : part));
  console.error(`There is no suite or part "${word}".\n`);
  console.error(`Suites: ${Object.keys(suites).join(', ')}`);
  console.error(`Parts, which are the directories of src/ at any depth: ${choices.join(', ')}`);
  process.exit(2);
}

/** Lints the selected parts and runs their tests. A complaint of a linter does not keep the tests from running. */
async function testParts() {
  const directories = parts
    .flatMap((part) => ['src', 'test', 'test/interop'].map((tree) => join(tree, part)))
    .filter((directory) => existsSync(join(top, directory)));
  // Biome finds no files in a part that is written in C.
  const biome = ['biome', 'check', '--error-on-warnings', '--no-errors-on-unmatched'];
  await runInParallel('checks', [
    { name: 'biome', words: ['npx', '--no-install', ...biome, ...directories] },
    { name: 'scripts/programs.mjs', words: ['node', 'scripts/programs.mjs', ...directories] },
  ]);
  const unit = new Set(parts.flatMap((part) => unitTests(top, part)));
  const interop = new Set(parts.flatMap((part) => interopTests(top, part)));
  if (unit.size > 0) await vitest('unit', '--maxWorkers', '2', ...unit);
  if (wanted.includes('interop') && interop.size > 0) await vitest('interop', ...interop);
  remarks.push(...parts.flatMap(remarksOn));
  remarks.push('Types, dead code and the guards in test/reference concern the whole tree; npm test checks them.');
}

/** Tells which of a part's tests were not run, or do not exist. */
function remarksOn(/** @type {string} */ part) {
  const hasOwnUnitTests = unitTests(top, part).some((path) => !path.startsWith('test/reference/'));
  const interopCount = interopTests(top, part).length;
  const lines = hasOwnUnitTests ? [] : [`src/${part} has no unit tests of its own. It was built and linted.`];
  if (wanted.includes('interop')) return interopCount > 0 ? lines : [...lines, `src/${part} has no interop tests.`];
  if (interopCount === 0) return lines;
  const command = `npm test -- interop ${isSuite(part) ? `src/${part}` : part}`;
  return [...lines, `The interop tests of src/${part} were not run. Run them as root with: ${command}`];
}

/** Ends the run after a failure. Call it only while no program is running. */
function exitIfFailed() {
  if (failed.length > 0) process.exit(1);
}

/** Runs the suites that start servers, but no emulated machine. */
async function testServers() {
  if (wanted.includes('released')) await runInParallel('released', released);
  if (wanted.includes('bench')) await runInParallel('bench', smokes);
  if (wanted.includes('interop') && failed.length === 0) await vitest('interop');
}

/** Builds the image that the boot tests share, unless it exists. */
async function buildImage() {
  const program = await bundle('../test/support/shared-image');
  const words = ['node', '-e', 'import(process.argv[1]).then(({ setup }) => setup())', program];
  await runInParallel('image', [{ name: 'debian-13', words }]);
}

/** Runs the tests of one project. @param {string} project @param {string[]} more */
async function vitest(project, ...more) {
  await runStreaming([
    'npx',
    '--no-install',
    'vitest',
    'run',
    '--project',
    project,
    ...more,
    ...reporters('test-failures.mjs', 'test-times.mjs'),
  ]);
}

/** Returns Vitest's options for its default reporter and those in scripts/. @param {string[]} names */
function reporters(...names) {
  const paths = names.map((name) => fileURLToPath(new URL(name, import.meta.url)));
  return ['default', ...paths].flatMap((reporter) => ['--reporter', reporter]);
}

/**
 * Runs a program with live output, and records a failure.
 * @param {string[]} words
 */
async function runStreaming(words) {
  console.log(`\n> ${words.join(' ')}`);
  const status = await runToExit(words, 'inherit', () => {});
  if (status !== 0) failed.push(words.join(' '));
}

/** Runs a suite's programs two at a time, with buffered output, and records failures. */
async function runInParallel(
  /** @type {string} */ part,
  /** @type {readonly { name: string, words: string[] }[]} */ programs,
) {
  const left = [...programs];
  const worker = async () => {
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const { name, words } = next;
      const begun = performance.now();
      note(times, { part, name });
      let said = '';
      const status = await runToExit(words, 'pipe', (text) => {
        said += text;
      });
      note(times, { part, name, seconds: (performance.now() - begun) / 1000 });
      console.log(`\n> ${words.join(' ')}\n${said.trimEnd()}${status === 0 ? '' : `\n(ended with ${status})`}`);
      if (status !== 0) failed.push(words.join(' '));
    }
  };
  await Promise.all([worker(), worker()]);
}

/**
 * Returns a program's exit status, or 2 if it was killed by a signal.
 * @returns {Promise<number>}
 */
function runToExit(
  /** @type {string[]} */ [program = '', ...args],
  /** @type {'inherit' | 'pipe'} */ output,
  /** @type {(text: string) => void} */ hear,
) {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { cwd: top, stdio: ['ignore', output, output], env, detached: true });
    running.add(child);
    for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', hear);
    child.once('error', reject);
    child.once('close', (status) => {
      running.delete(child);
      resolve(status ?? 2);
    });
  });
}
