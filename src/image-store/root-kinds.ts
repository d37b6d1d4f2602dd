// Decides whether a version can be booted with a kind of root.
import type { RootKind } from '../config/inherited-keys.ts';
import type { PackedRoot } from './images.ts';

/** Returns what a version lacks for this kind of root, as a clause that follows its name. */
export function lackFor(kind: RootKind, packedRoot: () => PackedRoot | undefined): string | undefined {
  if (kind === 'nfs') return undefined;
  const root = packedRoot();
  if (root === undefined) return 'has no squashfs';
  if (kind === 'ram') return undefined;
  if (!root.isPublic) return 'has files in its squashfs that not everybody may read';
  return root.piecesSha256 === undefined ? 'has no initramfs with farm-pack and the module nbd' : undefined;
}
