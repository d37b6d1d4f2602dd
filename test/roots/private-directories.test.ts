// Tests private trees of a running farm: limits, wiping, external deletion and missing images.

import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { whenReady } from '../../src/base/disk/waiting-call.ts';
import type { Fields, Log } from '../../src/base/log.ts';
import { checkpointsPath } from '../../src/cluster/messages/server/jobs.ts';
import { examsPath } from '../../src/features/exams/settings.ts';
import { formatMtree } from '../../src/image/formats/mtree.ts';
import { Images } from '../../src/image-store/images.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { finishWiping, privateTree, privateTrees } from '../../src/roots/private-directories.ts';
import { NodeViews } from '../../src/roots/views.ts';
import { wipePrivate } from '../../src/roots/wipe-private.ts';
import type { Tree } from '../../src/vfs/tree.ts';
import { needs } from '../support/needs.ts';
import { nfsFixture } from '../support/nfs-fixture.ts';
import { Nfs3Client } from '../support/nfs3-client.ts';

const clock = { now: () => 1_800_000_000_000 };
const n1 = ipv4('10.11.0.10');

function yaml(node: string): string {
  return `name: lab\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nprofiles: { default: { image: test, quota: { bytes: 8k, objects: 50 } } }
nodes:\n  n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.10${node} }\n`;
}

function makeImage(directory: string, version: string): void {
  const at = join(directory, 'images', 'test', version);
  mkdirSync(join(at, 'root', 'etc'), { recursive: true });
  writeFileSync(join(at, 'root', 'etc', 'hosts'), 'localhost');
  const common = {
    uid: 0,
    gid: 0,
    size: 0,
    mtime: { seconds: 1, nanoseconds: 0 },
    target: undefined,
    device: undefined,
    inode: undefined,
    sha256: undefined,
  };
  const manifest = formatMtree([
    { ...common, path: '.', kind: 'directory', mode: 0o755 },
    { ...common, path: 'etc', kind: 'directory', mode: 0o755 },
    { ...common, path: 'etc/hosts', kind: 'file', mode: 0o644, size: 9 },
  ]);
  writeFileSync(join(at, 'root.mtree'), manifest);
  rmSync(join(directory, 'images', 'test', 'current'), { force: true });
  symlinkSync(version, join(directory, 'images', 'test', 'current'));
}

const closing: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

function openFarm(directory = mkdtempSync(join(tmpdir(), 'farm-private-'))) {
  mkdirSync(join(directory, 'state'), { recursive: true });
  mkdirSync(join(directory, 'templates'), { recursive: true });
  writeFileSync(join(directory, 'farm.yaml'), yaml(''));
  writeFileSync(join(directory, 'state', 'key'), 'ab'.repeat(32));
  makeImage(directory, '000000000001');
  const events: { readonly event: string; readonly fields: Fields | undefined }[] = [];
  let heard: (() => void) | undefined;
  const log: Log = (_level, event, fields) => {
    events.push({ event, fields });
    heard?.();
  };
  const until = async (event: string): Promise<Fields | undefined> => {
    for (;;) {
      const found = events.find((one) => one.event === event);
      if (found !== undefined) return found.fields;
      await new Promise<void>((resolve) => {
        heard = resolve;
      });
    }
  };
  const live = new LiveFarm({ directory, builtinOverlays: [join(directory, 'templates')], programFiles: [], log });
  const views = new NodeViews(live, new Images(directory, live.published.overlay), clock, log);
  closing.push(async () => {
    live.close();
    await views.close();
  });
  const mounted = async (path = '/'): Promise<Tree> => {
    const tree = (await whenReady(() => views.mount(n1, path, 700)))?.tree;
    if (tree === undefined) throw new Error(`${path} was refused`);
    return tree;
  };
  return { directory, live, views, events, until, mounted };
}

function names(tree: Tree): readonly string[] {
  return [...tree.entries(tree.root, 0)].map(({ name }) => name).sort();
}

