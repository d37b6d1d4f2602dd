// Builds a node's boot plan from farm.yaml, image and boot action, and provides the DHCP server's callbacks.
import type { Mac } from '../base/addresses.ts';
import type { BootAction, BootPlan } from '../boot/plan.ts';
import { isSerialConsole, kernelArguments, maxCommandLineBytes, nextBoot } from '../boot/plan.ts';
import { BootNics } from '../config/boot-nics.ts';
import { bootBond } from '../config/devices/interfaces.ts';
import type { Farm, Node } from '../config/farm.ts';
import type { RootKind } from '../config/inherited-keys.ts';
import { type NicInUse, placeClient, type Register } from '../config/places.ts';
import type { Registry } from '../config/registry.ts';
import { trustOf } from '../config/trust.ts';
import { bootPackFile } from '../image/manifest.ts';
import type { ImageParts } from '../image-store/image-parts.ts';
import type { Images, PackedRoot } from '../image-store/images.ts';
import type { DhcpCallbacks } from '../protocols/dhcp/callbacks.ts';
import type { BootClient } from '../protocols/dhcp/pxe.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { streamObstacle } from './stream-obstacles.ts';

/** The sources of a boot plan besides farm.yaml. */
export interface BootSources {
  readonly images: Pick<Images, 'current'> & Partial<Pick<Images, 'missingLoaders'>>;
  /** Returns the version that the node boots. Default: the current version of its image. */
  readonly version?: (node: Node) => string | undefined;
  /** Arguments that are added to the kernel command line of all nodes. */
  readonly kernelArgs: readonly string[];
  /** Returns the arguments that features add to a normal boot of this version. */
  readonly versionArgs?: (node: Node, version: string) => readonly string[];
  /** Returns undefined if the node's profile decides. */
  readonly ordered?: (node: Node) => BootAction | undefined;
  /** Returns the number of consecutive boots that fetched a loader but no menu. */
  readonly failedBoots?: (node: Node) => number;
  /** Returns the boot NIC of a multi-NIC node. */
  readonly nicInUse?: NicInUse;
  /** Returns the file that holds the image's whole root; undefined if the image has none. */
  readonly packedRoot?: (image: BootPlan['image']) => PackedRoot | undefined;
  /** The rendered overlays, which a streamed root must hold in memory. */
  readonly overlay?: readonly OverlayFile[];
  /** Returns the kernel arguments that the image needs. */
  readonly imageArgs?: (image: BootPlan['image'], root: RootKind) => readonly string[];
  readonly parts?: Pick<ImageParts, 'hasPieces' | 'partialName' | 'commonName'>;
  /** Returns the modules that the node's initramfs needs, if they are known. */
  readonly modules?: (node: Node) => readonly string[] | undefined;
  /** Returns true if no boot of the node has reported its modules or failed yet. */
  readonly isFirstBoot?: (node: Node) => boolean;
  /** Returns the arguments that carry the node's modprobe.d to the initramfs of an image version. */
  readonly moduleArgs?: (node: Node, version: string) => readonly string[];
}

/** Returns undefined if the image is not built, or lacks the packed root that a RAM root needs. */
export function bootPlan(farm: Farm, node: Node, sources: BootSources): BootPlan | undefined {
  const { profile, network } = node;
  const chosen = sources.version?.(node) ?? sources.images.current(profile.image);
  const [name, version] = chosen?.split('/') ?? [];
  if (name === undefined || version === undefined) return undefined;
  const image = { name, version };
  const root = rootOf(farm, node, image, sources);
  if (root === undefined) return undefined;
  const action = sources.ordered?.(node) ?? profile.boot;
  const bond = bootBond(profile);
  // A lab names the one serial port of its machines.
  const hasConsole = sources.kernelArgs.some(isSerialConsole);
  const plan: BootPlan = {
    node: node.name,
    ...(node.mac === undefined ? {} : { mac: sources.nicInUse?.(node) ?? node.mac }),
    uuid: node.uuid,
    address: node.address,
    server: network.server,
    httpPort: farm.httpPort,
    image,
    kernelArgs: [
      ...(sources.moduleArgs?.(node, `${name}/${version}`) ?? []),
      ...(sources.imageArgs?.(image, root.kind) ?? []),
      ...profile.kernelArgs.filter((arg) => !(hasConsole && isSerialConsole(arg))),
      ...sources.kernelArgs,
    ],
    bond,
    consoleLogin: profile.consoleLogin,
    // A shell or a reinstall program may need any driver.
    partialInitramfs: action === 'default' ? partialInitramfsOf(node, `${name}/${version}`, sources) : undefined,
    root,
    loader: profile.loader,
    autoShim: farm.autoShim,
    missingLoaders: sources.images.missingLoaders?.(`${name}/${version}`),
    action,
    localBoot: profile.localBoot,
    failedBoots: sources.failedBoots?.(node) ?? 0,
  };
  return action === 'default' ? withArgsThatFit(plan, sources.versionArgs?.(node, `${name}/${version}`) ?? []) : plan;
}

