// What a private tree does at an update, in the cases that the model lacks.
import { afterEach, describe, expect, it, vi } from 'vitest';
import { Journal } from '../../../src/base/journal/journal.ts';
import { graft, type OverlayFile } from '../../../src/vfs/graft.ts';
import { realPath } from '../../../src/vfs/private/root.ts';
import { keepMore } from '../../../src/vfs/updates/forget.ts';
import { revertPaths } from '../../../src/vfs/updates/revert.ts';
import { imageOf, type Layout, TestNode } from './node.ts';

let node: TestNode;
afterEach(async () => {
  vi.restoreAllMocks();
  await node.close();
});

const overlay = (path: string, text: string): OverlayFile => ({
  path,
  mode: 0o644,
  uid: 0,
  gid: 0,
  size: text.length,
  body: { kind: 'bytes', bytes: Buffer.from(text) },
});
const owners = (...paths: readonly string[]) => paths.map((path) => node.tree.attributes(node.id(path)).uid);

describe('system accounts', () => {
  const withIds = (munge: number, statd: number): Layout => ({
    '/etc/passwd': `root:x:0:0::/:\nmunge:x:${munge}:1::/:\nstatd:x:${statd}:1::/:\nguest:x:${munge + 1000}:1::/:\n`,
    '/var/lib/munge': { uid: munge, mode: 0o711 },
  });

  it('keep their directories and files when two of them swap ids, and after a rollback', async () => {
    node = await TestNode.booted(withIds(100, 101));
    const first = node.store.base;
    await node.write('/var/lib/munge/seed', 'seed', { uid: 100 });
    await node.mkdir('/var/lib/nfs', { uid: 101 });
    await node.write('/notes', 'of a user', { uid: 1100 });
    const paths = ['/var/lib/munge', '/var/lib/munge/seed', '/var/lib/nfs', '/notes'];
    await node.boot(imageOf(withIds(101, 100)));
    await node.open();
    expect([owners(...paths), node.conflicts()]).toEqual([[101, 101, 100, 1100], []]);
    await node.boot(first);
    expect(owners(...paths)).toEqual([100, 100, 101, 1100]);
  });

  it("follow the node's own /etc/passwd until that is reverted", async () => {
    node = await TestNode.booted(withIds(100, 101));
    await node.write('/var/lib/munge/seed', 'seed', { uid: 100 });
    await node.replace('/etc/passwd', `${await node.text('/etc/passwd')}tester:x:1900:1::/:\n`);
    await node.boot(imageOf(withIds(102, 101)));
    expect([owners('/var/lib/munge/seed'), node.conflicts()]).toEqual([[100], ['/etc/passwd changed changed']]);
    await node.revertConflicts();
    await node.boot();
    expect(owners('/var/lib/munge', '/var/lib/munge/seed')).toEqual([102, 102]);
  });
});

it('a program that the node wrote does not become setuid with the image, and that is reported', async () => {
  node = await TestNode.booted({ '/tool': { text: 'image', mode: 0o777 } });
  await node.write('/tool', 'mine');
  await node.boot(imageOf({ '/tool': { text: 'image', mode: 0o4755 } }));
  expect([await node.item('/tool'), node.conflicts()]).toEqual([
    { text: 'mine', mode: 0o777, uid: 0 },
    ['/tool mode changed'],
  ]);
});

it('a renamed file outlasts its source', async () => {
  node = await TestNode.booted({ '/etc/app.example': 'settings' });
  await node.rename('/etc/app.example', '/etc/app.conf');
  await node.boot(imageOf({ '/etc': {} }));
  expect([await node.text('/etc/app.conf'), node.conflicts()]).toEqual(['settings', []]);
});

it('a change through the second name of a hard link is a conflict', async () => {
  node = await TestNode.booted({ '/bin/a': 'one', '/sbin/b': '= /bin/a' });
  await node.write('/sbin/b', 'mine');
  await node.remove('/bin/a');
  expect(node.conflicts(imageOf({ '/bin/a': 'two', '/sbin/b': '= /bin/a' }))).toContain('/sbin/b changed changed');
});

it('logs and caches are no conflicts', async () => {
  const paths = [
    '/var/log/dpkg.log',
    '/var/cache/apt/pkgcache.bin',
    '/usr/lib/__pycache__/os.pyc',
    '/etc/passwd-',
    '/etc/motd',
  ];
  const all = (text: string) => Object.fromEntries(paths.map((path) => [path, text]));
  node = await TestNode.booted(all('one'));
  for (const path of paths) await node.write(path, 'mine');
  await node.boot(imageOf(all('two')));
  expect([node.conflicts(), await node.text('/var/log/dpkg.log')]).toEqual([['/etc/motd changed changed'], 'mine']);
});

