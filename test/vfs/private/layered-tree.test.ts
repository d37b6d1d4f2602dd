// A node's root: what it writes, new versions of the image, and rendered overlays.

import { readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { systemClock } from '../../../src/base/clock.ts';
import { runToCompletion } from '../../../src/base/steps.ts';
import { renderOverlay } from '../../../src/templating/render.ts';
import { readOverlaySources } from '../../../src/templating/sources.ts';
import type { Base } from '../../../src/vfs/base.ts';
import { graft } from '../../../src/vfs/graft.ts';
import { OpenFiles } from '../../../src/vfs/open-files.ts';
import { LayeredTree } from '../../../src/vfs/private/layered-tree.ts';
import { PrivateStore } from '../../../src/vfs/private/private-store.ts';
import { type ObjectId, type Tree, TreeError } from '../../../src/vfs/tree.ts';
import { MemoryTree } from '../../support/memory-tree.ts';
import { client, temporaryDirectory, testDisk, testImage } from '../fixtures.ts';

const layout = {
  'etc/': '',
  'etc/hosts': '127.0.0.1 localhost\n',
  'etc/passwd': 'root:x:0:0\n',
  'usr/': '',
  'usr/bin/': '',
  'usr/bin/sh': 'a shell',
  'usr/bin/dash': '= usr/bin/sh',
  bin: '-> usr/bin',
  'var/': '',
  'var/lib/': '',
  'var/lib/a': 'aaa',
  'var/lib/b': 'bbb',
};

const disk = testDisk();

function open(directory: string, base: Base): { tree: LayeredTree; store: PrivateStore } {
  const store = runToCompletion(PrivateStore.opening(directory, base, client));
  return { store, tree: new LayeredTree({ store, client, imageFiles: new OpenFiles(), clock: systemClock, disk }) };
}

function at(tree: Tree, path: string): ObjectId {
  return path.split('/').reduce((id, name) => (name === '' ? id : tree.lookup(id, name)), tree.root);
}

async function text(tree: Tree, path: string): Promise<string> {
  const id = at(tree, path);
  const target = Buffer.alloc(tree.attributes(id).size);
  return target.toString('utf8', 0, await tree.read(id, 0, target));
}

/** The whole tree as text: path, kind, mode, links, content. */
async function dump(tree: Tree, directory: ObjectId = tree.root, path = ''): Promise<string[]> {
  const lines = [...tree.entries(directory, 0)]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(async ({ name, id }) => {
      const { kind, mode, links, size, uid } = tree.attributes(id);
      const here = `${path}/${name}`;
      expect(tree.lookup(directory, name)).toBe(id);
      if (kind === 'directory') {
        expect(tree.parent(id)).toBe(directory);
        return [`${here} ${kind} ${mode.toString(8)} ${links} ${uid}`, ...(await dump(tree, id, here))];
      }
      const bytes = Buffer.alloc(size);
      const content =
        kind === 'file'
          ? bytes.toString('latin1', 0, await tree.read(id, 0, bytes))
          : kind === 'symlink'
            ? tree.readlink(id)
            : '';
      return [`${here} ${kind} ${mode.toString(8)} ${links} ${uid} ${size} ${JSON.stringify(content)}`];
    });
  return (await Promise.all(lines)).flat();
}

describe('a node writes to its root', () => {
  it('writing to a root does not change the image', async () => {
    const base = testImage('test/000000000001', layout);
    const { tree } = open(temporaryDirectory(), base);
    const { tree: other } = open(temporaryDirectory(), base);
    const before = await dump(other);
    await tree.write(at(tree, 'etc/hosts'), 0, Buffer.from('changed'));
    await tree.remove(at(tree, 'etc'), 'passwd');
    await tree.rename(at(tree, 'var'), 'lib', at(tree, 'usr'), 'lib');
    expect(await text(tree, 'etc/hosts')).toBe('changed.1 localhost\n');
    expect(await text(tree, 'usr/lib/a')).toBe('aaa');
    expect(await dump(other)).toEqual(before);
  });

  it('after a restart, a root has the same contents and ids', async () => {
    const base = testImage('test/000000000001', layout);
    const directory = temporaryDirectory();
    const first = open(directory, base);
    const made = await first.tree.create(at(first.tree, 'var/lib'), 'new', { kind: 'file' }, { mode: 0o600, uid: 5 });
    await first.tree.write(made, 3, Buffer.from('hello'));
    await first.tree.rename(first.tree.root, 'etc', at(first.tree, 'usr'), 'etc');
    await first.tree.link(at(first.tree, 'usr/etc/hosts'), first.tree.root, 'hosts');
    await first.tree.change(at(first.tree, 'var/lib/a'), { size: 1 });
    const before = await dump(first.tree);
    const second = open(directory, base);
    expect(await dump(second.tree)).toEqual(before);
    expect(at(second.tree, 'var/lib/new')).toBe(made);
    expect(second.tree.generation).toBe(first.tree.generation);
    await Promise.all([first.store.close(), second.store.close()]);
  });

  it('an incomplete last line of the journal loses only that change', async () => {
    const { appendFileSync } = await import('node:fs');
    const base = testImage('test/000000000001', layout);
    const directory = temporaryDirectory();
    const first = open(directory, base);
    await first.tree.create(first.tree.root, 'kept', { kind: 'file' }, {});
    appendFileSync(join(directory, 'journal'), '[{"put":{"id":2147483');
    const second = open(directory, base);
    expect(at(second.tree, 'kept')).toBe(at(first.tree, 'kept'));
    await second.tree.create(second.tree.root, 'later', { kind: 'file' }, {});
    expect(at(open(directory, base).tree, 'later')).toBe(at(second.tree, 'later'));
  });

  it('a wiped private tree gets a new generation, making old handles stale', () => {
    const base = testImage('test/000000000001', layout);
    const directory = temporaryDirectory();
    const { generation } = open(directory, base).tree;
    rmSync(directory, { recursive: true });
    expect(open(directory, base).tree.generation).not.toBe(generation);
  });

  it('removed files leave no content behind', async () => {
    const base = testImage('test/000000000001', layout);
    const directory = temporaryDirectory();
    const { tree } = open(directory, base);
    await tree.write(at(tree, 'var/lib/a'), 0, Buffer.from('x'));
    await tree.write(await tree.create(tree.root, 'f', { kind: 'file' }, {}), 0, Buffer.from('y'));
    await tree.remove(at(tree, 'var/lib'), 'a');
    await tree.remove(tree.root, 'f');
    await tree.stable();
    expect(readdirSync(join(directory, 'content'))).toEqual([]);
  });
});

describe('a new version of the image', () => {
  const files = (extra: Record<string, string>): Record<string, string> => ({
    'aaa/': '',
    'aaa/first': '1',
    ...layout,
    ...extra,
  });

  it("a node's changes survive a new image version, although all ids differ", async () => {
    const directory = temporaryDirectory();
    const old = open(directory, testImage('test/000000000001', layout)).tree;
    await old.write(at(old, 'etc/hosts'), 0, Buffer.from('mine'));
    await old.remove(at(old, 'etc'), 'passwd');
    await old.create(at(old, 'var/lib'), 'own', { kind: 'directory' }, {});
    await old.rename(old.root, 'usr', old.root, 'sys');
    const renewed = open(directory, testImage('test/000000000002', files({}))).tree;
    expect((await text(renewed, 'etc/hosts')).slice(0, 4)).toBe('mine');
    expect(() => at(renewed, 'etc/passwd')).toThrow(TreeError);
    expect(await text(renewed, 'sys/bin/sh')).toBe('a shell');
    expect(renewed.attributes(at(renewed, 'var/lib/own')).kind).toBe('directory');
    expect(await text(renewed, 'aaa/first')).toBe('1');
  });

  it("a private copy that was never written to does not pass for the new version's file", async () => {
    const directory = temporaryDirectory();
    const { tree: old, store } = open(directory, testImage('test/000000000001', layout));
    vi.spyOn(store, 'writing').mockRejectedValue(new TreeError('NOSPC')); // the step after the copy-up
    await expect(old.write(at(old, 'var/lib/a'), 0, Buffer.from('x'))).rejects.toThrow(TreeError);
    const renewed = open(directory, testImage('test/000000000002', { ...layout, 'var/lib/a': 'new' })).tree;
    const { mtime, ctime } = renewed.attributes(at(renewed, 'var/lib/a'));
    expect(await text(renewed, 'var/lib/a')).toBe('aaa');
    expect(ctime).not.toEqual(mtime);
  });

  it("a node's files survive a new image version that lacks their directories", async () => {
    const directory = temporaryDirectory();
    const old = open(directory, testImage('test/000000000001', layout)).tree;
    await old.write(at(old, 'var/lib/a'), 0, Buffer.from('edited'));
    await old.write(await old.create(at(old, 'var/lib'), 'data', { kind: 'file' }, {}), 0, Buffer.from('precious'));
    const { 'var/': _var, 'var/lib/': _lib, 'var/lib/a': _a, 'var/lib/b': _b, ...without } = files({});
    const renewed = open(directory, testImage('test/000000000002', without)).tree;
    expect(await text(renewed, 'var/lib/data')).toBe('precious');
    expect(await text(renewed, 'var/lib/a')).toBe('edited');
    expect(() => at(renewed, 'var/lib/b')).toThrow(TreeError);
    expect(await dump(open(directory, testImage('test/000000000002', without)).tree)).toEqual(await dump(renewed));
  });
});

describe('rendered overlays', () => {
  const file = (path: string, content: string) => ({
    path,
    mode: 0o644,
    uid: 0,
    gid: 0,
    size: content.length,
    body: { kind: 'bytes' as const, bytes: Buffer.from(content) },
  });

  it('each client sees its own version of an overlay file under the plain name', async () => {
    const image = testImage('test/000000000001', layout);
    const base = graft(image, [
      file('etc/hostname$$HOST=n7$$', 'n7\n'),
      file('etc/hostname$$HOST=n8$$', 'n8\n'),
      file('etc/hosts', 'new\n'),
      file('bin/tool', 't'),
    ]);
    const { tree } = open(temporaryDirectory(), base);
    expect(await text(tree, 'etc/hostname')).toBe('n7\n');
    expect(await text(tree, 'etc/hosts')).toBe('new\n');
    expect(await text(tree, 'usr/bin/tool')).toBe('t');
    expect([...tree.entries(at(tree, 'etc'), 0)].map(({ name }) => name).sort()).toEqual([
      'hostname',
      'hosts',
      'passwd',
    ]);
  });

  it('overlay files keep their ids when others change, and get a new time when they change', () => {
    const image = testImage('test/000000000001', layout);
    const [one, two] = [graft(image, [file('etc/a', '1')]), graft(image, [file('etc/a', '2'), file('etc/b', '1')])].map(
      (base) => open(temporaryDirectory(), base).tree,
    );
    expect(at(one!, 'etc/a')).toBe(at(two!, 'etc/a'));
    expect(one!.attributes(at(one!, 'etc/a')).mtime).not.toEqual(two!.attributes(at(two!, 'etc/a')).mtime);
    expect(one!.attributes(at(one!, 'etc')).mtime).not.toEqual(two!.attributes(at(two!, 'etc')).mtime);
  });
});

describe('a large file of an overlay', () => {
  it('a large overlay file that was replaced is shown with its new content and time', async () => {
    const overlay = temporaryDirectory();
    const image = testImage('test/000000000001', layout);
    const served = () => graft(image, renderOverlay(readOverlaySources([overlay]), { farm: {}, nodes: [] }));
    const large = (letter: string) => Buffer.alloc(300_000, letter);
    writeFileSync(join(overlay, 'tool'), large('a'));
    const { tree, store } = open(temporaryDirectory(), served());
    expect(await text(tree, 'tool')).toBe(large('a').toString());
    const before = tree.attributes(at(tree, 'tool'));
    runToCompletion(store.replacingBase(served()));
    expect(tree.attributes(at(tree, 'tool'))).toEqual(before);
    writeFileSync(join(overlay, 'tool.new'), large('b'));
    renameSync(join(overlay, 'tool.new'), join(overlay, 'tool'));
    runToCompletion(store.replacingBase(served()));
    expect(await text(tree, 'tool')).toBe(large('b').toString());
    expect(tree.attributes(at(tree, 'tool')).mtime).not.toEqual(before.mtime);
  });
});

describe('the layered tree behaves like the memory tree', () => {
  const names = ['etc', 'usr', 'var', 'lib', 'bin', 'a', 'b', 'hosts', 'new', 'sh'];
  const name = fc.constantFrom(...names);
  const path = fc.array(name, { maxLength: 3 }).map((parts) => parts.join('/'));
  const action = fc.oneof(
    fc.record({ do: fc.constant('file' as const), path, name }),
    fc.record({ do: fc.constant('directory' as const), path, name }),
    fc.record({ do: fc.constant('symlink' as const), path, name }),
    fc.record({
      do: fc.constant('write' as const),
      path,
      offset: fc.nat(20),
      bytes: fc.string({ minLength: 1, maxLength: 8 }),
    }),
    fc.record({ do: fc.constant('truncate' as const), path, size: fc.nat(12) }),
    fc.record({ do: fc.constant('mode' as const), path, mode: fc.nat(0o777) }),
    fc.record({ do: fc.constant('remove' as const), path, name }),
    fc.record({ do: fc.constant('rmdir' as const), path, name }),
    fc.record({ do: fc.constant('rename' as const), path, name, to: path, newName: name }),
    fc.record({ do: fc.constant('link' as const), path, to: path, name }),
    fc.record({ do: fc.constant('restart' as const) }),
  );
  type Action = typeof action extends fc.Arbitrary<infer A> ? A : never;

  async function perform(tree: Tree, act: Exclude<Action, { do: 'restart' }>): Promise<string> {
    try {
      const id = at(tree, act.path);
      switch (act.do) {
        case 'file':
          await tree.create(id, act.name, { kind: 'file' }, { mode: 0o644, uid: 1, gid: 1 });
          break;
        case 'directory':
          await tree.create(id, act.name, { kind: 'directory' }, { mode: 0o755, uid: 1, gid: 1 });
          break;
        case 'symlink':
          await tree.create(id, act.name, { kind: 'symlink', target: '../x' }, { mode: 0o777, uid: 1, gid: 1 });
          break;
        case 'write':
          await tree.write(id, act.offset, Buffer.from(act.bytes));
          break;
        case 'truncate':
          await tree.change(id, { size: act.size });
          break;
        case 'mode':
          await tree.change(id, { mode: act.mode });
          break;
        case 'remove':
          await tree.remove(id, act.name);
          break;
        case 'rmdir':
          await tree.removeDirectory(id, act.name);
          break;
        case 'rename':
          await tree.rename(id, act.name, at(tree, act.to), act.newName);
          break;
        case 'link':
          await tree.link(id, at(tree, act.to), act.name);
          break;
      }
      return 'done';
    } catch (error) {
      if (!(error instanceof TreeError)) throw error;
      return error.code;
    }
  }

  async function fill(tree: Tree): Promise<void> {
    for (const [full, content] of Object.entries(layout)) {
      const parts = full.replace(/\/$/, '').split('/');
      const last = parts.pop() ?? '';
      const directory = at(tree, parts.join('/'));
      if (full.endsWith('/'))
        await tree.create(directory, last, { kind: 'directory' }, { mode: 0o755, uid: 0, gid: 0 });
      else if (content.startsWith('-> '))
        await tree.create(
          directory,
          last,
          { kind: 'symlink', target: content.slice(3) },
          { mode: 0o644, uid: 0, gid: 0 },
        );
      else if (content.startsWith('= ')) await tree.link(at(tree, content.slice(2)), directory, last);
      else
        await tree.write(
          await tree.create(directory, last, { kind: 'file' }, { mode: 0o644, uid: 0, gid: 0 }),
          0,
          Buffer.from(content),
        );
    }
  }

  it('the layered tree matches the memory tree across random calls and restarts', {
    timeout: 600_000,
  }, async () => {
    const base = testImage('test/000000000001', layout);
    await fc.assert(
      fc.property(fc.array(action, { maxLength: 30 }), async (actions) => {
        const directory = temporaryDirectory();
        let layered = open(directory, base);
        const memory = new MemoryTree();
        await fill(memory);
        for (const act of actions) {
          if (act.do === 'restart') {
            await layered.store.close();
            layered = open(directory, base);
          } else expect([act, await perform(layered.tree, act)]).toEqual([act, await perform(memory, act)]);
          expect(await dump(layered.tree)).toEqual(await dump(memory));
        }
        await layered.store.close();
        rmSync(directory, { recursive: true });
      }),
      { numRuns: Number(process.env['TREE_RUNS'] ?? 150) },
    );
  });
});
