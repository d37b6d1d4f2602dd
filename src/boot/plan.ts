// Chooses a machine's next boot file from its firmware and its node's boot plan.
import type { Ipv4, Mac } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import type { BootFile, NothingToBoot } from '../protocols/dhcp/callbacks.ts';
import type { BootClient } from '../protocols/dhcp/pxe.ts';
import { isBootable, type LoaderChoice, loaderFor, loaderInsteadOfIpxe, needsOurIpxe } from './loader-choice.ts';

export type { LoaderChoice } from './loader-choice.ts';

/** `default` and `reinstall` boot the image; `shell` stops in its initramfs. */
export type BootAction = 'default' | 'local' | 'memtest' | 'shell' | 'reinstall';

/** The program that starts the disk of a UEFI machine for the action `local`. */
export type LocalBoot = 'firmware' | 'loader';

/** Everything that is needed to boot one node. */
export interface BootPlan {
  readonly node: string;
  /** MAC of the boot NIC; absent if the node is identified otherwise. */
  readonly mac?: Mac | undefined;
  readonly uuid?: string | undefined;
  readonly address: Ipv4;
  /** The server address as seen from the node. */
  readonly server: Ipv4;
  readonly httpPort: number;
  readonly image: { readonly name: string; readonly version: string };
  /** Extra arguments from the profile and the server. */
  readonly kernelArgs: readonly string[];
  /** The mode of the bond that the boot NIC joins. */
  readonly bond?: string | undefined;
  /** Allows root access at the console: in the loader, and in the initramfs after a failure. */
  readonly consoleLogin?: boolean;
  /** Name of an initramfs with only some drivers. If absent, the node gets the whole one. */
  readonly partialInitramfs?: string | undefined;
  /**
   * `pack` names the image's boot pack. `ram` downloads the root file system as one file, and `stream` the pieces of it
   * that are read. Checksums are in hex.
   */
  readonly root:
    | { readonly kind: 'nfs'; readonly pack?: string }
    | { readonly kind: 'stream'; readonly file: string; readonly piecesSha256: string }
    | {
        readonly kind: 'ram';
        readonly file: string;
        readonly sha256: string;
        readonly bytes: number;
        readonly fromPeers?: boolean;
        /** The server's address for this file, if that is not the plan's. */
        readonly server?: Ipv4;
      };
  readonly loader: LoaderChoice;
  /** Whether `auto` tries shim; false by default. */
  readonly autoShim?: boolean | undefined;
  /** The files that the image's loaders/ lacks. */
  readonly missingLoaders?: readonly string[] | undefined;
  readonly action: BootAction;
  /** Default: `firmware`. */
  readonly localBoot?: LocalBoot | undefined;
  /**
   * Consecutive boots that fetched a loader but no kernel (default 0). With `auto`, each advances to the next loader.
   */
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

/** Returns the path of the per-node overlay tar for a RAM root. */
function overlayPath(node: string): string {
  return `/boot/${node}/overlay.tar`;
}

/** The same for a streamed root. The version in this path tells the server which one the node depends on. */
function streamOverlayPath(image: BootPlan['image']): string {
  return `/boot/stream/${image.name}/${image.version}/overlay.tar`;
}

/** Returns the boot server directory that holds an image's kernel, initramfs and loaders. */
export function imagePath(image: BootPlan['image']): string {
  return `/images/${image.name}/${image.version}`;
}

/** Returns the next file for this client, or the reason why there is none. */
export function nextBoot(client: BootClient, plan: BootPlan): BootFile | NothingToBoot {
  const { loader, firmware } = client;
  const byTftp = (path: string): BootFile => ({ kind: 'tftp', server: plan.server, file: path.slice(1) });
  if (loader === 'none' && !client.bootp) return nothing('an operating system needs no boot file');
  if (!isBootable(firmware)) return nothing(`${firmware} firmware cannot start a kernel for x86-64`);
  if (startsDiskItself(client, plan)) return nothing('the node is set to boot from its own disk');
  // Detect iPXE by its own options: its option 60 is also PXEClient, and serving it iPXE again would loop.
  const loaderPath = (name: string): string => `${imagePath(plan.image)}/loaders/${name}`;
  if (loader === 'ipxe') {
    const other = loaderInsteadOfIpxe(firmware, plan.loader);
    if (other !== undefined) return byTftp(loaderPath(other));
    if (plan.loader === 'nbi' && firmware === 'bios' && client.features.has('nbi') && startsKernel(plan.action))
      return byTftp(nbiPath(plan.node));
    if (needsOurIpxe(client)) return byTftp(loaderPath('ipxe.pxe'));
    return client.features.has('http')
      ? { kind: 'url', url: `${httpBase(plan)}${scriptPath(plan.node)}` }
      : byTftp(scriptPath(plan.node));
  }
  if (loader === 'uboot') return nothing('U-Boot cannot start a kernel for x86-64');
  if (needsNetBootImage(client)) return byTftp(nbiPath(plan.node));
  // Use the full path, so the loader finds its other files whichever DHCP server assigned the address.
  const path = loaderPath(loaderFor(firmware, plan.loader, plan.failedBoots ?? 0, plan.autoShim, plan.missingLoaders));
  return client.http ? { kind: 'url', url: `${httpBase(plan)}${path}` } : byTftp(path);
}

/** Etherboot and BOOTP-only ROMs all load net boot images, and few load anything else. */
export function needsNetBootImage({ loader, bootp }: BootClient): boolean {
  return loader === 'etherboot' || (loader === 'none' && bootp);
}

/** True for the network boot of a UEFI firmware, with its own client or with iPXE. */
export function isUefiBoot({ firmware, loader }: BootClient): boolean {
  return firmware === 'efi-x64' && (loader === 'rom' || loader === 'ipxe');
}

/** UEFI gets no loader for `local`: the TPM would record it, and then withhold the key of an encrypted disk. */
function startsDiskItself(client: BootClient, { action, localBoot }: BootPlan): boolean {
  return action === 'local' && (needsNetBootImage(client) || (isUefiBoot(client) && localBoot !== 'loader'));
}

function nothing(reason: string): NothingToBoot {
  return { kind: 'nothing', reason };
}

/** Returns the path of a node's net boot image on the boot server. */
function nbiPath(node: string): string {
  return `/boot/${node}.nbi`;
}

export function startsKernel(action: BootAction): boolean {
  return action !== 'local' && action !== 'memtest';
}

/** Returns the NFS root path. It includes the image version, so a node keeps its image until it reboots. */
function exportPath(image: BootPlan['image']): string {
  return `/${image.name}/${image.version}`;
}

/** Returns the root arguments for images/initramfs/init. */
function rootArgs(plan: BootPlan): readonly string[] {
  const { root } = plan;
  // `nocto` skips revalidation on open, halving a boot's NFS calls (nfs(5)). Safe because the root is private to the
  // node.
  if (root.kind === 'nfs') {
    const pack = root.pack === undefined ? [] : [`farm.pack=${imagePath(plan.image)}/${root.pack}`];
    return [`farm.root=${plan.server}:${exportPath(plan.image)},nocto`, ...pack];
  }
  if (root.kind === 'stream') {
    const options = `pieces=${root.piecesSha256},overlay=${streamOverlayPath(plan.image)}`;
    return [`farm.root=stream:${httpBase(plan)}${imagePath(plan.image)}/${root.file},${options}`];
  }
  const url = `${httpBase({ ...plan, server: root.server ?? plan.server })}${imagePath(plan.image)}/${root.file}`;
  const peers = root.fromPeers === true ? ',peers=yes' : '';
  return [`farm.root=ram:${url},sha256=${root.sha256},bytes=${root.bytes},overlay=${overlayPath(plan.node)}${peers}`];
}

function actionArgs({ action, node }: BootPlan): readonly string[] {
  if (action === 'shell') return ['farm.action=shell'];
  return action === 'reinstall' ? ['farm.action=reinstall', `farm.script=/boot/${node}/reinstall`] : [];
}

const serialConsole = 'console=ttyS0,115200';

export function isSerialConsole(arg: string): boolean {
  return arg.startsWith('console=ttyS');
}

/** Linux uses only the first serial console of its command line, so the default must not precede another one. */
function consoleArgs(kernelArgs: readonly string[]): readonly string[] {
  const chosen = kernelArgs.find(isSerialConsole) ?? '';
  return [...(serialConsole.startsWith(chosen) ? [serialConsole] : []), 'console=tty0'];
}

/** Returns farm's arguments for the kernel itself, followed by `kernelArgs`, which take precedence. */
export function withDefaultArgs(kernelArgs: readonly string[]): readonly string[] {
  return [
    ...consoleArgs(kernelArgs),
    // Hides informational messages, since the kernel waits for the serial port to send each one, even without a cable.
    // `quiet` would also hide warnings, systemd's progress, and the notice that an NFS server does not respond.
    'loglevel=6',
    // Keeps the firmware's tunnels to a USB4 dock. The root's driver would tear them down, and with them the boot NIC.
    'thunderbolt.host_reset=0',
    ...kernelArgs,
  ];
}

/** With `console_login`, makes the initramfs offer a shell after a failure. */
export function consoleLoginArgs({ consoleLogin }: Pick<BootPlan, 'consoleLogin'>): readonly string[] {
  return consoleLogin === true ? ['farm.console_login'] : [];
}

export function serverArg({ server, httpPort }: Pick<BootPlan, 'server' | 'httpPort'>): string {
  return `farm.server=${server}${httpPort === 80 ? '' : `:${httpPort}`}`;
}

/** Returns arguments for images/initramfs/init, then those for the kernel. */
export function kernelArguments(plan: BootPlan): readonly string[] {
  return [
    ...(plan.mac === undefined ? [] : [`BOOTIF=01-${plan.mac.replaceAll(':', '-')}`]),
    serverArg(plan),
    ...rootArgs(plan),
    ...actionArgs(plan),
    ...consoleLoginArgs(plan),
    ...(plan.bond === undefined ? [] : [`farm.bond=${plan.bond}`]),
    ...withDefaultArgs(plan.kernelArgs),
  ];
}

/** Tests for iPXE command separators and comments, which cannot be quoted. */
export function isIpxeSyntax(arg: string): boolean {
  return /^(?:\|\||&&|;|#.*)$/.test(arg);
}

/** x86 COMMAND_LINE_SIZE minus the NUL. Linux truncates longer lines. */
export const maxCommandLineBytes = 2047;

/** Returns the kernel command line. Throws `FarmError` `boot.command-line` if Linux would truncate it. */
export function kernelCommandLine(plan: BootPlan): string {
  const line = kernelArguments(plan).join(' ');
  const length = Buffer.byteLength(line);
  if (length <= maxCommandLineBytes) return line;
  throw new FarmError(
    'boot.command-line',
    `the kernel command line has ${length} bytes, but Linux takes at most ${maxCommandLineBytes}`,
    "shorten the profile's kernel_args",
  );
}
