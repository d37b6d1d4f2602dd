// Tests farm user hand-out and collect on real homes, with what pupils can leave in them, and beside the NFS server.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { removeTree } from '../../../../src/base/files/remove-tree.ts';
import { makeKey } from '../../../../src/config/edit/key-file.ts';
import { arrangeFolders } from '../../../../src/features/school/folders.ts';
import { handoutsSchema, reportSchema } from '../../../../src/features/school/page/schemas.ts';
import { recordHandouts } from '../../../../src/migrations/4-handout-receipts.ts';
import { fillAwkwardly } from '../../../support/awkward-home.ts';
import { command } from '../../../support/farm-under-test.ts';
import { makeImage } from '../../../support/made-image.ts';
import { runInProcess } from '../../support/in-process.ts';
import { ip, makeSpaces, removeNamespaces, ServiceProcess } from '../../support/namespaces.ts';

const uids = { bhart: 1001, nia: 1002, erik: 1003, ana: 1004 };
type Login = keyof typeof uids;
const handout = 'Handouts/bhart/task';
let directory = '';

const homes = (path = ''): string => join(directory, 'shared/home', path);
const text = (path: string): string => readFileSync(homes(path), 'utf8');
const names = (path: string): string => readdirSync(homes(path)).sort().join(' ');

function configure(quotas: Partial<Record<Login, string>> = {}, reserve = '0'): void {
  const roles = { bhart: 'teaches: [7a]', nia: 'class: 7a', erik: 'class: 7a', ana: 'class: 8a' };
  const users = (Object.keys(uids) as Login[]).map(
    (login) => `  ${login}: { uid: ${uids[login]}, ${roles[login]}, quota: ${quotas[login] ?? 'none'} }`,
  );
  const lines = [
    'name: lab',
    `reserve: ${reserve}`,
    'sealed: false',
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    'profiles: { default: { shared: [/home] } }',
    'nodes: { n1: { id: 1, mac: "52:54:00:12:00:01", ip: 10.11.0.11 } }',
    'groups: { class-7a: { gid: 70000, class: 7a }, class-8a: { gid: 70001, class: 8a } }',
    'users:',
    '  gone: { uid: 1005, class: 7a, left: 2031-08-01 }',
    ...users,
  ];
  writeFileSync(join(directory, 'farm.yaml'), `${lines.join('\n')}\n`);
}

function as(login: Login, line: string): void {
  const ids = [`--reuid=${uids[login]}`, `--regid=${uids[login]}`, '--clear-groups'];
  execFileSync('setpriv', [...ids, 'sh', '-ec', `umask 022; ${line}`], { cwd: homes(login) });
}

function farm(...args: readonly string[]) {
  return runInProcess(directory, 'user', ...args);
}

async function transfer(what: 'hand-out' | 'collect', ...more: readonly string[]) {
  const { status, stdout, stderr } = await farm(what, 'bhart', '7a', 'task', '--json', ...more);
  expect(stderr).toBe('');
  const report = reportSchema.parse(JSON.parse(stdout));
  const [nia, erik] = report.pupils;
  return { status, ...report, nia, erik };
}

async function handedOut() {
  return handoutsSchema.parse(JSON.parse((await farm('handouts', 'bhart', '7a', '--json')).stdout)).handedOut;
}

/** Kills a transfer as soon as it has made `path`. */
async function interrupt(what: 'hand-out' | 'collect', path: string): Promise<void> {
  const child = spawn(process.execPath, [command, '-C', directory, 'user', what, 'bhart', '7a', 'task']);
  const ended = once(child, 'exit');
  try {
    await expect.poll(() => existsSync(homes(path)), { interval: 2, timeout: 60_000 }).toBe(true);
  } finally {
    child.kill('SIGKILL');
    await ended;
  }
}

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-handouts-'));
  chmodSync(directory, 0o755);
  configure();
  for (const [login, uid] of Object.entries(uids)) {
    mkdirSync(homes(login), { recursive: true });
    chownSync(homes(login), uid, uid);
    chmodSync(homes(login), 0o700);
  }
  as('bhart', 'mkdir -p task/data; echo question >task/sheet; echo 1 >task/data/größe; chmod 4555 task/sheet');
});
afterEach(() => removeTree(directory));

