// Describes where a new version gets what its root lacks: from another image, or from a kit.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { extractBusybox } from '../boot/initramfs.ts';
import type { KernelDonor } from '../boot/kernel-from.ts';
import { isLoaderPackage } from '../boot/loader-packages.ts';
import { parseMtree } from '../formats/mtree.ts';
import { RootView } from './root-view.ts';

export interface Donor {
  /** The directory with its boot loaders. */
  readonly loaders: string;
  /** The versions of their packages. */
  readonly loaderPackages: Readonly<Record<string, string>>;
  /** False if its Perl can only be a copy from another donor, which may be newer by now. */
  readonly isOriginal: boolean;
  /** Throws `image.damaged`. */
  root(): RootView;
  /** Writes its statically linked busybox. */
  writeBusybox(path: string, signal: AbortSignal): Promise<void>;
}

export function imageDonor({ directory, manifest }: KernelDonor): Donor {
  return {
    loaders: join(directory, 'loaders'),
    loaderPackages: Object.fromEntries(Object.entries(manifest.bootPackages).filter(([name]) => isLoaderPackage(name))),
    isOriginal: 'perl-base' in manifest.packages,
    root: () => rootOf(directory),
    writeBusybox: (path, signal) => extractBusybox(join(directory, 'initramfs'), path, signal),
  };
}

function rootOf(directory: string): RootView {
  const path = join(directory, 'root.mtree');
  try {
    return RootView.of(join(directory, 'root'), parseMtree(readFileSync(path)));
  } catch (error) {
    throw new FarmError(
      'image.damaged',
      `${path} cannot be read: ${errorMessage(error)}`,
      'run farm image verify',
      error,
    );
  }
}

/** Opens the roots one by one, as far as they are needed. A damaged image is passed over, and doctor reports it. */
export function* rootsOf(donors: readonly Donor[]): Iterable<RootView> {
  for (const donor of donors.toSorted((one, other) => Number(other.isOriginal) - Number(one.isOriginal))) {
    try {
      yield donor.root();
    } catch (error) {
      if (!(error instanceof FarmError) || error.code !== 'image.damaged') throw error;
    }
  }
}