it("a new language is no conflict with the link that each boot makes, but it is with a user's file", async () => {
  const path = '/etc/default/locale';
  const german = imageOf({ [path]: 'LANG=de_DE.UTF-8' });
  node = await TestNode.booted({ [path]: 'LANG=C.UTF-8' });
  await node.write(path, 'LANG=fr_FR.UTF-8');
  expect(node.conflicts(german)).toEqual([`${path} changed changed`]);
  await node.remove(path);
  await node.symlink(path, '../locale.conf');
  expect(node.conflicts(german)).toEqual([]);
});

describe('under a running node', () => {
  it('a directory keeps its handle when an overlay adds files to it, across a restart, and when those go', async () => {
    node = await TestNode.booted({ '/opt': {} });
    const image = node.store.base;
    await node.mkdir('/opt/acme');
    await node.mkdir('/opt/acme/data');
    const ids = () => [node.id('/opt/acme'), node.tree.parent(node.id('/opt/acme/data')), node.tree.attributes(id).id];
    const id = node.id('/opt/acme');
    await node.replaceBase(graft(image, [overlay('opt/acme/solver', 'new')]));
    await node.open();
    await node.tree.create(id, 'made', { kind: 'file' }, {});
    expect([ids(), [...node.paths('/opt/acme')].sort()]).toEqual([
      [id, id, id],
      ['data', 'made', 'solver'].map((name) => `/opt/acme/${name}`),
    ]);
    expect([...node.tree.entries(node.id('/opt'), 0)].map((entry) => entry.id)).toEqual([id]);
    await node.replaceBase(image);
    expect(ids()).toEqual([id, id, id]);
  });

  it('a new tagged version does not make the written plain file disappear', async () => {
    node = await TestNode.booted({ '/etc/motd': 'plain' });
    await node.write('/etc/motd', 'mine');
    await node.replaceBase(graft(node.store.base, [overlay('etc/motd$$HOST=n7$$', 'tagged')]));
    expect([await node.text('/etc/motd'), node.conflicts()]).toEqual(['mine', ['/etc/motd changed changed']]);
    await node.revert('/etc/motd');
    expect(await node.text('/etc/motd')).toBe('tagged');
  });

  it('a reverted program stays open, in a directory that only root can enter', async () => {
    node = await TestNode.booted({ '/usr/bin/tool': 'image', '/bin': '-> usr/bin' });
    await node.replace('/usr/bin/tool', 'mine');
    const id = node.id('/usr/bin/tool');
    const { paths, keptIn = '' } = await node.revert('/bin/tool');
    expect([paths, await node.text('/usr/bin/tool')]).toEqual([['/usr/bin/tool'], 'image']);
    expect([node.id(`${keptIn}/usr/bin/tool`), (await node.item(keptIn)).mode]).toEqual([id, 0o700]);
    expect(await node.revert('/bin/tool')).toEqual({ paths: [], keptIn: undefined });
  });

  it('reverting everything leaves the mount points', async () => {
    node = await TestNode.booted({});
    for (const path of ['/net', '/net/data', '/other']) await node.mkdir(path);
    await node.write('/net/notes', 'mine');
    const id = node.id('/net/data');
    const { paths } = await revertPaths(node.store, ['/'], node.nowMs, {
      next: node.store.base,
      history: node.history,
      mountPoints: ['/net/data'],
    });
    expect([paths, node.id('/net/data')]).toEqual([['/net/notes', '/other'], id]);
  });

  it.each(['made anew', 'renamed there'])(
    "a directory that was %s takes the booted image's new owner, and keeps its files",
    async (how) => {
      const layoutWith = (uid: number) => ({ '/db': { uid, mode: 0o750 }, '/other': {} });
      node = await TestNode.booted(layoutWith(100));
      await node.remove('/db');
      await (how === 'made anew' ? node.mkdir('/db') : node.rename('/other', '/db'));
      await node.write('/db/data', 'data');
      const next = imageOf(layoutWith(101));
      expect(await node.revertConflicts('', next)).toEqual({ paths: ['/db'], keptIn: undefined, waiting: true });
      await node.boot(next);
      await node.open();
      expect(node.conflicts()).toEqual([]);
      expect(Object.fromEntries(await node.items())).toMatchObject({
        '/db': { uid: 101, mode: 0o750 },
        '/db/data': { text: 'data' },
      });
      expect(node.conflicts(imageOf(layoutWith(100)))).toEqual(['/db owner changed']);
    },
  );

  it('a replaced directory stays with its account when it is reverted before a boot that renumbers it', async () => {
    const accounts = (...names: string[]) =>
      names.map((name, index) => `${name}:x:${100 + index}:0::/:/bin/false\n`).join('');
    node = await TestNode.booted({ '/etc/passwd': accounts('db', 'web'), '/db': { uid: 100, mode: 0o750 } });
    await node.remove('/db');
    await node.mkdir('/db', { uid: 100, mode: 0o755 });
    const next = imageOf({ '/etc/passwd': accounts('new', 'db', 'web'), '/db': { uid: 101, mode: 0o700 } });
    await node.revertConflicts('', next);
    expect((await node.items()).get('/db')).toMatchObject({ uid: 100, mode: 0o755 });
    await node.boot(next);
    expect(node.conflicts()).toEqual([]);
    expect((await node.items()).get('/db')).toMatchObject({ uid: 101, mode: 0o700 });
  });

  it("a directory in place of a file is set aside when the file's new mode is taken", async () => {
    node = await TestNode.booted({ '/a': 'one' });
    await node.remove('/a');
    await node.mkdir('/a');
    await node.write('/a/data', 'data');
    await node.boot(imageOf({ '/a': { text: 'one', mode: 0o600 } }));
    const { keptIn } = await node.revertConflicts();
    expect([node.conflicts(), await node.text('/a'), await node.text(`${keptIn}/a/data`)]).toEqual([[], 'one', 'data']);
  });

  it('conflicts with the next image can be ended before the boot', async () => {
    node = await TestNode.booted({ '/a': 'one', '/b': 'one', '/srv': {} });
    for (const path of ['/a', '/b']) await node.write(path, 'mine');
    for (const path of ['/srv/kept', '/srv/reverted']) await node.mkdir(path, { mode: 0o700 });
    await node.write('/srv/reverted/data', 'data');
    const next = imageOf({
      '/a': 'two',
      '/b': 'two',
      '/srv/kept': { mode: 0o750 },
      '/srv/reverted': { mode: 0o750 },
      '/srv/kept/new': 'new',
    });
    for (const path of ['/a', '/srv/kept']) await node.keep(path, next);
    await node.revertConflicts('', next);
    expect(node.conflicts(next)).toEqual([]);
    await node.boot(next);
    expect(Object.fromEntries(await node.items())).toMatchObject({
      '/a': { text: 'mine' },
      '/b': { text: 'two' },
      '/srv/kept': { mode: 0o700 },
      '/srv/kept/new': { text: 'new' },
      '/srv/reverted': { mode: 0o750 },
      '/srv/reverted/data': { text: 'data' },
    });
  });
});