it('gives each pupil of the class an own copy, and collects each time into a new folder', async () => {
  expect(await farm('hand-out', 'bhart', '07A', '/home/bhart/task/')).toMatchObject({
    status: 0,
    stdout: `nia   2 copied\nerik  2 copied\n2 of 2 pupils: ${handout}\n`,
  });
  const { uid, gid, mode } = lstatSync(homes(`nia/${handout}/sheet`));
  expect([uid, gid, mode & 0o7777, names('ana')]).toEqual([uids.nia, uids.nia, 0o755, '']);
  as('nia', `echo answer >${handout}/sheet; touch -d @1700000000 ${handout}/sheet`);
  expect((await farm('handouts', 'bhart', '7a')).stdout).toBe('FOLDER  PUPILS\ntask    2\n');

  expect(await transfer('collect')).toMatchObject({ status: 0, folder: '/home/bhart/Collected/class-7a/task' });
  const collected = lstatSync(homes('bhart/Collected/class-7a/task/nia/sheet'));
  expect([collected.uid, collected.mode & 0o7777, collected.mtimeMs]).toEqual([uids.bhart, 0o644, 1.7e12]);
  as('bhart', 'echo marked >>Collected/class-7a/task/nia/sheet');
  expect((await transfer('collect')).folder).toBe('/home/bhart/Collected/class-7a/task-2');
  const sheets = ['bhart/Collected/class-7a/task/nia', 'bhart/Collected/class-7a/task-2/nia', `nia/${handout}`];
  expect(sheets.map((folder) => text(`${folder}/sheet`))).toEqual(['answer\nmarked\n', 'answer\n', 'answer\n']);
  expect([text('bhart/Collected/class-7a/task/erik/data/größe'), names('')]).toEqual(['1\n', 'ana bhart erik nia']);
});

it("names new folders and slips in the image's language, and goes on using the folders that a home has", async () => {
  as('nia', `mkdir -p ${handout}; echo answer >${handout}/sheet`);
  const etc = join(directory, 'images/debian-13/current/root/etc');
  mkdirSync(etc, { recursive: true });
  writeFileSync(join(etc, 'locale.conf'), 'LANG=de_DE.UTF-8\n');
  await transfer('hand-out');
  expect([names('nia'), names('erik')]).toEqual(['Handouts', 'Ausgeteilt']);
  as('nia', 'mkdir Ausgeteilt');
  as('erik', 'mkdir Handouts');
  expect(await handedOut()).toMatchObject([{ name: 'task', pupils: 2 }]);
  const folder = 'bhart/Eingesammelt/class-7a/task';
  expect(await transfer('collect')).toMatchObject({ status: 0, folder: `/home/${folder}` });
  expect([text(`${folder}/nia/sheet`), text(`${folder}/erik/sheet`)]).toEqual(['answer\n', 'question\n']);
  expect((await farm('passwd', 'nia', '--make-password')).stdout).toMatch(/Benutzername: +nia\n +Passwort: +\S/);

  writeFileSync(join(etc, 'locale.conf'), 'LANG=fr_FR.UTF-8\n');
  expect(await transfer('collect')).toMatchObject({ status: 0, folder: `/home/${folder}-2` });
});

