// Creates a file system object on disk, with its owner, mode and times.

import { randomBytes } from 'node:crypto';
import { type BigIntStats, closeSync, constants } from 'node:fs';
import {
  chmodAsync,
  chownAsync,
  closeAsync,
  ftruncateAsync,
  linkAsync,
  mkdirAsync,
  openAsync,
  rmdirAsync,
  symlinkAsync,
  unlinkAsync,
  withOpenFile,
} from '../../base/disk/async-fs.ts';
import { mknodAt, replaceAcl } from '../../base/disk/system-calls.ts';
import { type AclChange, type AttributeChange, type Name, type NewObject, TreeError } from '../tree.ts';
import type { DiskAcls } from './acl/disk-acls.ts';
import { encodeAcl } from './acl/posix-acl.ts';
import { fdPath, lstatAt, openPathAt, statOf } from './descriptors.ts';
import { diskError, kindOf } from './object.ts';
import { type ChangedObject, setTimes } from './times.ts';

/** The caller closes `fd`, which is writable for regular files and O_PATH otherwise. */
interface CreatedObject extends ChangedObject {
  readonly fd: number;
  /** For a file that awaits its mode, the permission bits that its default ACL denies. */
  readonly withheld?: number;
}

/** Creates an object. Throws EXIST if the name is taken. `now` is in milliseconds since the epoch. */
export async function createOnDisk(
  directory: number,
  name: Name,
  object: NewObject,
  change: AttributeChange,
  now: number,
  acls?: DiskAcls,
): Promise<CreatedObject> {
  const permissions = (change.mode ?? 0) & 0o777;
  try {
    if (object.kind === 'file') {
      const { O_CREAT, O_EXCL, O_NOFOLLOW, O_RDWR } = constants;
      const fd = await openAsync(fdPath(directory, name), O_CREAT | O_EXCL | O_NOFOLLOW | O_RDWR, permissions | 0o600);
      return await initAttributes(directory, name, fd, change, acls, object.awaitsMode);
    }
    if (object.kind === 'directory') {
      await mkdirAsync(fdPath(directory, name), permissions | 0o700);
      return await initAttributes(directory, name, openCreated(directory, name, object, now), change, acls);
    }
    return await createViaTempName(directory, name, object, change, now, acls);
  } catch (error) {
    throw diskError(error);
  }
}

/** Removes the new object on failure. */
async function initAttributes(
  directory: number,
  name: Name,
  fd: number,
  change: AttributeChange,
  acls: DiskAcls | undefined,
  awaitsMode = false,
): Promise<CreatedObject> {
  try {
    const stat = statOf(fd);
    const apply = (allowed: AttributeChange) => applyChange(fd, { stat, times: undefined }, allowed);
    const { mode, ...rest } = change;
    if (acls === undefined || mode === undefined || stat.isSymbolicLink())
      return { fd, ...(await apply(withoutInitialValues(stat, change))) };
    // Special files are created with a fixed mode, which reveals nothing about the ACL.
    const dropped = stat.isFile() || stat.isDirectory() ? mode & 0o777 & ~Number(stat.mode) : undefined;
    if (dropped !== 0) {
      // The kernel has applied a default ACL or our umask, and chmod(2) may only undo the umask.
      const withheld = await acls.inherit(fd, stat, directory, dropped);
      const allowed = withoutInitialValues(statOf(fd), { ...rest, mode: mode & ~withheld });
      return { fd, ...(await apply(allowed)), ...(awaitsMode && { withheld }) };
    }
    // If the ACLs cannot be read, the SETATTR that needs them reads them again and reports it.
    const [inherited] = awaitsMode ? await Promise.allSettled([acls.inherit(fd, stat, directory)]) : [];
    const changed = await apply(withoutInitialValues(stat, change));
    return { fd, ...changed, ...(inherited?.status === 'fulfilled' && { withheld: inherited.value }) };
  } catch (error) {
    await removeIfSame(directory, name, fd);
    await closeAsync(fd);
    throw error;
  }
}

/** Leaves out the size and the mode if a new object has them already. Set-id bits would not survive its chown(2). */
function withoutInitialValues(stat: BigIntStats, { mode, size, ...rest }: AttributeChange): AttributeChange {
  const needsMode = mode !== undefined && (mode > 0o777 || mode !== (Number(stat.mode) & 0o7777));
  return { ...rest, ...(needsMode && { mode }), ...(size !== undefined && size > 0 && { size }) };
}