describe('a quota', () => {
  it('comes from the node or its profile, and changes apply at once', async () => {
    const { directory, live, mounted } = openFarm();
    const tree = await mounted();
    expect(tree.space()).toMatchObject({ totalBytes: 8192, totalObjects: 50 });
    const file = await tree.create(tree.root, 'f', { kind: 'file' }, {});
    await expect(tree.write(file, 0, Buffer.alloc(9000))).rejects.toThrow(/8192 bytes/);
    writeFileSync(join(directory, 'farm.yaml'), yaml(', quota: 1m'));
    await live.reload();
    expect(tree.space()).toMatchObject({ totalBytes: 1024 ** 2, totalObjects: 50 });
    await tree.write(file, 0, Buffer.alloc(9000));
    writeFileSync(join(directory, 'farm.yaml'), yaml(''));
    await live.reload();
    await expect(tree.write(file, 12_288, Buffer.alloc(1))).rejects.toThrow(/8192 bytes/);
    await tree.write(file, 0, Buffer.alloc(9000));
  });
});

it('a call that was waiting at shutdown does not open its tree again', async () => {
  const { directory, views } = openFarm();
  await views.close();
  expect(() => views.mount(n1, '/', 700)).toThrow('the call must wait');
  await views.close();
  expect(readdirSync(join(directory, 'state', 'private'))).toEqual([]);
});

describe('the reserve', () => {
  it('is left free by shared paths too', needs('root'), async () => {
    const { directory, live, mounted } = openFarm();
    writeFileSync(join(directory, 'farm.yaml'), `${yaml('')}reserve: 1000t\n`);
    await live.reload();
    const tree = await mounted(checkpointsPath);
    expect(tree.space().freeBytes).toBe(0);
    await expect(tree.create(tree.root, 'f', { kind: 'file' }, {})).rejects.toThrow(/remaining space is reserved/);
  });
});

it(
  "serves the exams' homes once the farm has a class, with a quota apart from that of /home",
  needs('root'),
  async () => {
    const { directory, live, views, mounted } = openFarm();
    const school = 'user_quota: 64k\nusers: { ben: { uid: 2001 } }\ngroups: { class-7a: { gid: 70000, class: 7a } }\n';
    expect(views.sharedOwner(n1, examsPath)).toBeUndefined();
    writeFileSync(
      join(directory, 'farm.yaml'),
      `${yaml('').replace('image: test', 'image: test, shared: [/home]')}${school}`,
    );
    await live.reload();
    for (const path of ['/home', examsPath]) {
      const tree = await mounted(path);
      const id = await tree.create(tree.root, 'work', { kind: 'file' }, { uid: 2001 });
      await tree.write(id, 0, Buffer.alloc(40_000, 1));
      await expect(tree.write(id, 40_000, Buffer.alloc(40_000, 1))).rejects.toThrow('quota');
    }
  },
);

describe('a file that was removed while a program had it open', () => {
  it('is deleted only when the node reboots', async () => {
    const { mounted } = openFarm();
    const tree = await mounted('/test/000000000001');
    const open = '.nfs00000000800000010000002a';
    for (const name of [open, '.nfs', '.nfs00000000800000010000002a.txt'])
      await tree.create(tree.root, name, { kind: 'file' }, {});
    await tree.rename(tree.lookup(tree.root, 'etc'), 'hosts', tree.root, '.nfs00000000000000110000002b');
    expect(names(await mounted('/'))).toHaveLength(5);
    expect(names(await mounted('/test/000000000001'))).toEqual(['.nfs', '.nfs00000000800000010000002a.txt', 'etc']);
  });
});

