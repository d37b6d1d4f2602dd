// File system calls that Node.js lacks, made through koffi. They fail with the same kind of error as those of node:fs,
// or with `FarmError` `program.native`. All but `readAclSync` run in libuv's thread pool.
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { koffi } from '../installed/koffi.ts';
import { fsyncAsync } from './async-fs.ts';

/** A directory's `default` ACL is the one that new objects in it inherit (acl(5)). */
export type AclKind = 'access' | 'default';

const prototypes = {
  getxattr: 'long getxattr(const char *path, const char *name, void *value, size_t size)',
  setxattr: 'int setxattr(const char *path, const char *name, const void *value, size_t size, int flags)',
  removexattr: 'int removexattr(const char *path, const char *name)',
  utimes: 'int utimes(const char *path, const void *times)',
  syncfs: 'int syncfs(int fd)',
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
export async function readAcl(path: string, kind: AclKind): Promise<Buffer> {
  if (isAbsent(await call('getxattr', path, attributeOf(kind), null, 0))) return noAcl;
  const value = Buffer.allocUnsafeSlow(maxAttributeBytes);
  return aclIn(value, await call('getxattr', path, attributeOf(kind), value, value.length));
}

/** Like `readAcl`, for an ACL that the kernel is known to have in memory. */
export function readAclSync(path: string, kind: AclKind): Buffer {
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
