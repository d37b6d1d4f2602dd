// Creates an object in a directory of the server, with its owner, mode and times.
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
import { type AttributeChange, type Device, type Name, type NewObject, TreeError, type TreeErrorCode } from '../tree.ts';
import { at, hold, look } from './descriptors.ts';
import type { DiskAcls } from './disk-acls.ts';
import { diskError, type ExactTimes } from './object.ts';
import { setTimes } from './times.ts';

/** A new object. The caller closes the descriptor, which is open for writing if the object is a file, and else opened with O_PATH. */
interface Made {
  readonly fd: number;
  readonly stat: BigIntStats;
  readonly times: ExactTimes | undefined;
}

/** Creates an object. Throws EXIST if the name is taken. `now` is in milliseconds since the epoch. */
export function make(directory: number, name: Name, object: NewObject, change: AttributeChange, now: number, acls?: DiskAcls): Made {
  const permissions = (change.mode ?? 0) & 0o777;
  try {
    if (object.kind === 'file') {
      const { O_CREAT, O_EXCL, O_NOFOLLOW, O_RDWR } = constants;
      return furnish(directory, name, openSync(at(directory, name), O_CREAT | O_EXCL | O_NOFOLLOW | O_RDWR, permissions | 0o600), object, change, acls);
    }
    if (object.kind === 'directory') {
      mkdirSync(at(directory, name), permissions | 0o700);
      return furnish(directory, name, holdNew(directory, name, object, now), object, change, acls);
    }
    return makeBeside(directory, name, object, change, now, acls);
  } catch (error) {
    throw diskError(error);
  }
}

/** Gives a new object its attributes, or removes it if that fails. */
function furnish(directory: number, name: Name, fd: number, object: NewObject, change: AttributeChange, acls: DiskAcls | undefined): Made {
  try {
    const times = applyChange(fd, object.kind, withinDefaultAcl(directory, fd, change, acls), undefined);
    return { fd, stat: fstatSync(fd, { bigint: true }), times };
  } catch (error) {
    removeIfSame(directory, name, fd);
    closeSync(fd);
    throw error;
  }
}

/** Removes from a new object's mode what the default ACL of its directory withholds, which chmod(2) would give back. */
function withinDefaultAcl(directory: number, fd: number, change: AttributeChange, acls: DiskAcls | undefined): AttributeChange {
  if (acls === undefined || change.mode === undefined) return change;
  const stat = fstatSync(fd);
  // Special files are created with a fixed mode, which tells nothing about the ACL.
  const dropped = stat.isFile() || stat.isDirectory() ? change.mode & 0o777 & ~stat.mode : undefined;
  if (dropped === 0 || stat.isSymbolicLink()) return change;
  return { ...change, mode: change.mode & ~acls.withheld(directory, dropped) };
}

/** Allowed difference between the clock and an object's time of creation, in milliseconds. The kernel stamps it with an older time. */
const clockSlack = 1000;

/** Opens the object that was just created. Throws STALE if another program has replaced it, because that object must not get the new owner and mode. */
function holdNew(directory: number, name: Name, object: NewObject, now: number): number {
  const fd = hold(directory, name);
  const stat = fstatSync(fd, { bigint: true });
  const isOld = stat.birthtimeNs !== 0n && Number(stat.birthtimeNs / 1_000_000n) < now - clockSlack;
  const isKind = stat.isDirectory() === (object.kind === 'directory') && stat.isSymbolicLink() === (object.kind === 'symlink') && !stat.isFile();
  const isLinked = object.kind !== 'directory' && stat.nlink !== 1n;
  if (!isOld && isKind && !isLinked) return fd;
  closeSync(fd);
  throw new TreeError('STALE', 'the new object was replaced while it was made');
}

function removeIfSame(directory: number, name: Name, fd: number): void {
  const made = fstatSync(fd, { bigint: true });
  const there = look(directory, name);
  if (there === undefined || there.ino !== made.ino || there.dev !== made.dev) return;
  if (made.isDirectory()) rmdirSync(at(directory, name));
  else unlinkSync(at(directory, name));
}

/**
 * Creates a symlink, device, FIFO or socket under a temporary name and then gives it its own. fsync(2) does not work on these objects, but so their
 * attributes are on disk when the directory is. Another reason: mknod(1) accepts only names in UTF-8.
 */
