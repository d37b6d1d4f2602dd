// Decides which file a machine loads next, from what its firmware says and from the plan for its node.
import type { Ipv4, Mac } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import type { BootClient } from '../dhcp/pxe.ts';
import type { BootFile, NothingToBoot } from '../dhcp/questions.ts';
import { isBootable, type LoaderChoice, loaderFor, loaderInsteadOfIpxe, needsOurIpxe } from './loader-choice.ts';

export type { LoaderChoice } from './loader-choice.ts';

/** Order for a node's next boot: `default` and `reinstall` boot the image, `shell` stops in its initramfs. */
export type BootAction = 'default' | 'local' | 'memtest' | 'shell' | 'reinstall';

/** Everything that is needed to boot one node. */
export interface BootPlan {
  readonly node: string;
  /** Hardware address of the card that boots; absent for a node that is known by something else. */
  readonly mac?: Mac | undefined;
  readonly uuid?: string | undefined;
  readonly address: Ipv4;
  /** The farm's address as the node reaches it. */
  readonly server: Ipv4;
  readonly httpPort: number;
  readonly image: { readonly name: string; readonly version: string };
  /** Words that the profile and the server add to the kernel command line. */
  readonly kernelArgs: readonly string[];
  /** True if whoever sits at the node may be root: in the loader, and in the initramfs after a failure. */
  readonly consoleLogin?: boolean;
  /** The way to the root. `ram`: the image's root in one file, fetched whole; `sha256` is in hex. */
  readonly root: { readonly kind: 'nfs' } | { readonly kind: 'ram'; readonly file: string; readonly sha256: string; readonly bytes: number };
  readonly loader: LoaderChoice;
  readonly action: BootAction;
  /** Number of boots in a row that loaded a loader and no kernel; with `auto` each tries the next loader. Absent: 0. */
  readonly failedBoots?: number;
}

/** Returns `http://10.11.0.1`, with the port if it is not 80. */
export function httpBase(plan: Pick<BootPlan, 'server' | 'httpPort'>): string {
  return `http://${plan.server}${plan.httpPort === 80 ? '' : `:${plan.httpPort}`}`;
}

/** Returns the path of a node's iPXE script on the boot server. */
export function scriptPath(node: string): string {
  return `/boot/${node}.ipxe`;
}

/**
 * Returns the path of the tar with the files that a node whose root is in memory has besides the image. The tar is for that node only.
 */
function overlayPath(node: string): string {
  return `/boot/${node}/overlay.tar`;
}

/** Returns the path of the directory on the boot server with an image's kernel, initramfs and loaders. */
export function imagePath(image: BootPlan['image']): string {
  return `/images/${image.name}/${image.version}`;
}

/** Returns the next file for this client, or the reason why there is none. */
export function nextBoot(client: BootClient, plan: BootPlan): BootFile | NothingToBoot {
  const { loader, firmware } = client;
  const byTftp = (path: string): BootFile => ({ kind: 'tftp', server: plan.server, file: path.slice(1) });
  if (loader === 'none' && !client.bootp) return nothing('an operating system needs no boot file');
  if (!isBootable(firmware)) return nothing(`${firmware} firmware cannot start a kernel for x86-64`);
  // An iPXE is known by its own options, not by option 60: it says PXEClient too, and given its own binary it would load itself for ever.
  const loaderPath = (name: string): string => `${imagePath(plan.image)}/loaders/${name}`;
  if (loader === 'ipxe') {
    const other = loaderInsteadOfIpxe(firmware, plan.loader);
    if (other !== undefined) return byTftp(loaderPath(other));
    if (plan.loader === 'nbi' && firmware === 'bios' && client.features.has('nbi') && startsKernel(plan.action)) return byTftp(nbiPath(plan.node));
    if (needsOurIpxe(client)) return byTftp(loaderPath('ipxe.pxe'));
    return client.features.has('http') ? { kind: 'url', url: `${httpBase(plan)}${scriptPath(plan.node)}` } : byTftp(scriptPath(plan.node));
  }
  if (loader === 'uboot') return nothing('U-Boot starts no kernel for x86-64');
  if (takesNoMenu(client)) return plan.action === 'local' ? nothing('it is to boot from its own disk') : byTftp(nbiPath(plan.node));
  // The name has the whole path, under which the loader then finds its other files, whichever server gave the address.
  const path = loaderPath(loaderFor(firmware, plan.loader, plan.failedBoots ?? 0));
  return client.http ? { kind: 'url', url: `${httpBase(plan)}${path}` } : byTftp(path);
}