it('handing out again adds what is missing, and replaces nothing', async () => {
  await transfer('hand-out');
  as('nia', `cd ${handout}; echo answer >sheet; rm -r data; echo mine >hint`);
  as('bhart', 'echo hint >task/hint; ln -s sheet task/link');
  expect(await transfer('hand-out')).toMatchObject({
    status: 1,
    leftOut: ['link: a symbolic link'],
    nia: { copied: 1, kept: 2 },
    erik: { copied: 1, kept: 2 },
  });
  const files = ['sheet', 'hint', 'data/größe'];
  expect(files.map((name) => text(`nia/${handout}/${name}`))).toEqual(['answer\n', 'mine\n', '1\n']);
});

it('two folders of the same name both arrive, and are listed and collected apart', async () => {
  as('bhart', 'mkdir -p Physics/task; echo stone >Physics/task/sheet');
  await transfer('hand-out');
  for (const row of ['1 copied', '0 copied, 1 kept'])
    expect((await farm('hand-out', 'bhart', '7a', 'Physics/task')).stdout).toContain(
      `${row}\n2 of 2 pupils: Handouts/bhart/Physics-task\n`,
    );
  expect((await handedOut()).map(({ name }) => name)).toEqual(['Physics-task', 'task']);
  await farm('collect', 'bhart', '7a', 'Physics/task');
  expect(text('bhart/Collected/class-7a/Physics-task/nia/sheet')).toBe('stone\n');
});

it.each(['recorded', 'inferred'])(
  'with %s receipts, a sheet that a pupil filled in is fine, but a corrected one fails',
  async (how) => {
    const forget = (): void => {
      if (how === 'recorded') return;
      rmSync(join(directory, 'state/handouts'), { recursive: true });
      recordHandouts(directory);
    };
    await transfer('hand-out');
    as('nia', `echo answer >${handout}/sheet`);
    forget();
    expect((await transfer('hand-out')).status).toBe(0);
    as('bhart', 'chmod u+w task/sheet; echo Question >task/sheet');
    forget();
    expect(await farm('hand-out', 'bhart', '7a', 'task')).toMatchObject({
      status: 1,
      stdout: `0 of 2 pupils: ${handout}\n`,
      stderr: expect.stringMatching(/erik: already has a different sheet\n.*new name/),
    });
    as('bhart', 'echo hint >task/hint');
    expect((await farm('hand-out', 'bhart', '7a', 'task')).stdout).toContain('0 of 2 pupils, and 2 in part');
    expect(text(`nia/${handout}/sheet`)).toBe('answer\n');
  },
);

it('inferred receipts name the folder that the class has got, whatever else the homes have', async () => {
  as('bhart', 'mkdir -p Art/task Maths; echo other >Art/task/sheet; mv task Maths');
  await farm('hand-out', 'bhart', '7a', 'Maths/task');
  as('nia', `rm ${handout}/sheet; mkfifo ${handout}/sheet; ln -s / Handouts/root; mkdir -p Handouts/nobody/task`);
  rmSync(join(directory, 'state/handouts'), { recursive: true });
  recordHandouts(directory);
  const plan = async (folder: string) => (await farm('hand-out', 'bhart', '7a', folder, '--dry-run')).stdout;
  expect(await plan('Maths/task')).toContain(`go to ${handout}\n`);
  expect(await plan('Art/task')).toContain('go to Handouts/bhart/Art-task\n');
});

it("a teacher's hidden files go out only on request, and a pupil's are collected", async () => {
  as('bhart', 'cd task; mkdir .git; touch .git/HEAD sheet~ "#sheet#" data/.key.swp; chmod 600 sheet');
  expect((await farm('hand-out', 'bhart', '7a', 'task', '--dry-run')).stdout).toBe(
    `sheet\ndata/größe\n2 files would go to ${handout}\n`,
  );
  expect(names('nia')).toBe('');
  expect(await transfer('hand-out')).toMatchObject({
    status: 0,
    hidden: ['#sheet#', '.git', 'sheet~', 'data/.key.swp'],
    ownerOnly: ['sheet'],
    nia: { copied: 2 },
  });
  expect((await transfer('hand-out', '--hidden')).nia?.copied).toBe(4);
  expect((await transfer('collect')).nia?.copied).toBe(6);
});

