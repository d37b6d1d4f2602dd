// Generates scripts and menus for boot media, used on machines without network boot.
import type { Ipv4 } from '../base/addresses.ts';
import { quoteForGrub } from './menus.ts';
import { type BootPlan, consoleLoginArgs, httpBase, serverArg, withDefaultArgs } from './plan.ts';

/** File names on boot media. They are short so that ISOLINUX can read them on any disc. */
export const mediaFiles = { ipxe: 'ipxe.krn', script: 'farm.ipx', menu: 'syslinux.cfg' } as const;

/** Disables the SYSLINUX prompt and typed kernel arguments. */
const noTypedArguments = 'NOESCAPE 1\nALLOWOPTIONS 0\n';

/** Locks the GRUB prompt, which would otherwise be available after a failed boot, e.g. if the medium is removed. */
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

/** Returns a SYSLINUX/ISOLINUX menu that boots iPXE immediately, with the script as its initrd. */
export function mediaMenu(): string {
  return `${noTypedArguments}DEFAULT farm\nLABEL farm\n  LINUX /${mediaFiles.ipxe}\n  INITRD /${mediaFiles.script}\n`;
}

export interface FullImageMedium extends Pick<BootPlan, 'server' | 'httpPort' | 'kernelArgs' | 'consoleLogin'> {
  /** Name and version of the image: `debian-13/4f2a90cc1b7e`. */
  readonly version: string;
  readonly root: { readonly sha256: string; readonly bytes: number };
}

/**
 * Returns the BIOS and UEFI menus for a full-image medium, and the name that GRUB and the initramfs use to find its
 * root.
 */
export function fullImageMediumMenus(medium: FullImageMedium): {
  readonly rootName: string;
  readonly syslinux: string;
  readonly grub: string;
} {
  const { version, root, kernelArgs } = medium;
  const rootName = `${root.sha256}.squashfs`;
  const rootArg = `farm.root=ram:medium,sha256=${root.sha256},bytes=${root.bytes},overlay=/boot/medium/${version}/overlay.tar`;
  const args = [serverArg(medium), rootArg, ...consoleLoginArgs(medium), ...withDefaultArgs(kernelArgs)];
  return {
    rootName,
    syslinux: `${medium.consoleLogin === true ? '' : noTypedArguments}DEFAULT farm\nLABEL farm\n  LINUX /kernel\n  INITRD /initrd\n  APPEND ${args.join(' ')}\n`,
    grub: `${medium.consoleLogin === true ? '' : noGrubPrompt}search --no-floppy --set=root --file /${rootName}\nlinux /kernel ${args.map(quoteForGrub).join(' ')}\ninitrd /initrd\nboot\n`,
  };
}
