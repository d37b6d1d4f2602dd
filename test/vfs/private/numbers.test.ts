// Tests object number exhaustion and online journal compaction in private trees.

import { appendFileSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../src/base/steps.ts';
import { firstPrivateId, lastPrivateNumber } from '../../../src/vfs/base.ts';
import { OpenFiles } from '../../../src/vfs/open-files.ts';
import { journalFormat } from '../../../src/vfs/private/changes.ts';
import { LayeredTree } from '../../../src/vfs/private/layered-tree.ts';
import { PrivateStore } from '../../../src/vfs/private/private-store.ts';
import type { ObjectId, Tree } from '../../../src/vfs/tree.ts';
import { client, temporaryDirectory, testDisk, testImage } from '../fixtures.ts';

const base = testImage('test/000000000001', { 'etc/': '', 'etc/hosts': 'localhost' });

function open(directory: string, over = base) {
  const store = runToCompletion(PrivateStore.opening(directory, over, client));
  return {
    store,
    tree: new LayeredTree({ store, client, imageFiles: new OpenFiles(), clock: { now: () => 0 }, disk: testDisk() }),
  };
}

async function write(tree: Tree, name: string): Promise<ObjectId> {
  const id = await tree.create(tree.root, name, { kind: 'file' }, {});
  await tree.write(id, 0, Buffer.from(name));
  return id;
}

async function texts(tree: Tree): Promise<Record<string, string>> {
  const text = async (id: ObjectId) => {
    const target = Buffer.alloc(tree.attributes(id).size);
    return target.toString('latin1', 0, await tree.read(id, 0, target));
  };
  return Object.fromEntries(
    await Promise.all(
      [...tree.entries(tree.root, 0)]
        .filter(({ id }) => tree.attributes(id).kind === 'file')
        .map(async ({ name, id }) => [name, await text(id)]),
    ),
  );
}

describe('a tree that has run out of object numbers', () => {
  it('reuses those of removed objects, even after a restart or image change', async () => {
    const directory = temporaryDirectory();
    const { store, tree } = open(directory);
    await write(tree, 'old');
    await tree.write(tree.lookup(tree.lookup(tree.root, 'etc'), 'hosts'), 0, Buffer.from('L'));
    await store.close();
    const line = `${JSON.stringify([{ start: { version: base.version, epoch: store.epoch, format: journalFormat, next: lastPrivateNumber - 1 } }])}\n`;
    appendFileSync(join(directory, 'journal'), line);
    const made = new Set<ObjectId>();
    for (const [round, image] of [base, base, testImage('test/000000000002', { 'lib/': '' })].entries()) {
      const next = open(directory, image);
      const ids = await Promise.all(Array.from({ length: 10 }, (_, index) => write(next.tree, `f${round}-${index}`)));
      for (const id of ids) made.add(id);
      const expected = Array.from(
        { length: 10 * (round + 1) },
        (_, index) => `f${Math.floor(index / 10)}-${index % 10}`,
      );
      const found = await texts(next.tree);
      expect(found).toMatchObject({ old: 'old', ...Object.fromEntries(expected.map((name) => [name, name])) });
      await next.store.close();
    }
    expect(made.size).toBe(30);
    expect(Math.min(...made)).toBeGreaterThanOrEqual(firstPrivateId);
    expect(Math.max(...made)).toBe(lastPrivateNumber);
  });

  it('still lists new names first after cookies are reassigned', async () => {
    const directory = temporaryDirectory();
    const first = open(directory);
    for (const name of ['a', 'b', 'c']) await write(first.tree, name);
    await first.store.close();
    const journal = join(directory, 'journal');
    const changed = readFileSync(journal, 'utf8').replace(/("name":\[\d+,"c",\d+),\d+/, `$1,${lastPrivateNumber - 1}`);
    writeFileSync(journal, changed);
    const { tree, store } = open(directory);
    const names = (of: Tree) => [...of.entries(of.root, 0)].map(({ name }) => name);
    for (const name of ['d', 'e', 'f']) await write(tree, name);
    expect(names(tree)).toEqual(['etc', 'f', 'e', 'd', 'c', 'b', 'a']);
    await store.close();
    expect(names(open(directory).tree)).toEqual(['etc', 'f', 'e', 'd', 'c', 'b', 'a']);
  });
});

it('a long journal is compacted online without losing changes', async () => {
  const directory = temporaryDirectory();
  const { store, tree } = open(directory);
  const journal = join(directory, 'journal');
  const size = () => statSync(journal).size;
  for (let file = 0; file < 1000; file++) await write(tree, `f${file}`);
  let changes = 0;
  for (let before = 0; size() >= before; changes++) {
    before = size();
    const name = `f${changes % 1000}`;
    await tree.rename(tree.root, name, tree.root, 'moved');
    if (changes % 7 === 0) await tree.remove(tree.root, 'moved');
    else await tree.rename(tree.root, 'moved', tree.root, name);
    if (changes % 7 === 0) await write(tree, name);
    if (changes % 50 === 0) await tree.stable();
    expect(changes).toBeLessThan(100_000);
  }
  const expected = [...tree.entries(tree.root, 0)];
  const crashed = open(directory).tree;
  expect([...crashed.entries(crashed.root, 0)]).toEqual(expected);
  expect(await texts(crashed)).toEqual(await texts(tree));
  expect(store.isInPlace()).toBe(true); // the new file is not mistaken for an external replacement
  writeFileSync(`${journal}-other`, readFileSync(journal));
  renameSync(`${journal}-other`, journal);
  expect(store.isInPlace()).toBe(false);
  await store.close();
});
