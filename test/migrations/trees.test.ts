// What the conversion of a private tree of format 1 finds out about the node's changes.
import { afterEach, expect, it } from 'vitest';
import { convertTree } from '../../src/migrations/trees/convert-tree.ts';
import type { TreeBases } from '../../src/migrations/trees/tree-bases.ts';
import { client } from '../vfs/fixtures.ts';
import { imageOf, TestNode } from '../vfs/updates/node.ts';
import { downgrade } from './old-tree.ts';

let node: TestNode;
afterEach(() => node.close());

const owners = (...paths: readonly string[]) => paths.map((path) => node.tree.attributes(node.id(path)).uid);

const bases: TreeBases = (_node, recorded) => ({
  base: node.store.base,
  client,
  versions: node.stored
    .toSorted((one, other) => Number(other.base.version === recorded) - Number(one.base.version === recorded))
    .map(({ base, builtMs }) => ({ builtMs, load: () => base })),
});

async function downgradeAndConvert(): Promise<void> {
  await downgrade(node);
  convertTree(node.directory, client.host, bases);
}

const first = {
  '/etc/a': 'one',
  '/etc/b': 'one',
  '/etc/c': 'one',
  '/opt/app/old': 'one',
  '/srv': { uid: 100 },
  '/secret': {},
};
const second = {
  ...first,
  '/etc/a': 'two',
  '/opt/acme/solver': 'new',
  '/opt/app/new': 'new',
  '/srv': { uid: 102 },
  '/secret': { mode: 0o750 },
};

async function changeAll(): Promise<void> {
  node = new TestNode();
  node.nowMs = 1_000_000; // long before its journal was made
  await node.boot(imageOf(first));
  await node.replace('/etc/a', 'mine');
  await node.write('/etc/b', 'mine');
  await node.change('/etc/b', {}); // journals its times
  await node.mkdir('/srv/state');
  await node.change('/secret', { mode: 0o700 });
  await node.mkdir('/opt/acme');
  await node.remove('/opt/app');
  await node.mkdir('/opt/app');
}

it('gains all rules from the version that the node has booted', async () => {
  await changeAll();
  await downgradeAndConvert();
  const next = imageOf(second);
  const expected = ['/etc/a changed changed', '/opt/app changed changed', '/secret mode changed'];
  expect([node.conflicts(), node.conflicts(next)]).toEqual([[], expected]);
  await node.boot(next);
  expect(node.conflicts()).toEqual(expected);
  expect([node.paths('/opt/acme'), node.paths('/opt/app'), owners('/srv')]).toEqual([['/opt/acme/solver'], [], [102]]);
});

it('keeps and reports an owner that it may have from an earlier version, whether or not that is gone', async () => {
  await changeAll();
  await node.boot(imageOf({ ...first, '/srv': { uid: 102 } }));
  await node.change('/srv', { uid: 100 });
  const stored = node.stored.splice(1);
  await downgradeAndConvert();
  expect(node.conflicts()).toContain('/srv owner changed');
  node.stored.push(...stored);
  await downgradeAndConvert();
  await node.open();
  expect([owners('/srv'), node.conflicts()]).toEqual([[100], ['/srv owner changed']]);
});

it('opens nothing that the node may have closed, though a stored version has that mode', async () => {
  const withMode = (mode: number) => imageOf({ '/app.conf': { text: 'image', mode } });
  node = new TestNode();
  await node.boot(withMode(0o600));
  await node.boot(withMode(0o644));
  await node.change('/app.conf', { mode: 0o600 });
  await downgradeAndConvert();
  await node.open();
  expect([(await node.item('/app.conf')).mode, node.conflicts()]).toEqual([0o600, ['/app.conf mode changed']]);
});

it.each([
  ['before', ['/etc/a changed changed']],
  ['after', []],
])('tells that a file was written %s the node booted a version that existed by then', async (when, expected) => {
  // The journal's time is a real one, and these are far before and after it.
  node = new TestNode();
  node.nowMs = 1_000_000;
  await node.boot(imageOf(first));
  const next = imageOf({ ...first, '/etc/a': 'two' });
  node.stored.unshift({ base: next, builtMs: node.nowMs });
  if (when === 'before') await node.replace('/etc/a', 'mine');
  await node.boot(next);
  node.nowMs = Date.now() + 1_000_000;
  if (when === 'after') await node.replace('/etc/a', 'mine');
  await downgradeAndConvert();
  expect(node.conflicts()).toEqual(expected);
});

it('shows a removal that hides an update, and an owner whose id an earlier version has changed', async () => {
  const withId = (id: number) => ({ '/etc/passwd': `munge:x:${id}:1::/:\n`, '/etc/c': `for ${id}` });
  node = new TestNode();
  node.nowMs = 1_000_000;
  await node.boot(imageOf(withId(100)));
  await node.mkdir('/seed', { uid: 100 });
  await node.remove('/etc/c');
  // Without the earlier version, the boot renumbers nothing.
  const stored = node.stored.splice(0);
  await node.boot(imageOf(withId(102)));
  node.stored.push(...stored);
  expect(owners('/seed')).toEqual([100]);
  await downgradeAndConvert();
  await node.open();
  await node.open();
  expect([owners('/seed'), node.conflicts()]).toEqual([[100], ['/etc/c removed changed', '/seed owner changed']]);
});

it('shows an update that it hides already, and without the old version every changed file', async () => {
  await changeAll();
  await node.boot(imageOf({ ...first, '/etc/a': 'two' }));
  await downgradeAndConvert();
  expect(node.conflicts()).toEqual(['/etc/a changed changed']);
  node.stored.pop();
  await downgradeAndConvert();
  expect(node.conflicts().map((line) => line.split(' ')[0])).toEqual(['/etc/a', '/etc/b', '/opt/app']);
});

it('an unconverted tree is neither read nor served', async () => {
  await changeAll();
  await downgrade(node);
  expect(() => node.conflicts()).toThrow('has another format');
  await expect(node.open()).rejects.toMatchObject({ code: 'private.unconverted' });
});

it('infers nothing if only the first line lacks the number', async () => {
  await changeAll();
  await node.open();
  await node.write('/etc/c', 'mine');
  await downgrade(node, 1);
  convertTree(node.directory, client.host, () => expect.unreachable());
  await node.boot(imageOf(second));
  expect(node.conflicts()).toEqual(['/etc/a changed changed', '/opt/app changed changed', '/secret mode changed']);
});
