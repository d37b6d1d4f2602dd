// Tests `npm run test:release`: what it finds in this checkout, and how it runs shell commands in a small repository.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { buildSync } from 'esbuild';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { findChecks, selectChecks } from '../../scripts/release/plan.ts';
import type { ReleaseOptions } from '../../scripts/release/run.ts';
import type { Load } from '../../scripts/release/schedule.ts';

const project = join(import.meta.dirname, '../..');
let top: string;

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-release-'));
  mkdirSync(join(top, '.farm'));
});
afterEach(() => rmSync(top, { recursive: true }));

const read = (path: string): string => readFileSync(join(top, '.farm', path), 'utf8');
const git = (...args: readonly string[]): string => execFileSync('git', args, { cwd: top, encoding: 'utf8' }).trim();

function commit(): string {
  git('add', '.');
  git('-c', 'user.name=Ada', '-c', 'user.email=ada@example.org', 'commit', '--no-gpg-sign', '-m', 'Change');
  return git('rev-parse', '--short=8', 'HEAD');
}

/** Starts a run on two cores, in which each check is a shell command that runs in .farm. */
function start(
  commands: Readonly<Record<string, string>>,
  options: Partial<ReleaseOptions> = {},
  load: Load = 'alone',
) {
  const checks = Object.entries(commands).map(([name, command]) => ({
    name,
    load,
    minutes: 1,
    words: ['sh', '-c', `cd .farm; printf '${name} ' >> ran; ${command}`],
  }));
  const main = `import { testRelease } from './.farm/run.mjs';
    process.exitCode = await testRelease({ ...${JSON.stringify({ top, checks, cores: 2, ...options })}, prepare() {} });`;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', main], { cwd: top });
  onTestFinished(() => void child.kill());
  const ended = Promise.all([once(child, 'exit'), text(child.stdout), text(child.stderr)]);
  return { child, ended: ended.then(([[status], stdout, stderr]) => ({ status, output: stdout + stderr })) };
}

const run = (...args: Parameters<typeof start>) => start(...args).ended;

function isRunning(pid: string): boolean {
  return spawnSync('grep', ['-qs', 'sleep', `/proc/${pid.trim()}/cmdline`]).status === 0;
}

test('long tests, long forms, fuzzers and seeded tests are found, and can be selected', () => {
  const checks = findChecks(project);
  const names = (...parts: readonly string[]) => selectChecks(checks, parts).map(({ name }) => name);
  expect(names()).toEqual(
    expect.arrayContaining([
      'test/long/upgrade.test.ts',
      'test/machines/nodes.test.ts', // its long form is in a file that it imports
      'test/interop/features/optional.test.ts',
      'test/protocols/nfs/concurrent.test.ts:deep',
      'test/interop/deputy/differential.test.ts:deep',
      'test/vfs/faults.test.ts:deep',
    ]),
  );
  expect(names('test-deb', 'tftp/fuzz-long')).toEqual(['scripts/test-deb.mjs', 'test/protocols/tftp/fuzz-long.ts']);
  expect(() => names('test-deb', 'release-run')).toThrow('No file has "release-run" in its name.');
});