describe('a tree that is being opened', () => {
  /** Returns a restarted farm, and a client with a root handle from before the restart. */
  async function restarted() {
    const first = openFarm();
    const tree = await first.mounted();
    await tree.create(tree.root, 'f', { kind: 'file' }, {});
    await first.views.close();
    const farm = openFarm(first.directory);
    const { exchangeAs, handles, faults } = nfsFixture(tree, farm.views);
    return {
      ...farm,
      faults,
      client: new Nfs3Client(exchangeAs(n1)),
      root: handles.encode({ owner: 1, generation: tree.generation, object: tree.root }),
    };
  }

  it('queues its calls and then runs each once, without blocking other calls', async () => {
    const { client, root, faults } = await restarted();
    const calls = [
      client.getattr(root),
      client.mkdir(root, 'd'),
      client.rename(root, 'f', root, 'g'),
      client.mount('/'),
    ];
    expect(await Promise.race([...calls, client.getattr(Buffer.alloc(4))])).toMatchObject({ status: 10_001 });
    expect((await Promise.all(calls)).map(({ status }) => status)).toEqual([0, 0, 0, 0]);
    expect(faults).toEqual([]);
  });

  it('gets the overlays that are published meanwhile', async () => {
    const { client, root, directory, live } = await restarted();
    const found = client.lookup(root, 'new');
    mkdirSync(join(directory, 'overlays', 'root'), { recursive: true });
    writeFileSync(join(directory, 'overlays', 'root', 'new'), 'new');
    await live.reload();
    await found;
    expect(await client.lookup(root, 'new')).toMatchObject({ status: 0 });
  });

  it('can be wiped meanwhile', async () => {
    const { client, root, views, directory } = await restarted();
    const [{ status }] = await Promise.all([client.getattr(root), views.trees.wipe('n1')]);
    expect([status, privateTrees(directory)]).toEqual([70, []]);
  });

  it('fails pending calls if its journal is corrupt, and opens once it is repaired', async () => {
    const { client, root, directory, faults } = await restarted();
    const journal = join(directory, 'state', 'private', 'n1', 'journal');
    const whole = readFileSync(journal);
    appendFileSync(journal, 'damaged\n');
    expect(await Promise.all([client.getattr(root), client.mkdir(root, 'd')])).toMatchObject([
      { status: 10_006 },
      { status: 10_006 },
    ]);
    expect(faults[0]).toMatchObject({ code: 'journal.damaged' });
    writeFileSync(journal, whole);
    await new Promise(setImmediate);
    expect(await client.lookup(root, 'f')).toMatchObject({ status: 0 });
  });
});

describe('wiping', () => {
  it("makes an open tree's handles stale, and starts an empty tree with a new generation", async () => {
    const { directory, views, mounted } = openFarm();
    const before = await mounted();
    await before.create(before.root, 'f', { kind: 'file' }, {});
    expect(privateTree(directory, 'n1').objects).toBe(1);
    await views.trees.wipe('n1');
    expect(await whenReady(() => views.view(1, before.generation, n1))).toBeUndefined();
    expect(privateTrees(directory)).toEqual([]);
    expect(names(await mounted())).toEqual(['etc']);
  });

  it('works without a server and for removed nodes, and completes after a crash', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'farm-private-'));
    for (const name of ['n9', '.wiped-n8-0a0b0c0d'])
      mkdirSync(join(directory, 'state', 'private', name, 'content'), { recursive: true });
    expect(privateTrees(directory)).toEqual(['n9']);
    await wipePrivate(directory, 'n9', clock);
    finishWiping(directory);
    expect(execFileSync('ls', ['-A', join(directory, 'state', 'private')], { encoding: 'utf8' })).toBe('');
  });
});

describe('a tree deleted while the server runs', () => {
  it('is also dropped from memory, and logged', async () => {
    const { directory, views, mounted, until } = openFarm();
    const before = await mounted();
    await before.create(before.root, 'f', { kind: 'file' }, {});
    rmSync(join(directory, 'state', 'private', 'n1'), { recursive: true });
    expect(await until('private.removed')).toMatchObject({ node: 'n1' });
    expect(await whenReady(() => views.view(1, before.generation, n1))).toBeUndefined();
    const after = await mounted();
    await after.create(after.root, 'g', { kind: 'file' }, {});
    expect(names(after)).toEqual(['etc', 'g']);
  });
});

describe('a missing version of an image', () => {
  it('is logged once with a hint, and the node’s files move to the current version', async () => {
    const first = openFarm();
    const old = await first.mounted();
    await old.create(old.root, 'f', { kind: 'file' }, {});
    await first.views.close();
    const { directory } = first;
    renameSync(join(directory, 'images', 'test', '000000000001'), join(directory, 'images', 'test', 'away'));
    const { views, events, mounted, live } = openFarmAgain(directory);
    expect(await whenReady(() => views.view(1, old.generation, n1))).toBeUndefined();
    expect(await whenReady(() => views.view(1, old.generation, n1))).toBeUndefined();
    const logged = events.filter(({ event }) => event === 'private.version-gone');
    expect(logged.map(({ fields }) => [fields?.['node'], fields?.['version']])).toEqual([['n1', 'test/000000000001']]);
    expect(names(await mounted())).toEqual(['etc', 'f']);
    live.close();
  });
});

function openFarmAgain(directory: string): ReturnType<typeof openFarm> {
  const again = openFarm(directory);
  rmSync(join(directory, 'images', 'test', '000000000001'), { recursive: true });
  makeImage(directory, '000000000002');
  return again;
}
