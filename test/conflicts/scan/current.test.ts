// The record of conflicts saves the scan of a tree only while nothing has changed that the result depends on.
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../../src/base/clock.ts';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import { silentLog } from '../../../src/base/log.ts';
import { currentConflicts, type ScanOptions } from '../../../src/conflicts/scan/current.ts';
import { recordPath } from '../../../src/conflicts/scan/record.ts';
import { Images } from '../../../src/image-store/images.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { NodeViews } from '../../../src/roots/views.ts';
import { Contents } from '../../../src/vfs/private/contents.ts';
import type { ObjectId, Tree } from '../../../src/vfs/tree.ts';
import { makeImage } from '../../support/made-image.ts';
import { makeSmallFarm } from '../../support/small-farm.ts';

let directory: string;
const sources = () => ({ directory, builtinOverlays: [], programFiles: [] });

function configure(ofN1 = ''): void {
  makeSmallFarm(directory, [
    'name: lab',
    'networks: { main: { interface: lo, address: 10.11.0.1/24 } }',
    'nodes:',
    `  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11, ${ofN1} }`,
    '  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12 }',
  ]);
}

function overlay(path: string, text: string): void {
  mkdirSync(dirname(join(directory, 'overlays/root', path)), { recursive: true });
  writeFileSync(join(directory, 'overlays/root', path), text);
}

const publish = (motd: string) =>
  makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/motd': motd }, built: Date.now() });

/** Boots a node, and gives `act` its /etc/motd. The tree stays open until `act` has ended. */
async function withMotd(name: string, act: (tree: Tree, motd: ObjectId) => unknown): Promise<void> {
  const live = new LiveFarm({ ...sources(), log: silentLog });
  const images = new Images(directory, live.published.overlay);
  const views = new NodeViews(live, images, systemClock, silentLog);
  try {
    const address = live.published.byName.get(name)?.address;
    const view = address && (await whenReady(() => views.mount(address, `/${images.current('debian-13')}`, 800)));
    if (!view) throw new Error(`${name} has no root`);
    await act(view.tree, view.tree.lookup(view.tree.lookup(view.tree.root, 'etc'), 'motd'));
  } finally {
    await views.close();
  }
}

const editMotd = (name: string) => withMotd(name, (tree, motd) => tree.write(motd, 0, Buffer.from('edited\n')));

/** Returns the nodes whose trees were opened, and the ranges of those with conflicts. */
async function scan(options: ScanOptions = {}): Promise<{ opened: string[]; inConflict: string }> {
  const stat = vi.spyOn(Contents.prototype, 'stat');
  const { head } = await currentConflicts({ ...sources(), ...options });
  const read = stat.mock.contexts.map((contents) => basename(dirname((contents as Contents).directory)));
  stat.mockRestore();
  return { opened: [...new Set(read)], inConflict: head.summary.nodes };
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'farm-record-'));
  configure();
  await publish('first\n');
  for (const name of ['n1', 'n2']) await editMotd(name);
  expect(await scan()).toEqual({ opened: ['n1', 'n2'], inConflict: '' });
});

afterEach(() => {
  vi.useRealTimers();
  rmSync(directory, { recursive: true });
});

it('writes the record for a running server, but not after that server was killed', async () => {
  await publish('second\n');
  const recorded = readFileSync(recordPath(directory), 'utf8');
  const formerParent = process.ppid + 1;
  expect((await scan({ serverPid: formerParent })).inConflict).toBe('n[1-2]');
  expect(readFileSync(recordPath(directory), 'utf8')).toBe(recorded);
  await scan({ serverPid: process.ppid });
  expect(await scan()).toEqual({ opened: [], inConflict: 'n[1-2]' });
});

it('opens no tree after an edit that changes no base, and keeps the conflicts', async () => {
  await publish('second\n');
  expect(await scan()).toEqual({ opened: ['n1', 'n2'], inConflict: 'n[1-2]' });
  configure('quota: 9g');
  expect(await scan()).toEqual({ opened: [], inConflict: 'n[1-2]' });
  expect(await scan({ rescan: 'written' })).toEqual({ opened: [], inConflict: 'n[1-2]' });
  expect((await scan({ rescan: 'all' })).opened).toEqual(['n1', 'n2']);
});

