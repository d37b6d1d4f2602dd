// READDIR and READDIRPLUS: sizes, cookies, and directories that change while they are listed.
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { outsideCall } from '../../../src/base/disk/waiting-call.ts';
import { statusNumbers as nfs } from '../../../src/protocols/nfs/status.ts';
import { MemoryTree } from '../../support/memory-tree.ts';
import { nfsFixture } from '../../support/nfs-fixture.ts';
import type { ListedName } from '../../support/nfs3-client.ts';
import { onDisk, openDiskFixture } from '../../vfs/disk/fixture.ts';

function environment(names: readonly string[] = []) {
  const tree = new MemoryTree();
  for (const name of names) tree.create(tree.root, name, { kind: 'file' }, { mode: 0o644 });
  return { tree, ...nfsFixture(tree) };
}

const many = Array.from({ length: 200 }, (_, index) => `name-${'x'.repeat(index % 50)}-${index}`);

describe('READDIR and READDIRPLUS', () => {
  test('a listing starts with `.` and `..`', async () => {
    const { client, root } = environment();
    const { handle } = await client.mkdir(root, 'd', { mode: 0o755 });
    const { entries, endOfDirectory, verifier, attributes } = await client.readdir(handle!);
    expect(entries).toEqual([
      { name: '.', id: handle!.readUInt32BE(12), cookie: 1 },
      { name: '..', id: root.readUInt32BE(12), cookie: 2 },
    ]);
    expect([endOfDirectory, verifier, attributes?.kind]).toEqual([true, Buffer.alloc(8), 2]);
  });

  test('READDIRPLUS returns the same attributes and handles as LOOKUP', async () => {
    const { client, root } = environment(['a', 'b']);
    const { entries } = await client.readdirplus(root);
    expect(entries.map(({ name }) => name)).toEqual(['.', '..', 'a', 'b']);
    for (const { name, handle, attributes } of entries) {
      const found = await client.lookup(root, name);
      expect([handle, attributes]).toEqual([found.handle, found.object]);
    }
  });

  test('a listing has every name once and never exceeds the requested size', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 450, max: 9000 }),
        fc.integer({ min: 0, max: 9000 }),
        fc.boolean(),
        async (count, directoryCount, plus) => {
          const { client, root } = environment(many);
          const seen: ListedName[] = [];
          for (let cookie = 0, end = false; !end;) {
            const result = plus
              ? await client.readdirplus(root, cookie, directoryCount, count)
              : await client.readdir(root, cookie, count);
            expect(result.status).toBe(nfs.OK);
            expect(result.bytes).toBeLessThanOrEqual(count);
            seen.push(...result.entries);
            end = result.endOfDirectory;
            cookie = seen.at(-1)?.cookie ?? 0;
          }
          expect(seen.map(({ name }) => name)).toEqual(['.', '..', ...many]);
        },
      ),
      { numRuns: 30 },
    );
  });

  test('a listing uses all bytes that the client allows', async () => {
    const { client, root } = environment(many);
    const plus = await client.readdirplus(root, 0, 65_536, 4096);
    expect(plus.bytes).toBeGreaterThan(4096 - 300);
    expect((await client.readdir(root, 0, 4096)).bytes).toBeGreaterThan(4096 - 100);
  });

  test('dircount limits the size of the names, not of the attributes', async () => {
    const { client, root } = environment(many);
    const { entries } = await client.readdirplus(root, 0, 512, 65_536);
    const bytes = entries.reduce((sum, { name }) => sum + 24 + Math.ceil(name.length / 4) * 4, 0);
    expect(bytes).toBeLessThanOrEqual(512);
    expect(bytes).toBeGreaterThan(400);
  });

  test.each([0, 100, 104])('return TOOSMALL if nothing fits in %i bytes', async (count) => {
    const { client, root } = environment(['a']);
    expect((await client.readdir(root, 0, count)).status).toBe(nfs.TOOSMALL);
    expect((await client.readdirplus(root, 0, 65_536, count)).status).toBe(nfs.TOOSMALL);
  });

  test('a listing resumes correctly while names are added and removed', async () => {
    const { client, root } = environment(many);
    const first = await client.readdir(root, 0, 2048);
    const last = first.entries.at(-1)!;
    await client.remove(root, last.name);
    await client.remove(root, many[0]!);
    await client.create(root, 'new');
    const rest = await client.readdir(root, last.cookie, 65_536);
    expect([...first.entries, ...rest.entries].map(({ name }) => name)).toEqual(['.', '..', ...many, 'new']);
  });

  test('after the last cookie the listing is empty', async () => {
    const { client, root } = environment(['a']);
    expect(await client.readdir(root, 1_000_000)).toMatchObject({ status: nfs.OK, entries: [], endOfDirectory: true });
    expect((await client.readdir(root, 2 ** 53)).status).toBe(nfs.BAD_COOKIE);
  });

  // On a disk, the listing starts again after its search for the lost file.
  test.each([
    ['in memory', '/dev/shm', { b: false }],
    ['on a disk', onDisk, {}],
  ])('a listing %s is complete although a name is removed while it is read', async (_, above, removed) => {
    const disk = openDiskFixture(above);
    for (const name of ['a', 'b', 'c']) writeFileSync(join(disk.directory, name), '');
    const { tree } = disk;
    const whole = tree.entries.bind(tree);
    tree.entries = (directory, cookie) => {
      // Within the call, the tree would keep the attributes that it has read for the listing.
      const entries = outsideCall(() => [...whole(directory, cookie)]);
      rmSync(join(disk.directory, 'b'), { force: true });
      return entries;
    };
    const { client, root } = nfsFixture(tree);
    const { status, entries } = await client.readdirplus(root);
    await disk.end();
    expect(status).toBe(nfs.OK);
    const described = Object.fromEntries(
      entries.map(({ name, handle, attributes }) => [name, handle !== undefined && attributes !== undefined]),
    );
    expect(described).toEqual({ '.': true, '..': true, a: true, ...removed, c: true });
  });

  test('a listing needs read permission, and has only names without search permission', async () => {
    const { client, root } = environment();
    const { handle } = await client.mkdir(root, 'd', { mode: 0o744 });
    await client.create(handle!, 'f');
    const user = client.as({ uid: 5, gid: 5 });
    expect((await user.readdirplus(handle!)).entries.map(({ name, handle: of }) => [name, of])).toEqual([
      ['.', undefined],
      ['..', undefined],
      ['f', undefined],
    ]);
    await client.setattr(handle!, { mode: 0o711 });
    expect((await user.readdir(handle!)).status).toBe(nfs.ACCES);
    expect((await user.readdirplus(handle!)).status).toBe(nfs.ACCES);
  });

  test('only directories can be listed', async () => {
    const { client, root } = environment();
    const { handle } = await client.create(root, 'f');
    expect((await client.readdir(handle!)).status).toBe(nfs.NOTDIR);
  });
});
