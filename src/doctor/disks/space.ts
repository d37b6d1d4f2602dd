// Checks for `farm doctor` that the disks with farm.yaml, state/ and images/ have room and can be written.
import { accessSync, closeSync, constants, openSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { mountTable, truePath } from '../../base/files/mounts.ts';
import { isWithin } from '../../base/files/paths.ts';
import { printable } from '../../base/printable.ts';
import { configFile, imagesDirectory, stateDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import type { Finding } from '../finding.ts';

type FarmPart = typeof configFile | 'state/' | 'images/';

export interface FarmDisk {
  /** The device and its mount point. */
  readonly name: string;
  readonly parts: readonly FarmPart[];
  readonly freeBytes: number;
  readonly hasFreeInodes: boolean;
  /** True if farm.yaml or state/ is on this disk, and the disk refuses writes. */
  readonly isReadOnly: boolean;
}

/** The recommended free space, which fits two image versions with packed roots, as a rebuild needs. */
const recommendedFreeBytes = 4 * 1024 ** 3;
const lowFreeBytes = 512 * 1024 ** 2;
/** A file system may refuse writes while it still counts a few free blocks. */
const fullBytes = 1024 ** 2;

export function readFarmDisks(directory: string): readonly FarmDisk[] {
  const state = stateDirectory(directory);
  const places: readonly { readonly part: FarmPart; readonly path: string; readonly file?: string }[] = [
    { part: configFile, path: directory, file: join(directory, configFile) },
    { part: 'state/', path: state, file: join(state, 'key') },
    { part: 'images/', path: imagesDirectory(directory) },
  ];
  const disks = new Map<number, FarmDisk>();
  for (const { part, path, file } of places) {
    // Other checks report a missing directory.
    const device = statSync(path, { throwIfNoEntry: false })?.dev;
    if (device === undefined) continue;
    const { bavail, bsize, files, ffree } = statfsSync(path);
    const known = disks.get(device);
    disks.set(device, {
      name: known?.name ?? diskName(path),
      parts: [...(known?.parts ?? []), part],
      freeBytes: bavail * bsize,
      // btrfs counts no inodes.
      hasFreeInodes: files === 0 || ffree > 0,
      isReadOnly: known?.isReadOnly === true || (file !== undefined && refusesWrites(path, file)),
    });
  }
  return [...disks.values()];
}

function diskName(path: string): string {
  const real = truePath(path);
  const mount = mountTable('/proc/self/mounts')
    .filter(({ point }) => isWithin(real, point))
    .sort((a, b) => a.point.length - b.point.length)
    .at(-1);
  return printable(mount === undefined ? real : `${mount.source} on ${mount.point}`);
}

/**
 * An ext4 that has aborted is still mounted `rw` and passes access(2), but lets no file be opened for writing. Opening
 * an existing file changes nothing, and does not wait for a frozen disk as creating one would.
 */
function refusesWrites(directory: string, file: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    closeSync(openSync(file, constants.O_WRONLY));
    return false;
  } catch (error) {
    // Other checks report a missing file and a lack of permission.
    if (hasCode(error, ['EACCES', 'EPERM', 'ENOENT'])) return false;
    if (hasCode(error, ['EROFS', 'EIO'])) return true;
    throw error;
  }
}

export function spaceFindings({ networks }: Farm, disks: readonly FarmDisk[]): readonly Finding[] {
  // Beside another DHCP server, a boot may have to write the node's new address into farm.yaml.
  const writesConfig = networks.some(({ dhcp }) => dhcp !== 'full');
  return disks.map((disk) => {
    const fault = writeFault(disk);
    if (fault === undefined) return freeSpaceFinding(disk);
    const isNeeded = writesConfig || disk.parts.some((part) => part !== configFile);
    return {
      check: 'space',
      state: isNeeded ? 'bad' : 'warn',
      message: `the disk with ${disk.parts.join(', ')} (${disk.name}) ${fault.cause}, so farm can store nothing there`,
      hint: fault.hint,
    };
  });
}

function writeFault(disk: FarmDisk): { readonly cause: string; readonly hint: string } | undefined {
  if (disk.isReadOnly)
    return {
      cause: 'is read-only',
      hint: 'look for disk errors with dmesg; after an error, unmount the disk and check it with fsck; otherwise remount it writable',
    };
  if (disk.freeBytes < fullBytes) return { cause: 'is full', hint: freeSpaceHint(disk) };
  if (disk.hasFreeInodes) return undefined;
  return { cause: 'has no free inodes', hint: 'delete files there that are not needed (df -i shows the disks)' };
}

function freeSpaceFinding(disk: FarmDisk): Finding {
  const { parts, freeBytes } = disk;
  const hasImages = parts.includes('images/');
  const use = hasImages && parts.includes('state/') ? "images and the nodes' files" : parts.join(', ');
  const message = `${(freeBytes / 1024 ** 3).toFixed(1)} GiB are free for ${use}`;
  if (freeBytes >= (hasImages ? recommendedFreeBytes : lowFreeBytes)) return { check: 'space', state: 'ok', message };
  const state = hasImages && freeBytes < lowFreeBytes ? 'bad' : 'warn';
  return { check: 'space', state, message, hint: freeSpaceHint(disk) };
}

function freeSpaceHint({ parts }: FarmDisk): string {
  const need = parts.includes('images/') ? '; an image needs about 2 GiB while it is built' : '';
  return `free some disk space (df -h shows the disks)${need}`;
}
