// Selects the mounts of this node that other nodes see through /mfs, from the text of proc_pid_mountinfo(5).
import { isBelow } from '../../base/files/paths.ts';
import { type Access, openAccess } from '../../protocols/nfs/access.ts';
import type { AclSource } from '../../vfs/disk/acl/disk-acls.ts';
import type { SharedPaths } from './shared-paths.ts';

/** A line of proc_pid_mountinfo(5). */
interface Mount {
  readonly id: number;
  readonly parent: number;
  /** Device number of the file system, `0:45`. */
  readonly device: string;
  /** Root of the mount within its file system. */
  readonly root: string;
  /** Mount point in latin1, like all tree paths. */
  readonly at: string;
  readonly type: string;
  /** The device, or for NFS `SERVER:PATH`. */
  readonly source: string;
  /** Options of the file system, `rw,addr=10.11.0.1`. */
  readonly options: string;
  /** Mounts below it propagate to its copies (mount_namespaces(7)). */
  readonly isShared: boolean;
}

/** A mount as peers see it. Pseudo file systems (proc, sysfs) appear as empty directories. */
export interface ShownMount {
  readonly at: string;
  /** Index of the parent among the exported mounts; undefined for the first (root) mount. */
  readonly parent: number | undefined;
  readonly content: 'files' | 'nothing';
  /** Inode numbers are never reused, so identity does not need the birth time. */
  readonly unborn: boolean;
  /** Locks go to an NFS server, which does not distinguish flock(2) from fcntl(2). */
  readonly hasOneKindOfLock: boolean;
  /** For a shared path, the server's squashing rules, which must also apply to peers. */
  readonly access: Access;
  readonly acls: AclSource | 'none';
  /** Changes when something else is mounted there. */
  readonly stamp: string;
  readonly isShared: boolean;
}

/** Other types are kernel views (proc, sysfs, cgroup2), may hang on a helper (fuse, autofs), or are untested. */
const exportedFsTypes: readonly string[] = [
  'btrfs',
  'erofs',
  'ext2',
  'ext3',
  'ext4',
  'f2fs',
  'iso9660',
  'overlay',
  'ramfs',
  'rootfs',
  'squashfs',
  'tmpfs',
  'xfs',
];

/** These never reuse inode numbers: they are read-only or allocate sequentially. */
const stableInodeFsTypes: readonly string[] = [
  'erofs',
  'iso9660',
  'nfs',
  'overlay',
  'ramfs',
  'rootfs',
  'squashfs',
  'tmpfs',
];

export function parseMounts(mountinfo: string): readonly Mount[] {
  return mountinfo.split('\n').flatMap((line) => {
    const [before = '', after = ''] = line.split(' - ');
    const [id, parent, device, root, at] = before.split(' ');
    const [type, source, options] = after.split(' ');
    if (
      id === undefined ||
      parent === undefined ||
      device === undefined ||
      root === undefined ||
      at === undefined ||
      type === undefined
    )
      return [];
    return [
      {
        id: Number(id),
        parent: Number(parent),
        device,
        root: unescapePath(root),
        at: unescapePath(at),
        type,
        source: unescapePath(source ?? ''),
        options: options ?? '',
        isShared: before.includes(' shared:'),
      },
    ];
  });
}

/** Decodes the octal escapes for space, tab, newline and backslash in a proc_pid_mountinfo(5) path. */
function unescapePath(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)));
}

/** Leaves out mounts that are hidden because something else is mounted over them. */
function visible(mounts: readonly Mount[]): readonly Mount[] {
  const isCovered = (mount: Mount): boolean =>
    mounts.some(
      (other) =>
        other.id !== mount.id &&
        ((other.parent === mount.id && other.at === mount.at) ||
          (other.parent === mount.parent && isBelow(mount.at, other.at))),
    );
  const covered = new Set(mounts.filter(isCovered));
  const byId = new Map(mounts.map((mount) => [mount.id, mount]));
  const hidden = (mount: Mount, depth = 0): boolean => {
    const parent = byId.get(mount.parent);
    if (parent === undefined || parent === mount || depth > mounts.length) return false;
    // Covering its own parent does not hide a mount, but anything else covering the parent does.
    return (parent.at !== mount.at && covered.has(parent)) || hidden(parent, depth + 1);
  };
  return mounts.filter((mount) => !covered.has(mount) && !hidden(mount));
}