describe('packages', () => {
  const image = (version: string): Layout => ({
    '/var/lib/dpkg/status': `libssl ${version}`,
    '/var/lib/dpkg/info/libssl.list': '/lib\n/lib/libssl.so\n',
    '/usr/lib/libssl.so': version,
    '/lib': '-> usr/lib',
    '/usr/bin': {},
    '/etc/motd': version,
    '/etc/systemd/system': {},
  });

  async function install(): Promise<void> {
    node = await TestNode.booted(image('1'));
    await node.replace('/var/lib/dpkg/status', 'libssl 2, db 1');
    await node.replace('/var/lib/dpkg/info/libssl.list', '/lib\n/lib/libssl.so\n');
    await node.replace('/usr/lib/libssl.so', '2');
    await node.write(
      '/var/lib/dpkg/info/db.list',
      '/usr/bin\n/usr/bin/db\n/usr/lib/db\n/usr/lib/db/db.service\n/var/lib/db\n',
    );
    for (const path of ['/usr/lib/db', '/var/lib/db']) await node.mkdir(path);
    for (const path of ['/usr/bin/db', '/usr/lib/db/db.service', '/var/lib/db/table', '/usr/bin/mine', '/etc/motd'])
      await node.write(path, 'of the node');
    await node.symlink('/etc/systemd/system/db.service', '/lib/db/db.service');
  }

  it('are one conflict, and no file of theirs follows the image alone', async () => {
    await install();
    expect(node.conflicts()).toEqual([]);
    await node.boot(imageOf(image('2')));
    await node.boot(imageOf(image('3')));
    expect(node.conflicts()).toEqual(['/etc/motd changed changed', '/var/lib/dpkg packages changed']);
    expect(await node.text('/usr/lib/libssl.so')).toBe('2');
    await node.keep();
    expect(node.conflicts()).toEqual([]);
  });

  it.each(['/var/lib/dpkg', '/var/lib/dpkg/status'])(
    'return together if %s is reverted, and other files stay',
    async (path) => {
      await install();
      await node.boot(imageOf(image('3')));
      await node.revert(path);
      await node.boot();
      const clean = await TestNode.booted(image('3'));
      const own = node.paths().filter((each) => !each.startsWith('/.farm-discarded') && !clean.has(each));
      await clean.close();
      expect(own.sort()).toEqual(['/usr/bin/mine', '/var/lib/db', '/var/lib/db/table']);
      expect([await node.text('/usr/lib/libssl.so'), node.conflicts()]).toEqual(['3', ['/etc/motd changed changed']]);
    },
  );
});

