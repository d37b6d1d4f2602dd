// Tests how changes made by commands in an image become a new version.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { prepareCommit, preserveTimes, updateBootFiles } from '../../../src/image/build/commit-changes.ts';
import { cpioFile, encodeCpio } from '../../../src/image/formats/cpio.ts';
import type { ManifestEntry } from '../../../src/image/formats/mtree.ts';
import { generateImageKey, readImageKey, signFile } from '../../../src/image/sign.ts';
import { makeImage } from '../../support/made-image.ts';
import { makeTinyRoot } from '../../support/tiny-root.ts';

const at = (seconds: number) => ({ seconds, nanoseconds: 0 });
const file: ManifestEntry = {
  path: 'etc/a',
  kind: 'file',
  mode: 0o644,
  uid: 0,
  gid: 0,
  mtime: at(1),
  size: 1,
  target: undefined,
  device: undefined,
  inode: undefined,
  sha256: 'aa',
};
const directory: ManifestEntry = { ...file, path: 'etc', kind: 'directory', mode: 0o755, size: 0, sha256: undefined };

describe('a path untouched by the command keeps its mtime:', () => {
  test.each<[string, ManifestEntry, ManifestEntry, number]>([
    ['a file that was only touched', file, { ...file, mtime: at(9) }, 1],
    ['a directory in which a name is new', directory, { ...directory, mtime: at(9) }, 1],
    ['not a file with other content', file, { ...file, sha256: 'bb', mtime: at(9) }, 9],
    ['not a file with another mode', file, { ...file, mode: 0o600, mtime: at(9) }, 9],
    ['not a directory with another owner', directory, { ...directory, uid: 7, mtime: at(9) }, 9],
    ['not what is a directory now', file, { ...file, kind: 'directory', mtime: at(9) }, 9],
  ])('%s', (_what, before, after, seconds) => {
    expect(preserveTimes([before], [after])).toEqual([{ ...after, mtime: at(seconds) }]);
  });

  test('an edit that keeps the size gets a time of its own in place of the epoch', () => {
    const secondsOf = (digit: string) =>
      preserveTimes([file], [{ ...file, sha256: digit.repeat(64) }], 1)[0]?.mtime.seconds;
    expect(new Set([file.mtime.seconds, secondsOf('b'), secondsOf('c'), secondsOf('c')]).size).toBe(3);
  });

  test('an empty file, which may be a stamp, has the epoch', () => {
    const stamp = { ...file, size: 0, sha256: 'e'.repeat(64) };
    expect(preserveTimes([stamp], [{ ...stamp, mode: 0o600 }], 1)[0]?.mtime).toEqual(file.mtime);
  });

  test('a new path has its own mtime', () => {
    expect(preserveTimes([directory], [directory, { ...file, mtime: at(5) }])).toEqual([
      directory,
      { ...file, mtime: at(5) },
    ]);
  });
});

describe('a modified version', () => {
  const keys = mkdtempSync(join(tmpdir(), 'farm-keys-'));
  let top: string;
  let from: Parameters<typeof prepareCommit>[1];
  beforeAll(() => {
    for (const name of ['own', 'other']) generateImageKey(join(keys, name));
  });
  afterAll(() => rmSync(keys, { recursive: true }));
  beforeEach(async () => {
    top = mkdtempSync(join(tmpdir(), 'farm-change-'));
    const version = await makeImage(join(top, 'images'), { name: 'small', files: {} });
    const directory = join(top, 'images/small', version);
    from = { version, directory, manifest: JSON.parse(readFileSync(join(directory, 'manifest.json'), 'utf8')) };
  });
  afterEach(() => rmSync(top, { recursive: true }));

  test('has the image’s own busybox in a new initramfs, because the server’s may need libraries', async () => {
    // Content of a busybox that only this image has.
    const busybox = Buffer.from('#!/bin/sh\necho bin/own\n');
    const old = encodeCpio([
      { path: 'bin', kind: 'directory', mode: 0o755 },
      { path: 'bin/busybox', kind: 'file', mode: 0o755, data: busybox },
    ]);
    writeFileSync(join(from.directory, 'initramfs'), execFileSync('zstd', ['-c'], { input: old }));
    const building = join(top, 'building');
    mkdirSync(building);
    makeTinyRoot(join(building, 'root'));
    const tables = ['dep', 'builtin', 'softdep', 'alias'].map((table) => `modules.${table}`);
    const modules = [...tables, 'kernel/fs/nfs.ko'].map((name) => ({
      ...file,
      path: `usr/lib/modules/6.1.0-1/${name}`,
    }));
    const kernel = { ...file, path: 'boot/vmlinuz-6.1.0-1' };
    const signal = AbortSignal.timeout(20_000);
    const { release } = await updateBootFiles(
      { from, building, modules: 'all', signingKey: undefined, onProgress: () => {}, signal },
      [],
      [kernel, ...modules],
    );
    const made = execFileSync('zstd', ['-dc', join(building, 'initramfs')], { maxBuffer: 16 << 20 });
    expect({ release, busybox: cpioFile(made, 'bin/busybox'), applet: cpioFile(made, 'bin/own')?.toString() }).toEqual({
      release: '6.1.0-1',
      busybox,
      applet: '/bin/busybox',
    });
  });

  test.each<[string, string | undefined, string | undefined, string | undefined]>([
    ['neither the farm signs nor is it signed', undefined, undefined, undefined],
    ['it is signed with the farm’s key', 'own', 'own', undefined],
    ['it is older than the key', 'own', undefined, 'is not signed with the farm’s key'],
    ['the key is another one now', 'own', 'other', 'is not signed with the farm’s key'],
    ['the key is gone', undefined, 'own', 'the farm has no key any more'],
  ])(
    'is checked before the commands run, so that their work is not lost: %s',
    async (_what, key, signedBy, refusal) => {
      const signer = readImageKey(join(keys, signedBy ?? 'none'));
      const initramfs = join(from.directory, 'initramfs');
      if (signer !== undefined) writeFileSync(`${initramfs}.sig`, await signFile(signer, initramfs));
      const ready = prepareCommit('small', from, join(keys, key ?? 'none'));
      if (refusal === undefined) expect((await ready) === undefined).toBe(key === undefined);
      else
        await expect(ready).rejects.toMatchObject({
          code: 'image.unsigned',
          message: expect.stringContaining(refusal.replace('’', "'")),
        });
    },
  );
});
