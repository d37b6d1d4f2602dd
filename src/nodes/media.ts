// Builds boot media for machines that cannot network boot: a BIOS floppy and a hybrid CD/USB image. Tools and loaders
// come from Debian packages, UEFI loaders from the farm's images.

import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { FarmError } from '../base/errors.ts';
import { removeTree } from '../base/files/remove-tree.ts';
import { canBuildImages, installCommand } from '../base/installed/packages.ts';
import { run } from '../base/processes.ts';
import { missingForChoice } from '../boot/loader-choice.ts';
import { fullImageMediumMenus, mediaFiles, mediaMenu, mediaScript } from '../boot/media.ts';
import { imagesDirectory } from '../config/directory.ts';
import type { Farm, Network, Profile } from '../config/farm.ts';
import { unpackInitramfs } from '../image/boot/initramfs-compression.ts';
import { Images } from '../image-store/images.ts';
import { makeImageHint } from '../image-store/make-image-hint.ts';

export const mediaKinds = ['usb', 'iso', 'floppy'] as const;
export type MediaKind = (typeof mediaKinds)[number];

/** Files that Debian's packages install, each with its package. */
const installed = {
  ipxe: ['/usr/lib/ipxe/ipxe.lkrn', 'ipxe'],
  isolinux: ['/usr/lib/ISOLINUX/isolinux.bin', 'isolinux'],
  isohybrid: ['/usr/lib/ISOLINUX/isohdpfx.bin', 'isolinux'],
  ldlinux: ['/usr/lib/syslinux/modules/bios/ldlinux.c32', 'syslinux-common'],
  syslinux: ['/usr/bin/syslinux', 'syslinux'],
  mtools: ['/usr/bin/mformat', 'mtools'],
  xorriso: ['/usr/bin/xorriso', 'xorriso'],
} as const;

/** The components required for each kind of medium. */
const parts: Readonly<Record<MediaKind, readonly (keyof typeof installed)[]>> = {
  floppy: ['ipxe', 'syslinux', 'mtools'],
  usb: ['ipxe', 'isolinux', 'isohybrid', 'ldlinux', 'mtools', 'xorriso'],
  iso: ['ipxe', 'isolinux', 'isohybrid', 'ldlinux', 'mtools', 'xorriso'],
};

/** Maps paths on a medium to literal text or a file on the server. */
type MediumFiles = Readonly<Record<string, string | { readonly from: string }>>;

/** Files of a CD or USB stick: `disc` for BIOS boot, `uefi` for the EFI file system. */
interface Disc {
  readonly disc: MediumFiles;
  readonly uefi: MediumFiles;
}

/**
 * Writes a boot medium for the server on `network` to `path`. `whole` embeds that profile's image instead of iPXE.
 * Throws `media.programs` for missing packages, `media.loader` or `media.image` without a suitable image.
 */
export async function makeMedium(
  kind: MediaKind,
  farm: Farm,
  network: Network,
  path: string,
  whole?: Profile,
): Promise<void> {
  if (kind === 'floppy' && whole !== undefined)
    throw new FarmError(
      'usage',
      'a floppy has no room for an image',
      'use a CD or a stick: farm media iso --all, or farm media usb --all',
    );
  const missing = parts[kind].filter((part) => !existsSync(installed[part][0])).map((part) => installed[part][1]);
  if (missing.length > 0)
    throw new FarmError(
      'media.programs',
      `a boot medium needs these Debian packages, which are not installed: ${missing.join(', ')}`,
      canBuildImages() ? installCommand(...missing) : 'make the medium on a Debian machine, from a copy of this farm',
    );
  const target = resolve(path);
  const work = mkdtempSync(join(dirname(target), `.${basename(target)}-`));
  try {
    const script = mediaScript(farm.name, network.server, farm.httpPort);
    const disc = () => (whole === undefined ? loaderDisc(farm, script) : wholeDisc(farm, network, whole));
    const made = kind === 'floppy' ? await makeFloppy(work, script) : await makeDisc(work, await disc());
    renameSync(made, target);
  } finally {
    // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
    removeTree(work);
  }
}

async function makeFloppy(work: string, script: string): Promise<string> {
  const image = join(work, 'floppy.img');
  await run('mformat', ['-C', '-f', '1440', '-i', image, '::']);
  writeFiles(work, biosLoader(script));
  await run('mcopy', ['-i', image, ...Object.values(mediaFiles).map((name) => join(work, name)), '::']);
  await run('syslinux', ['--install', image]);
  return image;
}

/** Builds a hybrid CD/disk image for BIOS and UEFI. */
async function makeDisc(work: string, files: Disc): Promise<string> {
  const tree = join(work, 'tree');
  writeFiles(tree, {
    ...files.disc,
    'isolinux/isolinux.bin': { from: installed.isolinux[0] },
    'isolinux/ldlinux.c32': { from: installed.ldlinux[0] },
  });
  const partition = join(tree, 'efi.img');
  const contents = join(work, 'uefi');
  const mebibytes = Math.ceil(writeFiles(contents, files.uefi) / 2 ** 20) + 1;
  await run('mformat', ['-C', '-t', String(mebibytes), '-h', '64', '-s', '32', '-i', partition, '::']);
  await run('mcopy', ['-s', '-i', partition, ...readdirSync(contents).map((name) => join(contents, name)), '::']);
  const image = join(work, 'disc.iso');
  const bios = [
    '-b',
    'isolinux/isolinux.bin',
    '-c',
    'isolinux/boot.cat',
    '-no-emul-boot',
    '-boot-load-size',
    '4',
    '-boot-info-table',
  ];
  const uefi = ['-eltorito-alt-boot', '-e', 'efi.img', '-no-emul-boot', '-isohybrid-gpt-basdat'];
  await run('xorriso', [
    '-as',
    'mkisofs',
    '-r',
    '-iso-level',
    '3',
    '-o',
    image,
    '-V',
    'FARM',
    '-isohybrid-mbr',
    installed.isohybrid[0],
    ...bios,
    ...uefi,
    tree,
  ]);
  return image;
}

