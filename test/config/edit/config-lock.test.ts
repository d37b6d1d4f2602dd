// Tests the locks within one process. test/interop/config/registry.test.ts covers several processes.
import { existsSync, mkdtempSync, readlinkSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, expect, it, vi } from 'vitest';
import { lockHolder, takeLock, underLock } from '../../../src/config/edit/config-lock.ts';

let path: string;
beforeEach(() => {
  path = join(mkdtempSync(join(tmpdir(), 'farm-lock-')), 'farm.yaml.lock');
});

it('a lock names its holder, is closed to other users, and leaves no file', () => {
  {
    using lock = takeLock(path);
    using second = takeLock(path);
    expect([lock.holder, second.holder?.name]).toEqual([undefined, `another farm command (pid ${process.pid})`]);
    expect(statSync(path).mode & 0o777).toBe(0o660);
  }
  expect([lockHolder(path), existsSync(path)]).toEqual([undefined, false]);
});

it('a refused attempt does not release the lock', () => {
  using _lock = takeLock(path);
  takeLock(path)[Symbol.dispose]();
  expect(lockHolder(path)).toBeDefined();
});

it.each(['', '\0\0\0\0', 'other-server 1'])('the file of a killed holder, with the text %j, is no lock', (text) => {
  writeFileSync(path, text);
  expect(lockHolder(path)).toBeUndefined();
  using lock = takeLock(path);
  expect(lock.holder).toBeUndefined();
});

it('a symlink counts as held, and the hint names it', () => {
  symlinkSync('server 1 1 boot', path);
  expect(takeLock(path).holder?.hint).toContain(`remove its lock: ${path}`);
  expect(readlinkSync(path)).toBe('server 1 1 boot');
});

it('a change waits for the holder without blocking this process', async () => {
  const lock = takeLock(path);
  const change = vi.fn();
  const changing = underLock(path, change);
  await nextTurn();
  expect(change).not.toHaveBeenCalled();
  lock[Symbol.dispose]();
  await changing;
  expect(change).toHaveBeenCalledOnce();
});

it('the lock is released if the change throws', async () => {
  const failing = underLock(path, () => {
    throw new Error(`held by ${lockHolder(path)?.name}`);
  });
  await expect(failing).rejects.toThrow('held by another farm command');
  expect(existsSync(path)).toBe(false);
});
