// Counts what a disk tree does for the calls of a program that saves a file.
import { chmodSync, renameSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import * as asyncFs from '../../../src/base/disk/async-fs.ts';
import { ext4Type, hasSingleLog, logsInOrder } from '../../../src/base/disk/ordered-log.ts';
import { NotReady, whenReady } from '../../../src/base/disk/waiting-call.ts';
import { needs } from '../../support/needs.ts';
import { nfsFixture } from '../../support/nfs-fixture.ts';
import { at, type Environment, openDiskFixture, treeErrorCode } from './fixture.ts';

let environment: Environment;
beforeEach(() => {
  environment = openDiskFixture();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await environment.end();
});

const fileSync = 2;

it(
  'each call syncs one object, and the journal only for a new id, a new name or chosen nanoseconds',
  needs('root'),
  async () => {
    const { client, root } = nfsFixture(environment.tree);
    await client.mkdir(root, 'first'); // this also syncs the directory of the new journal
    const objects = vi.spyOn(asyncFs, 'fsyncAsync');
    const journal = vi.spyOn(asyncFs, 'fdatasyncAsync');
    const counts = async (call: Promise<{ readonly status: number }>) => {
      expect((await call).status).toBe(0);
      return [objects, journal].map((spy) => spy.mock.calls.splice(0).length);
    };
    const created = client.create(root, 'new', { mode: 0o600 });
    const { type } = statfsSync(environment.directory);
    // test/interop/vfs/shared-commits.test.ts has each kind of file system.
    const besideJournal = hasSingleLog(type, statSync(environment.directory, { bigint: true }).dev) ? 0 : 1;
    expect(await counts(created)).toEqual([logsInOrder(type) ? besideJournal : 2, 1]);
    const file = (await created).handle!;
    expect(await counts(client.setattr(file, { mode: 0o644, atime: 'now', mtime: 'now' }))).toEqual([1, 0]);
    expect(await counts(client.write(file, 0, Buffer.from('text'), fileSync))).toEqual([1, 0]);
    expect(await counts(client.setattr(file, { mtime: { seconds: 5, nanoseconds: 1 } }))).toEqual([besideJournal, 1]);
    expect(await counts(client.rename(root, 'new', root, 'saved'))).toEqual([besideJournal, 1]);
  },
);

it('on ext4, a name in a new directory and a name that was just removed need no look in a thread', async ({ skip }) => {
  const { tree, directory } = environment;
  // On a container's overlay, the lookup during a rename would wait for that rename.
  skip(tree.storage !== 'local', 'the temporary directory is not on a local disk');
  const needless = statfsSync(directory).type === ext4Type ? 0 : 1;
  const looks = vi.spyOn(asyncFs, 'lstatAsync');
  const looksFor = async (parent: number, name: string) => {
    looks.mockClear();
    expect(await treeErrorCode(() => tree.lookup(parent, name))).toBe('NOENT');
    return looks.mock.calls.length;
  };
  const made = await tree.create(tree.root, 'made', { kind: 'directory' }, { mode: 0o755 });
  await tree.create(tree.root, 'f', { kind: 'file' }, { mode: 0o644 });
  await tree.rename(tree.root, 'f', tree.root, 'g');
  await whenReady(() => tree.lookup(tree.root, 'made'));
  expect(await looksFor(tree.root, 'other')).toBe(1);
  expect(await looksFor(tree.root, 'f')).toBe(needless);
  expect(await looksFor(made, 'a')).toBe(needless);

  // The kernel keeps a directory locked while a change in it, or its own rename, waits for the disk.
  const { renameAsync } = asyncFs;
  await tree.create(made, 'x', { kind: 'file' }, { mode: 0o644 });
  for (const [parent, name] of [
    [made, 'x'],
    [tree.root, 'made'],
  ] as const) {
    let during: number | undefined;
    vi.spyOn(asyncFs, 'renameAsync').mockImplementationOnce(async (from, to) => {
      await setImmediate(); // no other call runs in the turn that starts a change
      during = await looksFor(made, `beside ${name}`);
      await renameAsync(from, to);
    });
    await tree.rename(parent, name, parent, 'renamed');
    expect(during, name).toBe(1);
  }
});

it('setting both times to the present gives them that of the change, and ends chosen nanoseconds', async () => {
  const { tree } = environment;
  const chosen = { seconds: 5, nanoseconds: 1 };
  const id = await tree.create(tree.root, 'f', { kind: 'file' }, { mode: 0o644, atime: chosen, mtime: chosen });
  await tree.change(id, { atime: 'now', mtime: 'now' });
  const { atime, mtime, ctime } = tree.attributes(id);
  expect([atime, mtime]).toEqual([ctime, ctime]);
});

it('a call looks at its object once, and again after it had to wait', async () => {
  const { tree, directory, outside } = environment;
  writeFileSync(join(directory, 'f'), '', { mode: 0o600 });
  const id = at(tree, 'f');
  await whenReady(() => tree.attributes(id));
  const modes: number[] = [];
  await whenReady(() => {
    modes.push(tree.attributes(id).mode);
    chmodSync(join(directory, 'f'), 0o640);
    modes.push(tree.attributes(id).mode);
    if (modes.length === 2) throw new NotReady(Promise.resolve());
  });
  expect(modes).toEqual([0o600, 0o600, 0o640, 0o640]);
  renameSync(join(directory, 'f'), join(outside, 'f'));
  expect(await treeErrorCode(() => tree.attributes(id))).toBe('STALE');
});

it('the reply to a change that has failed halfway has the new attributes', needs('root'), async () => {
  const { client, root } = nfsFixture(environment.tree);
  const file = (await client.create(root, 'f', { mode: 0o600 })).handle!;
  vi.spyOn(asyncFs, 'utimesAsync').mockRejectedValue(Object.assign(new Error('I/O error'), { code: 'EIO' }));
  const { status, wcc } = await client.setattr(file, { mode: 0o644, mtime: 'now' });
  expect([status, wcc.after?.mode]).toEqual([5, 0o644]);
});
