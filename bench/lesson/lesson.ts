// The recorded lesson.
import type { Call } from '../storm/calls.ts';

/** The unit of a block device's reads. */
export const sectorBytes = 512;

export type Phase = 'boot' | 'desktop' | 'firefox' | 'writer';

export interface RecordedImage {
  /** The kernel and the programs that were recorded. */
  readonly versions: readonly string[];
  /** The sizes of its files. `ownInitramfs` is the initramfs with only the driver of the PC's NIC. */
  readonly bytes: Readonly<Record<'loader' | 'kernel' | 'initramfs' | 'ownInitramfs' | 'pack' | 'squashfs', number>>;
  /** The files in the boot pack. */
  readonly packedPaths: readonly string[];
}

export interface BlockRead {
  /** The place in the squashfs. */
  readonly offset: number;
  readonly bytes: number;
  /** The number of later reads that began before this one ended. */
  readonly overlap: number;
}

export interface Step {
  readonly phase: Phase;
  /** The reads of a PC that mounts the squashfs. */
  readonly blocks: readonly BlockRead[];
  /** The NFS calls of a PC with `root: nfs`. */
  readonly calls: readonly Call[];
}

export interface Lesson {
  readonly image: RecordedImage;
  readonly steps: readonly Step[];
}
