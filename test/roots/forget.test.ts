// Tests what a node with `forget` keeps.
import { expect, it } from 'vitest';
import { ServedNode } from '../overlays/managed/served-node.ts';

const profile = 'forget: true';
const withAnn = { profile, more: 'users: { ann: { uid: 1500, home: /users/ann } }' };

async function withEssay(node: ServedNode): Promise<void> {
  for (const path of ['/users', '/users/ann']) await node.create(path, { kind: 'directory' });
  for (const path of ['/users/ann/essay', '/users/stray']) await node.append(path, 'text');
}

it("a boot keeps a user's home in the private tree, and nothing beside it", async () => {
  const node = await ServedNode.start(withAnn);
  await node.boot();
  await withEssay(node);
  await node.boot();
  expect([await node.names('/users'), await node.read('/users/ann/essay')]).toEqual([['ann'], 'text']);
});

it('the home of a user who came and went since the last boot is set aside, and not deleted', async () => {
  const node = await ServedNode.start({ profile });
  await node.boot();
  await node.configure(withAnn);
  await withEssay(node);
  await node.configure({ profile });
  await node.boot();
  expect([await node.find('/users'), await node.keptVersions('/users/ann/essay')]).toEqual([undefined, ['text']]);
});

it('a mount of the image on a running node forgets nothing, and one of another version is refused', async () => {
  const node = await ServedNode.start({ profile });
  await node.boot();
  node.hasRoot = true;
  await node.append('/etc/note', 'text');
  await node.boot();
  await node.newImage({ 'etc/new': '' });
  await expect(node.boot()).rejects.toThrow('refused');
  expect([await node.read('/etc/note'), await node.read('/etc/new')]).toEqual(['text', undefined]);
  node.hasRoot = false;
  await node.boot();
  expect([await node.read('/etc/note'), await node.read('/etc/new')]).toEqual([undefined, '']);
});