/** Returns true for Etherboot, and for ROMs that say nothing but BOOTP: all of them load a net boot image, and few anything else. */
export function takesNoMenu({ loader, bootp }: BootClient): boolean {
  return loader === 'etherboot' || (loader === 'none' && bootp);
}

function nothing(reason: string): NothingToBoot {
  return { kind: 'nothing', reason };
}

/** Returns the path of a node's net boot image on the boot server. */
function nbiPath(node: string): string {
  return `/boot/${node}.nbi`;
}

/** Returns true if the action starts the image's kernel: all but `local` and `memtest` do. */
export function startsKernel(action: BootAction): boolean {
  return action !== 'local' && action !== 'memtest';
}

/** Returns the path that the node mounts as its root. The image's version is part of it, so that a node keeps the image it booted until it boots again. */
function exportPath(image: BootPlan['image']): string {
  return `/${image.name}/${image.version}`;
}

/** Returns the words that tell images/initramfs/init where the root is. */
function rootArgs(plan: BootPlan): readonly string[] {
  const { root } = plan;
  // With `nocto` a file need not be asked for at every open, which halves the calls of a boot (nfs(5)); the root is this node's alone.
  if (root.kind === 'nfs') return [`farm.root=${plan.server}:${exportPath(plan.image)},nocto`];
  const url = `${httpBase(plan)}${imagePath(plan.image)}/${root.file}`;
  return [`farm.root=ram:${url},sha256=${root.sha256},bytes=${root.bytes},overlay=${overlayPath(plan.node)}`];
}

function actionArgs({ action, node }: BootPlan): readonly string[] {
  if (action === 'shell') return ['farm.action=shell'];
  return action === 'reinstall' ? ['farm.action=reinstall', `farm.script=/boot/${node}/reinstall`] : [];
}

export const consoleArgs: readonly string[] = ['console=ttyS0,115200', 'console=tty0'];

/** Returns the word with which the initramfs offers a shell after a failure, if the profile has `console_login`. */
export function consoleLoginArgs({ consoleLogin }: Pick<BootPlan, 'consoleLogin'>): readonly string[] {
  return consoleLogin === true ? ['farm.console_login'] : [];
}

export function serverArg({ server, httpPort }: Pick<BootPlan, 'server' | 'httpPort'>): string {
  return `farm.server=${server}${httpPort === 80 ? '' : `:${httpPort}`}`;
}

/** Returns the words of the kernel command line: those that images/initramfs/init reads, then the consoles, then the profile's, which win. */
export function kernelArguments(plan: BootPlan): readonly string[] {
  return [
    ...(plan.mac === undefined ? [] : [`BOOTIF=01-${plan.mac.replaceAll(':', '-')}`]),
    serverArg(plan),
    ...rootArgs(plan),
    ...actionArgs(plan),
    ...consoleLoginArgs(plan),
    ...consoleArgs,
    ...plan.kernelArgs,
  ];
}

/** Returns true for a word that ends a command or begins a comment in iPXE's scripts, where nothing can quote it. */
export function isIpxeSyntax(word: string): boolean {
  return /^(?:\|\||&&|;|#.*)$/.test(word);
}

/** Most bytes of a kernel command line: Linux cuts off the rest (COMMAND_LINE_SIZE of x86, with a zero at the end). */
export const commandLineMost = 2047;

/** Returns the kernel command line. Throws `FarmError` `boot.command-line` if Linux would cut it off. */
export function kernelCommandLine(plan: BootPlan): string {
  const line = kernelArguments(plan).join(' ');
  const length = Buffer.byteLength(line);
  if (length <= commandLineMost) return line;
  throw new FarmError('boot.command-line', `a kernel command line of ${length} bytes: Linux takes ${commandLineMost}`, "shorten the profile's kernel_args");
}
