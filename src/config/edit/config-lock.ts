// Locks that keep farm's processes apart, such as that of farm.yaml. A lock is a file with flock(2), so the kernel frees
// it when its holder ends. The holder creates the file, writes its name into it, and removes it before it lets go.
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  lstatSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { tryFlockSync } from '../../base/disk/system-calls.ts';
import { FarmError, hasCode, unlessError } from '../../base/errors.ts';

/** The wait for a lock, which is longer than any edit of a large farm. */
const lockTimeoutMs = 10_000;
const retryIntervalMs = 20;
/** How often `takeLock` starts again because another process has touched the file at the same moment. */
const maxAttempts = 1000;
const someCommand = 'another farm command';

export interface LockHolder {
  /** The subject of a sentence: `another farm command (pid 7)`. */
  readonly name: string;
  readonly hint: string;
}

/** Disposing releases the lock, if it was taken. */
export interface LockAttempt extends Disposable {
  /** Undefined if the lock was taken. */
  readonly holder: LockHolder | undefined;
}

/** Runs `change` under the lock `path`, waiting asynchronously. Throws `config.locked` after `lockTimeoutMs`. */
export async function underLock<Result>(
  path: string,
  change: () => Result | Promise<Result>,
  work = 'changing farm.yaml',
): Promise<Result> {
  for (let waited = 0; ; waited += retryIntervalMs) {
    using lock = takeLock(path);
    if (lock.holder === undefined) return await change();
    if (waited >= lockTimeoutMs)
      throw new FarmError('config.locked', `${lock.holder.name} is ${work}`, lock.holder.hint);
    await delay(retryIntervalMs);
  }
}

/** Takes a lock without waiting. A process that holds it already is refused like any other. */
export function takeLock(path: string): LockAttempt {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const taken = created(path);
    if (taken !== undefined) return taken;
    const holder = lockHolder(path);
    if (holder !== undefined) return refused(holder);
    removeIfFree(path);
  }
  return refused(named(someCommand));
}

function refused(holder: LockHolder): LockAttempt {
  return { holder, [Symbol.dispose]() {} };
}

/** Returns undefined if the file exists, or if another process has taken the new one for a leftover. */
function created(path: string): LockAttempt | undefined {
  const fd = unlessError(['EEXIST'], () => openSync(path, 'wx', 0o600));
  if (fd === undefined) return undefined;
  using undo = new DisposableStack();
  undo.defer(() => closeSync(fd));
  if (!locksFileAt(path, fd)) return undefined;
  undo.defer(() => rmSync(path, { force: true }));
  // Whoever can open the file can block the lock, so that is only for those whom the directory belongs to.
  fchmodSync(fd, 0o660);
  const { uid, gid } = statSync(dirname(path));
  unlessError(['EPERM', 'EINVAL'], () => fchownSync(fd, process.geteuid?.() === 0 ? uid : -1, gid));
  // The name is only for messages, so a full disk does not prevent the lock.
  unlessError(['ENOSPC', 'EDQUOT'], () => writeFileSync(fd, `${hostname()} ${process.pid}`));
  const release = undo.move();
  return { holder: undefined, [Symbol.dispose]: () => release.dispose() };
}

/** Removes the file that a killed holder has left. */
function removeIfFree(path: string): void {
  using file = opened(path, constants.O_RDWR);
  if (file !== undefined && locksFileAt(path, file.fd)) rmSync(path);
}

/** Only a process for which this is true may remove the file. */
function locksFileAt(path: string, fd: number): boolean {
  return tryFlockSync(fd, 'exclusive') && lstatSync(path, { throwIfNoEntry: false })?.ino === fstatSync(fd).ino;
}

/** Returns undefined if the lock is free. */
export function lockHolder(path: string): LockHolder | undefined {
  try {
    using file = opened(path, constants.O_RDONLY);
    if (file === undefined || tryFlockSync(file.fd, 'shared')) return undefined;
    const [, host, pid] = /^([\w.-]+) (\d+)$/.exec(readFileSync(file.fd, 'utf8')) ?? [];
    if (pid === undefined) return named(someCommand);
    return named(host === hostname() ? `${someCommand} (pid ${pid})` : `a farm command on ${host} (pid ${pid})`);
  } catch (error) {
    // Nothing tells whether a symlink, or a file that this user may not open, is still in use.
    if (!hasCode(error, ['ELOOP', 'EACCES'])) throw error;
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return undefined;
    return { name: someCommand, hint: `wait until it has finished; if none is running, remove its lock: ${path}` };
  }
}

function named(name: string): LockHolder {
  return { name, hint: 'wait until it has finished' };
}

function opened(path: string, access: number): (Disposable & { readonly fd: number }) | undefined {
  const fd = unlessError(['ENOENT'], () => openSync(path, access | constants.O_NOFOLLOW));
  return fd === undefined ? undefined : { fd, [Symbol.dispose]: () => closeSync(fd) };
}
