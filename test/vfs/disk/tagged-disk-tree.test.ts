// Checks clients' views of a disk tree with tagged names against a brute-force model.

import { mkdirSync, rmSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Ipv4, Mac } from '../../../src/base/addresses.ts';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import { taggedDiskTree } from '../../../src/vfs/disk/tagged-disk-tree.ts';
import { parseDirective, parseTaggedName, rankTag, type TagClient } from '../../../src/vfs/tags/tags.ts';
import { type ObjectId, type Tree, TreeError } from '../../../src/vfs/tree.ts';
import { assertInTime } from '../../support/fuzz.ts';
import { at, type Environment, openDiskFixture, text, treeErrorCode } from './fixture.ts';

const one: TagClient = {
  address: '10.0.0.7' as Ipv4,
  host: 'n1',
  fqdn: 'n1.farm.lan',
  mac: '52:54:00:00:00:01' as Mac,
  groups: ['lab'],
};
const two: TagClient = {
  address: '10.0.1.8' as Ipv4,
  host: 'n2',
  fqdn: 'n2.farm.lan',
  mac: undefined,
  groups: ['hpc', 'gpu'],
};

let environment: Environment;
beforeEach(() => {
  environment = openDiskFixture();
});
afterEach(() => environment.end());

function write(name: string, content = name): void {
  writeFileSync(join(environment.directory, name), content);
}

/** Returns the text that a client reads under a name, or the code of the error. */
async function seen(tree: Tree, name: string, directory: ObjectId = tree.root): Promise<string> {
  try {
    return await text(tree, await whenReady(() => tree.lookup(directory, name)));
  } catch (error) {
    if (error instanceof TreeError) return error.code;
    throw error;
  }
}

function listed(tree: Tree): string[] {
  return [...tree.entries(tree.root, 0)].map(({ name }) => name).toSorted();
}

const tags = [
  '',
  '$$IP=10.0.0.7$$',
  '$$IP=10.0.0.0_24$$',
  '$$IP=10.0.0.0_16$$',
  '$$HOST=n1$$',
  '$$HOST=n2.farm.lan$$',
  '$$HOST=n*$$',
  '$$HOST=*.farm.lan$$',
  '$$GROUP=gpu$$',
  '$$MAC=52:54:00:00:00:01$$',
  '$$CLIENT$$',
  '$$ALWAYS=IP$$',
];

/** Finds the version of a name by the documented rules. */
function naive(stored: ReadonlySet<string>, name: string, client: TagClient): string | undefined {
  const versions = [...stored].flatMap((raw) => {
    const tagged = parseTaggedName(raw);
    const fit = tagged?.plain === name ? rankTag(tagged.tag, client) : undefined;
    return fit === undefined ? [] : [{ raw, fit }];
  });
  versions.sort((a, b) => a.fit.row - b.fit.row || a.fit.within - b.fit.within || (a.raw < b.raw ? -1 : 1));
  if (versions[0] !== undefined) return versions[0].raw;
  const hasAlways = [...stored].some((raw) => {
    const directive = parseDirective(raw);
    return directive?.rule === 'ALWAYS' && directive.plain === name;
  });
  return stored.has(name) && !hasAlways ? name : undefined;
}

/** Removes a name if it exists, and creates it otherwise. */
async function toggle(raw: string, stored: Set<string>, by: 'hand' | 'tree'): Promise<void> {
  const { tree, directory } = environment;
  if (stored.delete(raw)) {
    if (by === 'hand') unlinkSync(join(directory, raw));
    else await tree.remove(tree.root, raw);
    return;
  }
  stored.add(raw);
  if (by === 'hand') write(raw);
  else await tree.write(await tree.create(tree.root, raw, { kind: 'file' }, { mode: 0o644 }), 0, Buffer.from(raw));
}

async function compare(view: Tree, client: TagClient, stored: ReadonlySet<string>): Promise<void> {
  for (const name of ['a', 'b'])
    expect([name, await seen(view, name)]).toEqual([name, naive(stored, name, client) ?? 'NOENT']);
  const shown = listed(view).filter((name) => !name.startsWith('filler'));
  expect(shown).toEqual(['a', 'b'].filter((name) => naive(stored, name, client) !== undefined));
}

