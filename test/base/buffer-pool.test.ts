// Tests the buffer pool.
import { expect, test } from 'vitest';
import { BufferPool } from '../../src/base/buffer-pool.ts';

test('a released buffer is reused for any size that fits', () => {
  const buffers = new BufferPool();
  const first = buffers.acquire(70_000);
  expect(first.length).toBe(131_072);
  expect(buffers.acquire(70_000)).not.toBe(first);
  buffers.release(first);
  expect(buffers.acquire(60_000)).not.toBe(first);
  expect(buffers.acquire(131_072)).toBe(first);
});

test('small buffers have the exact size and are not pooled', () => {
  const buffers = new BufferPool();
  const small = buffers.acquire(5);
  expect(small.length).toBe(5);
  buffers.release(small);
  expect(buffers.acquire(5)).not.toBe(small);
});

test('at most 8 MiB are pooled', () => {
  const buffers = new BufferPool();
  const lent = Array.from({ length: 10 }, () => buffers.acquire(1024 * 1024));
  for (const buffer of lent) buffers.release(buffer);
  const again = Array.from({ length: 10 }, () => buffers.acquire(1024 * 1024));
  expect(again.filter((buffer) => lent.includes(buffer))).toHaveLength(8);
});
