import { basename, dirname, join } from 'node:path';
import type { Ipv4 } from '../base/addresses.ts';
import { readInput } from '../base/files/read-input.ts';
import { isLoaderFile } from '../boot/loader-choice.ts';
import { type MenuTemplate, type MenuTemplates, menuTemplateNames, renderMenu } from '../boot/menus.ts';
import { nbiCommandLine, nbiCommandLineOffset } from '../boot/nbi.ts';
import { type BootAction, type BootPlan, imagePath, kernelCommandLine, startsKernel } from '../boot/plan.ts';
import { type MenuRequest, menuRequest } from '../boot/search-order.ts';
import { imagesDirectory } from '../config/directory.ts';
import type { Node } from '../config/farm.ts';
import { commonInitramfsFile } from '../image/boot/common-initramfs.ts';
import { squashfsFile } from '../image/manifest.ts';
import { ImageParts } from '../image-store/image-parts.ts';
import { Images } from '../image-store/images.ts';
import type { BootStage } from '../nodes/machines/observed.ts';
import type { LiveFarm } from '../overlays/live.ts';
import { type TftpFile, tftpBytes, tftpFileBelow } from '../protocols/tftp/tftp-files.ts';

export type BootFileBody =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'bytes'; readonly bytes: Buffer; readonly type: string }
  /** A file on disk. `patch` overrides the bytes at its offset when the file is served. */
  | {
      readonly kind: 'file';
      readonly directory: string;
      readonly path: string;
      readonly patch?: { readonly offset: number; readonly bytes: Buffer };
    };

/** A boot file, and the stage that a node has reached by fetching it. */
export interface BootFileFound {
  readonly body: BootFileBody;
  readonly stage: BootStage;
  readonly detail: string;
  /** The node whose boot action this file performs. Set for menus, and for kernels that a ROM loads without a menu. */
  readonly menuOf?: Node;
  /** The menu names an initramfs with only some drivers. */
  readonly isPartial?: boolean;
}

export interface BootFiles {
  /**
   * Looks up `path` (no leading slash); undefined if there is no such file for this client. `action` overrides the
   * node's planned boot action.
   */
  find(path: string, client: Ipv4, action?: BootAction): BootFileFound | undefined;
}

/** Matches an image's boot files. Nothing else in an image is served. */
const imageFile =
  /^images\/([a-z0-9][a-z0-9._-]*\/[0-9a-f]{12})\/((?:kernel|initramfs|(?:root\.squashfs|boot\.pack)(?:\.pieces)?)(?:\.sig)?|initramfs\.common|initramfs-[\w-]*|kernel\.nbi|loaders\/[\w.-]+)$/;
/** Matches the bare file names that loaders use to request additional files. */
const bareLoader = /^(?:[\w-]+\.(?:kpxe|pxe|efi|0|c32|nbi)|memtest)$/i;

/** True for the path of a loader. Loaders are the same for all nodes of an image, and anybody may fetch them. */
export function isLoaderPath(path: string): boolean {
  return isLoaderFile(basename(path));
}