/** The kernel's birth time lags the clock slightly. */
const clockSlackMs = 1000;

/** Throws STALE if another process replaced the new object, since the replacement must not get its owner and mode. */
function openCreated(directory: number, name: Name, object: NewObject, now: number): number {
  const fd = openPathAt(directory, name);
  const stat = statOf(fd);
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

async function removeIfSame(directory: number, name: Name, fd: number): Promise<void> {
  const created = statOf(fd);
  const current = lstatAt(directory, name);
  if (current === undefined || current.ino !== created.ino || current.dev !== created.dev) return;
  if (created.isDirectory()) await rmdirAsync(fdPath(directory, name));
  else await unlinkAsync(fdPath(directory, name));
}

/**
 * Creates a symlink, device, FIFO or socket under a temporary name, then links it. These cannot be fsynced, but this
 * way syncing the directory covers their attributes.
 */
async function createViaTempName(
  directory: number,
  name: Name,
  object: Exclude<NewObject, { kind: 'file' | 'directory' }>,
  change: AttributeChange,
  now: number,
  acls: DiskAcls | undefined,
): Promise<CreatedObject> {
  const tempName = `.farm-new-${randomBytes(6).toString('hex')}`;
  if (object.kind === 'symlink') await symlinkAsync(Buffer.from(object.target, 'latin1'), fdPath(directory, tempName));
  else await makeSpecialFile(directory, tempName, object);
  const created = await initAttributes(
    directory,
    tempName,
    openCreated(directory, tempName, object, now),
    change,
    acls,
  );
  try {
    await linkAsync(fdPath(directory, tempName), fdPath(directory, name));
    await removeIfSame(directory, tempName, created.fd);
    return { ...created, stat: statOf(created.fd) };
  } catch (error) {
    await removeIfSame(directory, tempName, created.fd);
    await closeAsync(created.fd);
    throw error;
  }
}

const typeBits = {
  fifo: constants.S_IFIFO,
  socket: constants.S_IFSOCK,
  block: constants.S_IFBLK,
  character: constants.S_IFCHR,
} as const;

/** Creates the file with mode 0600. `name` must be ASCII. */
async function makeSpecialFile(
  directory: number,
  name: Name,
  file: Exclude<NewObject, { kind: 'file' | 'directory' | 'symlink' }>,
): Promise<void> {
  const device = 'device' in file ? file.device : undefined;
  await mknodAt(directory, name, typeBits[file.kind] | 0o600, device?.major, device?.minor);
}

/** Sets the owner before the mode, because chown(2) clears the set-id bits. */
export async function applyChange(fd: number, before: ChangedObject, change: AttributeChange): Promise<ChangedObject> {
  const { size, uid = -1, gid = -1, mode, atime, mtime, acls } = change;
  const { stat } = before;
  if (size !== undefined) await truncate(fd, kindOf(stat), size);
  // Skip a no-op chown(2), which would fail for non-root users.
  if ((uid >= 0 && uid !== Number(stat.uid)) || (gid >= 0 && gid !== Number(stat.gid)))
    await chownAsync(fdPath(fd), uid, gid);
  const setsMode = mode !== undefined && !stat.isSymbolicLink();
  if (setsMode) await chmodAsync(fdPath(fd), mode);
  if (acls !== undefined) await setAcls(fd, stat, acls);
  if (atime === undefined && mtime === undefined) return { stat: statOf(fd), times: before.times };
  return await setTimes(fd, before.times, change, setsMode);
}

async function setAcls(fd: number, stat: BigIntStats, { access, default: inherited }: AclChange): Promise<void> {
  if (access !== undefined) await replaceAcl(fdPath(fd), encodeAcl(access));
  if (inherited !== undefined && stat.isDirectory()) await replaceAcl(fdPath(fd), encodeAcl(inherited), 'default');
}

async function truncate(pathFd: number, kind: NewObject['kind'], size: number): Promise<void> {
  if (kind !== 'file') throw new TreeError(kind === 'directory' ? 'ISDIR' : 'INVAL');
  if (!Number.isSafeInteger(size)) throw new TreeError('FBIG');
  await withOpenFile(fdPath(pathFd), constants.O_WRONLY | constants.O_NONBLOCK, (fd) => ftruncateAsync(fd, size));
}
