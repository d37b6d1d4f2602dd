// Tests the file chunk cache shared by downloads.
import { mkdtempSync, rmSync, truncateSync, utimesSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { ChunkCache, chunkBytes, type OpenedFile } from '../../../src/boot/http/chunk-cache.ts';

const place = mkdtempSync(join(tmpdir(), 'farm-pieces-'));
const handles: FileHandle[] = [];
afterEach(async () => {
  for (const handle of handles.splice(0)) await handle.close();
});
afterAll(() => rmSync(place, { recursive: true }));

/** Test clock: one minute after the files below were written. */
const later = { now: () => Date.now() + 60_000 };

async function file(name: string, bytes: Buffer): Promise<OpenedFile & { readonly reads: number[] }> {
  writeFileSync(join(place, name), bytes);
  return opened(name);
}

/** Opens a file and records the offset of each read. */
async function opened(name: string): Promise<OpenedFile & { readonly reads: number[] }> {
  const handle = await open(join(place, name));
  handles.push(handle);
  const reads: number[] = [];
  const read = handle.read.bind(handle);
  Object.assign(handle, {
    read: (into: Buffer, at: number, length: number, position: number) => {
      reads.push(position);
      return read(into, at, length, position);
    },
  });
  return { handle, stats: await handle.stat(), reads };
}

const content = Buffer.from(Array.from({ length: chunkBytes + 1000 }, (_, at) => (at * 7 + (at >> 9)) & 255));

describe('the chunks of a file', () => {
  it('are read once for all readers, across handles', async () => {
    const pieces = new ChunkCache(later);
    const first = await file('shared', content);
    const second = await opened('shared');
    const heads = await Promise.all([pieces.get(first, 0), pieces.get(second, 0)]);
    expect(heads.map((head) => head.equals(content.subarray(0, chunkBytes)))).toEqual([true, true]);
    const tails = await Promise.all([pieces.get(second, 1), pieces.get(first, 1)]);
    expect(tails.map((tail) => tail.equals(content.subarray(chunkBytes)))).toEqual([true, true]);
    expect([first.reads, second.reads, pieces.size]).toEqual([[0], [chunkBytes], 2 * chunkBytes]);
  });

  it('stay intact while a download holds them, however many others pass through the cache', async () => {
    const pieces = new ChunkCache(later, { kept: 0 });
    const slow = await file('held', content);
    const fast = await opened('held');
    const [held] = await Promise.all([pieces.get(slow, 0), pieces.get(fast, 0)]);
    await pieces.get(fast, 1);
    await fast.handle.close();
    const other = await file('passing', Buffer.alloc(8 * chunkBytes, 1));
    for (let index = 0; index < 8; index += 1) await pieces.get(other, index);
    expect(held.equals(content.subarray(0, chunkBytes))).toBe(true);
    expect(pieces.size).toBe(2 * chunkBytes);
  });

  it('are read again when the file has changed', async () => {
    const pieces = new ChunkCache(later);
    expect((await pieces.get(await file('changed', Buffer.from('old')), 0)).toString()).toBe('old');
    expect((await pieces.get(await file('changed', Buffer.from('new')), 0)).toString()).toBe('new');
  });

  it('are not cached while the file could change undetected', async () => {
    const now = Date.now();
    const pieces = new ChunkCache({ now: () => now + 500 });
    const fresh = await file('fresh', Buffer.from('a'));
    await pieces.get(fresh, 0);
    await pieces.get(fresh, 0);
    expect(fresh.reads).toEqual([0, 0]);
  });

  it('are not cached for a file dated in the future, as after a clock step back', async () => {
    await file('future', Buffer.from('a'));
    utimesSync(join(place, 'future'), 4e9, 4e9);
    const pieces = new ChunkCache(later);
    const future = await opened('future');
    await pieces.get(future, 0);
    await pieces.get(future, 0);
    expect(future.reads).toEqual([0, 0]);
  });

  it('are evicted in LRU order at the memory limit', async () => {
    const pieces = new ChunkCache(later, { kept: 2 * chunkBytes });
    const long = await file('long', Buffer.alloc(3 * chunkBytes));
    for (const index of [0, 1, 0, 2, 0, 1]) await pieces.get(long, index);
    expect(long.reads.map((offset) => offset / chunkBytes)).toEqual([0, 1, 2, 1]);
    expect(pieces.size).toBe(2 * chunkBytes);
  });

  it('expire after the last use', async () => {
    const pieces = new ChunkCache(later, { idleMs: 20 });
    const idle = await file('idle', content);
    await pieces.get(idle, 0);
    expect(pieces.size).toBeGreaterThan(0);
    await idle.handle.close();
    await expect.poll(() => pieces.size).toBe(0);
  });

  it('fail for all readers if the file shrank, and are reread by the next', async () => {
    const pieces = new ChunkCache(later);
    const before = await file('short', content);
    const other = await opened('short');
    truncateSync(join(place, 'short'), 10);
    const both = await Promise.allSettled([pieces.get(before, 1), pieces.get(other, 1)]);
    expect(both.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
    await expect(pieces.get(other, 1)).rejects.toThrow('became shorter');
    expect(other.reads).toEqual([chunkBytes]);
    expect((await pieces.get(await opened('short'), 0)).length).toBe(10);
  });

  it('are read a few at a time, so as not to starve other disk I/O', async () => {
    const pieces = new ChunkCache(later, { reads: 2 });
    let under = 0;
    let most = 0;
    const files = await Promise.all(
      Array.from({ length: 8 }, (_, number) => file(`many${number}`, Buffer.from([number]))),
    );
    for (const { handle } of files) {
      const read = handle.read.bind(handle);
      Object.assign(handle, {
        read: async (into: Buffer, at: number, length: number, position: number) => {
          under += 1;
          most = Math.max(most, under);
          const got = await read(into, at, length, position);
          under -= 1;
          return got;
        },
      });
    }
    const all = await Promise.all(files.map((one) => pieces.get(one, 0)));
    expect(all.map(([byte]) => byte)).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
    expect(most).toBe(2);
  });
});
