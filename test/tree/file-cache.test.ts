// The cache for small files of images.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { FileCache } from '../../src/tree/file-cache.ts';

const directory = mkdtempSync(join(tmpdir(), 'held-'));
afterAll(() => rmSync(directory, { recursive: true }));

function file(name: string, bytes: number): { readonly key: string; readonly path: Buffer; readonly size: number } {
  const path = join(directory, name);
  writeFileSync(path, Buffer.alloc(bytes, name));
  return { key: path, path: Buffer.from(path), size: bytes };
}

describe('the cache of small image files', () => {
  test('the cache returns the whole file, followed by three zeros', () => {
    const { key, path, size } = file('a', 5);
    expect(new FileCache().get(key, path, size)).toEqual(Buffer.from('aaaaa\0\0\0'));
  });

  test('the cache reads a file from disk once', () => {
    const held = new FileCache();
    const { key, path, size } = file('b', 5);
    const first = held.get(key, path, size);
    rmSync(path.toString());
    expect(held.get(key, path, size)).toBe(first);
  });

  test('the cache does not keep files above 64 KiB', () => {
    const { key, path, size } = file('c', 64 * 1024 + 1);
    expect(new FileCache().get(key, path, size)).toBeUndefined();
  });

  test('a file whose size differs from that in the image is refused', () => {
    const { key, path, size } = file('d', 5);
    expect(() => new FileCache().get(key, path, size + 1)).toThrow('5 bytes where the image has 6');
  });

  test('above 6 MiB, the cache evicts the least recently used file', () => {
    const held = new FileCache();
    const files = Array.from({ length: 97 }, (_, index) => file(`e${index}`, 64 * 1024 - 3));
    const [first, second] = files.map(({ key, path, size }) => {
      held.get(files[0]?.key ?? key, files[0]?.path ?? path, size); // keep the first file recently used
      return held.get(key, path, size);
    });
    for (const { path } of files) rmSync(path.toString());
    const [one, two] = files;
    if (one === undefined || two === undefined) throw new Error('no files');
    expect(held.get(one.key, one.path, one.size)).toBe(first);
    expect(() => held.get(two.key, two.path, two.size)).toThrow('ENOENT');
    expect(second).toHaveLength(64 * 1024);
  });
});
