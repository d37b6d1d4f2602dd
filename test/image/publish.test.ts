// Tests atomic publishing of image versions, and cleanup after killed builds.
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openBuildDirectory, publish } from '../../src/image/publish.ts';
import { verifyVersion } from '../../src/image/verify.ts';
import { makeImage } from '../support/made-image.ts';

let image: string;
beforeEach(() => {
  image = join(mkdtempSync(join(tmpdir(), 'farm-publish-')), 'debian');
});
afterEach(() => rmSync(join(image, '..'), { recursive: true }));

describe('a new version of an image', () => {
  test('appears atomically and becomes current', async () => {
    const building = openBuildDirectory(image);
    writeFileSync(join(building, 'kernel'), 'one');
    expect(await publish(building, image, 'aaaaaaaaaaaa')).toBe(join(image, 'aaaaaaaaaaaa'));
    const second = openBuildDirectory(image);
    writeFileSync(join(second, 'kernel'), 'two');
    expect(readlinkSync(join(image, 'current'))).toBe('aaaaaaaaaaaa');
    await publish(second, image, 'bbbbbbbbbbbb');
    expect(readFileSync(join(image, 'current/kernel'), 'utf8')).toBe('two');
    expect(readdirSync(image).sort()).toEqual(['aaaaaaaaaaaa', 'bbbbbbbbbbbb', 'current', 'previous']);
    expect(readlinkSync(join(image, 'previous'))).toBe('aaaaaaaaaaaa');
  });

  describe('that already exists', () => {
    const made = { name: 'debian', files: { 'etc/issue': 'one\n' } };
    const inode = (path: string): number => statSync(join(image, 'current', path)).ino;

    test('is left unchanged, since it may be in use', async () => {
      const version = await makeImage(join(image, '..'), made);
      const before = inode('root');
      expect(await makeImage(join(image, '..'), made)).toBe(version);
      expect(inode('root')).toBe(before);
      expect(readdirSync(image).sort()).toEqual([version, 'current'].sort());
    });

    test.each<[string, (version: string) => void]>([
      ['a file has other bytes', (version) => writeFileSync(join(version, 'root/etc/issue'), 'two\n')],
      ['a file is missing', (version) => rmSync(join(version, 'kernel'))],
      ['the manifest is missing', (version) => rmSync(join(version, 'manifest.json'))],
      ['the manifest is none', (version) => writeFileSync(join(version, 'manifest.json'), '{}')],
      ['all is missing', (version) => rmSync(join(version, 'root'), { recursive: true })],
    ])('is replaced if %s', async (_what, damage) => {
      const version = await makeImage(join(image, '..'), made);
      damage(join(image, version));
      expect(await makeImage(join(image, '..'), made)).toBe(version);
      expect(
        verifyVersion(
          join(image, version),
          version,
          JSON.parse(readFileSync(join(image, version, 'manifest.json'), 'utf8')),
          () => {},
        ),
      ).toEqual([]);
      expect(readdirSync(image).sort()).toEqual([version, 'current'].sort());
    });
  });

  test('first cleans up after killed builds, leaving the current version alone', () => {
    mkdirSync(join(image, 'aaaaaaaaaaaa'), { recursive: true });
    symlinkSync('aaaaaaaaaaaa', join(image, 'current'));
    // All of these are stale: our pid with an old start time, an impossible pid, a damaged version and a link.
    for (const name of [`.build-${process.pid}-1`, '.build-4194305-77', '.build-bbbbbbbbbbbb', '.build-current'])
      mkdirSync(join(image, name, 'root'), { recursive: true });
    const building = openBuildDirectory(image);
    expect(readdirSync(image).sort()).toEqual([building.slice(image.length + 1), 'aaaaaaaaaaaa', 'current'].sort());
    expect(existsSync(join(image, 'current'))).toBe(true);
  });

  test('is refused while another build of the same image runs', () => {
    const building = openBuildDirectory(image);
    expect(() => openBuildDirectory(image)).toThrow(`process ${process.pid} is building or changing this image`);
    expect(existsSync(building)).toBe(true);
  });
});
