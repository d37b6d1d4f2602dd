// farm private conflicts, revert, undo and keep, and the key forget, on a farm whose nodes have written through its views.
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { mac } from '../../../src/base/addresses.ts';
import { systemClock } from '../../../src/base/clock.ts';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import { silentLog } from '../../../src/base/log.ts';
import { privateCommand } from '../../../src/cli/files/private.ts';
import { loadFarm } from '../../../src/config/config.ts';
import { addNodes } from '../../../src/config/edit/add-nodes.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { changeServedTree } from '../../../src/conflicts/end.ts';
import { forgetFindings } from '../../../src/doctor/nodes/forget.ts';
import { Images } from '../../../src/image-store/images.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { NodeViews } from '../../../src/roots/views.ts';
import type { Tree } from '../../../src/vfs/tree.ts';
import { makeImage } from '../../support/made-image.ts';
import { runCommand } from '../../support/run-command.ts';

let directory: string;
const farm = (...words: string[]) => runCommand(privateCommand(), directory, ['private', ...words]);
const status = (version: string) => `Package: libssl3\nStatus: install ok installed\nVersion: ${version}\n`;
const publish = (text: string) =>
  makeImage(join(directory, 'images'), {
    name: 'debian-13',
    files: { 'etc/motd': `${text}\n`, 'var/lib/dpkg/status': status(text), 'var/log/boot': text },
    built: Date.now(),
  });

/** Starts a server's views, and boots a node for `act`. */
async function boot<Result>(name: string, act: (tree: Tree, views: NodeViews) => Promise<Result>): Promise<Result> {
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const images = new Images(directory, live.published.overlay);
  const views = new NodeViews(live, images, systemClock, silentLog);
  try {
    const address = live.published.byName.get(name)?.address;
    const view = address && (await whenReady(() => views.mount(address, `/${images.current('debian-13')}`, 800)));
    if (!view) throw new Error(`${name} has no root`);
    return await act(view.tree, views);
  } finally {
    await views.close();
  }
}

const idOf = (tree: Tree, path: string) =>
  path
    .split('/')
    .slice(1)
    .reduce((id, name) => tree.lookup(id, name), tree.root);

async function write(tree: Tree, path: string, text: string): Promise<void> {
  await tree.change(idOf(tree, path), { size: 0 });
  await tree.write(idOf(tree, path), 0, Buffer.from(text));
}

async function read(tree: Tree, path: string): Promise<string> {
  const bytes = Buffer.alloc(tree.attributes(idOf(tree, path)).size);
  await tree.read(idOf(tree, path), 0, bytes);
  return bytes.toString();
}

function addToProfile(...lines: readonly string[]): void {
  const path = join(directory, 'farm.yaml');
  const added = lines.map((line) => `    ${line}\n`).join('');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/^ {4}shared:.*\n/m, added));
}

