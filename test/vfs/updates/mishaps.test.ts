// Updates, reverts and boots of private trees that are damaged, held by a backup, or unusual.
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { graft, type OverlayFile } from '../../../src/vfs/graft.ts';
import { Draft } from '../../../src/vfs/updates/draft.ts';
import { forgetChanges } from '../../../src/vfs/updates/forget.ts';
import { restore } from '../../../src/vfs/updates/restore.ts';
import { imageOf, type Layout, TestNode } from './node.ts';

let node: TestNode;
afterEach(() => node.close());

const overlay = (path: string, text: string): OverlayFile => ({
  path,
  mode: 0o644,
  uid: 0,
  gid: 0,
  size: text.length,
  body: { kind: 'bytes', bytes: Buffer.from(text) },
});

function contentFile(path: string): string {
  return join(node.directory, 'content', String(node.store.object(node.id(path))?.content?.toString(16)));
}

describe('after a power failure has lost the data of', () => {
  it("the node's /etc/passwd, it boots a new image, and the file can be reverted", async () => {
    node = await TestNode.booted({ '/etc/passwd': 'one' });
    await node.replace('/etc/passwd', 'mine');
    rmSync(contentFile('/etc/passwd'));
    await node.boot(imageOf({ '/etc/passwd': 'two' }));
    await node.revertConflicts();
    await node.boot();
    expect(await node.text('/etc/passwd')).toBe('two');
  });

  it("a package's list, the conflict is still shown", async () => {
    const image = (status: string): Layout => ({ '/var/lib/dpkg/status': status, '/var/lib/dpkg/info': {} });
    node = await TestNode.booted(image('one'));
    await node.replace('/var/lib/dpkg/status', 'mine');
    await node.replace('/var/lib/dpkg/info/db.list', '/usr/bin/db\n');
    rmSync(contentFile('/var/lib/dpkg/info/db.list'));
    expect(node.conflicts(imageOf(image('two')))).toEqual(['/var/lib/dpkg packages changed']);
  });
});

it('a discarded file that a tagged version has hidden can be read and removed', async () => {
  node = new TestNode();
  await node.boot(graft(imageOf({ '/etc/motd': 'plain' }), [overlay('etc/motd$$HOST=n7$$', 'tagged')]));
  await node.write('/etc/motd$$$$', 'hidden');
  await node.write('/etc/motd', 'seen');
  const { keptIn = '' } = await node.revert('/etc');
  const kept = await Promise.all(node.paths(`${keptIn}/etc`).map((path) => node.text(path)));
  expect(kept.sort()).toEqual(['hidden', 'seen']);
  expect([await node.text('/etc/motd'), await node.text('/etc/motd$$$$')]).toEqual(['tagged', 'plain']);
  await node.remove('/.farm-discarded');
  expect(node.store.usage).toEqual({ bytes: 0, objects: 0 });
});

describe("reverting a conflict of modes does not give the image's mode to the node's", () => {
  it('program', async () => {
    node = await TestNode.booted({ '/tool': { text: 'image', mode: 0o777 } });
    await node.write('/tool', 'mine');
    await node.boot(imageOf({ '/tool': { text: 'image', mode: 0o4755 } }));
    await node.revertConflicts();
    expect(await node.item('/tool')).toEqual({ text: 'image', mode: 0o4755, uid: 0 });
  });

  it('secret', async () => {
    node = await TestNode.booted({ '/app.conf': { text: 'image', mode: 0o640 } });
    await node.change('/app.conf', { mode: 0o600 });
    await node.write('/app.conf', 'password');
    await node.boot(imageOf({ '/app.conf': 'image' }));
    const { keptIn } = await node.revertConflicts();
    expect([await node.item('/app.conf'), await node.item(`${keptIn}/app.conf`)]).toEqual([
      { text: 'image', mode: 0o644, uid: 0 },
      { text: 'password', mode: 0o600, uid: 0 },
    ]);
  });
});

it('a merged directory, which may be a mount point, keeps its handle through a revert', async () => {
  node = await TestNode.booted({ '/mnt': {} });
  await node.mkdir('/mnt/scratch');
  await node.write('/mnt/notes', 'mine');
  await node.boot(imageOf({ '/mnt/scratch': {} }));
  const id = node.id('/mnt/scratch');
  await node.revert('/mnt');
  expect([node.id('/mnt/scratch'), node.tree.attributes(id).kind]).toEqual([id, 'directory']);
});

