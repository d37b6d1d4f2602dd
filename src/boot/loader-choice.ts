// Chooses which of its image's boot loaders a machine gets (src/boot/README.md#loaders).
import type { BootClient } from '../protocols/dhcp/pxe.ts';

/** The loader setting in farm.yaml; see docs/nodes/booting.md. */
export type LoaderChoice = 'auto' | 'ipxe' | 'ipxe-snp' | 'pxelinux' | 'grub' | 'shim' | 'nbi';

/** Firmware that an x86-64 kernel can be booted from. */
type BootableFirmware = 'bios' | 'efi-x64';

/** A missing entry falls back to `auto`, since a profile may mix BIOS and UEFI machines. */
const loaderFiles: Readonly<Record<BootableFirmware, Partial<Readonly<Record<LoaderChoice, string>>>>> = {
  bios: { ipxe: 'ipxe.pxe', 'ipxe-snp': 'undionly.kpxe', pxelinux: 'pxelinux.0' },
  'efi-x64': { ipxe: 'ipxe.efi', 'ipxe-snp': 'snponly.efi', grub: 'grubx64.efi', shim: 'shimx64.efi' },
};

/**
 * Each failed boot advances to the next loader. First comes iPXE on the firmware's network driver, which has just
 * proved to work. The rest have their own drivers or are not iPXE. Secure Boot starts only shim.
 */
const autoLoaderOrder: Readonly<Record<BootableFirmware, readonly [string, ...string[]]>> = {
  bios: ['undionly.kpxe', 'ipxe.pxe', 'pxelinux.0'],
  'efi-x64': ['snponly.efi', 'shimx64.efi', 'ipxe.efi'],
};

/** The file that a loader fetches next, and cannot work without. */
const secondStages: Readonly<Record<string, string>> = { 'pxelinux.0': 'ldlinux.c32', 'shimx64.efi': 'grubx64.efi' };

/** Returns those of the `missing` files of an image that the loader `file` needs. */
function missingParts(file: string, missing: readonly string[]): readonly string[] {
  return missing.filter((name) => name === file || name === secondStages[file]);
}

/** Returns those of the `missing` files of an image that an explicit choice needs, for BIOS or UEFI. */
export function missingForChoice(choice: LoaderChoice, missing: readonly string[]): readonly string[] {
  return Object.values(loaderFiles).flatMap(({ [choice]: file }) =>
    file === undefined ? [] : missingParts(file, missing),
  );
}

/** True for the name of a file that a firmware gets as its loader. */
export function isLoaderFile(file: string): boolean {
  return Object.values(loaderFiles).some((files) => Object.values(files).includes(file));
}

export function isIpxeFile(file: string): boolean {
  return Object.values(loaderFiles).some((files) => files.ipxe === file || files['ipxe-snp'] === file);
}

/** The price of shim, for messages: see set_sbat_uefi_variable in its sbat.c. */
export const shimRisk =
  "shim raises the firmware's SBAT level, which can stop an older Linux on the PC's disk from starting (farm docs nodes/own-system)";

/** True if a UEFI machine with these settings gets shim, at once or after a failed boot. */
export function mayGetShim(choice: LoaderChoice, autoShim: boolean): boolean {
  return choice === 'shim' || (autoShim && loaderFiles['efi-x64'][choice] === undefined);
}

export function isBootable(firmware: BootClient['firmware']): firmware is BootableFirmware {
  return firmware === 'bios' || firmware === 'efi-x64';
}

/**
 * Returns an explicitly chosen non-iPXE loader, which is served even to an iPXE ROM. It does not repeat DHCP, so it
 * cannot loop.
 */
export function loaderInsteadOfIpxe(firmware: BootableFirmware, choice: LoaderChoice): string | undefined {
  return choice === 'ipxe' || choice === 'ipxe-snp' ? undefined : loaderFiles[firmware][choice];
}

/**
 * Detects clients that must chainload `ipxe.pxe`: gPXE cannot run farm's script, and VirtualBox's iPXE cannot start a
 * kernel. Debian's build advertises `bzimage`, so this does not loop. `undionly.kpxe` loses the network when loaded by
 * another iPXE.
 */
export function needsOurIpxe({ firmware, gpxe, features }: BootClient): boolean {
  return firmware === 'bios' && (gpxe === true || (features.size > 0 && !features.has('bzimage')));
}

/**
 * Returns a file name in loaders/. `failedBoots` counts consecutive boots that did not reach the kernel. `auto` passes
 * over the files that are `missing` from the image.
 */
export function loaderFor(
  firmware: BootableFirmware,
  choice: LoaderChoice,
  failedBoots: number,
  autoShim = false,
  missing: readonly string[] = [],
): string {
  const all = autoLoaderOrder[firmware];
  const allowed = autoShim ? all : all.filter((file) => file !== loaderFiles[firmware].shim);
  const order = allowed.filter((file) => missingParts(file, missing).length === 0);
  return loaderFiles[firmware][choice] ?? order[failedBoots % order.length] ?? all[0];
}
