// File system calls that Node.js lacks, made through koffi. They fail with the same kind of error as those of node:fs,
// or with `FarmError` `program.native`. All but those named `Sync` run in libuv's thread pool.
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { koffi } from '../installed/koffi.ts';
import { fsyncAsync } from './async-fs.ts';

/** A directory's `default` ACL is the one that new objects in it inherit (acl(5)). */
export type AclKind = 'access' | 'default';

/** A buffer must end with a zero byte. */
type NativePath = string | Buffer;

const prototypes = {
  getxattr: 'long getxattr(const char *path, const char *name, void *value, size_t size)',
  setxattr: 'int setxattr(const char *path, const char *name, const void *value, size_t size, int flags)',
  removexattr: 'int removexattr(const char *path, const char *name)',
  listxattr: 'long listxattr(const char *path, void *list, size_t size)',
  lseek: 'long lseek(int fd, long offset, int whence)',
  utimensat: 'int utimensat(int directory, const char *path, const void *times, int flags)',
  utimes: 'int utimes(const char *path, const void *times)',
  syncfs: 'int syncfs(int fd)',
  flock: 'int flock(int fd, int operation)',
  // glibc has no function for this call before version 2.33.
  mknodat: 'long syscall(long number, long directory, const char *path, unsigned long mode, unsigned long device)',
} as const;

type CallName = keyof typeof prototypes;

/** From asm/unistd.h, for each architecture of koffi. */
const mknodatNumbers: Readonly<Record<string, number>> = {
  x64: 259,
  ia32: 297,
  arm: 324,
  arm64: 33,
  riscv64: 33,
  loong64: 33,
  ppc64: 288,
};

/** XATTR_SIZE_MAX of linux/limits.h. */
const maxAttributeBytes = 65536;

interface NativeFunction {
  (...args: unknown[]): number;
  async(...args: unknown[]): void;
}

const functions = new Map<CallName, NativeFunction>();

function functionOf(name: CallName): NativeFunction {
  const found = functions.get(name) ?? koffi().load(null).func(prototypes[name]);
  functions.set(name, found);
  return found;
}

/** Returns the call's result, or the negated errno, as the kernel does. */
function callSync(name: CallName, ...args: unknown[]): number {
  const native = koffi();
  const result = functionOf(name)(...args);
  return result < 0 ? -errnoOf(native.errno()) : result;
}

/** Like `callSync`. koffi passes the errno of the pool's thread to the callback, where it must be read at once. */
function call(name: CallName, ...args: unknown[]): Promise<number> {
  return new Promise((resolve, reject) => {
    const native = koffi();
    functionOf(name).async(...args, (error: unknown, result: number) => {
      const errno = native.errno();
      if (error !== null) reject(error);
      else resolve(result < 0 ? -errnoOf(errno) : result);
    });
  });
}

/** V8 may make calls of its own before errno is read. A failure must stay one, whatever they leave there. */
const errnoOf = (errno: number): number => errno || constants.errno.EIO;

function check(syscall: CallName, result: number): number {
  if (result >= 0) return result;
  const code = result === -constants.errno.EDQUOT ? 'EDQUOT' : getSystemErrorName(result);
  throw Object.assign(new Error(`${code}, ${syscall}`), { code, errno: result, syscall });
}

const attributeOf = (kind: AclKind): string => `system.posix_acl_${kind}`;

/** The object has no such ACL, or its file system has none at all. */
const isAbsent = (result: number): boolean =>
  result === -constants.errno.ENODATA || result === -constants.errno.EOPNOTSUPP;

const noAcl = Buffer.alloc(0);

function aclIn(value: Buffer, size: number): Buffer {
  return isAbsent(size) ? noAcl : Buffer.from(value.subarray(0, check('getxattr', size)));
}

/**
 * Returns an ACL as its extended attribute, which is empty if there is none. The kernel clears as many bytes as it is
 * offered, so a first call only asks whether there is an ACL. An error counts only if the second call has it too.
 */
export async function readAcl(path: NativePath, kind: AclKind): Promise<Buffer> {
  if (isAbsent(await call('getxattr', path, attributeOf(kind), null, 0))) return noAcl;
  const value = Buffer.allocUnsafeSlow(maxAttributeBytes);
  return aclIn(value, await call('getxattr', path, attributeOf(kind), value, value.length));
}

/** Like `readAcl`, for an ACL that the kernel is known to have in memory. */
export function readAclSync(path: NativePath, kind: AclKind): Buffer {
  if (isAbsent(callSync('getxattr', path, attributeOf(kind), null, 0))) return noAcl;
  const value = Buffer.allocUnsafeSlow(maxAttributeBytes);
  return aclIn(value, callSync('getxattr', path, attributeOf(kind), value, value.length));
}