/** True for the path of a menu or a loader, whether or not there is one for the client. */
export function isMenuOrLoader(path: string): boolean {
  return menuRequest(path) !== undefined || bareLoader.test(path.replace(/^images\/.*\/loaders\//, ''));
}

/** `template` is the iPXE menu template; the other templates are in the same directory. */
export function bootFiles(
  live: LiveFarm,
  plan: (node: Node, action?: BootAction) => BootPlan | undefined,
  template: MenuTemplate,
  stored: Pick<Images, 'exists' | 'packedRoot'> = new Images(live.directory, []),
): BootFiles {
  const templates: MenuTemplates = {
    ipxe: template,
    autoexec: siblingTemplate(template, menuTemplateNames.autoexec),
    pxelinux: siblingTemplate(template, menuTemplateNames.pxelinux),
    grub: siblingTemplate(template, menuTemplateNames.grub),
  };
  const images = imagesDirectory(live.directory);
  const parts = new ImageParts(live.directory);

  /** Identifies the node from the menu's path, or else from the client's address. */
  const nodeForRequest = ({ of }: MenuRequest, client: Ipv4): Node | undefined => {
    const { byName, byMac, byUuid, byAddress } = live.published;
    if (of.by === 'name') return byName.get(of.name);
    const known =
      of.by === 'mac'
        ? byMac.get(of.mac)
        : of.by === 'uuid'
          ? byUuid.get(of.uuid)
          : of.by === 'address'
            ? byAddress.get(of.address)
            : undefined;
    return known ?? byAddress.get(client);
  };

  const menu = (request: MenuRequest, client: Ipv4, action: BootAction | undefined): BootFileFound | undefined => {
    const node = nodeForRequest(request, client);
    const planned = node === undefined ? undefined : plan(node, action);
    // A MAC address in the path overrides the NIC last seen.
    const boot =
      planned?.mac !== undefined && request.of.by === 'mac' && live.published.byMac.get(request.of.mac) === node
        ? { ...planned, mac: request.of.mac }
        : planned;
    if (node === undefined || boot === undefined) {
      const redirectByMac = request.menu === 'grub' && request.of.by === 'client';
      return redirectByMac
        ? { body: { kind: 'text', text: grubConfigByMac }, stage: 'loader', detail: 'grub.cfg' }
        : undefined;
    }
    if (request.menu === 'nbi') return netBootImage(images, node, boot);
    const text = renderMenu(request.menu, templates, live.published.farm.name, boot);
    const body = { kind: 'text', text } as const;
    if (request.menu === 'autoexec') return { body, stage: 'loader', detail: 'autoexec.ipxe' };
    const isPartial = boot.partialInitramfs !== undefined;
    return { body, stage: 'menu', detail: `${menuNames[request.menu]}, ${boot.action}`, menuOf: node, isPartial };
  };

  const ofImage = (version: string, file: string): BootFileFound | undefined => {
    // node-files.ts serves a packed root that has closed files.
    if (file === squashfsFile && !(stored.exists(version) && stored.packedRoot(version)?.isPublic)) return undefined;
    if (file.startsWith('initramfs-')) {
      const bytes = parts.partialInitramfs(version, file);
      const type = 'application/octet-stream';
      return bytes && { body: { kind: 'bytes', bytes, type }, stage: 'kernel', detail: 'initramfs' };
    }
    return {
      body: { kind: 'file', directory: images, path: `${version}/${file}` },
      stage: file.startsWith('loaders/') ? 'loader' : 'kernel',
      detail: file === commonInitramfsFile ? 'initramfs' : file.replace('loaders/', ''),
    };
  };

  return {
    find: (path, client, action) => {
      // Check menus first: iPXE and PXELINUX request them from the image's loaders/ directory.
      const request = menuRequest(path);
      if (request !== undefined) return menu(request, client, action);
      const [, version, file] = imageFile.exec(path) ?? [];
      if (version !== undefined && file !== undefined) return ofImage(version, file);
      if (path === 'boot' || path === 'boot/')
        return {
          body: { kind: 'text', text: index(live.published.farm.nodes) },
          stage: 'seen',
          detail: 'list of menus',
        };
      if (!bareLoader.test(path)) return undefined;
      const node = live.published.byAddress.get(client);
      const boot = node === undefined ? undefined : plan(node);
      if (boot === undefined) return undefined;
      return {
        body: { kind: 'file', directory: images, path: imageFilePath(boot, `loaders/${path}`) },
        stage: 'loader',
        detail: path,
      };
    },
  };
}

const menuNames = { ipxe: 'iPXE script', pxelinux: 'pxelinux.cfg', grub: 'grub.cfg' } as const;

/** Redirects clients of another DHCP server to their per-MAC menu. Debian's GRUB only requests grub.cfg. */
const grubConfigByMac = 'configfile $prefix/grub.cfg-01-$net_default_mac\nexit\n';

function siblingTemplate({ origin }: MenuTemplate, name: string): MenuTemplate {
  const path = join(dirname(origin), name);
  return { origin: path, text: readInput(path, 'settings').toString() };
}

/** Returns the path of a file in the plan's image, relative to the images directory. */
function imageFilePath({ image }: BootPlan, file: string): string {
  return `${imagePath(image).slice('/images/'.length)}/${file}`;
}

/** Returns the image's kernel.nbi with this node's command line; undefined if the node should boot from local disk. */
function netBootImage(directory: string, node: Node, boot: BootPlan): BootFileFound | undefined {
  if (boot.action === 'local') return undefined;
  const found = { stage: 'kernel', detail: `net boot image, ${boot.action}`, menuOf: node } as const;
  if (!startsKernel(boot.action))
    return { ...found, body: { kind: 'file', directory, path: imageFilePath(boot, 'loaders/memtest.nbi') } };
  const patch = { offset: nbiCommandLineOffset, bytes: nbiCommandLine(kernelCommandLine(boot)) };
  return { ...found, body: { kind: 'file', directory, path: imageFilePath(boot, 'kernel.nbi'), patch } };
}

/** Returns a human-readable list of menu URLs. */
function index(nodes: readonly Node[]): string {
  return nodes.map(({ name }) => `${name}  /boot/${name}.ipxe  /boot/${name}.pxelinux  /boot/${name}.grub\n`).join('');
}

/** Opens a boot file for TFTP; undefined if missing. */
export async function tftpBody(body: BootFileBody): Promise<TftpFile | undefined> {
  if (body.kind === 'text') return tftpBytes(Buffer.from(body.text));
  if (body.kind === 'bytes') return tftpBytes(body.bytes);
  const file = await tftpFileBelow(body.directory, body.path);
  return file === undefined || body.patch === undefined ? file : patched(file, body.patch);
}

function patched(
  file: TftpFile,
  { offset: start, bytes }: { readonly offset: number; readonly bytes: Buffer },
): TftpFile {
  return {
    size: file.size,
    open: async () => {
      const open = await file.open();
      return {
        read: async (offset, target) => {
          const got = await open.read(offset, target);
          const from = Math.max(offset, start);
          const to = Math.min(offset + got, start + bytes.length);
          if (from < to) bytes.copy(target, from - offset, from - start, to - start);
          return got;
        },
        close: () => open.close(),
      };
    },
  };
}
