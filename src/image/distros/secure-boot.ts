// Gives an image the shim and GRUB that start its kernel under Secure Boot. A shim trusts one distribution's kernels.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { namesSigner, shimTrusts } from '../formats/authenticode.ts';
import { type Generations, generationsOf, levelOf } from '../formats/sbat.ts';
import type { RootView } from './root-view.ts';
import { signedLoadersOf } from './traits.ts';

const shimName = 'shimx64.efi';
const grubName = 'grubx64.efi';

/** A signed GRUB loads no modules, so these must be built in. */
const networkModules = ['efinet', 'tftp'];

/** The SBAT level that Debian 13's shim 16.1 sets. It counts even in a farm that has no such shim. */
const knownLevel: Generations = new Map([
  ['shim', 4],
  ['grub', 5],
]);

/** Microsoft's CAs for the loaders of third parties, by year. Firmware ignores their expiry, but may have only one. */
const authorities = { 2011: 'Microsoft Corporation UEFI CA 2011', 2023: 'Microsoft UEFI CA 2023' } as const;

/** A shim or GRUB that a PC refuses once it has a higher SBAT level. */
export interface RevokedLoader {
  readonly loader: 'shim' | 'GRUB';
  /** The loader's generation, or 0 if it is older than SBAT. */
  readonly generation: number;
  readonly needed: number;
}

function readLoader(loaders: string, name: string): Buffer {
  return unlessError(['ENOENT'], () => readFileSync(join(loaders, name))) ?? Buffer.alloc(0);
}

/** Returns true if the shim in a directory of loaders trusts the kernel. */
export function startsSecurely(loaders: string, kernel: Buffer): boolean {
  return shimTrusts(readLoader(loaders, shimName), kernel);
}

/** Returns the years of the CAs that have signed the shim in a directory of loaders, or undefined if it has no shim. */
export function shimAuthorities(loaders: string): readonly string[] | undefined {
  const shim = readLoader(loaders, shimName);
  if (shim.length === 0) return undefined;
  return Object.entries(authorities).flatMap(([year, name]) => (namesSigner(shim, name) ? year : []));
}

export function hasAllAuthorities(years: readonly string[]): boolean {
  return years.length === Object.keys(authorities).length;
}

/** Says who has signed a shim, and which PCs refuse it. */
export function authoritiesText(years: readonly string[]): string {
  if (hasAllAuthorities(years)) return `signed by Microsoft's UEFI CAs of ${years.join(' and ')}`;
  if (years.length === 0) return "not signed by Microsoft, so a PC with its factory's keys refuses it";
  const others = Object.keys(authorities).filter((year) => !years.includes(year));
  return `signed only by Microsoft's UEFI CA ${years.join()}, so a PC that has only the CA of ${others.join()} refuses it`;
}

/** Returns those in a directory of loaders that its own shim revokes, or the shim in one of the `others`. */
export function revokedLoaders(loaders: string, others: readonly string[]): readonly RevokedLoader[] {
  const shims = others.map((directory) => readLoader(directory, shimName));
  return revoked(readLoader(loaders, shimName), readLoader(loaders, grubName), shims);
}

function revoked(shim: Buffer, grub: Buffer, otherShims: readonly Buffer[]): readonly RevokedLoader[] {
  const limits = [knownLevel, ...[shim, ...otherShims].map(levelOf)].flatMap((level) => [...level]);
  limits.sort(([, one], [, other]) => other - one);
  const files = { shim, GRUB: grub };
  return (['shim', 'GRUB'] as const).flatMap((loader) => {
    const generations = new Map([[loader.toLowerCase(), 0], ...generationsOf(files[loader])]);
    const missed = limits.find(([name, needed]) => (generations.get(name) ?? needed) < needed);
    return missed === undefined ? [] : { loader, generation: generations.get(missed[0]) ?? 0, needed: missed[1] };
  });
}

/** Returns true if no generation of `own` is below that of `present`, and one is above it. */
function supersedes(own: readonly Buffer[], present: readonly Buffer[]): boolean {
  const before = new Map(present.flatMap((file) => [...generationsOf(file)]));
  const steps = own.flatMap((file) => [...generationsOf(file)]).map(([name, now]) => now - (before.get(name) ?? 0));
  return steps.some((step) => step > 0) && steps.every((step) => step >= 0);
}

/**
 * Puts the root's own shim and GRUB into `loaders`, if only they can start the kernel, or if they have later SBAT
 * generations. Otherwise the present ones stay, since the root's may be revoked. Returns true if it has replaced them.
 */
export function useOwnLoaders(root: RootView, loaders: string, kernel: Buffer): boolean {
  const { shims, grubs } = signedLoadersOf(root);
  const withContents = (paths: readonly string[]) =>
    paths.map((path) => ({ path, file: root.read(path) ?? Buffer.alloc(0) }));
  const shim = withContents(shims).find(({ file }) => shimTrusts(file, kernel));
  if (shim === undefined) return false;
  const grub = withContents(grubs).find(
    ({ file }) => shimTrusts(shim.file, file) && networkModules.every((name) => file.includes(name)),
  );
  if (grub === undefined) return false;
  const present = [shimName, grubName].map((name) => readLoader(loaders, name));
  if (startsSecurely(loaders, kernel) && !supersedes([shim.file, grub.file], present)) return false;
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
