// Slips with farm user erase and undo, each beside the nearest right input.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, chmodSync, chownSync, existsSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { removeTree } from '../../../../src/base/files/remove-tree.ts';
import { commandPath } from '../../../../src/cli/package.ts';
import { loadFarm } from '../../../../src/config/config.ts';
import { historyFindings } from '../../../../src/users/history-findings.ts';
import { listing, put, withBindMount } from '../../../support/foreign-files.ts';
import { SchoolFarm } from '../../../support/school-farm.ts';

const pupils = ['310,Ada Elm,7a', '420,Ben Elm,7a', '530,Cleo Elm,7a', '640,Dan Elm,7a'];
const archived = 'shared/home/.archive/homes/delm.1004';
let school: SchoolFarm;
let diary: string;
const erase = (login: string, option = '--yes') => school.run('user', 'erase', login, option);
const write = (name: string, text?: string): string => put(school.directory, name, text);
const openCount = (): number => school.farm.users.filter(({ hasLeft }) => !hasLeft).length;
const findings = (): string =>
  historyFindings(loadFarm(school.directory))
    .map(({ message }) => message)
    .join();

function homeOfAlice(): string {
  const thesis = write('shared/home/alice/thesis');
  chownSync(dirname(thesis), 20_001, 20_001);
  return thesis;
}

beforeEach(async () => {
  school = await SchoolFarm.create();
  await school.import(pupils);
  await school.import(pupils.slice(0, 3), '--new-year', '--yes');
  diary = write(`${archived}/diary`);
});
afterEach(() => school.remove());

it.each([
  ['overlays/root/etc/passwd', 'alice:x:20001:20001::/home/alice:/bin/sh'],
  ['overlays/root/etc/passwd$$HOST=n1$$.hbs', 'alice:x:{{vars.uid}}:100::/home/alice:/bin/sh'],
  ['overlays/root/var/lib/extrausers$$CLIENT$$/passwd', 'alice:x:20001:100::/home/alice:/bin/sh'],
  ['overlays/root/etc/userdb/alice.user', '{"userName":"alice","uid":20001}'],
  ['images/small/current/root/etc/passwd', 'amiller:x:20001:100::/home/alice:/bin/sh'],
  ['images/small/current/root/etc/nsswitch.conf', 'passwd: files ldap'],
])('a user from %s is erased only when that file is gone', async (name, text) => {
  const thesis = homeOfAlice();
  const file = write(name, text);
  expect([(await erase('alice')).stderr, existsSync(thesis)]).toEqual([expect.stringContaining(name), true]);
  expect([(await erase('delm')).status, existsSync(diary)]).toEqual([0, false]);
  rmSync(file);
  expect([(await erase('alice')).status, existsSync(thesis)]).toEqual([0, false]);
});

it("a user stays whose directory service is named behind a symlink, as with Rocky's authselect", async () => {
  const thesis = homeOfAlice();
  write('images/small/current/root/etc/authselect/nsswitch.conf', 'passwd: files winbind');
  symlinkSync('/etc/authselect/nsswitch.conf', school.path('images/small/current/root/etc/nsswitch.conf'));
  expect([(await erase('alice')).stderr, existsSync(thesis)]).toEqual([expect.stringContaining('nsswitch'), true]);
});

it.each(['overlays', 'images/staff'])('without the disk of %s, only a recorded leaver is erased', async (part) => {
  const thesis = homeOfAlice();
  write(
    'farm.yaml',
    readFileSync(school.path('farm.yaml'), 'utf8').replace('profiles: {', '$& staff: { image: staff },'),
  );
  symlinkSync(join(school.top, 'unplugged'), school.path(part));
  expect([(await erase('alice')).stderr, existsSync(thesis)]).toEqual([expect.stringContaining('is missing'), true]);
  expect([(await erase('delm')).status, existsSync(diary)]).toEqual([0, false]);
});

it('a user of LDAP is erased only after the steps of the hint', async () => {
  appendFileSync(school.path('farm.yaml'), 'sssd: true\n');
  const thesis = homeOfAlice();
  const { status, stderr } = await erase('alice');
  expect([status, existsSync(thesis)]).toEqual([2, true]);
  for (const [, words = ''] of stderr.matchAll(/farm user ([^&\n]*)/g))
    await school.run('user', ...words.trim().split(' '));
  expect([(await erase('alice')).status, existsSync(thesis)]).toEqual([0, false]);
});

it.each(['accounts/passwords.json', 'accounts/imports/1.done.json', 'accounts/erasing.json', 'handouts/2000/a.json'])(
  'nothing is deleted if %s is damaged',
  async (name) => {
    write('state/handouts/1004/a.json');
    write(`state/${name}`);
    const before = listing(school.directory);
    expect((await erase('delm')).stderr).toContain(`${name} is damaged`);
    expect(listing(school.directory)).toBe(before);
  },
);

