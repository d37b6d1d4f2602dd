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
import type { Distribution } from '../mirror.ts';

interface LoaderFile {
  /** Name of the package. */
  readonly from: string;
  readonly path: string;
  readonly name: string;
}

const debianFiles: readonly LoaderFile[] = [
  { from: 'ipxe', path: 'usr/lib/ipxe/undionly.kpxe', name: 'undionly.kpxe' },
  { from: 'ipxe', path: 'usr/lib/ipxe/ipxe.pxe', name: 'ipxe.pxe' },
  { from: 'ipxe', path: 'usr/lib/ipxe/ipxe.efi', name: 'ipxe.efi' },
  { from: 'ipxe', path: 'usr/lib/ipxe/snponly.efi', name: 'snponly.efi' },
  { from: 'pxelinux', path: 'usr/lib/PXELINUX/pxelinux.0', name: 'pxelinux.0' },
  { from: 'syslinux-common', path: 'usr/lib/syslinux/modules/bios/ldlinux.c32', name: 'ldlinux.c32' },
  { from: 'shim-signed', path: 'usr/lib/shim/shimx64.efi.signed', name: 'shimx64.efi' },
  { from: 'shim-helpers-amd64-signed', path: 'usr/lib/shim/mmx64.efi.signed', name: 'mmx64.efi' },
  // The only Debian GRUB build that fetches its menu from the server it was loaded from.
  { from: 'grub-efi-amd64-signed', path: 'usr/lib/grub/x86_64-efi-signed/grubnetx64.efi.signed', name: 'grubx64.efi' },
  { from: 'memtest86+', path: 'boot/memtest86+x64.bin', name: 'memtest' },
  { from: 'memtest86+', path: 'boot/memtest86+x64.efi', name: 'memtest.efi' },
];

/**
 * Ubuntu's differing paths. Shim and its helper share a package, and alternatives(7) selects the latest or previous
 * shim.
 */
const ubuntuFiles: readonly LoaderFile[] = [
  // Ubuntu's package ipxe has only a link to this file.
  { from: 'grub-ipxe', path: 'boot/ipxe.efi', name: 'ipxe.efi' },
  { from: 'shim-signed', path: 'usr/lib/shim/shimx64.efi.signed.latest', name: 'shimx64.efi' },
  { from: 'shim-signed', path: 'usr/lib/shim/mmx64.efi', name: 'mmx64.efi' },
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

/**
 * Populates loaders/ from the packages in `unpackDirectory`/NAME. Throws `FarmError` `image.loader` if a file is
 * missing.
 */
export function installLoaders(building: string, unpackDirectory: string, distribution: Distribution): void {
  const loaders = join(building, 'loaders');
  mkdirSync(join(loaders, licences), { recursive: true });
  for (const { from, path, name } of files[distribution]) copy(unpackDirectory, from, path, join(loaders, name));
  // Most loaders are GPL, so the licence must ship with them.
  for (const name of loaderPackages(distribution))
    copy(unpackDirectory, name, `usr/share/doc/${name}/copyright`, join(loaders, licences, name));
  writeNbi(join(loaders, 'memtest'), undefined, '', join(loaders, 'memtest.nbi'));
}

function copy(unpackDirectory: string, from: string, path: string, to: string): void {
  const source = resolveInPackage(join(unpackDirectory, from), path);
  if (!existsSync(source)) {
    throw new FarmError(
      'image.loader',
      `the package ${from} of this release has no /${path}`,
      'name another suite in the recipe: bookworm, trixie and noble have them all',
    );
  }
  copyFileSync(source, to);
}

/** Resolves absolute symlinks against the package root: Debian 12 links ipxe.efi to /boot. */
function resolveInPackage(top: string, path: string): string {
  const at = join(top, path);
  if (lstatSync(at, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return at;
  const target = readlinkSync(at);
  return target.startsWith('/') ? join(top, target) : join(at, '..', target);
}

/** Not node-specific: without a root on the command line, the initramfs gets it from DHCP. */
const genericCommandLine = 'console=ttyS0,115200 console=tty0';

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
