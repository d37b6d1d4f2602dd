// Creates a file system object on disk, with its owner, mode and times.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  type BigIntStats,
  chmodSync,
  chownSync,
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  linkSync,
  mkdirSync,
  openSync,
  renameSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { createServer } from 'node:net';
import process from 'node:process';
import {
  type AttributeChange,
  type Device,
  type Name,
  type NewObject,
  TreeError,
  type TreeErrorCode,
} from '../tree.ts';
import { fdPath, lstatAt, openPathAt } from './descriptors.ts';
import type { DiskAcls } from './disk-acls.ts';
import { diskError, type ExactTimes } from './object.ts';
import { setTimes } from './times.ts';

/** The caller closes `fd`, which is writable for regular files and O_PATH otherwise. */
interface CreatedObject {
  readonly fd: number;
  readonly stat: BigIntStats;
  readonly times: ExactTimes | undefined;
}

/** Creates an object. Throws EXIST if the name is taken. `now` is in milliseconds since the epoch. */
export function createOnDisk(
  directory: number,
  name: Name,
  object: NewObject,
  change: AttributeChange,
  now: number,
  acls?: DiskAcls,
): CreatedObject {
  const permissions = (change.mode ?? 0) & 0o777;
  try {
    if (object.kind === 'file') {
      const { O_CREAT, O_EXCL, O_NOFOLLOW, O_RDWR } = constants;
      return initAttributes(
        directory,
        name,
        openSync(fdPath(directory, name), O_CREAT | O_EXCL | O_NOFOLLOW | O_RDWR, permissions | 0o600),
        object,
        change,
        acls,
      );
    }
    if (object.kind === 'directory') {
      mkdirSync(fdPath(directory, name), permissions | 0o700);
      return initAttributes(directory, name, openCreated(directory, name, object, now), object, change, acls);
    }
    return createViaTempName(directory, name, object, change, now, acls);
  } catch (error) {
    throw diskError(error);
  }
}

/** Removes the new object on failure. */
function initAttributes(
  directory: number,
  name: Name,
  fd: number,
  object: NewObject,
  change: AttributeChange,
  acls: DiskAcls | undefined,
): CreatedObject {
  try {
    const times = applyChange(fd, object.kind, withinDefaultAcl(directory, fd, change, acls), undefined);
    return { fd, stat: fstatSync(fd, { bigint: true }), times };
  } catch (error) {
    removeIfSame(directory, name, fd);
    closeSync(fd);
    throw error;
  }
}

/** Masks a new object's mode with its directory's default ACL; otherwise chmod(2) would restore the denied bits. */
function withinDefaultAcl(
  directory: number,
  fd: number,
  change: AttributeChange,
  acls: DiskAcls | undefined,
): AttributeChange {
  if (acls === undefined || change.mode === undefined) return change;
  const stat = fstatSync(fd);
  // Special files are created with a fixed mode, which reveals nothing about the ACL.
  const dropped = stat.isFile() || stat.isDirectory() ? change.mode & 0o777 & ~stat.mode : undefined;
  if (dropped === 0 || stat.isSymbolicLink()) return change;
  return { ...change, mode: change.mode & ~acls.withheld(directory, dropped) };
}

/** The kernel's birth time lags the clock slightly. */
const clockSlackMs = 1000;

/** Throws STALE if another process replaced the new object, since the replacement must not get its owner and mode. */
function openCreated(directory: number, name: Name, object: NewObject, now: number): number {
  const fd = openPathAt(directory, name);
  const stat = fstatSync(fd, { bigint: true });
  const isOld = stat.birthtimeNs !== 0n && Number(stat.birthtimeNs / 1_000_000n) < now - clockSlackMs;
  const isKind =
    stat.isDirectory() === (object.kind === 'directory') &&
    stat.isSymbolicLink() === (object.kind === 'symlink') &&
    !stat.isFile();
  const isLinked = object.kind !== 'directory' && stat.nlink !== 1n;
  if (!isOld && isKind && !isLinked) return fd;
  closeSync(fd);
  throw new TreeError('STALE', 'the new object was replaced while it was made');
}

function removeIfSame(directory: number, name: Name, fd: number): void {
  const created = fstatSync(fd, { bigint: true });
  const current = lstatAt(directory, name);
  if (current === undefined || current.ino !== created.ino || current.dev !== created.dev) return;
  if (created.isDirectory()) rmdirSync(fdPath(directory, name));
  else unlinkSync(fdPath(directory, name));
}

/**
 * Creates a symlink, device, FIFO or socket under a temporary name, then links it. These cannot be fsynced, but this
 * way syncing the directory covers their attributes. It also gives mknod(1) a UTF-8 name.
 */