/** Writes files below a directory and returns their total size. */
function writeFiles(directory: string, files: MediumFiles): number {
  let bytes = 0;
  for (const [name, content] of Object.entries(files)) {
    const path = join(directory, name);
    mkdirSync(dirname(path), { recursive: true });
    if (typeof content === 'string') writeFileSync(path, content);
    else copyFileSync(content.from, path);
    bytes += statSync(path).size;
  }
  return bytes;
}

function biosLoader(script: string): MediumFiles {
  return {
    [mediaFiles.ipxe]: { from: installed.ipxe[0] },
    [mediaFiles.script]: script,
    [mediaFiles.menu]: mediaMenu(),
  };
}

function loaderDisc(farm: Farm, script: string): Disc {
  return {
    disc: biosLoader(script),
    uefi: { 'EFI/BOOT/BOOTX64.EFI': { from: uefiLoader(farm) }, 'autoexec.ipxe': script },
  };
}

/** True if a medium with this profile's whole image starts GRUB through shim, as Secure Boot requires. */
export function mediumHasShim({ autoShim }: Farm, { loader }: Profile): boolean {
  return autoShim || loader === 'shim';
}

async function wholeDisc(farm: Farm, { server }: Network, profile: Profile): Promise<Disc> {
  const { directory, httpPort } = farm;
  const { image, kernelArgs, consoleLogin } = profile;
  const images = new Images(directory, []);
  const version = images.current(image);
  const root = version === undefined ? undefined : images.packedRoot(version);
  if (version === undefined || root === undefined)
    throw new FarmError(
      'media.image',
      `image ${image} is not built, or has no squashfs`,
      makeImageHint(directory, image),
    );
  if (!root.isPublic)
    throw new FarmError(
      'media.image',
      `the squashfs of image ${version} has files that not everybody may read, and a medium would give them away`,
      `make the image again, with few such files (farm docs images/building#closed-files): ${makeImageHint(directory, image)}`,
    );
  const part = (name: string) => ({ from: join(imagesDirectory(directory), version, name) });
  const initramfs = await unpackInitramfs(part('initramfs').from);
  if (!['ram:medium', '/isofs.ko'].every((text) => initramfs.includes(text)))
    throw new FarmError(
      'media.image',
      `image ${version} cannot read a CD or stick`,
      `add disk to the modules in its recipe, and run: farm image build ${image}`,
    );
  const { rootName, syslinux, grub } = fullImageMediumMenus({
    server,
    httpPort,
    kernelArgs: [...images.kernelArgs(version, 'ram'), ...kernelArgs],
    consoleLogin,
    version,
    root,
  });
  const hasShim = mediumHasShim(farm, profile);
  const missing = missingForChoice(hasShim ? 'shim' : 'grub', images.missingLoaders(version) ?? []);
  if (missing.length > 0)
    throw new FarmError(
      'media.loader',
      `image ${version} lacks ${missing.join(', ')}, which the medium needs for UEFI`,
      'make the medium for a profile with another image (farm docs images/building#missing-loaders)',
    );
  // GRUB reads its menu from the disc on a CD, but from the EFI partition on a USB stick. Debian's looks in /grub, and
  // those of Red Hat and SUSE beside themselves. SUSE's shim asks for grub.efi.
  const menus = { 'grub/grub.cfg': grub, 'EFI/BOOT/grub.cfg': grub };
  const suseGrub = part('loaders/grub.efi');
  return {
    disc: {
      kernel: part('kernel'),
      initrd: part('initramfs'),
      [rootName]: part(root.file),
      [mediaFiles.menu]: syslinux,
      ...menus,
    },
    uefi: {
      ...(hasShim
        ? { 'EFI/BOOT/BOOTX64.EFI': part('loaders/shimx64.efi'), 'EFI/BOOT/grubx64.efi': part('loaders/grubx64.efi') }
        : { 'EFI/BOOT/BOOTX64.EFI': part('loaders/grubx64.efi') }),
      ...(existsSync(suseGrub.from) && { 'EFI/BOOT/grub.efi': suseGrub }),
      ...menus,
    },
  };
}

/** Returns the path of a UEFI iPXE from one of the farm's images. Builds older than 2021 do not load a script. */
function uefiLoader({ directory, profiles }: Farm): string {
  const images = new Images(directory, []);
  const built = [...new Set(profiles.map(({ image }) => image))].flatMap((image) => images.current(image) ?? []);
  const loaders = built.map((version) => join(imagesDirectory(directory), version, 'loaders', 'ipxe.efi'));
  const found = loaders.find((path) => existsSync(path) && readFileSync(path).includes('autoexec.ipxe'));
  if (found !== undefined) return found;
  throw new FarmError(
    'media.loader',
    "no image of the farm has an iPXE for UEFI that reads the medium's script",
    'run farm image build debian-13, or make a floppy, which needs no iPXE for UEFI',
  );
}