/** Returns why peers cannot see this node's root, if so. Concerns the RAM root mounted by images/initramfs/init.d/ram-root.sh. */
export function whyRootIsHidden(mounts: readonly Mount[]): string | undefined {
  const options = mounts.findLast(({ at }) => at === '/')?.options.split(',') ?? [];
  if (!options.includes('lowerdir=/run/farm/below') || options.includes('xino=on')) return undefined;
  return 'its home has `root: ram` and an old image, whose files other nodes cannot see: run farm image build IMAGE, and boot that node again';
}

/**
 * Returns the mounts to export below `top`, parents first. NFS mounts qualify only as shared paths or if from the
 * root's server, since the farm server never reuses file ids. That excludes the agent's own `/mfs`, `/hpc` and job
 * roots.
 */
export function shownMounts(
  mounts: readonly Mount[],
  top: string,
  shared: SharedPaths = new Map(),
): readonly ShownMount[] {
  const seen = visible(mounts);
  const root = seen.find(({ at }) => at === '/');
  const server = root?.type === 'nfs' ? addressOf(root) : undefined;
  const rulesOf = ({ source }: Mount) => [...shared].find(([path]) => source === path || isBelow(source, path))?.[1];
  const isFromFarmServer = (mount: Mount): boolean =>
    rulesOf(mount) !== undefined || (server !== undefined && addressOf(mount) === server);
  const isForFiles = (mount: Mount): boolean =>
    exportedFsTypes.includes(mount.type) || (mount.type === 'nfs' && isFromFarmServer(mount));
  // A node's private root has no ACLs.
  const aclsOf = ({ type, device }: Mount): ShownMount['acls'] =>
    type !== 'nfs' ? 'local' : device === root?.device ? 'none' : 'remote';
  const holder = seen
    .filter(({ at }) => at === top || isBelow(top, at))
    .reduce<Mount | undefined>(
      (best, next) => (best === undefined || next.at.length > best.at.length ? next : best),
      undefined,
    );
  if (holder === undefined) return [];
  const shown: ShownMount[] = [
    { at: top, parent: undefined, content: 'files', access: openAccess, acls: aclsOf(holder), ...traitsOf(holder) },
  ];
  for (const mount of seen.filter(({ at }) => isBelow(at, top)).sort((a, b) => (a.at < b.at ? -1 : 1))) {
    const parent = shown.reduce(
      (best, { at }, index) => (isBelow(mount.at, at) && at.length >= (shown[best]?.at.length ?? 0) ? index : best),
      0,
    );
    if (shown[parent]?.content !== 'files') continue;
    shown.push({
      at: mount.at,
      parent,
      content: isForFiles(mount) ? 'files' : 'nothing',
      access: rulesOf(mount) ?? openAccess,
      acls: aclsOf(mount),
      ...traitsOf(mount),
    });
  }
  return shown;
}

function addressOf({ options }: Mount): string | undefined {
  return /(?:^|,)addr=([^,]+)/.exec(options)?.[1];
}

function traitsOf({
  id,
  device,
  root,
  type,
  options,
  isShared,
}: Mount): Pick<ShownMount, 'unborn' | 'hasOneKindOfLock' | 'stamp' | 'isShared'> {
  const hasOneKindOfLock =
    type === 'nfs' && options.split(',').includes('local_lock=none') && !options.split(',').includes('nolock');
  return {
    unborn: stableInodeFsTypes.includes(type),
    hasOneKindOfLock,
    stamp: `${id} ${device} ${type} ${root}`,
    isShared,
  };
}