function makeBeside(
  directory: number,
  name: Name,
  object: Exclude<NewObject, { kind: 'file' | 'directory' }>,
  change: AttributeChange,
  now: number,
  acls: DiskAcls | undefined,
): Made {
  if (look(directory, name) !== undefined) throw new TreeError('EXIST');
  const beside = `.farm-new-${randomBytes(6).toString('hex')}`;
  if (object.kind === 'symlink') symlinkSync(Buffer.from(object.target, 'latin1'), at(directory, beside));
  else if (object.kind === 'socket') bindSocket(directory, beside);
  else runMknod(directory, beside, object.kind, 'device' in object ? object.device : undefined);
  const made = furnish(directory, beside, holdNew(directory, beside, object, now), object, change, acls);
  try {
    linkSync(at(directory, beside), at(directory, name));
    removeIfSame(directory, beside, made.fd);
    return { ...made, stat: fstatSync(made.fd, { bigint: true }) };
  } catch (error) {
    removeIfSame(directory, beside, made.fd);
    closeSync(made.fd);
    throw error;
  }
}

/**
 * Creates a socket by bind(2). Node removes the name that it has bound when the server closes, so the socket is renamed before. On NFS, link(2) and unlink(2)
 * would leave it a second name for a while.
 */
function bindSocket(directory: number, name: Name): void {
  const bound = `${name}s`;
  const server = createServer();
  let failure: unknown;
  server.on('error', (error) => {
    failure = error;
  });
  server.listen({ path: at(directory, bound).toString(), exclusive: true }); // bind(2) is done when this returns
  try {
    if (look(directory, bound) === undefined) throw new TreeError('NOSPC', 'no socket could be made', failure);
    renameSync(at(directory, bound), at(directory, name));
  } finally {
    server.close();
  }
}

/** Errors by the text that mknod(1) prints in the C locale, which comes from strerror(3). */
const complaints: readonly (readonly [string, TreeErrorCode])[] = [
  ['Operation not permitted', 'PERM'],
  ['Permission denied', 'ACCES'],
  ['No space left', 'NOSPC'],
  ['quota exceeded', 'DQUOT'],
  ['Read-only file system', 'ROFS'],
  ['Invalid', 'INVAL'],
  ['invalid', 'INVAL'],
];

/** Creates a device or FIFO with mknod(1), because Node has no mknod(2). */
function runMknod(directory: number, name: Name, kind: 'block' | 'character' | 'fifo', device: Device | undefined): void {
  const path = `/proc/${process.pid}/fd/${directory}/${name}`;
  const args = device === undefined ? [path, 'p'] : [path, kind === 'block' ? 'b' : 'c', String(device.major), String(device.minor)];
  const { status, stderr, error } = spawnSync('mknod', ['-m', '600', ...args], { env: { ...process.env, LC_ALL: 'C' }, encoding: 'utf8' });
  if (error !== undefined) throw new TreeError('IO', 'mknod(1) of coreutils cannot be run', error);
  if (status !== 0) throw new TreeError(complaints.find(([text]) => stderr.includes(text))?.[1] ?? 'IO', stderr.trim());
}

/** Changes attributes of the object behind `fd`. The owner is set before the mode, because chown(2) removes the set-id bits. */
export function applyChange(fd: number, kind: NewObject['kind'], change: AttributeChange, known: ExactTimes | undefined): ExactTimes | undefined {
  if (change.size !== undefined) truncate(fd, kind, change.size);
  if (change.uid !== undefined || change.gid !== undefined) {
    const { uid, gid } = fstatSync(fd);
    const owner = { uid: change.uid ?? uid, gid: change.gid ?? gid };
    // A call that does not change the owner is left out, because chown(2) would fail for users other than root.
    if (owner.uid !== uid || owner.gid !== gid) chownSync(at(fd), owner.uid, owner.gid);
  }
  if (change.mode !== undefined && kind !== 'symlink') chmodSync(at(fd), change.mode);
  if (change.atime === undefined && change.mtime === undefined) return known;
  return setTimes(fd, fstatSync(fd, { bigint: true }), known, change);
}

function truncate(held: number, kind: NewObject['kind'], size: number): void {
  if (kind !== 'file') throw new TreeError(kind === 'directory' ? 'ISDIR' : 'INVAL');
  if (!Number.isSafeInteger(size)) throw new TreeError('FBIG');
  const fd = openSync(at(held), constants.O_WRONLY | constants.O_NONBLOCK);
  try {
    ftruncateSync(fd, size);
  } finally {
    closeSync(fd);
  }
}