it('the files of containers and chroots keep their owners when the image renumbers its accounts', async () => {
  const image = (id: number): Layout => ({ '/etc/passwd': `munge:x:${id}:1::/:\n`, '/var/lib': {}, '/srv': {} });
  node = await TestNode.booted(image(999));
  for (const path of ['/srv/guest', '/srv/guest/etc', '/srv/guest/bin', '/srv/etc', '/var/lib/containers'])
    await node.mkdir(path);
  await node.write('/srv/guest/etc/passwd', 'postgres:x:999:1::/:\n');
  await node.write('/srv/etc/passwd', "a copy in a daemon's jail");
  const paths = ['/srv/guest/table', '/var/lib/containers/volume', '/srv/seed'];
  for (const path of paths) await node.write(path, 'data', { uid: 999 });
  await node.boot(imageOf(image(998)));
  expect(paths.map((path) => node.tree.attributes(node.id(path)).uid)).toEqual([999, 999, 998]);
});

describe('when an image makes hard links of two files', () => {
  const apart = { '/a': 'same', '/b': 'same' };
  const linked = { '/a': 'same', '/b': '= /a' };

  it.each([true, false])('both keep what the node wrote (the old version is stored: %s)', async (isStored) => {
    node = await TestNode.booted(apart);
    for (const path of ['/a', '/b']) await node.write(path, `mine in ${path}`);
    if (!isStored) node.stored = [];
    await node.boot(imageOf(linked));
    expect([await node.text('/a'), await node.text('/b')]).toEqual(['mine in /a', 'mine in /b']);
  });

  it('the written one outlasts a change of mode to the other', async () => {
    node = await TestNode.booted(apart);
    await node.write('/a', 'mine');
    await node.change('/b', { mode: 0o600 });
    node.stored = [];
    await node.boot(imageOf(linked));
    expect(await node.text('/a')).toBe('mine');
  });

  it('what the node wrote to one does not show in the other', async () => {
    node = await TestNode.booted(apart);
    await node.write('/a', 'mine');
    await node.boot(imageOf(linked));
    expect([await node.text('/a'), await node.text('/b'), node.conflicts()]).toEqual(['mine', 'same', []]);
  });
});

describe("what the node wrote through one of the image's hard links stays when the other", () => {
  const image = (text: string): Layout => ({ '/bin/a': text, '/etc/b': '= /bin/a' });
  const texts = async () => [await node.text('/bin/a'), await node.text('/etc/b')];

  it('is reverted', async () => {
    node = await TestNode.booted(image('one'));
    await node.remove('/bin/a');
    await node.write('/etc/b', 'mine');
    await node.revert('/bin/a');
    expect([await texts(), node.conflicts()]).toEqual([['one', 'mine'], []]);
    expect(node.conflicts(imageOf(image('two')))).toEqual(['/etc/b changed changed']);
  });

  it('is replaced by an equal file', async () => {
    node = await TestNode.booted(image('one'));
    await node.replace('/bin/a', 'one');
    await node.write('/etc/b', 'mine');
    await node.boot(imageOf(image('two')));
    expect([await texts(), node.conflicts()]).toEqual([
      ['one', 'mine'],
      ['/bin/a changed changed', '/etc/b changed changed'],
    ]);
  });

  it('is forgotten', async () => {
    node = new TestNode();
    await node.boot(imageOf(image('one')), ['/etc']);
    await node.write('/etc/b', 'mine');
    await node.boot(undefined, ['/etc']);
    expect(await texts()).toEqual(['one', 'mine']);
  });
});

it('a boot that forgets leaves the files that a backup is reading, and frees them afterwards', async () => {
  node = new TestNode();
  await node.boot(imageOf({ '/a': 'image' }), []);
  for (const path of ['/a', '/b']) await node.write(path, 'mine');
  const files = () => readdirSync(join(node.directory, 'content')).length;
  node.store.hold();
  await forgetChanges(node.store, [], node.nowMs);
  await node.store.save();
  expect([node.paths(), files()]).toEqual([['/a'], 2]);
  node.store.unused.release();
  await node.store.save();
  expect(files()).toBe(0);
});

it.each(['inside', 'delete'] as const)(
  'no step goes through all of a large directory (treatment: %s)',
  async (treatment) => {
    const count = 500;
    node = await TestNode.booted({ '/a': 'image' });
    await node.write('/a', 'mine');
    await node.mkdir('/spool');
    for (let number = 0; number < count; number++) await node.link('/a', `/spool/${number}`);
    const { state } = node.store.root;
    const names = state.names.get(node.id('/spool'));
    if (names === undefined) throw new Error('/spool is empty');
    const entries = [...names];
    const perStep = [0];
    names[Symbol.iterator] = function* () {
      for (const entry of entries) {
        perStep.push((perStep.pop() ?? 0) + 1);
        yield entry;
      }
    };
    for (const _step of restore(new Draft(node.store, state, node.nowMs), ({ path }) =>
      path === '/a' ? 'delete' : treatment,
    ))
      perStep.push(0);
    expect(Math.max(...perStep)).toBeGreaterThan(0);
    expect(Math.max(...perStep)).toBeLessThan(count / 2);
  },
);