describe('forgetting', () => {
  const layout = { '/etc/motd': 'image', '/var/log': {}, '/log': '-> var/log' };

  it('deletes only what was written while it was on, outside the paths that were kept then', async () => {
    node = await TestNode.booted(layout);
    await node.write('/etc/motd', 'earlier');
    const first = await node.boot(undefined, ['/log']);
    await node.write('/etc/motd', 'later');
    await node.write('/var/log/messages', 'logged');
    expect(await node.boot(undefined, ['/log'])).toBeUndefined();
    expect([await node.text('/etc/motd'), await node.text('/var/log/messages')]).toEqual(['image', 'logged']);
    const second = await node.boot(undefined, []);
    await node.boot();
    await node.write('/etc/motd', 'while it was off');
    const third = await node.boot(undefined, []);
    const kept = [...(await node.items())].filter(
      ([path, { text }]) => path.startsWith('/.farm') && text !== undefined,
    );
    expect(Object.fromEntries(kept.map(([path, { text }]) => [path, text]))).toEqual({
      [`${first}/etc/motd`]: 'earlier',
      [`${second}/var/log/messages`]: 'logged',
      [`${third}/etc/motd`]: 'while it was off',
    });
  });

  it.each([[undefined], [['/etc']]])(
    'deletes nothing that the profile has kept for a while without a boot: %j',
    async (except) => {
      node = await TestNode.booted(layout);
      await node.boot(undefined, []);
      await keepMore(node.store, except);
      await node.write('/etc/motd', 'meant to stay');
      expect(await node.text(`${await node.boot(undefined, [])}/etc/motd`)).toBe('meant to stay');
    },
  );

  it.each([
    ['a link', { '/srv/wiki': 'wiki-2' }],
    ['a link to a link', { '/srv/wiki': '/srv/current', '/srv/current': 'wiki-2' }],
    ['a link in a directory of its own', { '/srv/wiki': 'links/wiki', '/srv/links/wiki': '../wiki-2' }],
  ])('keeps a path to which the node has made %s, and nothing beside it', async (_, links) => {
    node = await TestNode.booted({ '/srv': {} });
    for (const path of ['/srv/wiki-2', '/srv/wiki-2/data', '/srv/links']) await node.mkdir(path);
    await node.write('/srv/wiki-2/data/pages', 'one year');
    await node.write('/srv/wiki-2/cache', 'not kept');
    for (const [path, target] of Object.entries(links)) await node.symlink(path, target);
    for (let boots = 0; boots < 3; boots++) await node.boot(undefined, ['/srv/wiki/data']);
    expect(await node.text(realPath(node.store.root, '/srv/wiki/data/pages'))).toBe('one year');
    expect(node.has('/srv/wiki-2/cache')).toBe(false);
  });

  it('a clean node sets nothing aside', async () => {
    node = await TestNode.booted(layout);
    expect([await node.boot(undefined, []), node.has('/.farm-discarded')]).toEqual([undefined, false]);
  });
});

it('a revert that cannot be saved says so, and loses nothing in a crash', async () => {
  node = await TestNode.booted({ '/a': 'image' });
  await node.write('/a', 'mine');
  const full = Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });
  vi.spyOn(Journal.prototype, 'compactIncrementally').mockRejectedValue(full);
  vi.spyOn(Journal.prototype, 'compact').mockImplementation(() => {
    throw full;
  });
  await node.revert('/a');
  await expect(node.store.save()).rejects.toMatchObject({ code: 'NOSPC' });
  vi.restoreAllMocks();
  await node.open();
  expect(await node.text('/a')).toBe('mine');
});