/** Sets an ACL, or removes it if it has no entries. The access ACL sets the mode too. */
export async function replaceAcl(path: string, acl: Buffer, kind: AclKind = 'access'): Promise<void> {
  check('setxattr', await call('setxattr', path, attributeOf(kind), acl, acl.length, 0));
}

/** Removes a directory's default ACL, if it has one. */
export async function removeDefaultAcl(path: string): Promise<void> {
  const result = await call('removexattr', path, attributeOf('default'));
  if (!isAbsent(result)) check('removexattr', result);
}

/** Sets both times to the present one of the file system. */
export async function touch(path: string): Promise<void> {
  check('utimes', await call('utimes', path, null));
}

/** Creates a device, FIFO or socket, as the type in `mode` says. Linux has 12 bits for `major`, and 20 for `minor`. */
export async function mknodAt(directory: number, name: string, mode: number, major = 0, minor = 0): Promise<void> {
  if (major >= 2 ** 12 || minor >= 2 ** 20) check('mknodat', -constants.errno.EINVAL);
  const device = ((minor & 0xff) | (major << 8) | ((minor & ~0xff) << 12)) >>> 0;
  check('mknodat', await call('mknodat', mknodatNumbers[process.arch] ?? -1, directory, name, mode, device));
}

/** Syncs the file system of `fd`. Fails if any write there has failed since `fd` was opened or last passed to this. */
export async function syncFileSystem(fd: number): Promise<void> {
  check('syncfs', await call('syncfs', fd));
  // On ext4 without a journal, syncfs(2) writes its last blocks after the disk's flush.
  await fsyncAsync(fd);
}

/** LOCK_SH and LOCK_EX of sys/file.h, each with LOCK_NB. */
const flockOperations = { shared: 1 | 4, exclusive: 2 | 4 } as const;

/** Locks an open file until it is closed. Returns false if another open file has a conflicting lock. */
export function tryFlockSync(fd: number, kind: keyof typeof flockOperations): boolean {
  const result = callSync('flock', fd, flockOperations[kind]);
  return result !== -constants.errno.EAGAIN && check('flock', result) === 0;
}

/** Returns all extended attributes, as names and values. */
export function readAttributesSync(path: string): readonly (readonly [name: string, value: Buffer])[] {
  const listed = callSync('listxattr', path, null, 0);
  if (listed === 0 || isAbsent(listed)) return [];
  const buffer = Buffer.allocUnsafeSlow(maxAttributeBytes);
  const names = buffer.toString('utf8', 0, check('listxattr', callSync('listxattr', path, buffer, buffer.length)));
  return names
    .split('\0')
    .slice(0, -1)
    .flatMap((name) => {
      const size = callSync('getxattr', path, name, buffer, buffer.length);
      return isAbsent(size) ? [] : [[name, Buffer.from(buffer.subarray(0, check('getxattr', size)))] as const];
    });
}

/** Does nothing on a file system without such attributes. */
export function setAttributeSync(path: string, name: string, value: Buffer): void {
  const result = callSync('setxattr', path, name, value, value.length, 0);
  if (!isAbsent(result)) check('setxattr', result);
}

export function removeAclsSync(path: string): void {
  for (const kind of ['access', 'default'] as const) {
    const result = callSync('removexattr', path, attributeOf(kind));
    if (!isAbsent(result)) check('removexattr', result);
  }
}

/** AT_FDCWD of linux/fcntl.h. */
const workingDirectory = -100;
const secondNs = 1_000_000_000n;

/** Sets both times to the nanosecond, which node:fs cannot. It needs a 64-bit process. */
export function setTimesSync(path: string, timeNs: bigint): void {
  const fraction = ((timeNs % secondNs) + secondNs) % secondNs;
  const time = [(timeNs - fraction) / secondNs, fraction];
  check('utimensat', callSync('utimensat', workingDirectory, path, BigInt64Array.of(...time, ...time), 0));
}

/** SEEK_DATA and SEEK_HOLE of linux/fs.h. */
const whence = { data: 3, hole: 4 } as const;

/** Returns where the next data or hole of a file begins, at `offset` or later; undefined if there is none. */
export function seekSync(fd: number, offset: number, next: keyof typeof whence): number | undefined {
  const result = callSync('lseek', fd, offset, whence[next]);
  return result === -constants.errno.ENXIO ? undefined : Number(check('lseek', result));
}