function createViaTempName(
  directory: number,
  name: Name,
  object: Exclude<NewObject, { kind: 'file' | 'directory' }>,
  change: AttributeChange,
  now: number,
  acls: DiskAcls | undefined,
): CreatedObject {
  if (lstatAt(directory, name) !== undefined) throw new TreeError('EXIST');
  const tempName = `.farm-new-${randomBytes(6).toString('hex')}`;
  if (object.kind === 'symlink') symlinkSync(Buffer.from(object.target, 'latin1'), fdPath(directory, tempName));
  else if (object.kind === 'socket') bindSocket(directory, tempName);
  else runMknod(directory, tempName, object.kind, 'device' in object ? object.device : undefined);
  const created = initAttributes(
    directory,
    tempName,
    openCreated(directory, tempName, object, now),
    object,
    change,
    acls,
  );
  try {
    linkSync(fdPath(directory, tempName), fdPath(directory, name));
    removeIfSame(directory, tempName, created.fd);
    return { ...created, stat: fstatSync(created.fd, { bigint: true }) };
  } catch (error) {
    removeIfSame(directory, tempName, created.fd);
    closeSync(created.fd);
    throw error;
  }
}

/**
 * Node unlinks a bound socket on close, so rename it first. On NFS, link(2) plus unlink(2) would briefly leave a second
 * name.
 */
function bindSocket(directory: number, name: Name): void {
  const bound = `${name}s`;
  const server = createServer();
  let failure: unknown;
  server.on('error', (error) => {
    failure = error;
  });
  server.listen({ path: fdPath(directory, bound).toString(), exclusive: true }); // bind(2) is done when this returns
  try {
    if (lstatAt(directory, bound) === undefined) throw new TreeError('NOSPC', 'no socket could be made', failure);
    renameSync(fdPath(directory, bound), fdPath(directory, name));
  } finally {
    server.close();
  }
}

/** strerror(3) texts as mknod(1) prints them in the C locale. */
const mknodErrors: readonly (readonly [string, TreeErrorCode])[] = [
  ['Operation not permitted', 'PERM'],
  ['Permission denied', 'ACCES'],
  ['No space left', 'NOSPC'],
  ['quota exceeded', 'DQUOT'],
  ['Read-only file system', 'ROFS'],
  ['Invalid', 'INVAL'],
  ['invalid', 'INVAL'],
];

/** Creates a device or FIFO with mknod(1), because Node has no mknod(2). */
function runMknod(
  directory: number,
  name: Name,
  kind: 'block' | 'character' | 'fifo',
  device: Device | undefined,
): void {
  const path = `/proc/${process.pid}/fd/${directory}/${name}`;
  const args =
    device === undefined
      ? [path, 'p']
      : [path, kind === 'block' ? 'b' : 'c', String(device.major), String(device.minor)];
  const { status, stderr, error } = spawnSync('mknod', ['-m', '600', ...args], {
    env: { ...process.env, LC_ALL: 'C' },
    encoding: 'utf8',
  });
  if (error !== undefined) throw new TreeError('IO', 'mknod(1) of coreutils cannot be run', error);
  if (status !== 0)
    throw new TreeError(mknodErrors.find(([text]) => stderr.includes(text))?.[1] ?? 'IO', stderr.trim());
}

/** Sets the owner before the mode, because chown(2) clears the set-id bits. */
export function applyChange(
  fd: number,
  kind: NewObject['kind'],
  change: AttributeChange,
  known: ExactTimes | undefined,
): ExactTimes | undefined {
  if (change.size !== undefined) truncate(fd, kind, change.size);
  if (change.uid !== undefined || change.gid !== undefined) {
    const { uid, gid } = fstatSync(fd);
    const owner = { uid: change.uid ?? uid, gid: change.gid ?? gid };
    // Skip a no-op chown(2), which would fail for non-root users.
    if (owner.uid !== uid || owner.gid !== gid) chownSync(fdPath(fd), owner.uid, owner.gid);
  }
  if (change.mode !== undefined && kind !== 'symlink') chmodSync(fdPath(fd), change.mode);
  if (change.atime === undefined && change.mtime === undefined) return known;
  return setTimes(fd, fstatSync(fd, { bigint: true }), known, change);
}

function truncate(pathFd: number, kind: NewObject['kind'], size: number): void {
  if (kind !== 'file') throw new TreeError(kind === 'directory' ? 'ISDIR' : 'INVAL');
  if (!Number.isSafeInteger(size)) throw new TreeError('FBIG');
  const fd = openSync(fdPath(pathFd), constants.O_WRONLY | constants.O_NONBLOCK);
  try {
    ftruncateSync(fd, size);
  } finally {
    closeSync(fd);
  }
}
