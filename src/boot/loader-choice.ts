// Chooses the boot loader that a machine's firmware is given, among those of its image (docs/decisions/loaders.md).
import type { BootClient } from '../dhcp/pxe.ts';

/** A choice of loader in farm.yaml; docs/nodes/booting.md says what each is for. */
export type LoaderChoice = 'auto' | 'ipxe' | 'ipxe-snp' | 'pxelinux' | 'grub' | 'shim' | 'nbi';

/** Firmware that an x86-64 kernel can be booted from. */
type BootableFirmware = 'bios' | 'efi-x64';

/** File of each choice for each firmware. If a firmware has nothing for a choice, `auto` counts: a profile may have machines of both kinds. */
const chosen: Readonly<Record<BootableFirmware, Partial<Readonly<Record<LoaderChoice, string>>>>> = {
  bios: { ipxe: 'ipxe.pxe', 'ipxe-snp': 'undionly.kpxe', pxelinux: 'pxelinux.0' },
  'efi-x64': { ipxe: 'ipxe.efi', 'ipxe-snp': 'snponly.efi', grub: 'grubx64.efi', shim: 'shimx64.efi' },
};

/**
 * Files of `auto`, in the order in which they are tried: a machine that fails to boot gets the next one at its next boot. The first is an iPXE that uses the
 * firmware's network driver, which works, because it has just loaded this file. The others have drivers of their own, or are no iPXE. Secure Boot starts shim only.
 */
const automatic: Readonly<Record<BootableFirmware, readonly [string, ...string[]]>> = {
  bios: ['undionly.kpxe', 'ipxe.pxe', 'pxelinux.0'],
  'efi-x64': ['snponly.efi', 'shimx64.efi', 'ipxe.efi'],
};

export function isBootable(firmware: BootClient['firmware']): firmware is BootableFirmware {
  return firmware === 'bios' || firmware === 'efi-x64';
}

/**
 * Returns the loader that goes even to a machine whose ROM is an iPXE: one that somebody chose and that is no iPXE. Such a loader asks DHCP no more, so
 * nothing loads itself again.
 */
export function loaderInsteadOfIpxe(firmware: BootableFirmware, choice: LoaderChoice): string | undefined {
  return choice === 'ipxe' || choice === 'ipxe-snp' ? undefined : chosen[firmware][choice];
}

/**
 * Returns true if this iPXE cannot boot from farm's script: gPXE does not run the script, and VirtualBox's own iPXE starts no kernel. These get `ipxe.pxe`
 * first; Debian's build says `bzimage`, so it is not handed itself again. `undionly.kpxe` would not do: it loses the network when another iPXE has loaded it.
 */
export function needsOurIpxe({ firmware, gpxe, features }: BootClient): boolean {
  return firmware === 'bios' && (gpxe === true || (features.size > 0 && !features.has('bzimage')));
}

/** Returns the loader's name in loaders/. `failedBoots` is the number of boots in a row that ended with a loader, 0 after one that reached the kernel. */
export function loaderFor(firmware: BootableFirmware, choice: LoaderChoice, failedBoots: number): string {
  const order = automatic[firmware];
  return chosen[firmware][choice] ?? order[failedBoots % order.length] ?? order[0];
}
