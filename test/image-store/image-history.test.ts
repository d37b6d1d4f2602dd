// A node must boot a good version whatever has become of its last one.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { imageHistory } from '../../src/image-store/image-history.ts';
import { Images } from '../../src/image-store/images.ts';
import { makeImage } from '../support/made-image.ts';

it.each([
  ['damaged', (path: string) => writeFileSync(path, 'no list of files')],
  ['unreadable', (path: string) => mkdirSync(path)],
])('a version that is %s counts as gone', async (_, spoil) => {
  const farm = mkdtempSync(join(tmpdir(), 'farm-history-'));
  const version = `old/${await makeImage(join(farm, 'images'), { name: 'old', files: {} })}`;
  expect(imageHistory(new Images(farm, []))(version)?.version).toBe(version);
  const list = join(farm, 'images', version, 'root.mtree');
  rmSync(list);
  spoil(list);
  expect(() => new Images(farm, []).base(version)).toThrow();
  expect(imageHistory(new Images(farm, []))(version)).toBeUndefined();
});