describe('a client of a tagged tree', () => {
  it('a client sees the version selected by the rules, whoever changed the tree', async () => {
    const rawName = fc.tuple(fc.constantFrom('a', 'b'), fc.constantFrom(...tags)).map((parts) => parts.join(''));
    const step = await fc.record({
      raw: rawName,
      by: fc.constantFrom('hand' as const, 'tree' as const),
      filler: fc.boolean(),
    });
    await assertInTime(
      fc.property(fc.array(step, { minLength: 1, maxLength: 25, size: 'max' }), async (steps) => {
        const { tree, directory } = environment;
        const views = [one, two].map((client) => ({ client, view: taggedDiskTree(tree, client) }));
        const stored = new Set<string>();
        for (const { raw, by, filler } of steps) {
          if (filler) mkdirSync(join(directory, `filler${stored.size}`), { recursive: true });
          await toggle(raw, stored, by);
          for (const { client, view } of views) await compare(view, client, stored);
        }
        for (const { name } of [...tree.entries(tree.root, 0)]) rmSync(join(directory, name), { recursive: true });
      }),
      { most: 40, milliseconds: 1500 },
    );
  });

  it('a client sees a new version in a directory of 1000 names at once', async () => {
    for (let index = 0; index < 1000; index += 1) write(`f${index}`);
    const view = taggedDiskTree(environment.tree, one);
    expect(await seen(view, 'f7')).toBe('f7');
    environment.tree.tags(environment.tree.root, 'rescan');
    write('f7$$HOST=n1$$');
    // Rescans of a recently changed directory are limited to a fifth of the time.
    const until = Date.now() + 2000;
    let now = await seen(view, 'f7');
    while (now === 'f7' && Date.now() < until) now = await seen(view, 'f7');
    expect(now).toBe('f7$$HOST=n1$$');
    unlinkSync(join(environment.directory, 'f7$$HOST=n1$$'));
    expect(await seen(view, 'f7')).toBe('f7');
  });

  it('all clients have the same number for an object', () => {
    write('f$$HOST=n1$$');
    write('f');
    const mine = taggedDiskTree(environment.tree, one);
    const theirs = taggedDiskTree(environment.tree, two);
    expect(mine.lookup(mine.root, 'f')).toBe(environment.tree.lookup(environment.tree.root, 'f$$HOST=n1$$'));
    expect(theirs.lookup(theirs.root, 'f')).toBe(environment.tree.lookup(environment.tree.root, 'f'));
    expect(mine.lookup(mine.root, 'f$$$$')).toBe(theirs.lookup(theirs.root, 'f'));
  });

  it('a client can neither see nor create names with tags', async () => {
    write('f$$HOST=n2$$');
    write('g');
    const view = taggedDiskTree(environment.tree, one);
    expect(listed(view)).toEqual(['g']);
    const name = 'f$$HOST=n2$$';
    expect(await treeErrorCode(() => view.lookup(view.root, name))).toBe('NOENT');
    expect(await treeErrorCode(() => view.remove(view.root, name))).toBe('NOENT');
    expect(await treeErrorCode(() => view.create(view.root, 'h$$CLIENT$$', { kind: 'file' }, {}))).toBe('BADNAME');
    expect(await treeErrorCode(() => view.rename(view.root, 'g', view.root, 'g$$CLIENT$$'))).toBe('BADNAME');
    expect(await treeErrorCode(() => view.link(view.lookup(view.root, 'g'), view.root, '$$CREATE=IP$$'))).toBe(
      'BADNAME',
    );
  });

  it('a client creates versions of its own where there is a CREATE rule', async () => {
    write('$$CREATE=IP$$', '');
    write('f', 'for all');
    const view = taggedDiskTree(environment.tree, one);
    const own = (name: string) => environment.tree.lookup(environment.tree.root, `${name}$$IP=10.0.0.7$$`);
    expect(await seen(view, 'f')).toBe('for all');
    expect(await treeErrorCode(() => view.create(view.root, 'f', { kind: 'file' }, {}))).toBe('EXIST');
    expect(await view.create(view.root, 'file', { kind: 'file' }, {})).toBe(own('file'));
    expect(await view.create(view.root, 'directory', { kind: 'directory' }, {})).toBe(own('directory'));
    expect(await view.create(view.root, 'symlink', { kind: 'symlink', target: 'x' }, {})).toBe(own('symlink'));
    expect(await view.create(view.root, 'fifo', { kind: 'fifo' }, {})).toBe(own('fifo'));
    await view.link(own('file'), view.root, 'link');
    expect(own('link')).toBe(own('file'));
    await view.rename(view.root, 'file', view.root, 'f');
    expect(own('f')).toBe(own('link'));
    expect(await seen(view, 'f$$$$')).toBe('for all');
    expect(await seen(taggedDiskTree(environment.tree, two), 'f')).toBe('for all');
    expect(listed(view)).toEqual(['directory', 'f', 'fifo', 'link', 'symlink']);
    expect(listed(taggedDiskTree(environment.tree, two))).toEqual(['f']);
    await view.remove(view.root, 'f');
    expect(await seen(view, 'f')).toBe('for all');
  });

  it('a client never sees the plain file where there is an ALWAYS rule', async () => {
    write('f', 'for all');
    write('f$$ALWAYS=CLIENT$$', '');
    const view = taggedDiskTree(environment.tree, one);
    expect(await seen(view, 'f')).toBe('NOENT');
    await view.write(await view.create(view.root, 'f', { kind: 'file' }, {}), 0, Buffer.from('clients'));
    expect(await seen(taggedDiskTree(environment.tree, two), 'f')).toBe('clients');
    expect(await text(environment.tree, at(environment.tree, 'f'))).toBe('for all');
  });

  it('a version whose name would be too long is refused', async () => {
    write('$$CREATE=IP$$', '');
    const view = taggedDiskTree(environment.tree, one);
    expect(await treeErrorCode(() => view.create(view.root, 'x'.repeat(245), { kind: 'file' }, {}))).toBe(
      'NAMETOOLONG',
    );
  });

  it('a per-user version is visible to its user immediately', async () => {
    write('f', 'for all');
    const view = taggedDiskTree(environment.tree, one);
    const user = view.forUser?.({ uid: 5, gids: [100, 200] }) ?? view;
    expect(await seen(user, 'f')).toBe('for all');
    write('f$$GID=200$$');
    expect(await seen(user, 'f')).toBe('f$$GID=200$$');
    write('f$$UID=5$$');
    expect(await seen(user, 'f')).toBe('f$$UID=5$$');
    expect(await seen(view, 'f')).toBe('for all');
  });
});
