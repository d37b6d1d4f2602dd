// Generates scripts and menus for boot media, used on machines without network boot.
import type { Ipv4 } from '../base/addresses.ts';
import { quoteForGrub } from './menus.ts';
import { type BootPlan, consoleArgs, consoleLoginArgs, httpBase, serverArg } from './plan.ts';

/** Files on a medium. ISOLINUX reads short names on any disc. */
export const mediaFiles = { ipxe: 'ipxe.krn', script: 'farm.ipx', menu: 'syslinux.cfg' } as const;

/** Disables the SYSLINUX prompt and typed kernel arguments. */
const noTypedArguments = 'NOESCAPE 1\nALLOWOPTIONS 0\n';

/** Lines with which nobody gets GRUB's prompt, as after a boot that failed because the medium was pulled out. */
const noGrubPrompt = 'set superusers=""\nexport superusers\n';

/**
 * Returns an iPXE script that fetches the machine's menu, with any DHCP server. It contains no secret. Unknown machines
 * retry until they are added.
 */
export function mediaScript(farm: string, server: Ipv4, httpPort: number): string {
  return `#!ipxe
echo Boot medium of the farm ${farm}
:again
dhcp || goto wait
chain --replace --autofree ${httpBase({ server, httpPort })}/boot/01-\${netX/mac:hexhyp}.ipxe ||
echo ${server} has no menu for this machine. On the server: farm add-node \${netX/mac}
:wait
sleep 10 ||
ifclose
goto again
`;
}

/** Returns the menu with which SYSLINUX and ISOLINUX start iPXE at once, with the script as its initrd. */
export function mediaMenu(): string {
  return `${noTypedArguments}DEFAULT farm\nLABEL farm\n  LINUX /${mediaFiles.ipxe}\n  INITRD /${mediaFiles.script}\n`;
}

export interface FullImageMedium extends Pick<BootPlan, 'server' | 'httpPort' | 'kernelArgs' | 'consoleLogin'> {
  /** Name and version of the image: `debian-13/4f2a90cc1b7e`. */
  readonly version: string;
  readonly root: { readonly sha256: string; readonly bytes: number };
}

/**
 * Returns the name by which GRUB and the initramfs find the root on such a medium, and its menus for a BIOS and for
 * UEFI.
 */
export function fullImageMediumMenus(medium: FullImageMedium): {
  readonly rootName: string;
  readonly syslinux: string;
  readonly grub: string;
} {
  const { version, root, kernelArgs } = medium;
  const rootName = `${root.sha256}.squashfs`;
  const rootArg = `farm.root=ram:medium,sha256=${root.sha256},bytes=${root.bytes},overlay=/boot/medium/${version}/overlay.tar`;
  const args = [serverArg(medium), rootArg, ...consoleLoginArgs(medium), ...consoleArgs, ...kernelArgs];
  return {
    rootName,
    syslinux: `${medium.consoleLogin === true ? '' : noTypedArguments}DEFAULT farm\nLABEL farm\n  LINUX /kernel\n  INITRD /initrd\n  APPEND ${args.join(' ')}\n`,
    grub: `${medium.consoleLogin === true ? '' : noGrubPrompt}search --no-floppy --set=root --file /${rootName}\nlinux /kernel ${args.map(quoteForGrub).join(' ')}\ninitrd /initrd\nboot\n`,
  };
}
