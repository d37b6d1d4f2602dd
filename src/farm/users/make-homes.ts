// Makes homes in shared paths from /etc/skel, as useradd(8) does. A home appears whole, by a rename.
// All names are reached through descriptors: a symlink that a node has put into a shared path must not lead root out of it.
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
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
import { sentence, systemCode } from '../../base/errors.ts';
import { type Base, type BaseObject, resolveBasePath } from '../../tree/base.ts';
import { at, look } from '../../tree/disk/descriptors.ts';
import type { OverlayFile } from '../../tree/graft.ts';
import type { TagClient } from '../../tree/tags/tags.ts';
import { sharedDirectory } from '../config/directory.ts';
import { Images, type ImageVersion } from '../images/images.ts';
import { makeShared, writeContent } from '../roots/shared-origin.ts';

export interface WantedHome {
  readonly user: string;
  readonly uid: number;
  readonly gid: number;
  /** The shared path that the home lies in, and the rest of the home's path below that. */
  readonly shared: string;
  readonly within: string;
  readonly image: ImageVersion;
  /** The client whose versions of tagged names go into the home. */
  readonly client: TagClient;
}

export interface HomesOrder {
  readonly directory: string;
  readonly overlay: readonly OverlayFile[];
  readonly homes: readonly WantedHome[];
}

export interface HomesMade {
  /** Names of the users who have got a home. */
  readonly made: readonly string[];
  readonly failed: readonly { readonly user: string; readonly code: string; readonly error: string }[];
  /** The shared paths that had no directory before. */
  readonly paths: readonly { readonly path: string; readonly image: ImageVersion; readonly leftOut: readonly string[] }[];
}

/** The name of a home while it is filled. One name is enough: a farm has one server, which makes one home at a time. */
const unfinished = '.farm-new-home';
const directoryFlags = constants.O_RDONLY | constants.O_DIRECTORY;

/** Makes the homes that do not exist. A home that cannot be made does not keep the others from it. */
export async function makeHomes({ directory, overlay, homes }: HomesOrder): Promise<HomesMade> {
  const images = new Images(directory, overlay);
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
      const leftOut = await makeShared(directory, home.shared, base);
      if (leftOut !== undefined) paths.push({ path: home.shared, image: home.image, leftOut });
      const top = openSync(sharedDirectory(directory, home.shared), directoryFlags);
      if (closing(top, () => makeBelow(top, home.within.split('/'), base, home))) made.push(home.user);
    } catch (error) {
      const code = systemCode(error);
      if (code === undefined) throw error;
      // The path of a descriptor tells a reader nothing.
      failed.push({ user: home.user, code, error: sentence(error).replace(/, \w+ '\/proc\/self\/fd\/.*/s, '') });
    }
  }
  return { made, failed, paths };
}

/** Makes the home and the directories above it, which belong to root. Returns false if something has the home's name. */
function makeBelow(parent: number, [name = '', ...rest]: readonly string[], base: Base, home: WantedHome): boolean {
  const isThere = look(parent, name) !== undefined;
  if (rest.length > 0) {
    if (!isThere) mkdirSync(at(parent, name));
    return inside(parent, name, (fd) => {
      if (!isThere) settle(fd, { uid: 0, gid: 0 }, 0o755);
      return makeBelow(fd, rest, base, home);
    });
  }
  if (isThere) return false;
  remove(parent, unfinished);
  try {
    mkdirSync(at(parent, unfinished), 0o700);
    inside(parent, unfinished, (fd) => {
      fill(fd, base, resolveBasePath(base, 'etc/skel'), home);
      settle(fd, home, 0o700);
    });
    // rename(2) would replace an empty directory that somebody has made meanwhile.
    if (look(parent, name) !== undefined) return false;
    renameSync(at(parent, unfinished), at(parent, name));
    fsyncSync(parent);
    return true;
  } finally {
    remove(parent, unfinished);
  }
}

/** Copies directories, files and symlinks of `from`, without their set-id bits. Devices, FIFOs and sockets belong to one machine, and are left out. */
function fill(directory: number, base: Base, from: BaseObject | undefined, home: WantedHome): void {
  for (const { name, id } of from?.directory?.visible(home.client, 0) ?? []) {
    const object = base.object(id);
    const path = at(directory, name);
    if (object?.kind === 'directory') {
      mkdirSync(path, 0o700);
      inside(directory, name, (fd) => {
        fill(fd, base, object, home);
        settle(fd, home, object.mode & 0o777);
      });
    } else if (object?.kind === 'file') {
      const fd = openSync(path, 'wx', 0o600);
      closing(fd, () => {
        writeContent(fd, object.content);
        settle(fd, home, object.mode & 0o777);
      });
    } else if (object?.kind === 'symlink') {
      symlinkSync(Buffer.from(object.target ?? '', 'latin1'), path);
      lchownSync(path, home.uid, home.gid);
    }
  }
}

/** Gives a file or directory its owner and mode, and writes it to the disk. */
function settle(fd: number, { uid, gid }: Pick<WantedHome, 'uid' | 'gid'>, mode: number): void {
  fchownSync(fd, uid, gid);
  fchmodSync(fd, mode);
  fsyncSync(fd);
}

function remove(parent: number, name: string): void {
  const stat = look(parent, name);
  if (stat?.isDirectory() === true) {
    inside(parent, name, (fd) => {
      for (const child of readdirSync(at(fd), 'latin1')) remove(fd, child);
    });
    rmdirSync(at(parent, name));
  } else if (stat !== undefined) unlinkSync(at(parent, name));
}

function inside<Result>(parent: number, name: string, act: (fd: number) => Result): Result {
  const fd = openSync(at(parent, name), directoryFlags | constants.O_NOFOLLOW);
  return closing(fd, () => act(fd));
}

function closing<Result>(fd: number, act: () => Result): Result {
  try {
    return act();
  } finally {
    closeSync(fd);
  }
}