it('a mount in the home or a read-only disk stops it, and another disk is searched', async () => {
  const theirs = put(school.top, 'disk/theirs');
  const own = put(school.top, 'disk/own');
  chownSync(own, 1004, 1004);
  const expectLeft = (status: number, left: readonly boolean[]) => async () =>
    expect([(await erase('delm')).status, [theirs, own, diary].map(existsSync)]).toEqual([status, left]);
  await withBindMount(dirname(own), school.path(`${archived}/our data`), expectLeft(2, [true, true, true]));
  await withBindMount(dirname(own), school.path('shared/home/disk'), expectLeft(2, [true, true, true]), 'ro');
  await withBindMount(dirname(own), school.path('shared/home/disk'), expectLeft(0, [true, false, false]));
});

it('a folder that only looks like collected work stays', async () => {
  const files = ['poems', 'class-5c'].map((name) => write(`shared/home/aelm/old/Collected/${name}/2031/delm/a`));
  await erase('delm');
  expect(files.map(existsSync)).toEqual([true, false]);
});

it('the collected work of a former class goes, whatever its group and its folder were called', async () => {
  write('shared/home/.archive/classes/year5.70500/a');
  const work = write('shared/home/aelm/Ramassage/year5/2031/delm/a');
  expect([(await erase('delm')).status, existsSync(work)]).toEqual([0, false]);
});

it("a leaver's file goes although its path is too long for the kernel", async () => {
  const cwd = dirname(write('shared/home/deep/a'));
  const nest = 'for (1..25) { mkdir "d" x 200; chdir "d" x 200 } open F, ">own"; chown 1004, 0, "own" or die';
  expect(spawnSync('perl', ['-e', nest], { cwd }).status).toBe(0);
  try {
    expect((await erase('delm')).status).toBe(0);
    expect(listing(cwd)).not.toContain('own');
  } finally {
    removeTree(cwd);
  }
});

/** Starts an erase whose find(1) waits before it deletes. The result lets it go on, or kills it. */
async function pausedErase(): Promise<(end: 'resume' | 'kill') => Promise<unknown>> {
  const find = /* sh */ `#!/bin/sh
case "$*" in *-delete*) : >"$0.paused"; for _ in $(seq 600); do [ -e "$0.paused" ] || break; sleep 0.1; done ;; esac
exec /usr/bin/find "$@"
`;
  const path = put(school.top, 'bin/find', find);
  chmodSync(path, 0o755);
  const env = { PATH: `${join(school.top, 'bin')}:${process.env['PATH']}` };
  const child = spawn(commandPath, ['-C', school.directory, 'user', 'erase', 'delm', '--yes'], { env, detached: true });
  const closed = once(child, 'close');
  await expect.poll(() => existsSync(`${path}.paused`)).toBe(true);
  return async (end) => {
    if (end === 'kill') process.kill(-Number(child.pid), 'SIGKILL');
    else rmSync(`${path}.paused`);
    return (await closed)[0];
  };
}

it('while it runs, nothing brings its user back, and other users can be added', async () => {
  const end = await pausedErase();
  const refused = [await school.import(pupils, '--new-year', '--yes'), await erase('delm', '--cancel')];
  const added = await school.import(['750,Eva Elm,7a']);
  expect([await end('resume'), added.status, findings()]).toEqual([0, 0, '']);
  for (const { stderr } of refused) expect(stderr).toContain('is deleting the files of delm');
});

it('an account that is opened by hand meanwhile stays, and doctor names it', async () => {
  const end = await pausedErase();
  write('farm.yaml', readFileSync(school.path('farm.yaml'), 'utf8').replace(/, left: [^,}]*/, ''));
  expect(await end('resume')).toBe(2);
  expect((await school.run('user', 'add', 'eva', '--no-password')).status).toBe(0);
  expect([openCount(), findings()]).toEqual([5, expect.stringContaining('delm')]);
});

it.each([
  ['--yes', 3],
  ['--cancel', 4],
])('undo and doctor name a killed run until %s ends it', async (option, count) => {
  await (await pausedErase())('kill');
  for (const text of [(await school.run('user', 'undo')).stderr, findings()])
    expect(text).toMatch(/interrupted.* delm/);
  expect([(await erase('delm', option)).status, (await school.run('user', 'undo')).status]).toEqual([0, 0]);
  expect([openCount(), findings()]).toEqual([count, '']);
});

it.each([
  ['', 'n', true, 1, 4],
  ['', 'y', true, 0, 0],
  ['--yes', 'n', false, 0, 0],
  ['</dev/null', 'n', false, 0, 0],
])('at a terminal, "undo %s" of a whole school with the answer %s', async (words, answer, ...expected) => {
  const undo = () =>
    spawnSync('script', ['-qec', `"$FARM" user undo ${words}`, '/dev/null'], {
      cwd: school.directory,
      env: { ...process.env, FARM: commandPath },
      input: `${answer}\n`,
      encoding: 'utf8',
      timeout: 50_000,
    });
  // The first undo closes no account.
  if (words === '') expect(undo().stdout).not.toContain('[y/N]');
  else await school.run('user', 'undo');
  const { stdout, status } = undo();
  await school.settle();
  expect([stdout.includes('closes 4 of 4 accounts'), status, openCount()]).toEqual(expected);
});
