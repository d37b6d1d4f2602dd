// Gives an image the shim and GRUB that start its kernel under Secure Boot. A shim trusts one distribution's kernels.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { shimTrusts } from '../formats/authenticode.ts';
import type { RootView } from './root-view.ts';
import { signedLoadersOf } from './traits.ts';

const [shimName, grubName] = ['shimx64.efi', 'grubx64.efi'];

/** A signed GRUB loads no modules, so these must be built in. */
const networkModules = ['efinet', 'tftp'];

/** Returns true if the shim in a directory of loaders trusts the kernel. */
export function startsSecurely(loaders: string, kernel: Buffer): boolean {
  const shim = unlessError(['ENOENT'], () => readFileSync(join(loaders, shimName)));
  return shim !== undefined && shimTrusts(shim, kernel);
}

/**
 * Puts the root's own shim and GRUB into `loaders`, if only they can start the kernel. Otherwise the present ones stay,
 * since the root's may be old enough to be revoked. Returns true if it has replaced them.
 */
export function useOwnLoaders(root: RootView, loaders: string, kernel: Buffer): boolean {
  if (startsSecurely(loaders, kernel)) return false;
  const { shims, grubs } = signedLoadersOf(root);
  const withContents = (paths: readonly string[]) =>
    paths.map((path) => ({ path, file: root.read(path) ?? Buffer.alloc(0) }));
  const shim = withContents(shims).find(({ file }) => shimTrusts(file, kernel));
  if (shim === undefined) return false;
  const grub = withContents(grubs).find(
    ({ file }) => shimTrusts(shim.file, file) && networkModules.every((name) => file.includes(name)),
  );
  if (grub === undefined) return false;
  const files = {
    [shimName]: shim.file,
    [grubName]: grub.file,
    // SUSE's shim asks for these names.
    'grub.efi': basename(grub.path) === 'grub.efi' ? grub.file : undefined,
    'MokManager.efi': root.read(join(shim.path, '../MokManager.efi')),
    'mmx64.efi': root.read(join(shim.path, '../mmx64.efi')),
  };
  for (const [name, file] of Object.entries(files)) if (file !== undefined) writeFileSync(join(loaders, name), file);
  return true;
}

/** Leaves out the packages whose files `useOwnLoaders` replaces. */
export function withoutSignedLoaders(packages: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(packages).filter(([name]) => !/^(shim|grub-efi)-/.test(name)));
}