/** The arguments of features must not make a command line too long that the administrator has got right. */
function withArgsThatFit(plan: BootPlan, args: readonly string[]): BootPlan {
  if (args.length === 0) return plan;
  const longer = { ...plan, kernelArgs: [...plan.kernelArgs, ...args] };
  return Buffer.byteLength(kernelArguments(longer).join(' ')) <= maxCommandLineBytes ? longer : plan;
}

/** Returns undefined if the node needs the whole initramfs. */
function partialInitramfsOf(node: Node, version: string, sources: BootSources): string | undefined {
  if (sources.isFirstBoot?.(node) === true) return sources.parts?.commonName(version);
  const modules = sources.modules?.(node);
  const bonding = bootBond(node.profile) === undefined ? [] : ['bonding'];
  return modules && sources.parts?.partialName(version, [...modules, ...bonding]);
}

function noPlanReason({ profile: { name, image, root } }: Node): string {
  return root === 'ram'
    ? `its image ${image} is not built, or has no squashfs, which profile ${name} needs`
    : `its image ${image} is not built`;
}

function rootOf(
  farm: Farm,
  { profile, network }: Node,
  image: BootPlan['image'],
  { packedRoot, parts, overlay = [] }: BootSources,
): BootPlan['root'] | undefined {
  const kind = profile.root === 'stream' && streamObstacle(farm, profile, overlay) !== undefined ? 'nfs' : profile.root;
  const hasPieces = (file: string): boolean => parts?.hasPieces(`${image.name}/${image.version}`, file) === true;
  const packed = kind === 'nfs' ? undefined : packedRoot?.(image);
  if (kind === 'stream' && packed?.isPublic && packed.piecesSha256 !== undefined)
    return { kind, file: packed.file, piecesSha256: packed.piecesSha256 };
  // A version that cannot be streamed is read by NFS, so that its room still boots. The status names the cause.
  if (kind !== 'ram') return hasPieces(bootPackFile) ? { kind: 'nfs', pack: bootPackFile } : { kind: 'nfs' };
  if (packed === undefined) return undefined;
  const { isPublic, piecesSha256: _, ...file } = packed;
  // Peers serve anybody, and outside the tunnels.
  if (!isPublic) return { kind, ...file, server: trustOf(farm).serverAddress(network) };
  return { kind, ...file, fromPeers: hasPieces(file.file) };
}

/** The current farm, reread on every callback. */
interface ServedFarm {
  readonly published: Registry & { readonly farm: Farm };
}

export function createDhcpCallbacks(
  live: ServedFarm,
  plan: (node: Node, client: BootClient, mac: Mac | undefined) => BootPlan | undefined,
  register: Register,
  nicInUse: NicInUse = () => undefined,
): DhcpCallbacks {
  const bootNics = new BootNics();
  return {
    place: (requester) =>
      placeClient(requester, {
        farm: live.published.farm,
        registry: live.published,
        bootNics,
        register,
        nicInUse,
      }),
    bootFile: (client, host, mac) => {
      const node = host.name === undefined ? undefined : live.published.byName.get(host.name);
      if (node === undefined) return { kind: 'nothing', reason: 'it is not a node of the farm' };
      const boot = plan(node, client, mac);
      return boot === undefined ? { kind: 'nothing', reason: noPlanReason(node) } : nextBoot(client, boot);
    },
    mode: (link) => live.published.networkOf(link)?.dhcp ?? 'off',
    isServer: (address) => live.published.farm.networks.some(({ server }) => server === address),
  };
}