beforeEach(async () => {
  directory = join(mkdtempSync(join(tmpdir(), 'farm-conflicts-')), 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  await addNodes(
    directory,
    [1, 2, 3].map((id) => ({ mac: mac(`52:54:00:00:00:0${id}`) })),
  );
  await publish('1');
  for (const name of ['n1', 'n2']) await boot(name, (tree) => write(tree, '/etc/motd', 'mine\x1b[2J\n'));
  await boot('n1', (tree) => write(tree, '/var/lib/dpkg/status', status('2')));
  await publish('3');
});
afterEach(() => rmSync(join(directory, '..'), { recursive: true }));

it('conflicts are folded by node, and their differences are safe to print', async () => {
  expect((await farm('conflicts')).stdout).toBe(
    'NODES   PATH           ON THE NODE     IN THE IMAGE\nn[1-2]  /etc/motd      changed         changed\nn1      /var/lib/dpkg  other packages  changed\n',
  );
  const { stdout } = await farm('conflicts', '--diff');
  expect(stdout).toMatch(/^-3\n\+mine\?\[2J$/m);
  expect(stdout).toMatch(/^libssl3 +3 +2$/m);
  expect(JSON.parse((await farm('conflicts', 'n[2-3]', '/etc', '--json')).stdout)).toEqual([
    { path: '/etc/motd', node: 'changed', image: 'changed', nodes: ['n2'] },
  ]);
});

it('a dry run and the differences name every file, and change nothing', async () => {
  await boot('n2', async (tree) => {
    const made = await tree.create(tree.root, 'made', { kind: 'directory' }, {});
    for (let count = 0; count < 30; count++) await tree.create(made, `file-${count}`, { kind: 'file' }, {});
  });
  const { stdout: before } = await farm('conflicts', '--diff');
  expect(before).toContain('a revert takes back:\n  /var/lib/dpkg/status\n');
  expect((await farm('revert', 'n1', '--conflicts', '--dry-run')).stdout).toBe(
    'n1: would revert 2 paths at the next boot\n  /etc/motd\n  /var/lib/dpkg/status\n',
  );
  expect((await farm('revert', 'n2', '/made', '--dry-run')).stdout.match(/^ {2}\/made/gm)).toHaveLength(31);
  expect([(await farm('conflicts', '--diff')).stdout, (await farm('undo', 'all')).stdout]).toEqual([
    before,
    'n[1-3]: nothing to undo\n',
  ]);
});

it('revert and keep end them without a server, and a second run changes nothing', async () => {
  expect((await farm('keep', 'n2', '/etc/motd')).stdout).toBe('n2: kept 1 path\n  /etc/motd\n');
  expect(JSON.parse((await farm('revert', 'all', '--conflicts', '--json')).stdout)).toEqual([
    { node: 'n1', paths: ['/etc/motd', '/var/lib/dpkg/status'], waiting: true },
    { node: 'n2', paths: [] },
    { node: 'n3', paths: [] },
  ]);
  expect((await farm('conflicts')).stdout).toMatch(/^n1 +\/var\/lib\/dpkg +waits for a restart/m);
  expect(await boot('n1', (tree) => read(tree, '/etc/motd'))).toBe('3\n');
  expect((await farm('revert', 'all', '--conflicts')).stdout).toBe('n[1-3]: nothing to revert\n');
  expect((await farm('conflicts')).stdout).toBe('No conflicts.\n');
  expect(await boot('n2', (tree) => read(tree, '/etc/motd'))).toBe('mine\x1b[2J\n');
});

it('a revert of /.farm-discarded says why nothing happens', async () => {
  expect(await farm('revert', 'n3', '/.farm-discarded/')).toMatchObject({
    stdout: 'n3: nothing to revert\n',
    stderr: expect.stringMatching(/^note: .*\/\.farm-discarded.*on the node\n$/),
  });
});

it('undo cancels a waiting revert, and puts back what one has taken', async () => {
  const { stdout: conflicts } = await farm('conflicts');
  expect((await farm('revert', 'all', '--conflicts')).stderr).toBe(
    "note: n2: the new image's files take effect at the next boot\n" +
      'note: nothing changes until you restart n1; to cancel, run: farm private undo n1\n',
  );
  expect((await farm('undo', 'n[1-2]')).stdout).toBe(
    'n1: cancelled the revert that was to happen at a boot\nn2: put back 1 path\n  /etc/motd\n',
  );
  for (const name of ['n1', 'n2']) expect(await boot(name, (tree) => read(tree, '/etc/motd'))).toBe('mine\x1b[2J\n');
  expect((await farm('conflicts')).stdout).toBe(conflicts);
});

it('a revert without a conflict is shown while it waits, and when a later change has stopped it', async () => {
  const install = (tree: Tree, version: string) => write(tree, '/var/lib/dpkg/status', status(version));
  const shown = async () => (await farm('conflicts', 'n3')).stdout;
  await boot('n3', async (tree, views) => {
    await install(tree, '4');
    await changeServedTree(views.trees, {
      node: 'n3',
      action: 'revert',
      paths: ['/var/lib/dpkg'],
      onlyConflicts: false,
    });
    expect(await shown()).toMatch(/^n3 +\/var\/lib\/dpkg\/status +waits for a restart +unchanged$/m);
    await install(tree, '5');
  });
  expect(await boot('n3', (tree) => read(tree, '/var/lib/dpkg/status'))).toBe(status('5'));
  expect(await shown()).toMatch(/^n3 +\/var\/lib\/dpkg\/status +changed after a revert/m);
});

it('a server reverts on a running node, and on one that is off', async () => {
  const seen = await boot('n1', async (tree, views) => {
    for (const node of ['n1', 'n2'])
      await changeServedTree(views.trees, { node, action: 'revert', paths: ['/etc'], onlyConflicts: false });
    return read(tree, '/etc/motd');
  });
  expect([seen, (await farm('conflicts', '/etc')).stdout]).toEqual(['3\n', 'No conflicts.\n']);
});

it('a damaged tree is named, and hides no other', async () => {
  appendFileSync(join(directory, 'state/private/n1/journal'), '[{"what":1}]\n');
  expect(await farm('conflicts')).toMatchObject({
    status: 2,
    stdout: expect.stringMatching(/^n2 +\/etc\/motd/m),
    stderr: expect.stringMatching(/^farm: n1: .*journal line/),
  });
  expect(await farm('revert', 'all', '--conflicts')).toMatchObject({
    status: 2,
    stdout: expect.stringContaining('n2: reverted'),
  });
});

it.each([
  [['revert', 'n1'], 'no path is given'],
  [['revert', '/etc/motd'], 'no node is given'],
  [['revert', 'n1', 'etc/motd'], 'neither a node nor an absolute path'],
  [['keep', 'n9', '/etc/motd'], 'no node n9'],
])('%j is refused', async (words, message) => {
  expect(await farm(...words)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
});

it('with forget, nodes have no conflicts, and boot the image except for the listed paths', async () => {
  addToProfile('forget: { except: [/var/log] }');
  expect((await farm('conflicts')).stdout).toBe('No conflicts.\n');
  await boot('n1', async (tree) => {
    for (const path of ['/etc/motd', '/var/log/boot']) await write(tree, path, 'mine');
  });
  expect(await boot('n1', async (tree) => [await read(tree, '/etc/motd'), await read(tree, '/var/log/boot')])).toEqual([
    '3\n',
    'mine',
  ]);
});

it.each([
  [['forget: true'], undefined],
  [['root: ram'], 'homes'],
  [['root: ram', 'shared: [/home]'], undefined],
  [['forget: { except: [/var/log] }', 'root: ram', 'shared: [/home]'], 'forget.except'],
])('doctor on %j warns of %s', (lines, word) => {
  addToProfile(...lines);
  appendFileSync(join(directory, 'farm.yaml'), 'users: { ann: { uid: 1001 } }\n');
  expect(forgetFindings(loadFarm(directory)).map(({ message }) => message)).toEqual(
    word === undefined ? [] : [expect.stringContaining(word)],
  );
});

it.each(['[/var/log]', '{ except: [var/log] }', '{ except: [/var/*] }', '{ except: [/var/../etc] }'])(
  'forget: %s is refused',
  (value) => {
    addToProfile(`forget: ${value}`);
    expect(() => loadFarm(directory)).toThrow(/forget.*expected/s);
  },
);
