// Packs node, mount and usage into the 32-bit owner field of /mfs file handles (nfs/handles.ts). It also forms the
// upper half of file ids.

interface FilesOwner {
  /** openMosix id, 1 to 65535; 0 is the local /mfs directory. */
  readonly node: number;
  /** Number of one of the node's mounts. */
  readonly mount: number;
  /** True for a remote job's root, which is exempt from `nomfs`. */
  readonly away: boolean;
}

/** Number of the root mount. */
export const topMount = 0;
export const maxMounts = 0x8000;

const awayBit = 0x8000_0000;

export function ownerNumber({ node, mount, away }: FilesOwner): number {
  return ((away ? awayBit : 0) | (mount << 16) | node) >>> 0;
}

export function ownerOf(number: number): FilesOwner {
  return { node: number & 0xffff, mount: (number >>> 16) & 0x7fff, away: number >= awayBit };
}

/** One fsid ("mfs" in ASCII) for all of /mfs, so that a migrating job has only one mount to restore. */
export const mfsFsid = 0x6d_6673;