it("opens no tree after a change of an account's file, which can be in no conflict", async () => {
  overlay('etc/userdb/ann.user', 'first\n');
  await withMotd('n1', (tree) => {
    const userdb = tree.lookup(tree.lookup(tree.root, 'etc'), 'userdb');
    return tree.write(tree.lookup(userdb, 'ann.user'), 0, Buffer.from('edited\n'));
  });
  await scan({ rescan: 'all' });
  overlay('etc/userdb/ann.user', 'second\n');
  expect(await scan()).toEqual({ opened: [], inConflict: '' });
  expect((await scan({ rescan: 'all' })).inConflict).toBe('');
});

it("opens only a node's own tree when its overlay file, its tags or its kind of root change", async () => {
  overlay('etc/motd$$HOST=n2$$', 'for n2\n');
  overlay('etc/motd$$GROUP=gpu$$', 'for GPUs\n');
  expect((await scan()).inConflict).toBe('n2');
  overlay('etc/motd$$HOST=n2$$', 'FOR N2\n');
  expect(await scan()).toEqual({ opened: ['n2'], inConflict: 'n2' });
  configure('tags: [gpu]');
  expect(await scan()).toEqual({ opened: ['n1'], inConflict: 'n[1-2]' });
  configure('tags: [gpu], forget: true');
  expect(await scan()).toEqual({ opened: ['n1'], inConflict: 'n2' });
  configure('tags: [gpu]');
  expect(await scan()).toEqual({ opened: ['n1'], inConflict: 'n[1-2]' });
  configure('tags: [gpu], root: ram');
  expect(await scan()).toEqual({ opened: [], inConflict: 'n2' });
});

it('sees an overlay file for all nodes come and go', async () => {
  overlay('etc/motd', 'for all\n');
  expect((await scan()).inConflict).toBe('n[1-2]');
  rmSync(join(directory, 'overlays/root/etc/motd'));
  expect((await scan()).inConflict).toBe('');
});

it('opens a tree without conflicts again after a write only if asked to', async () => {
  await editMotd('n2');
  configure('quota: 9g');
  expect((await scan()).opened).toEqual([]);
  expect((await scan({ rescan: 'written' })).opened).toEqual(['n2']);
  expect((await scan({ rescan: 'written' })).opened).toEqual([]);
});

it('notices that a tree without conflicts was replaced by an older copy', async () => {
  const journal = join(directory, 'state/private/n1/journal');
  const older = readFileSync(journal);
  rmSync(journal);
  overlay('etc/motd$$HOST=n1$$', 'for n1\n');
  await editMotd('n1');
  expect((await scan()).inConflict).toBe('');
  writeFileSync(`${journal}.copy`, older);
  renameSync(`${journal}.copy`, journal);
  expect(await scan()).toEqual({ opened: ['n1'], inConflict: 'n1' });
});

it('notices a write that adds no line to the journal', async () => {
  await withMotd('n1', async (tree, motd) => {
    await tree.write(motd, 0, Buffer.from('one\n'));
    const journal = readFileSync(join(directory, 'state/private/n1/journal'));
    // A file that was written a moment ago is scanned again anyway.
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 });
    await scan({ rescan: 'written' });
    expect((await scan({ rescan: 'written' })).opened).toEqual([]);
    await tree.write(motd, 100, Buffer.from('two\n'));
    expect(readFileSync(join(directory, 'state/private/n1/journal'))).toEqual(journal);
    expect((await scan({ rescan: 'written' })).opened).toEqual(['n1']);
  });
});

it('opens only the named nodes, and does not record the others as checked', async () => {
  await publish('second\n');
  expect((await scan({ rescan: 'written', only: ['n2'] })).opened).toEqual(['n2']);
  expect((await scan()).inConflict).toBe('n[1-2]');
});

it('forgets the conflicts of a tree that is gone, and scans all trees if the record is damaged', async () => {
  await publish('second\n');
  await scan();
  rmSync(join(directory, 'state/private/n2'), { recursive: true });
  expect(await scan()).toEqual({ opened: [], inConflict: 'n1' });
  appendFileSync(recordPath(directory), 'damage');
  expect(await scan({ rescan: 'written' })).toEqual({ opened: ['n1'], inConflict: 'n1' });
});