it('an empty folder can be handed out and collected, but nothing else that copies no file is a success', async () => {
  as('bhart', 'rm -rf task/*; touch task/.sheet');
  expect(await transfer('hand-out')).toMatchObject({
    status: 1,
    nia: { failed: 'every file of the folder is left out' },
  });
  as('bhart', 'rm task/.sheet');
  expect(await farm('hand-out', 'bhart', '7a', 'task')).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('empty'),
  });
  expect(await transfer('collect')).toMatchObject({ status: 0, nia: { empty: true } });
  expect((await farm('collect', 'bhart', '7a', 'task')).stderr).toMatch(/^(\w+: the folder is empty\n)+$/);
  const config = join(directory, 'farm.yaml');
  writeFileSync(config, readFileSync(config, 'utf8').replaceAll('class: 7a, quota', 'class: 8a, quota'));
  expect(await transfer('hand-out')).toMatchObject({ status: 1, pupils: [] });
});

it('a handout or collection that is killed stays marked, and can be repeated', async () => {
  as('bhart', 'seq -f task/page%g 4900 | xargs touch');
  await interrupt('hand-out', `nia/${handout}/page1`);
  expect(await handedOut()).toMatchObject([{ incomplete: 1 }]);
  as('bhart', 'rm task/page*');
  await transfer('hand-out');
  expect(await handedOut()).toMatchObject([{ pupils: 2, incomplete: 0 }]);

  as('nia', `seq -f ${handout}/page%g 4900 | xargs touch`);
  await interrupt('collect', 'bhart/Collected/class-7a/task.incomplete/erik');
  expect(names('bhart/Collected/class-7a')).toBe('task.incomplete');
  as('nia', `rm ${handout}/page*`);
  expect((await transfer('collect')).status).toBe(0);
  expect(names('bhart/Collected/class-7a')).toBe('task task.incomplete');
});

it.each([
  ['ln -s ../ana Handouts', 'Handouts is not a folder'],
  ['mkdir -p Handouts/bhart; ln -s ../../../ana Handouts/bhart/task', `${handout} is not a folder`],
  ['mkfifo Handouts', 'Handouts is not a folder'],
])('after "%s" only that pupil gets and gives nothing', async (line, failed) => {
  as('ana', 'mkdir -p bhart/task; echo secret | tee diary >bhart/task/diary');
  as('nia', line);
  expect(await transfer('hand-out')).toMatchObject({ status: 1, nia: { failed }, erik: { copied: 2 } });
  expect(await transfer('collect')).toMatchObject({ status: 1, nia: { copied: 0 }, erik: { copied: 2 } });
  expect([names('ana'), names('ana/bhart/task')]).toEqual(['bhart diary', 'diary']);
  expect(names('bhart/Collected/class-7a/task')).toBe('erik');
});

