// Goes through two school years by the commands of docs/nodes/classes.md, beside a running farm serve.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { loadFarm } from '../../../../src/config/config.ts';
import { crypt } from '../../../support/crypt.ts';
import { type Documented, documentedCommands, isShown } from '../../../support/documented.ts';
import { makeImage } from '../../../support/made-image.ts';
import { ip, makeSpaces, removeNamespaces } from '../../support/namespaces.ts';

const sources = fileURLToPath(new URL('../../../..', import.meta.url));
const top = mkdtempSync(join(tmpdir(), 'farm-years-'));
const space = `years${process.pid % 10_000}`;
const env = { ...process.env, SHELL: '/bin/sh', PATH: `${join(sources, 'bin')}:${process.env['PATH']}` };
const patiently = { timeout: 40_000 };
let directory = '';
let server: ChildProcess | undefined;
let log = '';

beforeAll(() => {
  makeSpaces([space]);
  ip('-n', space, 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth2');
  ip('-n', space, 'addr', 'add', '10.11.0.1/24', 'dev', 'eth1');
  for (const nic of ['eth1', 'eth2']) ip('-n', space, 'link', 'set', nic, 'up');
});
beforeEach(async () => {
  directory = mkdtempSync(join(top, 'farm-'));
  execFileSync(
    'farm',
    ['init', directory, '--no-sealed', '--name', 'lab', '--interface', 'eth1', '--address', '10.11.0.1/24'],
    {
      env,
    },
  );
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/skel/.profile': '' } });
});
afterEach(async () => {
  if (server === undefined || server.exitCode !== null || server.signalCode !== null) return;
  const closed = once(server, 'close');
  server.kill('SIGTERM');
  await closed;
});
afterAll(() => {
  removeNamespaces([space]);
  rmSync(top, { recursive: true });
});

async function serve(): Promise<void> {
  const words = ['netns', 'exec', space, 'farm', '-C', directory, 'serve', '--only', 'http', '--log-format', 'json'];
  server = spawn('ip', words, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  log = '';
  server.stdout?.on('data', (text) => {
    log += text;
  });
  await expect.poll(() => log, patiently).toContain('serve.ready');
}

const commandsOf = (page: string): readonly Documented[] =>
  documentedCommands(readFileSync(join(sources, 'docs', page), 'utf8'));

/** Runs the commands, and compares their output with the page's. */
function follow(commands: readonly Documented[]): void {
  for (const { command, output } of commands) {
    const [, file] = /^cat (\S+)$/.exec(command) ?? [];
    if (file !== undefined) writeFileSync(join(directory, file), `${output}\n`);
    else {
      const ran = spawnSync('sh', ['-c', `${command} 2>&1`], { cwd: directory, env, input: 'chalk', encoding: 'utf8' });
      expect([ran.status, output === undefined || isShown(output, ran.stdout)], ran.stdout).toEqual([0, true]);
    }
  }
}

const homes = (path = ''): string => join(directory, 'shared/home', path);
const names = (path = ''): string => (existsSync(homes(path)) ? readdirSync(homes(path)).sort().join(' ') : 'missing');
const account = (login: string) => loadFarm(directory).users.find(({ name }) => name === login);

/** Runs a shell command in /home with the ids that nodes give this user. Returns its output, or `refused`. */
function asUser(login: string, line: string): string {
  const { uid, gid, groups = [] } = account(login) ?? {};
  const gids = loadFarm(directory).groups.flatMap((group) => (groups.includes(group.name) ? [group.gid] : []));
  const ids = [`--reuid=${uid}`, `--regid=${gid}`, `--groups=${[gid, ...gids].join()}`];
  const { status, stdout } = spawnSync('setpriv', [...ids, 'sh', '-c', `umask 022; ${line}`], {
    cwd: homes(),
    encoding: 'utf8',
  });
  return status === 0 ? stdout.trim() : 'refused';
}

const page = commandsOf('nodes/classes.md');
const lesson = page.findIndex(({ command }) => command.startsWith('farm user hand-out'));
const secondYear = page.findIndex(({ command }) => command === 'cat 2032.csv');

it('two school years and the undo keep every file, and show it only to its owners', { timeout: 180_000 }, async () => {
  await serve();
  follow(page.slice(0, lesson));
  await expect.poll(() => names('classes'), patiently).toBe('class-7a class-8a');
  await expect.poll(() => names(), patiently).toBe('aruiz bhart classes elund nokafor');
  expect(asUser('bhart', 'mkdir -p bhart/Maths/fractions && echo half >bhart/Maths/fractions/sheet')).toBe('');
  follow(page.slice(lesson, secondYear));
  expect(asUser('bhart', 'cat bhart/Collected/class-7a/fractions/elund/sheet')).toBe('half');
  expect(asUser('bhart', 'echo read >classes/class-7a/task')).toBe('');
  expect(asUser('nokafor', 'cp classes/class-7a/task nokafor && echo mine >classes/class-7a/answer')).toBe('');
  expect(asUser('aruiz', 'echo secret >aruiz/diary')).toBe('');
  expect(asUser('bhart', 'cat classes/class-7a/answer')).toBe('mine');
  expect(asUser('elund', 'rm -f classes/class-7a/answer')).toBe('refused');
  expect(asUser('aruiz', 'ls classes/class-7a')).toBe('refused');
  const { password } = account('nokafor') ?? {};

  follow(page.slice(secondYear, -1));
  const folders = (): readonly string[] => [names(), names('classes'), names('.archive/classes')];
  await expect
    .poll(folders, patiently)
    .toEqual(['.archive aruiz2 bhart classes elund nokafor', 'class-7a class-8a', 'class-7a.70000 class-8a.70001']);
  expect([account('aruiz')?.locked, account('nokafor')?.password]).toEqual([true, password]);
  expect(names('.archive/homes/aruiz.1003')).toBe('.profile diary');
  expect(asUser('aruiz', 'ls .archive/homes/aruiz.1003')).toBe('refused');
  expect(asUser('aruiz2', 'ls aruiz2 && ls classes/class-7a && echo new >aruiz2/first')).toBe('');
  expect(asUser('nokafor', 'cp nokafor/task classes/class-8a')).toBe('');
  expect(asUser('nokafor', 'ls classes/class-7a')).toBe('refused');

  follow(page.slice(-1));
  await expect
    .poll(folders, patiently)
    .toEqual(['.archive aruiz bhart classes elund nokafor', 'class-7a class-8a', 'class-7a.70002 class-8a.70003']);
  expect([asUser('aruiz', 'cat aruiz/diary'), account('aruiz')?.locked]).toEqual(['secret', undefined]);
  expect(asUser('elund', 'cat classes/class-7a/task')).toBe('read');
  expect([names('.archive/homes/aruiz2.1005'), names('.archive/classes/class-8a.70003')]).toEqual([
    '.profile first',
    'task',
  ]);
  expect(log).not.toContain('"error"');
});

it('the server neither follows a symlink nor replaces anything when it archives, and logs what is in the way', async () => {
  const outside = mkdtempSync(join(top, 'outside-'));
  mkdirSync(homes('classes/class-5c'), { recursive: true });
  chmodSync(homes('classes'), 0o755);
  symlinkSync(outside, homes('ann'));
  const school = 'groups: { class-5c: { gid: 70000, class: 5c } }\nusers: { ann: { uid: 1001, left: 2031-08-01 } }\n';
  writeFileSync(join(directory, 'farm.yaml'), school, { flag: 'a' });
  await serve();
  await expect.poll(() => log, patiently).toMatch(/\/home\/ann.*folders.failed.*\n.*class-5c.*folders.failed/);
  expect([names(), existsSync(outside)]).toEqual(['ann classes', true]);
});

it('only teachers can read a key for Veyon, each their own, and it goes when they stop teaching', async () => {
  const config = join(directory, 'farm.yaml');
  const teachers = ['t1', 't2', 't3', 't4', 't5', 't6'];
  const school = [
    'veyon: true',
    'groups: { class-5c: { gid: 70000, class: 5c } }',
    'users:',
    '  pupil: { uid: 1000, class: 5c }',
    ...teachers.map((login, index) => `  ${login}: { uid: ${1001 + index}, teaches: [5c] }`),
    '  away: { uid: 1009, teaches: [5c], locked: true }',
  ];
  const edit = (from: string, to: string): void =>
    writeFileSync(config, readFileSync(config, 'utf8').replace(from, to));
  const keys = (): readonly string[] => [names('.veyon-keys/public'), names('.veyon-keys/private')];
  const privateKey = (login: string, uid: number): string => asUser(login, `cat .veyon-keys/private/${uid}/key`);
  const publicKey = (uid: number): string => asUser('pupil', `cat .veyon-keys/public/${uid}/key`);
  const publicPart = (pem: string): string =>
    createPublicKey(pem).export({ type: 'spki', format: 'pem' }).toString().trim();
  writeFileSync(config, `${school.join('\n')}\n`, { flag: 'a' });
  await serve();
  await expect.poll(() => log, { timeout: 120_000 }).toContain('"made":["1006"]');
  expect(keys()).toEqual(Array(2).fill('1001 1002 1003 1004 1005 1006'));
  const first = privateKey('t1', 1001);
  expect(publicPart(first)).toBe(publicKey(1001));
  expect([privateKey('pupil', 1001), privateKey('t2', 1001)]).toEqual(['refused', 'refused']);
  expect(asUser('pupil', 'mkdir .veyon-keys/public/1000')).toBe('refused');

  rmSync(homes('.veyon-keys/private/1003/key'));
  edit('uid: 1002, teaches: [5c]', 'uid: 1002');
  await expect.poll(() => log, patiently).toContain('"made":["1003"],"removed":["1002"]');
  expect(keys()).toEqual(Array(2).fill('1001 1003 1004 1005 1006'));
  expect([privateKey('t1', 1001), publicPart(privateKey('t3', 1003))]).toEqual([first, publicKey(1003)]);

  edit('veyon: true', 'veyon: false');
  await expect.poll(keys, patiently).toEqual(['', '']);
}, 240_000);

it('the server puts no key for Veyon into a directory that a user can change', async () => {
  mkdirSync(homes('.veyon-keys'), { recursive: true });
  chmodSync(homes('.veyon-keys'), 0o777);
  const school = 'groups: { class-5c: { gid: 70000, class: 5c } }\nusers: { ann: { uid: 1001, teaches: [5c] } }\n';
  writeFileSync(join(directory, 'farm.yaml'), `veyon: true\n${school}`, { flag: 'a' });
  await serve();
  await expect.poll(() => log, patiently).toMatch(/\/home\/\.veyon-keys.*other than root/);
  expect(names('.veyon-keys')).toBe('');
});

it.each([
  ['n', 1, '7a'],
  ['y', 0, '8a'],
])("at a terminal, next year's list is recognized and the answer %s is followed", async (answer, status, className) => {
  follow(page.filter(({ command }) => /^cat |import 2031/.test(command)));
  const child = spawn('script', ['-q', '-e', '-f', '-c', 'farm user import 2032.csv', '/dev/null'], {
    cwd: directory,
    env,
    timeout: 50_000,
  });
  const closed = once(child, 'close');
  let screen = '';
  child.stdout.on('data', (text) => {
    screen += text;
  });
  await expect.poll(() => screen, patiently).toMatch(/1 new, 2 moved, 1 left.*Start the new year\?/s);
  child.stdin.write(`${answer}\r`);
  expect([(await closed)[0], account('nokafor')?.school?.className]).toEqual([status, className]);
});

it("the classroom guide's commands for users give the output that it shows", () => {
  follow(commandsOf('getting-started/classroom.md').filter(({ command }) => /^(?:cat|farm user) /.test(command)));
  expect([account('ann')?.groups, account('jmueller')?.groups]).toEqual([['class-7a'], ['class-7a']]);
});

it('each slip of a list that is hashed in several threads has the password of its account', () => {
  const input = ['login', ...Array.from({ length: 60 }, (_, index) => `p${index}`)].join('\n');
  const { stdout, stderr } = spawnSync('farm', ['-C', directory, 'user', 'import', '-'], {
    env,
    input,
    encoding: 'utf8',
  });
  const hashes = loadFarm(directory).users.map(({ password }) => password ?? '*');
  const slips = [...stdout.matchAll(/password: +(\S+)/g)];
  expect(slips.map(([, password = ''], index) => crypt(password, hashes[index] ?? '*'))).toEqual(hashes);
  expect([hashes.length, stderr]).toEqual([60, expect.stringContaining('hashing 60 passwords')]);
});

it('slips that cannot be printed are a failure, which says how to get new ones', () => {
  const options = { cwd: directory, env, input: 'Ada Finch', encoding: 'utf8' } as const;
  const { status, stderr } = spawnSync('sh', ['-c', 'farm user import - >/dev/full'], options);
  expect([status, stderr]).toEqual([2, expect.stringContaining('farm user passwd --make-password afinch')]);
});
