// Recursive deletions meet real mounts, symlinks, names that look like farm's, and interruptions.
import { execFileSync } from 'node:child_process';
import fs, { existsSync, lstatSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../../src/base/clock.ts';
import { removeTree, removeTreeAsync } from '../../../src/base/files/remove-tree.ts';
import { openCheckpointStore } from '../../../src/cluster/formats/checkpoint-store.ts';
import { takeLock } from '../../../src/config/edit/config-lock.ts';
import { lockOf, withLockedStage } from '../../../src/features/backup/locked-stage.ts';
import { arrangeVeyonKeys } from '../../../src/features/school/veyon-keys.ts';
import { sweepDirectory } from '../../../src/features/slurm/checkpoints.ts';
import { repositoryPath, StandbyStore } from '../../../src/features/standby/store.ts';
import { removeSocketDirectory } from '../../../src/lab/socket-paths.ts';
import { writeRendered } from '../../../src/overlays/rendered-directory.ts';
import { finishWiping, removePrivate, replacementDirectory } from '../../../src/roots/private-directories.ts';
import { makeShared } from '../../../src/roots/shared-origin.ts';
import { wipePrivate } from '../../../src/roots/wipe-private.ts';
import { jobSpec } from '../../support/fake-engine.ts';
import { listing, put, withBindMount } from '../../support/foreign-files.ts';
import { makeImage } from '../../support/made-image.ts';
import { SchoolFarm } from '../../support/school-farm.ts';

let farm: SchoolFarm;
/** A directory that is not farm's, and whose file must survive every test. */
let theirs: string;
const write = (name: string): string => put(farm.directory, name);
const sweep = () => sweepDirectory(farm.path('slurm'), async () => ['8']);
const command =
  (name: string, ...words: readonly string[]) =>
  async () => {
    const { status, stderr } = await farm.run(name, ...words);
    if (status !== 0) throw new Error(stderr);
  };

beforeEach(async () => {
  farm = await SchoolFarm.create();
  mkdirSync(farm.path('state'), { recursive: true });
  theirs = dirname(put(farm.top, 'theirs/7.1000'));
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  const left = readdirSync(theirs);
  farm.remove();
  expect(left).toEqual(['7.1000']);
});

it.each([
  ['a #b\\ü/c', () => removeTree(farm.path('a #b\\ü'))],
  ['a/itself', () => removeTreeAsync(farm.path('a/itself'))],
  ['state/private/n1/content', () => removePrivate(farm.directory, 'n1')],
  ['state/private/n2/content', command('private', 'wipe', 'n1', 'n2', '--yes')],
  ['.standby/repository/data', () => new StandbyStore(farm.directory).removeCopies()],
  ['stage/shared', () => withLockedStage(farm.path('stage'), async () => {})],
  ['slurm/7.1000/a', sweep],
  ['images/.blobs/a', command('image', 'gc')],
  ['images/other/current/root/mnt', command('image', 'remove', 'other')],
])('nothing is deleted while %s is a mount point', async (point, act) => {
  if (point.includes('other')) await makeImage(farm.path('images'), { name: 'other', files: {} });
  for (const name of ['state/private/n1/journal', '.standby/copy', `${point}/hidden`]) write(name);
  await withBindMount(theirs, farm.path(point), async () => {
    const before = listing(farm.directory);
    await expect(async () => act()).rejects.toThrow('something is mounted');
    expect(listing(farm.directory)).toBe(before);
  });
  await act();
  expect(existsSync(farm.path(point))).toBe(false);
});

it('a mount is found behind a linked parent, and does not protect a neighbour or a link to it', async () => {
  symlinkSync('.', farm.path('parent'));
  symlinkSync('ab', farm.path('link'));
  write('a/file');
  await withBindMount(theirs, farm.path('ab'), () => {
    expect(() => removeTree(farm.path('parent/ab'))).toThrow('mounted');
    for (const name of ['a', 'link']) removeTree(farm.path(name));
  });
  expect(['a', 'link'].filter((name) => existsSync(farm.path(name)))).toEqual([]);
});

it.each([
  ['images/small/.build-cache/a', command('image', 'gc')],
  ['images/small/203108011200/notes', command('image', 'gc', '--keep', '0')],
  ['state/private/.wiped-by-hand/a', () => finishWiping(farm.directory)],
  ['state/private/photos/a', () => farm.run('private', 'wipe', 'photos', '--yes')],
  ['shared/srv/.data.new/a', () => makeShared(farm.directory, '/srv/data', undefined)],
  ['shared/home/.veyon-keys/public/admin/key', () => arrangeVeyonKeys({ directory: farm.directory, uids: [] })],
  ['slurm/notes/a', sweep],
  ['slurm/8.1000/a', sweep],
])('%s stays', async (name, act) => {
  const path = write(name);
  await act();
  expect(existsSync(path)).toBe(true);
});

it("a symlink in place of a lab's sockets or of Slurm's checkpoints is not followed", async () => {
  for (const name of ['sockets', 'slurm']) symlinkSync(theirs, farm.path(name));
  removeSocketDirectory(farm.directory);
  expect(existsSync(farm.path('sockets'))).toBe(false);
  await expect(sweep()).rejects.toThrow('ENOTDIR');
});

it('render replaces the directory behind a symlink, unless it has a mount', async () => {
  const out = farm.path('out');
  const link = farm.path('link');
  const render = (path: string) =>
    writeRendered(link, [
      { path, mode: 0o644, uid: 0, gid: 0, size: 1, body: { kind: 'bytes', bytes: Buffer.from('a') } },
    ]);
  mkdirSync(out);
  symlinkSync(out, link);
  render('etc/a');
  expect([lstatSync(link).isSymbolicLink(), existsSync(join(out, 'etc/a'))]).toEqual([true, true]);
  execFileSync('cp', ['-a', join(out, 'etc'), farm.path('copy')]);
  await withBindMount(farm.path('copy'), join(out, 'etc'), () => expect(() => render('b')).toThrow('mounted'));
  expect(readdirSync(farm.path('copy'))).toEqual(['a']);
});

it('render replaces the entries of a mount point, and leaves the disk its lost+found', async () => {
  const out = farm.path('out');
  const disk = farm.path('disk');
  const render = (path: string) =>
    writeRendered(out, [
      { path, mode: 0o644, uid: 0, gid: 0, size: 1, body: { kind: 'bytes', bytes: Buffer.from('a') } },
    ]);
  write('disk/lost+found/#12');
  mkdirSync(out);
  await withBindMount(disk, out, () => {
    for (const path of ['etc/a', 'etc/a', 'usr/b']) render(path);
    expect(readdirSync(out, { recursive: true }).sort()).toEqual([
      '.farm-rendered',
      'lost+found',
      'lost+found/#12',
      'usr',
      'usr/b',
    ]);
    write('out/notes');
    expect(() => render('etc/a')).toThrow('notes was put there');
  });
});

it('render onto a mount point can be repeated, at whichever step it was killed', async () => {
  const out = farm.path('out');
  const disk = farm.path('disk');
  const render = (text: string) => {
    const file = { mode: 0o644, uid: 0, gid: 0, size: 1, body: { kind: 'bytes', bytes: Buffer.from(text) } } as const;
    writeRendered(out, [
      { ...file, path: 'etc/a' },
      { ...file, path: `usr/${text}` },
    ]);
  };
  mkdirSync(disk);
  // A copy before each rename is what a kill at that moment would leave.
  const states: string[] = [];
  const { renameSync } = fs;
  vi.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
    const state = farm.path(`state-${states.length}`);
    execFileSync('cp', ['-a', disk, state]);
    states.push(state);
    renameSync(from, to);
  });
  syncBuiltinESMExports();
  await withBindMount(disk, out, () => ['a', 'b'].forEach(render));
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  expect(states.length).toBeGreaterThan(6);
  for (const state of states) {
    await withBindMount(state, out, () => render('b'));
    expect(readdirSync(state, { recursive: true }).sort()).toEqual(['.farm-rendered', 'etc', 'etc/a', 'usr', 'usr/b']);
  }
});

it('a restore leaves the stage of a running one alone', async () => {
  const file = write('stage/a');
  using _lock = takeLock(lockOf(farm.path('stage')));
  await expect(withLockedStage(farm.path('stage'), async () => {})).rejects.toThrow('is restoring');
  expect(existsSync(file)).toBe(true);
});

const job = jobSpec(1, 100).id;
it.each([
  [join(replacementDirectory('', 'n1'), 'journal'), () => wipePrivate(farm.directory, 'n1', systemClock)],
  [join(repositoryPath(''), 'config'), () => new StandbyStore(farm.directory).removeCopies()],
  [`${job}/1/checkpoint.json`, () => openCheckpointStore(async () => farm.directory).remove(job)],
])('%s is gone before its tree can be half deleted', async (name, act) => {
  const path = write(name);
  const { rmSync } = fs;
  const failure = new Error('interrupted');
  vi.spyOn(fs.promises, 'rm').mockRejectedValue(failure);
  vi.spyOn(fs, 'rmSync').mockImplementation((each, options) => {
    if (options?.recursive) throw failure;
    rmSync(each, options);
  });
  syncBuiltinESMExports();
  await expect(async () => act()).rejects.toThrow(failure);
  expect(existsSync(path)).toBe(false);
});