it('handing out writes through no link inside the folder', async () => {
  as('nia', `mkdir -p ${handout}; cd ${handout}; ln -s ${homes('ana')} data; ln -s ${homes('ana/new')} sheet`);
  expect((await transfer('hand-out')).nia).toMatchObject({
    copied: 0,
    kept: 1,
    leftOut: [expect.stringMatching(/^data\//)],
  });
  expect(names('ana')).toBe('');
});

it('collecting names what it leaves out, and takes the rest', async () => {
  await transfer('hand-out');
  as('ana', 'echo secret >diary');
  execFileSync('ln', [homes('ana/diary'), homes(`nia/${handout}/hard`)]);
  as(
    'nia',
    `cd ${handout}; ln -s ${homes('ana/diary')} soft; mkfifo fifo; truncate -s 1T huge; truncate -s 50M sparse
     echo bytes >"$(printf 'a\\377\\033\\nb')"; mkdir -p ${'d/'.repeat(300)}`,
  );
  const { status, nia, erik } = await transfer('collect');
  expect([status, nia?.copied, erik?.leftOut]).toEqual([1, 4, []]);
  expect(nia?.leftOut).toEqual([
    'fifo: neither a file nor a folder',
    'hard: it belongs to somebody else',
    'soft: a symbolic link',
    `${'d/'.repeat(31)}d: more than 32 folders deep`,
    'huge: too large',
  ]);
  expect(names('bhart/Collected/class-7a/task/nia')).toBe('a\ufffd\x1b\nb d data sheet sparse');
  const { size, blocks } = lstatSync(homes('bhart/Collected/class-7a/task/nia/sparse'));
  expect([size, blocks]).toEqual([50 * 1024 ** 2, 0]);
  expect(text('bhart/Collected/class-7a/task/INCOMPLETE.txt')).toContain('nia: left out huge: too large\n');
  expect(names(`nia/${handout}`)).toContain('fifo hard huge sheet soft sparse');
});

it('a pupil whose quota is full is named, gets nothing, and catches up later', async () => {
  configure({ nia: '1m', erik: '1m' });
  as('nia', 'head -c 1020k /dev/urandom >film');
  expect(await transfer('hand-out')).toMatchObject({
    status: 1,
    nia: { failed: 'the quota is full' },
    erik: { copied: 2 },
  });
  expect(names('nia')).toBe('film');
  as('nia', 'rm film');
  expect(await transfer('hand-out')).toMatchObject({ status: 0, nia: { copied: 2 }, erik: { copied: 0, kept: 2 } });
});

it("one pupil can fill neither the teacher's quota nor the share of another pupil", async () => {
  configure({ bhart: '2m' });
  await transfer('hand-out');
  as('nia', `cd ${handout}; head -c 100k /dev/urandom >0; for n in $(seq 50); do ln 0 $n; done`);
  as('erik', `head -c 300k /dev/urandom >${handout}/drawing`);
  const { nia, erik } = await transfer('collect');
  expect([erik?.copied, erik?.leftOut]).toEqual([3, []]);
  expect([nia?.copied, nia?.leftOut[0], nia?.leftOut.at(-1)]).toEqual([
    8,
    expect.stringContaining("too large for the teacher's free space"),
    'and 35 more',
  ]);
  as('bhart', 'head -c 2m /dev/urandom >film');
  expect(await farm('collect', 'bhart', '7a', 'task')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('quota of bhart'),
  });
  expect(names('bhart/Collected/class-7a')).toBe('task');
});

it("the server's reserve stays free, and a missing home is named", async () => {
  configure({}, '900000g');
  rmSync(homes('erik'), { recursive: true });
  expect(await transfer('hand-out')).toMatchObject({
    nia: { failed: "the server's disk is full" },
    erik: { failed: 'the home of erik does not exist yet' },
  });
});

it('refuses other classes, and folders that are not in the home of the teacher', async () => {
  as('bhart', 'ln -s ../ana other');
  for (const [args, message] of [
    ['hand-out bhart 8a task', 'bhart does not teach 8a'],
    ['hand-out bhart 7a ../ana', 'is not a folder in /home/bhart'],
    ['hand-out bhart 7a /etc', 'is not a folder in /home/bhart'],
    ['hand-out bhart 7a other', 'a symbolic link'],
    ['hand-out bhart 7a tusk', 'there is no such folder'],
    ['hand-out bhart 7a task --max-size 8k', 'too large'],
    ['collect bhart 7a task', 'no pupil of 7a has'],
  ] as const) {
    const { status, stderr } = await farm(...args.split(' '));
    expect([status, stderr], args).toEqual([2, expect.stringContaining(message)]);
  }
  expect([names('nia'), names('bhart')]).toEqual(['', 'other task']);
});

it('works with only the capabilities of a service that is not root', () => {
  const capabilities = '+chown,+dac_override,+fowner,+fsetid,+mknod';
  const service = ['--reuid=999', '--regid=999', '--clear-groups'];
  const granted = [`--inh-caps=${capabilities}`, `--ambient-caps=${capabilities}`];
  for (const what of ['hand-out', 'collect'])
    execFileSync('setpriv', [
      ...service,
      ...granted,
      process.execPath,
      command,
      '-C',
      directory,
      'user',
      what,
      'bhart',
      '7a',
      'task',
    ]);
  expect(lstatSync(homes('bhart/Collected/class-7a/task/nia/sheet')).uid).toBe(uids.bhart);
});

it('removes what a killed command has left, but not the files of one that runs', async () => {
  const names = ['0'.repeat(16), '1'.repeat(16), 'of-homes'].map((end) => `.farm-copy-${end}`);
  for (const name of names) mkdirSync(homes(`${name}/new`), { recursive: true });
  for (const name of names.slice(1)) utimesSync(homes(name), 1, 1);
  await transfer('hand-out');
  expect(names.map((name) => existsSync(homes(name)))).toEqual([true, false, true]);
});

it('a node sees the copies at once, and the running server counts them in the quota', async () => {
  const space = `handouts${process.pid % 10_000}`;
  const node = `${space}n`;
  configure({ nia: '1m' });
  mkdirSync(join(directory, 'state'));
  makeKey(directory);
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: {} });
  makeSpaces([space, node]);
  ip('-n', space, 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', node);
  for (const [where, nic, address] of [
    [space, 'eth1', '10.11.0.1/24'],
    [node, 'eth0', '10.11.0.11/24'],
  ] as const) {
    ip('-n', where, 'addr', 'add', address, 'dev', nic);
    ip('-n', where, 'link', 'set', nic, 'up');
  }
  const server = new ServiceProcess(space, command, [
    '-C',
    directory,
    'serve',
    '--only',
    'nfs',
    '--log-format',
    'json',
  ]);
  const url = (path: string): string =>
    `nfs://10.11.0.1/home/nia/${path}?nfsport=2049&mountport=2049&version=3&uid=${uids.nia}&gid=${uids.nia}`;
  const nfs = (...args: readonly string[]) => spawnSync('ip', ['netns', 'exec', node, ...args], { encoding: 'utf8' });
  try {
    await server.heard('serve.ready');
    writeFileSync(join(directory, 'drawing'), Buffer.alloc(300 * 1024, 1));
    expect(nfs('nfs-cp', join(directory, 'drawing'), url('first')).status).toBe(0);
    as('bhart', 'head -c 500k /dev/urandom >task/film');
    expect((await transfer('hand-out')).status).toBe(0);
    expect(nfs('nfs-cat', url(`${handout}/sheet`)).stdout).toBe('question\n');
    expect(nfs('nfs-cp', join(directory, 'drawing'), url('second')).status).not.toBe(0);
    await server.heard('quota.reached', ({ uid }) => uid === uids.nia);
  } finally {
    server.child.kill();
    await server.end();
    removeNamespaces([space, node]);
  }
});

it("nothing in a pupil's home stops a handout, a collection, a quota scan or its archiving", async () => {
  configure({ bhart: '100m', nia: '100m' });
  as('nia', `mkdir -p ${handout}`);
  fillAwkwardly(homes(`nia/${handout}`), uids.nia);
  expect((await transfer('hand-out')).status).toBe(0);
  expect(await transfer('collect')).toMatchObject({ status: 1, erik: { copied: 2 } });
  expect(text('bhart/Collected/class-7a/task/nia/thesis')).toBe('text');
  expect(await farm('usage')).toMatchObject({ status: 0, stdout: expect.stringContaining('nia') });
  const leavers = [{ login: 'nia', uid: uids.nia, shared: '/home', within: 'nia' }];
  expect(arrangeFolders({ directory, leavers, classes: [] }).archived).toEqual(['/home/nia']);
});
