// Listings of private directories that change while they are read.

import { expect, test, vi } from 'vitest';
import { runToCompletion } from '../../../src/base/steps.ts';
import { OpenFiles } from '../../../src/vfs/open-files.ts';
import { LayeredTree } from '../../../src/vfs/private/layered-tree.ts';
import { PrivateStore } from '../../../src/vfs/private/private-store.ts';
import type { DirectoryEntry, Name, ObjectId } from '../../../src/vfs/tree.ts';
import { client, temporaryDirectory, testDisk, testImage } from '../fixtures.ts';

const files = Array.from({ length: 50 }, (_, index) => `f${index}`);
const base = testImage('test/000000000001', {
  'image/': '',
  ...Object.fromEntries(files.map((name) => [`image/${name}`, name])),
});

async function openTree(): Promise<LayeredTree> {
  const store = runToCompletion(PrivateStore.opening(temporaryDirectory(), base, client));
  const tree = new LayeredTree({
    store,
    client,
    imageFiles: new OpenFiles(),
    clock: { now: () => 0 },
    disk: testDisk(),
  });
  const own = await tree.create(tree.root, 'own', { kind: 'directory' }, {});
  for (const name of files) await tree.create(own, name, { kind: 'file' }, {});
  return tree;
}

test('a large directory is listed over many calls without a full scan in each', async () => {
  const count = 1500;
  const many = Array.from({ length: count }, (_, index) => `image/f${index}`);
  const image = testImage('test/000000000001', {
    'image/': '',
    ...Object.fromEntries(many.map((name) => [name, '-> x'])),
  });
  const store = runToCompletion(PrivateStore.opening(temporaryDirectory(), image, client));
  const tree = new LayeredTree({
    store,
    client,
    imageFiles: new OpenFiles(),
    clock: { now: () => 0 },
    disk: testDisk(),
  });
  const directory = tree.lookup(tree.root, 'image');
  for (let file = 0; file < count; file++)
    await tree.create(directory, `own${file}`, { kind: 'symlink', target: 'x' }, {});
  const next = Object.getPrototypeOf(new Map().entries()).next;
  let looked = 0;
  const spy = vi.spyOn(Object.getPrototypeOf(new Map().entries()), 'next').mockImplementation(function (this: unknown) {
    looked += 1;
    return next.call(this);
  });
  for (const run of store.entries(directory)?.runs ?? []) {
    const { names } = run;
    Object.defineProperty(run, 'names', {
      get: () => {
        looked += 1;
        return names;
      },
    });
  }
  const seen: Name[] = [];
  try {
    for (
      let cookie = 0, listed = [...take(tree, directory, cookie)];
      listed.length > 0;
      listed = [...take(tree, directory, cookie)]
    ) {
      for (const entry of listed) seen.push(entry.name);
      cookie = listed.at(-1)?.cookie ?? 0;
    }
  } finally {
    spy.mockRestore();
  }
  expect(new Set(seen).size).toBe(2 * count);
  expect(seen).toHaveLength(2 * count);
  expect(looked).toBeLessThan(10 * count);
});

function* take(tree: LayeredTree, directory: ObjectId, cookie: number): Iterable<DirectoryEntry> {
  let left = 20;
  for (const entry of tree.entries(directory, cookie)) {
    yield entry;
    if (--left === 0) return;
  }
}

const changes: Readonly<Record<string, (tree: LayeredTree, directory: number, name: Name) => Promise<void>>> = {
  'replaced by a rename': async (tree, directory, name) => {
    await tree.create(directory, 'new', { kind: 'file' }, {});
    await tree.rename(directory, 'new', directory, name);
  },
  'removed and created again': async (tree, directory, name) => {
    await tree.remove(directory, name);
    await tree.create(directory, name, { kind: 'file' }, {});
  },
  renamed: (tree, directory, name) => tree.rename(directory, name, directory, `${name}+`),
};

test.each(['own', 'image'].flatMap((place) => Object.keys(changes).map((how) => [place, how] as const)))(
  'a listing of `%s` terminates even if each listed file is immediately %s',
  async (place, how) => {
    const tree = await openTree();
    const directory = tree.lookup(tree.root, place);
    const seen: Name[] = [];
    for (let cookie = 0; seen.length <= 2 * files.length;) {
      const [entry] = tree.entries(directory, cookie);
      if (entry === undefined) break;
      seen.push(entry.name);
      await changes[how]?.(tree, directory, entry.name);
      cookie = entry.cookie;
    }
    expect(seen.length).toBeLessThanOrEqual(2 * files.length);
    expect(new Set(seen.map((name) => name.replaceAll('+', '')))).toEqual(new Set(files));
  },
);
