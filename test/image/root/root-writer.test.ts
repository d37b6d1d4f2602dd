// Tests who owns the files of a root on the server's disk.
import { chownSync, lstatSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RootWriter } from '../../../src/image/root/root-writer.ts';
import { needs } from '../../support/needs.ts';

const shadow = 42;

it.each([
  ['their true owners', 0, { uid: 0, gid: shadow }, 0o040],
  ['the user who has images/, who can read them all', 1234, { uid: 1234, gid: 1234 }, 0o640],
])('files that root writes belong to %s', needs('root'), async (_what, user, owner, mode) => {
  const images = mkdtempSync(join(tmpdir(), 'farm-root-'));
  chownSync(images, user, user);
  mkdirSync(join(images, 'debian/build'), { recursive: true });
  const top = join(images, 'debian/build/root');
  const root = new RootWriter(top);
  const metadata = { mode: 0o040, uid: 0, gid: shadow, mtime: { seconds: 1, nanoseconds: 0 } };
  root.addDirectory('.', { ...metadata, mode: 0o055 });
  await root.addFile('shadow', metadata, [Buffer.from('root:*')]);
  root.addSymlink('link', metadata, 'shadow');
  expect(root.finish().map(({ uid, gid }) => [uid, gid])).toEqual(Array(3).fill([0, shadow]));
  for (const path of ['', 'shadow', 'link']) expect(lstatSync(join(top, path))).toMatchObject(owner);
  expect(lstatSync(join(top, 'shadow')).mode & 0o777).toBe(mode);
  expect(lstatSync(top).mode & 0o777).toBe(user === 0 ? 0o055 : 0o755);
  rmSync(images, { recursive: true });
});
