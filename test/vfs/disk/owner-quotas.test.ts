// Tests per-owner quotas in a disk tree.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { DiskTree } from '../../../src/vfs/disk/disk-tree.ts';
import { openDiskTree } from '../../../src/vfs/disk/open-disk-tree.ts';
import { countUsage } from '../../../src/vfs/disk/owner-usage.ts';
import { TreeError } from '../../../src/vfs/tree.ts';
import { needs } from '../../support/needs.ts';
import { isRoot } from './fixture.ts';

const { uid } = userInfo();
const KiB = 1024;
const limits = new Map<number, number>();
let top: string;
let directory: string;
let tree: DiskTree;
let now: number;
let events: string[];

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-quotas-'));
  directory = join(top, 'tree');
  mkdirSync(directory);
  [now, events] = [Date.now(), []];
  limits.clear();
});
afterEach(async () => {
  await tree.close();
  rmSync(top, { recursive: true });
});

async function open(quota: number | undefined): Promise<void> {
  if (quota !== undefined) limits.set(uid, quota);
  const log = (_level: string, event: string) => void events.push(event);
  tree = openDiskTree({
    directory,
    state: join(top, 'state'),
    clock: { now: () => now },
    log,
    quotas: () => limits,
    unprivileged: !isRoot,
  });
  await tree.limits.quotas?.counted;
}

const create = (name: string, owner = uid) =>
  tree.create(tree.root, name, { kind: 'file' }, { uid: owner, mode: 0o600 });
const fill = (name: string, length: number, offset = 0) =>
  tree.write(tree.lookup(tree.root, name), offset, Buffer.alloc(length, 1));

async function outcome(act: () => unknown): Promise<string> {
  try {
    await act();
    return 'done';
  } catch (error) {
    if (error instanceof TreeError) return error.code;
    throw error;
  }
}

async function outcomes<Value>(values: readonly Value[], act: (value: Value) => unknown): Promise<string[]> {
  const results: string[] = [];
  for (const value of values) results.push(await outcome(() => act(value)));
  return results;
}

test('an owner with a quota sees it as the size of the disk, and others see the disk', async () => {
  await open(100 * KiB);
  await create('a');
  const { freeBytes } = tree.space(uid);
  await fill('a', 84 * KiB);
  expect(tree.space(uid)).toMatchObject({ totalBytes: 100 * KiB, freeBytes: freeBytes - 80 * KiB });
  limits.set(uid, 40 * KiB);
  expect(tree.space(uid)).toMatchObject({ totalBytes: 40 * KiB, freeBytes: 0 });
  expect(tree.space(uid + 1).totalBytes).toBe(tree.space().totalBytes);
});

test('an owner at quota can overwrite, truncate and remove, then write again, and is logged once', async () => {
  await open(100 * KiB);
  await create('a');
  await create('b');
  await fill('a', 80 * KiB);
  expect([await outcome(() => fill('b', 40 * KiB)), await outcome(() => fill('a', 40 * KiB, 80 * KiB))]).toEqual([
    'DQUOT',
    'DQUOT',
  ]);
  expect(await outcome(() => fill('a', 80 * KiB))).toBe('done');
  await tree.change(tree.lookup(tree.root, 'a'), { size: 40 * KiB });
  await fill('b', 40 * KiB);
  await tree.rename(tree.root, 'b', tree.root, 'a');
  await fill('a', 40 * KiB, 40 * KiB);
  expect(events).toEqual(['quota.reached']);
});

test('pre-existing and empty files count', async () => {
  writeFileSync(join(directory, 'old'), Buffer.alloc(88 * KiB, 1));
  await open(100 * KiB);
  expect(await outcomes(['a', 'b', 'c'], (name) => create(name))).toEqual(['done', 'done', 'DQUOT']);
});

test('a refusal triggers a rescan, which finds files removed on the server', async () => {
  writeFileSync(join(directory, 'old'), Buffer.alloc(200 * KiB, 1));
  await open(100 * KiB);
  rmSync(join(directory, 'old'));
  now += 10_000;
  expect(await outcome(() => create('a'))).toBe('DQUOT');
  await tree.limits.quotas?.counted;
  now = Date.now();
  expect(await outcome(() => create('a'))).toBe('done');
});

test('a file removed during a rescan is credited once', async () => {
  for (const name of ['a', 'b']) writeFileSync(join(directory, name), Buffer.alloc(80 * KiB, 1));
  await open(100 * KiB);
  now += 10_000;
  expect(await outcome(() => create('c'))).toBe('DQUOT');
  await tree.remove(tree.root, 'a');
  await tree.limits.quotas?.counted;
  expect(await outcome(() => fill('b', 40 * KiB, 80 * KiB))).toBe('DQUOT');
});

test('a quota set while the tree is open counts earlier writes', async () => {
  await open(undefined);
  await create('a');
  await fill('a', 200 * KiB);
  limits.set(uid, 100 * KiB);
  await create('b');
  await tree.limits.quotas?.counted;
  expect(await outcome(() => create('c'))).toBe('DQUOT');
});

test('a chowned file counts against its new owner, and other users are not limited', needs('root'), async () => {
  limits.set(1001, 100 * KiB);
  await open(undefined);
  await create('a');
  await fill('a', 200 * KiB);
  await create('b', 1001);
  await tree.change(tree.lookup(tree.root, 'a'), { uid: 1001 });
  expect(await outcomes([1001, 1002], (owner) => create(`of ${owner}`, owner))).toEqual(['DQUOT', 'done']);
});

test('remaining quota matches a full scan after any changes', async () => {
  const quota = 10_000 * KiB;
  await open(quota);
  const name = fc.constantFrom('a', 'b', 'c', 'd');
  const id = (each: string) => tree.lookup(tree.root, each);
  const changes = fc.oneof(
    name.map((a) => () => create(a)),
    fc.tuple(name, fc.nat(50_000), fc.nat(200_000)).map((words) => () => fill(...words)),
    fc.tuple(name, fc.nat(100_000)).map(
      ([a, size]) =>
        () =>
          tree.change(id(a), { size }),
    ),
    fc.tuple(name, name).map(
      ([a, b]) =>
        () =>
          tree.link(id(a), tree.root, b),
    ),
    fc.tuple(name, name).map(
      ([a, b]) =>
        () =>
          tree.rename(tree.root, a, tree.root, b),
    ),
    name.map((a) => () => tree.remove(tree.root, a)),
  );
  for (const change of await fc.sample<() => unknown>(changes, { seed: 24, numRuns: 500, plugins: [fc.unbiased()] }))
    await outcome(change);
  const left = quota - ((await countUsage(directory)).get(uid) ?? 0);
  expect(await outcomes([left, left + 1], (bytes) => tree.limits.quotas?.reserve(uid, bytes)())).toEqual([
    'done',
    'DQUOT',
  ]);
});
