// Populates an image's loaders/ directory from Debian or Ubuntu packages, and builds its net boot (NBI) images.
import {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { FarmError, WireError } from '../../base/errors.ts';
import { nbiImage } from '../../boot/nbi.ts';
import { withDefaultArgs } from '../../boot/plan.ts';
import type { Distribution } from '../mirror.ts';

interface LoaderFile {
  /** Name of the package. */
  readonly from: string;
  /** The first path that the package has is used. */
  readonly paths: readonly string[];
  readonly name: string;
}

const debianFiles: readonly LoaderFile[] = [
  { from: 'ipxe', paths: ['usr/lib/ipxe/undionly.kpxe'], name: 'undionly.kpxe' },
  { from: 'ipxe', paths: ['usr/lib/ipxe/ipxe.pxe'], name: 'ipxe.pxe' },
  { from: 'ipxe', paths: ['usr/lib/ipxe/ipxe.efi'], name: 'ipxe.efi' },
  { from: 'ipxe', paths: ['usr/lib/ipxe/snponly.efi'], name: 'snponly.efi' },
  { from: 'pxelinux', paths: ['usr/lib/PXELINUX/pxelinux.0'], name: 'pxelinux.0' },
  { from: 'syslinux-common', paths: ['usr/lib/syslinux/modules/bios/ldlinux.c32'], name: 'ldlinux.c32' },
  { from: 'shim-signed', paths: ['usr/lib/shim/shimx64.efi.signed'], name: 'shimx64.efi' },
  { from: 'shim-helpers-amd64-signed', paths: ['usr/lib/shim/mmx64.efi.signed'], name: 'mmx64.efi' },
  // The only Debian GRUB build that fetches its menu from the server it was loaded from.
  {
    from: 'grub-efi-amd64-signed',
    paths: ['usr/lib/grub/x86_64-efi-signed/grubnetx64.efi.signed'],
    name: 'grubx64.efi',
  },
  // Since version 8, one file serves both BIOS and UEFI.
  { from: 'memtest86+', paths: ['boot/memtest86+x64.bin', 'boot/mt86+x64'], name: 'memtest' },
  { from: 'memtest86+', paths: ['boot/memtest86+x64.efi', 'boot/mt86+x64'], name: 'memtest.efi' },
];

/**
 * Ubuntu's differing paths. Shim and its helper share a package, and alternatives(7) selects the latest or previous
 * shim.
 */
const ubuntuFiles: readonly LoaderFile[] = [
  // Ubuntu's package ipxe has only a link to this file.
  { from: 'grub-ipxe', paths: ['boot/ipxe.efi'], name: 'ipxe.efi' },
  { from: 'shim-signed', paths: ['usr/lib/shim/shimx64.efi.signed.latest'], name: 'shimx64.efi' },
  { from: 'shim-signed', paths: ['usr/lib/shim/mmx64.efi'], name: 'mmx64.efi' },
];

const files: Readonly<Record<Distribution, readonly LoaderFile[]>> = {
  debian: debianFiles,
  ubuntu: debianFiles.map((file) => ubuntuFiles.find(({ name }) => name === file.name) ?? file),
};

/**
 * Returns the packages that have the loaders. They are downloaded and unpacked when an image is built; apt checks their
 * signatures.
 */
export function loaderPackages(distribution: Distribution): readonly string[] {
  return [...new Set(files[distribution].map(({ from }) => from))];
}

/** Checks all supported distributions. */
export function isLoaderPackage(name: string): boolean {
  return Object.values(files).some((each) => each.some(({ from }) => from === name));
}

const licences = 'LICENSES';

/** A file of loaders/ that the release does not have. */
export interface MissingLoader {
  readonly name: string;
  /** Says which package or file was not found. */
  readonly reason: string;
}

/**
 * Populates loaders/ from the packages in `unpackDirectory`/NAME, and returns the files that it could not make. Each
 * serves only some PCs or one boot action, so the image is of use without it.
 */
export function installLoaders(
  building: string,
  unpackDirectory: string,
  distribution: Distribution,
): readonly MissingLoader[] {
  const loaders = join(building, 'loaders');
  mkdirSync(join(loaders, licences), { recursive: true });
  const missing = files[distribution].flatMap((file) => {
    const reason = installLoader(file, join(unpackDirectory, file.from), loaders);
    return reason === undefined ? [] : [{ name: file.name, reason }];
  });
  return [...missing, ...installMemtestNbi(loaders)];
}

/** Returns the reason if the file cannot be installed from the package that is unpacked in `top`. */
function installLoader({ from, paths, name }: LoaderFile, top: string, loaders: string): string | undefined {
  if (!existsSync(top)) return `the mirror has no package ${from}`;
  const source = paths.map((path) => resolveInPackage(top, path)).find((path) => existsSync(path));
  if (source === undefined) return `the package ${from} has no /${paths.join(' or /')}`;
  // Most loaders are GPL, so the licence must ship with them.
  const copyright = `usr/share/doc/${from}/copyright`;
  const licence = resolveInPackage(top, copyright);
  if (existsSync(licence)) copyFileSync(licence, join(loaders, licences, from));
  else writeFileSync(join(loaders, licences, from), `See /${copyright} on a system that has the package ${from}.\n`);
  copyFileSync(source, join(loaders, name));
  return undefined;
}

function installMemtestNbi(loaders: string): readonly MissingLoader[] {
  const memtest = join(loaders, 'memtest');
  if (!existsSync(memtest)) return [];
  try {
    writeNbi(memtest, undefined, '', join(loaders, 'memtest.nbi'));
    return [];
  } catch (error) {
    if (!(error instanceof FarmError) || !(error.cause instanceof WireError)) throw error;
    return [{ name: 'memtest.nbi', reason: `memtest86+ does not fit that format: ${error.cause.message}` }];
  }
}

/** Returns the files that loaders/ of `building` should have, and does not. */
export function absentLoaders(building: string): readonly string[] {
  const names = [...debianFiles.map(({ name }) => name), 'memtest.nbi'];
  return names.filter((name) => !existsSync(join(building, 'loaders', name)));
}

/** Resolves absolute symlinks against the package root: Debian 12 links ipxe.efi to /boot. */
function resolveInPackage(top: string, path: string): string {
  const at = join(top, path);
  if (lstatSync(at, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return at;
  const target = readlinkSync(at);
  return target.startsWith('/') ? join(top, target) : join(at, '..', target);
}

/** Not node-specific: without a root on the command line, the initramfs gets it from DHCP. */
const genericCommandLine = withDefaultArgs([]).join(' ');

/**
 * Writes kernel.nbi from the kernel and initramfs in `building`. Throws `FarmError` `image.kernel` for a kernel that
 * does not fit in such a file.
 */
export function writeNetBootImage(building: string, initramfs = 'initramfs'): void {
  writeNbi(join(building, 'kernel'), join(building, initramfs), genericCommandLine, join(building, 'kernel.nbi'));
}

function writeNbi(kernelPath: string, initramfsPath: string | undefined, commandLine: string, to: string): void {
  const kernel = readFileSync(kernelPath);
  const initramfs = initramfsPath === undefined ? Buffer.alloc(0) : readFileSync(initramfsPath);
  try {
    const { head, kernelFrom, kernelPadding, initramfsPadding } = nbiImage(
      kernel,
      kernel.length,
      initramfs.length,
      commandLine,
    );
    writeFileSync(
      to,
      Buffer.concat([
        head,
        kernel.subarray(kernelFrom),
        Buffer.alloc(kernelPadding),
        initramfs,
        Buffer.alloc(initramfsPadding),
      ]),
    );
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError(
      'image.kernel',
      `no net boot image can be made of ${kernelPath}: ${error.message}`,
      'name another kernel in the recipe',
      error,
    );
  }
}

/** Lists the output of `installLoaders` and `writeNetBootImage`, relative to `building`. */
export function loaderContents(building: string): readonly string[] {
  const below = (directory: string): readonly string[] =>
    readdirSync(join(building, directory), { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? below(`${directory}/${entry.name}`) : [`${directory}/${entry.name}`],
    );
  return ['kernel.nbi', ...below('loaders')];
}
