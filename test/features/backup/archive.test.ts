// The archive while users change their files, and when it is damaged. test/interop/roots/update-copy.test.ts restores
// all kinds of file from it.
import { existsSync, mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { beforeEach, expect, it } from 'vitest';
import { Packer } from '../../../src/features/backup/archive/pack.ts';
import { unpackArchive } from '../../../src/features/backup/archive/unpack.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

let top = '';
let stage = '';
let outside = '';

beforeEach(() => {
  top = temporaryDirectory();
  stage = temporaryDirectory();
  outside = temporaryDirectory();
  mkdirSync(join(top, 'ann/deep/a'), { recursive: true });
  for (const path of [join(top, 'ann/deep/a/first'), join(top, 'ann/deep/b')]) writeFileSync(path, 'of ann');
  writeFileSync(join(outside, 'b'), 'secret');
});

const packerOf = (...paths: string[]) => new Packer({ top, views: [], paths, maxZeroBytes: 0 });

it("does not follow a symlink that has taken a parent's place, when it packs or unpacks", async () => {
  symlinkSync(outside, join(top, 'bob'));
  const packer = packerOf('ann/deep/b', 'ann/gone', 'bob/b');
  const archive = [...packer.pack()];
  expect([[...packer.changed], [...packer.unread]]).toEqual([['shared/ann/gone', 'shared/bob'], []]);
  mkdirSync(join(stage, 'shared'));
  symlinkSync(outside, join(stage, 'shared/ann'));
  expect(await unpackArchive(Readable.from(archive), stage, '')).toEqual([]);
  expect([readdirSync(outside), existsSync(join(stage, 'shared/ann/deep/b'))]).toEqual([['b'], true]);
});

it('does not go on in the directory to which a user has moved the one that it reads', () => {
  const packer = packerOf('ann/deep');
  let text = '';
  for (const chunk of packer.pack()) {
    if (chunk.includes('"first"')) renameSync(join(top, 'ann/deep/a'), join(outside, 'a'));
    text += chunk;
  }
  expect([text.includes('secret'), [...packer.changed]]).toEqual([false, ['shared/ann/deep']]);
});

it('restores one path without its neighbours, and refuses an archive that ends early', async () => {
  const archive = [...packerOf('ann/deep').pack()];
  await unpackArchive(Readable.from(archive), stage, 'shared/ann/deep/b');
  expect([readdirSync(stage), readdirSync(join(stage, 'shared/ann/deep'))]).toEqual([['shared'], ['b']]);
  await expect(unpackArchive(Readable.from(archive.slice(0, -1)), stage, '')).rejects.toThrow(/ends early/);
});
