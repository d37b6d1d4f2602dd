// Atomically creates homes in shared paths from /etc/skel, like useradd(8).
import {
  fsyncSync,
  lchownSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { systemCode } from '../base/errors.ts';
import { refuseMounts } from '../base/files/remove-tree.ts';
import { Images, type ImageVersion } from '../image-store/images.ts';
import { makeShared, writeContent } from '../roots/shared-origin.ts';
import { type Base, type BaseObject, resolveBasePath } from '../vfs/base.ts';
import { fdPath, lstatAt } from '../vfs/disk/descriptors.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import type { TagClient } from '../vfs/tags/tags.ts';
import { restoreFromArchive } from './archive.ts';
import { closing, failureMessage, inSharedPath, inside, setOwnerAndSync } from './directory-fds.ts';
import { skeletonPath } from './homes.ts';

export interface WantedHome {
  readonly user: string;
  readonly uid: number;
  readonly gid: number;
  /** The containing shared path, and the home's path within it. */
  readonly shared: string;
  readonly within: string;
  readonly image: ImageVersion;
  /** Used to resolve tagged names. */
  readonly client: TagClient;
}

export interface HomesRequest {
  readonly directory: string;
  readonly overlay: readonly OverlayFile[];
  /** True if the shared paths exist, and `overlay` has only the `skeletonFiles`. */
  readonly isSkeletonOnly?: boolean;
  readonly homes: readonly WantedHome[];
}

export interface HomesMade {
  /** Users whose home was created. */
  readonly made: readonly string[];
  readonly failed: readonly { readonly user: string; readonly code: string; readonly error: string }[];
  /** The shared paths that had no directory before. */
  readonly paths: readonly {
    readonly path: string;
    readonly image: ImageVersion;
    readonly leftOut: readonly string[];
  }[];
}

/** One name suffices: the only server creates one home at a time. */
const stagingName = '.farm-new-home';

/** Creates missing homes, continuing after failures. */
export async function makeHomes({ directory, overlay, isSkeletonOnly, homes }: HomesRequest): Promise<HomesMade> {
  const images = new Images(directory, overlay, isSkeletonOnly ? skeletonPath : undefined);
  const made: string[] = [];
  const failed: HomesMade['failed'][number][] = [];
  const paths: HomesMade['paths'][number][] = [];
  for (const home of homes) {
    try {
      const base = images.base(home.image);
      if (base === undefined) {
        failed.push({ user: home.user, code: 'image.damaged', error: `image ${home.image} has no list of its files` });
        continue;
      }
      const leftOut = isSkeletonOnly ? undefined : await makeShared(directory, home.shared, base);
      if (leftOut !== undefined) paths.push({ path: home.shared, image: home.image, leftOut });
      const isMade = inSharedPath(directory, home.shared, (top) =>
        makeBelow(top, top, home.within.split('/'), base, home),
      );
      if (isMade) made.push(home.user);
    } catch (error) {
      const code = systemCode(error);
      if (code === undefined) throw error;
      failed.push({ user: home.user, code, error: failureMessage(error) });
    }
  }
  return { made, failed, paths };
}

/** Creates the home, or takes it from the archive, and its root-owned parents. Returns false if the name exists. */
function makeBelow(
  top: number,
  parent: number,
  [name = '', ...rest]: readonly string[],
  base: Base,
  home: WantedHome,
): boolean {
  const exists = lstatAt(parent, name) !== undefined;
  if (rest.length > 0) {
    if (!exists) mkdirSync(fdPath(parent, name));
    return inside(parent, name, (fd) => {
      if (!exists) setOwnerAndSync(fd, { uid: 0, gid: 0 }, 0o755);
      return makeBelow(top, fd, rest, base, home);
    });
  }
  if (exists) return false;
  if (restoreFromArchive(top, { section: 'homes', name: home.user, id: home.uid }, { parent, name })) return true;
  refuseMounts(fdPath(parent, stagingName));
  remove(parent, stagingName);
  try {
    mkdirSync(fdPath(parent, stagingName), 0o700);
    inside(parent, stagingName, (fd) => {
      fill(fd, base, resolveBasePath(base, skeletonPath), home);
      setOwnerAndSync(fd, home, 0o700);
    });
    // rename(2) would replace an empty directory created meanwhile.
    if (lstatAt(parent, name) !== undefined) return false;
    renameSync(fdPath(parent, stagingName), fdPath(parent, name));
    fsyncSync(parent);
    return true;
  } finally {
    remove(parent, stagingName);
  }
}

/**
 * Copies directories, files and symlinks of `from`, without their set-id bits. Devices, FIFOs and sockets belong to one
 * machine, and are left out.
 */
function fill(directory: number, base: Base, from: BaseObject | undefined, home: WantedHome): void {
  for (const { name, id } of from?.directory?.visible(home.client, 0) ?? []) {
    const object = base.object(id);
    const path = fdPath(directory, name);
    if (object?.kind === 'directory') {
      mkdirSync(path, 0o700);
      inside(directory, name, (fd) => {
        fill(fd, base, object, home);
        setOwnerAndSync(fd, home, object.mode & 0o777);
      });
    } else if (object?.kind === 'file') {
      const fd = openSync(path, 'wx', 0o600);
      closing(fd, () => {
        writeContent(fd, object.content);
        setOwnerAndSync(fd, home, object.mode & 0o777);
      });
    } else if (object?.kind === 'symlink') {
      symlinkSync(Buffer.from(object.target ?? '', 'latin1'), path);
      lchownSync(path, home.uid, home.gid);
    }
  }
}

/** Goes by descriptors, since the new home may belong to its user already. */
function remove(parent: number, name: string): void {
  const stat = lstatAt(parent, name);
  if (stat?.isDirectory() === true) {
    inside(parent, name, (fd) => {
      for (const child of readdirSync(fdPath(fd), 'latin1')) remove(fd, child);
    });
    rmdirSync(fdPath(parent, name));
  } else if (stat !== undefined) unlinkSync(fdPath(parent, name));
}
