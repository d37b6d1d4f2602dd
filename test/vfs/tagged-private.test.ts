// Tagged names in a node's root, for nodes, users and groups.

import { describe, expect, it } from 'vitest';
import type { Mac } from '../../src/base/addresses.ts';
import type { TagClient } from '../../src/vfs/tags/tags.ts';
import { files, noEntry, serveTaggedTree } from '../support/tagged-node.ts';
import { client as n7, temporaryDirectory, testImage } from './fixtures.ts';

describe("a node's changes to tagged names", () => {
  it('writing to a version gives a private copy to this node only', async () => {
    const base = testImage('test/1', files('f$$IP=10.11.0.0_24$$'));
    const mine = serveTaggedTree(base);
    const other = serveTaggedTree(base, {
      ...n7,
      address: '10.11.0.8' as TagClient['address'],
      host: 'n8',
      fqdn: 'n8.farm.lan',
    });
    await mine.nfs.write(await mine.at('f'), 0, Buffer.from('MINE'));
    expect(await mine.get('f')).toBe('MINEP=10.11.0.0_24$$');
    expect(await other.get('f')).toBe('f$$IP=10.11.0.0_24$$');
  });

  it('removing a version does not make the next best one visible', async () => {
    const directory = temporaryDirectory();
    const layout = files('f$$HOST=n7$$', 'f$$CLIENT$$', 'f');
    const { nfs, root, get, names, store } = serveTaggedTree(layout, n7, directory);
    await nfs.remove(root, 'f');
    expect([await get('f'), await names()]).toEqual([noEntry, []]);
    expect(await get('f$$$$')).toBe('f');
    await store.close();
    expect(await serveTaggedTree(layout, n7, directory).get('f')).toBe(noEntry);
  });

  it('the plain file behind a version can be changed and removed as name$$$$', async () => {
    const { nfs, root, get } = serveTaggedTree(files('f$$HOST=n7$$', 'f'));
    expect((await nfs.remove(root, 'f$$$$')).status).toBe(0);
    expect([await get('f$$$$'), await get('f')]).toEqual([noEntry, 'f$$HOST=n7$$']);
  });

  it('name$$$$ and name are the same file if there is no version', async () => {
    const { nfs, root, get, names } = serveTaggedTree(files('f', 'g$$HOST=n7$$'));
    expect((await nfs.create(root, 'f$$$$', {}, 'guarded')).status).toBe(17);
    expect((await nfs.rename(root, 'f$$$$', root, 'h$$$$')).status).toBe(0);
    expect([await get('f'), await get('f$$$$'), await get('h'), await get('h$$$$')]).toEqual([
      noEntry,
      noEntry,
      'f',
      'f',
    ]);
    expect((await nfs.remove(root, 'h$$$$')).status).toBe(0);
    expect(await names()).toEqual(['g']);
  });

  it("a directory containing only other nodes' versions is empty", async () => {
    const { nfs, root, names } = serveTaggedTree({ 'd/': '', ...files('d/f$$HOST=n8$$', 'd/$$CREATE=IP$$') });
    expect((await nfs.rmdir(root, 'd')).status).toBe(0);
    expect(await names()).toEqual([]);
  });

  it('CREATE rules have no effect in a private tree', async () => {
    const { nfs, root, get, names } = serveTaggedTree(files('$$CREATE=IP$$', 'f'));
    expect((await nfs.create(root, 'g')).status).toBe(0);
    await nfs.rename(root, 'g', root, 'f');
    expect([await get('f'), await names()]).toEqual(['', ['f']]);
  });

  it('a name with a tag is an ordinary name when a node creates it', async () => {
    const { nfs, root, get, names } = serveTaggedTree({ 'd/': '' });
    expect((await nfs.create(root, 'f$$HOST=n8$$')).status).toBe(0);
    expect([await get('f$$HOST=n8$$'), await get('f'), (await names()).toSorted()]).toEqual([
      '',
      noEntry,
      ['d', 'f$$HOST=n8$$'],
    ]);
  });
});

it("a stored image's versions for users and groups match nobody, since a node caches names for all users", async () => {
  const { get, root, nfs } = serveTaggedTree(files('f$$UID=5$$', 'f$$GID=6$$', 'f'));
  expect(await get('f', root, nfs.as({ uid: 5, gid: 6, gids: [] }))).toBe('f');
});

describe('MAC and GROUP', () => {
  it("MAC and GROUP match the node's values in farm.yaml", async () => {
    const node: TagClient = { ...n7, mac: '52:54:00:aa:bb:cc' as Mac, groups: ['render', 'gpu'] };
    expect(await serveTaggedTree(files('f$$MAC=5254.00AA.BBCC$$', 'f$$IP=10.11.0.0_24$$', 'f'), node).get('f')).toBe(
      'f$$MAC=5254.00AA.BBCC$$',
    );
    expect(await serveTaggedTree(files('f$$GROUP=gpu$$', 'f$$GROUP=render$$', 'f$$HOST=n*$$'), node).get('f')).toBe(
      'f$$GROUP=render$$',
    );
    expect(await serveTaggedTree(files('f$$GROUP=other$$', 'f$$MAC=52:54:00:00:00:01$$', 'f'), node).get('f')).toBe(
      'f',
    );
    expect(await serveTaggedTree(files('f$$MAC=52:54:00:00:00:01$$', 'f'), { ...node, mac: undefined }).get('f')).toBe(
      'f',
    );
  });
});