describe('a run', { timeout: 120_000 }, () => {
  let first: string;

  beforeEach(() => {
    const entryPoints = [join(project, 'scripts/release/run.ts')];
    buildSync({ entryPoints, bundle: true, platform: 'node', format: 'esm', outfile: join(top, '.farm/run.mjs') });
    symlinkSync(join(project, 'scripts'), join(top, 'scripts'));
    writeFileSync(join(top, '.gitignore'), '.farm\n');
    git('init', '--quiet');
    first = commit();
  });

  test('goes on after a failure, keeps its logs, and then repeats only what has failed', async () => {
    const bad = 'mkdir -p farm/.lab; echo panic > farm/.lab/n1.console.log; echo "CI is $CI" >&2; false';
    const failed = await run({ bad, good: 'rm -r farm' });
    expect(failed.status).toBe(1);
    expect(failed.output).toMatch(new RegExp(`^bad +${first} +failed +[\\d.]+ +.farm/release/1-bad$`, 'm'));
    expect(failed.output).toMatch(new RegExp(`^good +${first} +passed +[\\d.]+$`, 'm'));
    expect(await run({ bad: 'true', good: 'true' })).toEqual({
      status: 0,
      output: expect.stringContaining('the same source also failed: .farm/release/1-bad'),
    });
    expect(read('ran')).toBe('bad good bad ');
    expect(read('release/1-bad/output.log')).toContain('CI is true');
    expect(read('release/1-bad/farm/.lab/n1.console.log')).toBe('panic\n');
  });

  test('marks results of older and dirty trees, and accepts only the former with --since', async () => {
    await run({ one: 'true', two: 'touch ../new' });
    commit();
    const { status, output } = await run({ one: 'true', two: 'true', three: 'true' }, { table: true });
    expect(status).toBe(1);
    expect(output.replace(/ +/g, ' ')).toMatch(
      new RegExp(`one ${first} .old. passed.*two ${first}-dirty .old. passed.*three - not run.*0 of 3`, 's'),
    );
    expect(await run({ one: 'true', two: 'true', three: 'true' }, { since: first })).toMatchObject({ status: 0 });
    await run({ two: 'true' }, { again: true });
    expect(read('ran')).toBe('one two three two two ');
  });

  test('does not let a later pass on an older commit outweigh a failure on this one', async () => {
    writeFileSync(join(top, 'fault'), '');
    const faulty = commit();
    const commands = { one: 'test ! -e ../fault' };
    await run(commands);
    git('checkout', '--quiet', first);
    await run(commands);
    git('checkout', '--quiet', faulty);
    const { status, output } = await run(commands, { table: true, since: first });
    expect([status, output]).toEqual([1, expect.stringMatching(`one +${faulty} +failed`)]);
  });

  test('does not let it outweigh a failure on a commit in between, as a pass after the fix does', async () => {
    writeFileSync(join(top, 'fault'), '');
    const faulty = commit();
    const commands = { one: 'test ! -e ../fault' };
    await run(commands);
    writeFileSync(join(top, 'unrelated'), '');
    const later = commit();
    git('checkout', '--quiet', first);
    await run(commands);
    git('checkout', '--quiet', later);
    const { status, output } = await run(commands, { table: true, since: first });
    expect([status, output]).toEqual([1, expect.stringMatching(`one +${faulty} .old. +failed`)]);

    rmSync(join(top, 'fault'));
    commit();
    await run(commands);
    rmSync(join(top, 'unrelated'));
    commit();
    expect(await run(commands, { table: true, since: first })).toMatchObject({ status: 0 });
  });

  test('refuses --since with a typo, or with a commit that was never merged', async () => {
    writeFileSync(join(top, 'fix'), '');
    const fix = commit();
    await run({ one: 'test -e ../fix' });
    git('reset', '--hard', first);
    for (const since of [fix, 'nope'])
      expect((await run({ one: 'test -e ../fix' }, { since })).output).toContain(`--since ${since}: the history`);
  });

  test('runs checks side by side, and ends only the processes of the one that has ended', async () => {
    const waitFor = (condition: string) => `timeout 60 sh -c 'until ${condition}; do sleep 0.1; done'`;
    const commands = {
      first: `setsid sleep 200 & echo $! > of-first; ${waitFor('[ -s of-second ]')}`,
      second: `setsid sleep 200 & echo $! > of-second; ${waitFor('[ -e third ]')} && grep -q sleep /proc/$!/cmdline`,
      third: '! grep -qs sleep /proc/$(cat of-first)/cmdline && touch third',
    };
    const { status, output } = await run(commands, {}, 'single');
    expect(output).not.toContain('failed');
    expect(status).toBe(0);
  });

  test('repeats alone what has failed beside others, and shows both results', async () => {
    const commands = { touchy: 'test -e tried || { touch tried; false; }', broken: 'false' };
    const { status, output } = await run(commands, {}, 'single');
    expect(status).toBe(1);
    expect(output).toMatch(/^touchy .* passed .* also failed: .farm\/release\/1-touchy, beside broken$/m);
    expect(output).toMatch(/^broken .* failed .* .farm\/release\/4-broken$/m);
  });

  test('runs nothing side by side with --alone, and then repeats nothing', async () => {
    expect((await run({ one: 'false', two: 'false' }, { alone: true }, 'light')).output).not.toContain('beside');
    expect(read('ran')).toBe('one two ');
  });

  test("counts another machine's results, of which the latest decides", async () => {
    const other = join(top, '.farm/other.json');
    await run({ one: 'true', two: 'false', three: 'false' });
    renameSync(join(top, '.farm/release/results.json'), other);
    const all = { one: 'true', two: 'true', three: 'true' };
    expect((await run(all, { table: true, results: [other] })).output).toMatch(
      /^two .* failed .*2-two of .*other.json$/m,
    );
    expect(await run(all, { results: [other] })).toMatchObject({ status: 0 });
    expect(read('ran')).toBe('one two three two three ');

    // Now the failure is the later one, and in the other file.
    const passes = read('release/results.json');
    await run({ two: 'false' }, { again: true });
    renameSync(join(top, '.farm/release/results.json'), other);
    writeFileSync(join(top, '.farm/release/results.json'), passes);
    expect(await run({ two: 'true' }, { table: true, results: [other] })).toMatchObject({ status: 1 });
  });

  test('lets a new failure outweigh the pass of a machine whose clock is ahead', async () => {
    const other = join(top, '.farm/other.json');
    await run({ one: 'true' });
    writeFileSync(other, read('release/results.json').replace(/"began": "\d{4}/, '"began": "2999'));
    expect(await run({ one: 'false' }, { again: true, results: [other] })).toMatchObject({ status: 1 });
  });

  test('does not take over the logs and times of results that were deleted', async () => {
    await run({ one: 'echo earlier' });
    utimesSync(join(top, '.farm/release/1-one'), 0, 0);
    rmSync(join(top, '.farm/release/results.json'));
    await run({ one: 'true' });
    const [{ began, logs }] = JSON.parse(read('release/results.json'));
    expect(began).not.toMatch(/^1970/);
    expect(readFileSync(join(top, logs, 'output.log'), 'utf8')).not.toContain('earlier');
    expect(read('release/1-one/output.log')).toContain('earlier');
  });

  test('refuses a missing or foreign file of results before it runs anything', async () => {
    const other = join(top, '.farm/other.json');
    expect((await run({ one: 'true' }, { results: [other] })).output).toContain(`${other}: there is no such file`);
    writeFileSync(other, '{ "name": "farm" }');
    expect((await run({ one: 'true' }, { results: [other] })).output).toContain('it is not a list of test results');
    expect(existsSync(join(top, '.farm/ran'))).toBe(false);
  });

  test('names a damaged results file, and keeps it', async () => {
    mkdirSync(join(top, '.farm/release'));
    writeFileSync(join(top, '.farm/release/results.json'), '[{"name');
    expect((await run({ one: 'true' })).output).toContain('.farm/release/results.json is damaged');
    expect(read('release/results.json')).toBe('[{"name');
  });

  test.each(['SIGINT', 'SIGKILL'] as const)('is alone, leaves no process after %s, and is resumed', async (signal) => {
    const slow = '(setsid sleep 200 & echo $! > orphan); env -i sleep 200 & echo $! > bare; touch begun; wait';
    const { child, ended } = start({ quick: 'true', slow });
    await expect.poll(() => existsSync(join(top, '.farm/begun')), { timeout: 60_000 }).toBe(true);
    expect((await run({ other: 'true' })).output).toContain(`Another run uses ${top}`);
    const sleepers = () => ['orphan', 'bare'].map(read).filter(isRunning);
    await expect.poll(sleepers).toHaveLength(2);
    child.kill(signal);
    expect((await ended).status).toBe(signal === 'SIGINT' ? 2 : null);
    await expect.poll(sleepers).toEqual([]);
    expect((await run({ slow }, { table: true })).output).toMatch(/^slow .* unfinished /m);
    expect(await run({ quick: 'true', slow: 'true' })).toMatchObject({ status: 0 });
    expect(read('ran')).toBe('quick slow slow ');
  });
});

test('a skipped test fails CI and is named elsewhere, and a long form is not counted as one', {
  timeout: 120_000,
}, () => {
  const sample = `import { describeInLongForm, itInLongForm } from '${project}/test/support/long-form.ts';
    it('runs', () => {});
    const never = () => expect.unreachable();
    describe('only long tests', () => { beforeAll(never); itInLongForm.each([1])('is long', never); });
    describeInLongForm('a long suite', () => { beforeAll(never); describe('a part', () => it('is long', never)); });
    describe.skipIf(true)('a suite', () => it('lacks a program', () => {}));
    describe('a privileged suite', { skip: true, meta: { lacks: 'a crown' } }, () => it.each([1, 2])('rules', never));
    it('gives up', ({ skip }) => skip());`;
  writeFileSync(join(top, 'sample.test.js'), sample);
  const vitest = join(project, 'node_modules/vitest/vitest.mjs');
  const args = [vitest, 'run', '--globals', `--reporter=${project}/scripts/test-failures.mjs`];
  const env = { CI: 'true', FARM_TEST_FAILURES: join(top, '.farm/failures') };
  expect(spawnSync(process.execPath, args, { cwd: top, env }).status).toBe(1);
  expect(read('failures').match(/^\S.*/gm)).toEqual([
    'sample.test.js > a suite > lacks a program',
    'sample.test.js > a privileged suite > rules',
    'sample.test.js > a privileged suite > rules',
    'sample.test.js > gives up',
  ]);
  expect(
    spawnSync(process.execPath, args, { cwd: top, env: { FARM_TEST_SKIPS: join(top, '.farm/skips') } }).status,
  ).toBe(0);
  expect(read('skips')).toContain('  2 tests need a crown:\n    sample.test.js\n');
});
