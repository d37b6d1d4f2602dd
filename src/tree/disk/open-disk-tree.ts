// Opens a directory of the server as a tree, after checking that its file system and this process are fit for it.
// docs/decisions/disk-tree.md

import { closeSync, constants, fstatSync, openSync, readFileSync, statfsSync } from 'node:fs';
import process from 'node:process';
import type { Clock } from '../../base/clock.ts';
import { FarmError, sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { atOnce, type Steps } from '../../base/steps.ts';
import { DiskSpace } from '../private/quota.ts';
import { at } from './descriptors.ts';
import { type AclSource, DiskAcls } from './disk-acls.ts';
import { spaceOf } from './disk-reader.ts';
import { DiskTree } from './disk-tree.ts';
import { identityOf, type Mounted } from './object.ts';
import { ObjectNumbers } from './object-numbers.ts';
import { type OwnerLimits, OwnerQuotas } from './owner-quotas.ts';

interface DiskTreeOptions {
  /** The directory to serve, which must exist. */
  readonly directory: string;
  /** Directory for the numbers of objects. It must be outside of the tree and is created if it is missing. */
  readonly state: string;
  readonly clock: Clock;
  readonly log?: Log;
  /** Returns true for names on which other trees are mounted. This tree lists such a name, but refuses all other calls for it with ACCES. */
  readonly mounted?: Mounted;
  /** Accepts a file system that does not store when a file was created, because it never uses an inode number again. Default false. */
  readonly unborn?: boolean;
  /** Returns the number of bytes that clients must leave free on the file system. If absent, clients may fill it. */
  readonly reserve?: () => number;
  /** The quotas of owners. If absent, nothing is counted. */
  readonly quotas?: OwnerLimits;
  /** Where POSIX ACLs come from; with `none`, modes alone decide. Default `local`. */
  readonly acls?: AclSource | 'none';
  /** Serves without the rights of root: all objects belong to the server's own user, and chown(2) fails with PERM. Default false. */
  readonly unprivileged?: boolean;
}

/** Types of file systems, from statfs(2). */
const overlayMagic = 0x794c7630;
const tmpfsMagic = 0x01021994;

/** The capabilities that serving files of all users needs: CAP_CHOWN, CAP_DAC_OVERRIDE, CAP_FOWNER, CAP_FSETID and CAP_MKNOD of capability.h. */
const rootsRights = [0, 1, 3, 4, 27];

/** Returns true if this process has root's rights over files without being root. proc(5) */
function mayGiveFiles(): boolean {
  const [, effective = '0'] = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'latin1')) ?? [];
  const held = BigInt(`0x${effective}`);
  return rootsRights.every((bit) => ((held >> BigInt(bit)) & 1n) === 1n);
}

/** Returns true if this process may serve and make files of all users. */
export function mayShare(): boolean {
  return process.geteuid?.() === 0 || mayGiveFiles();
}

/**
 * Opens a directory as a tree. Throws `FarmError` `tree.directory` if it cannot be opened, `tree.root` if this process may not give files to other users,
 * `tree.births` if the file system cannot tell a file from an earlier one with the same inode number, and `journal.damaged`.
 */
export function openDiskTree(options: DiskTreeOptions): DiskTree {
  return atOnce(openingDiskTree(options));
}

/** Does the work of `openDiskTree` in steps. */
export function* openingDiskTree(options: DiskTreeOptions): Steps<DiskTree> {
  const { directory, log } = options;
  if (options.unprivileged !== true && !mayShare()) {
    throw new FarmError(
      'tree.root',
      `${directory} can be shared by root only: its files get the owners that the nodes say`,
      'run farm serve as root, or as the service that farm unit --user NAME makes',
    );
  }
  let root: number;
  try {
    root = openSync(directory, constants.O_RDONLY | constants.O_DIRECTORY);
  } catch (error) {
    throw new FarmError('tree.directory', `${directory} cannot be opened: ${sentence(error)}`, 'create it, or correct its path', error);
  }
  try {
    const { type } = statfsSync(at(root));
    const stat = fstatSync(root, { bigint: true });
    if (stat.birthtimeNs === 0n && type !== tmpfsMagic && options.unborn !== true) {
      const hint = 'use ext4 with inodes of 256 bytes, xfs with crc=1, btrfs or tmpfs';
      throw new FarmError(
        'tree.births',
        `the file system of ${directory} does not keep when a file was created, so old file handles could mean new files`,
        hint,
      );
    }
    const numbers = yield* ObjectNumbers.opening(options.state, identityOf(stat), {
      replaced: () => log?.('warn', 'tree.replaced', { directory }),
      failed: (error) => log?.('error', 'tree.journal', { directory, error: sentence(error) }),
    });
    const freeSpace = options.reserve && new DiskSpace(() => spaceOf(root), options.clock, options.reserve);
    const quotas = options.quotas && new OwnerQuotas({ directory, limits: options.quotas, clock: options.clock, log });
    const { acls: source = 'local' } = options;
    const report = (error: string) => log?.('error', 'tree.acl', { directory, error });
    const acls = source === 'none' ? undefined : new DiskAcls(source, report);
    return new DiskTree(root, numbers, options.clock, type === overlayMagic, options.mounted, { freeSpace, quotas, acls });
  } catch (error) {
    closeSync(root);
    throw error;
  }
}
